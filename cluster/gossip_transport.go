package cluster

import (
	"fmt"
	"log"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// GossipTransport carries gossip packets and connections.
type GossipTransport = memberlist.NodeAwareTransport

// gossipTransport is memberlist's transport, except that outgoing connections originate from the listen address. See
// Peers.dialer.
type gossipTransport struct {
	*memberlist.NetTransport
	streams       chan net.Conn
	stop, stopped chan struct{} // of forward
	stopping      sync.Once
	local         net.IP // nil for any
}

// openGossipTransport binds TCP and UDP to the same port. With port 0, it retries if the port that TCP got is taken for
// UDP.
func openGossipTransport(host string, port int, logger *log.Logger) (*gossipTransport, error) {
	if host == "" {
		host = "0.0.0.0"
	}
	ip, err := net.ResolveIPAddr("ip", host)
	if err != nil {
		return nil, fmt.Errorf("gossip address %s: %w", host, err)
	}
	tries := 1
	if port == 0 {
		tries = 10
	}
	config := &memberlist.NetTransportConfig{BindAddrs: []string{ip.String()}, BindPort: port, Logger: logger}
	for {
		inner, err := memberlist.NewNetTransport(config)
		if err == nil {
			t := &gossipTransport{
				NetTransport: inner, streams: make(chan net.Conn),
				stop: make(chan struct{}), stopped: make(chan struct{}),
			}
			go t.forward()
			if !ip.IP.IsUnspecified() {
				t.local = ip.IP
			}
			return t, nil
		}
		tries--
		if tries <= 0 || !strings.Contains(err.Error(), "address already in use") {
			return nil, fmt.Errorf("listen for gossip: %w", err)
		}
	}
}

// maxStreams bounds the open TCP connections to the gossip port. An exchange takes milliseconds.
const maxStreams = 32

// forward hands connections to memberlist until Shutdown. memberlist neither limits them nor reports when it closes
// one, so forward closes each one, perhaps a second time, once maxStreams newer ones have arrived.
func (t *gossipTransport) forward() {
	var open pendingConns
	for {
		select {
		case <-t.stopped:
			return
		case conn := <-t.NetTransport.StreamCh():
			open.add(conn, maxStreams)
			select {
			case t.streams <- conn:
			case <-t.stop:
				_ = conn.Close() // nothing was read or written
			}
		}
	}
}

// StreamCh implements memberlist.Transport.
func (t *gossipTransport) StreamCh() <-chan net.Conn { return t.streams }

// Shutdown implements memberlist.Transport. forward goes on until the listener, which may be blocked on it, has ended.
func (t *gossipTransport) Shutdown() (err error) {
	t.stopping.Do(func() {
		close(t.stop)
		err = t.NetTransport.Shutdown()
		t.stopped <- struct{}{}
	})
	return err
}

// DialTimeout implements memberlist.Transport.
func (t *gossipTransport) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	dialer := &net.Dialer{Timeout: timeout}
	if t.local != nil {
		dialer.LocalAddr = &net.TCPAddr{IP: t.local}
	}
	return dialer.Dial("tcp", address)
}

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (t *gossipTransport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return t.DialTimeout(a.Addr, timeout)
}
