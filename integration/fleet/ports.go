package fleet

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"syscall"
)

// The port of a node that is down, or not yet started, must stay free. So ports come from below the range that Linux
// uses for outgoing connections (32768 and up), and from blocks that no other test process uses.
const (
	firstPort  = 10000
	blockSize  = 250
	portBlocks = 88
)

var ports = portPool{first: firstPort, blocks: portBlocks}

// FreeAddress returns an address on ip that is free for TCP and UDP. No other call gets it while this process runs,
// not even a call in another process.
func FreeAddress(ip string) (string, error) {
	port, err := FreePorts(ip, 1)
	if err != nil {
		return "", err
	}
	return net.JoinHostPort(ip, strconv.Itoa(port)), nil
}

// FreePorts is like FreeAddress for n consecutive ports, at most 250. It returns the first.
func FreePorts(ip string, n int) (int, error) { return ports.take(ip, n) }

// portPool hands out each port once, from blocks that it has reserved.
type portPool struct {
	first, blocks int

	mu     sync.Mutex
	unused map[string]portRange // by IP: the rest of the newest block
	locks  []net.Listener       // the garbage collector would close them
}

type portRange struct{ from, to int }

func (p *portPool) take(ip string, n int) (int, error) {
	if n < 1 || n > blockSize {
		return 0, fmt.Errorf("%d consecutive ports: ask for 1 to %d", n, blockSize)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.unused == nil {
		p.unused = map[string]portRange{}
	}
	r := p.unused[ip]
	defer func() { p.unused[ip] = r }()
	for free := 0; free < n; {
		if r.from == r.to {
			block, err := p.reserve(ip)
			if err != nil {
				return 0, err
			}
			r, free = block, 0
		}
		err := probe(net.JoinHostPort(ip, strconv.Itoa(r.from)))
		r.from++
		switch {
		case err == nil:
			free++
		case errors.Is(err, syscall.EADDRINUSE):
			free = 0
		default:
			return 0, err
		}
	}
	return r.from - n, nil
}

// reserve locks a block by binding an abstract Unix socket. Like a port, the socket's name belongs to the network
// namespace, and the kernel releases it when the process ends.
func (p *portPool) reserve(ip string) (portRange, error) {
	for _, block := range rand.Perm(p.blocks) {
		from := p.first + block*blockSize
		lock, err := net.Listen("unix", fmt.Sprintf("@chronik-test-ports/%s/%d", ip, from))
		if err == nil {
			p.locks = append(p.locks, lock)
			return portRange{from, from + blockSize}, nil
		}
		if !errors.Is(err, syscall.EADDRINUSE) {
			return portRange{}, fmt.Errorf("reserve ports on %s: %w", ip, err)
		}
	}
	return portRange{}, fmt.Errorf("no free port on %s: running tests have reserved them all", ip)
}

func probe(address string) error {
	// A process that is forked meanwhile would hold the sockets, and so the port, until it has called exec.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	l, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	u, err := net.ListenPacket("udp", address)
	if err != nil {
		return errors.Join(err, l.Close())
	}
	return errors.Join(l.Close(), u.Close())
}
