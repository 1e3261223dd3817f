package cluster

import (
	"net"
	"slices"
	"sync"
)

// pendingConns limits the connections that have not yet identified themselves as nodes. At the limit, it closes the
// oldest. A real node needs only milliseconds, so silent connections can neither exhaust the descriptors nor keep nodes
// out.
type pendingConns struct {
	mu    sync.Mutex // guards conns
	conns []net.Conn // oldest first
}

func (p *pendingConns) add(conn net.Conn, limit int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.conns) >= limit {
		_ = p.conns[0].Close() // the goroutine that reads it reports the error
		p.conns = slices.Delete(p.conns, 0, 1)
	}
	p.conns = append(p.conns, conn)
}

func (p *pendingConns) remove(conn net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.conns = slices.DeleteFunc(p.conns, func(c net.Conn) bool { return c == conn })
}
