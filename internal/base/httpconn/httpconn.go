// Package httpconn bounds the connections of an HTTP server. A new connection is never rejected, so that health checks
// get through. At the limit, the owner with the most connections loses one. An idle one is preferred, because HTTP
// clients expect that and retry. The owner of a connection is its address, together with its tenant once that is known.
package httpconn

import (
	"container/list"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/base/budget"
)

const (
	// freeHeaderBytes of a request's line and headers are part of what every connection costs.
	freeHeaderBytes = 16 << 10
	// headerByteCost is the memory for each byte above that: a line of four bytes becomes an entry of a map.
	headerByteCost = 32
	// grace is how long a new connection has to name its tenant. Until then it looks like one of a burst from its address.
	grace = 100 * time.Millisecond
)

// Limiter tracks the connections of one http.Server.
type Limiter struct {
	limit    int
	memory   *budget.Pool
	reporter *budget.Reporter

	mu     sync.Mutex // guards the fields below, and those of each conn that say so
	count  int
	owners map[owner]*holding
}

type owner struct {
	address, tenant string
	known           bool // a request has set the tenant, which may be the default one
}

// holding is the connections of one owner, each list with the oldest first.
type holding struct{ idle, active list.List }

func (h *holding) len() int { return h.idle.Len() + h.active.Len() }

// New returns a Limiter for limit connections.
func New(node *budget.Node, limit int) *Limiter {
	l := &Limiter{limit: limit, memory: node.Memory, owners: map[owner]*holding{}}
	l.reporter = node.NewReporter("http_connections", func() int64 { return int64(limit) }, func() int64 {
		l.mu.Lock()
		defer l.mu.Unlock()
		return int64(l.count)
	})
	return l
}

// Attach makes server report to l, and returns the listener to serve. That may be wrapped again, as for TLS.
func (l *Limiter) Attach(server *http.Server, ln net.Listener) net.Listener {
	server.ConnState = func(nc net.Conn, state http.ConnState) {
		if state == http.StateActive || state == http.StateIdle {
			connOf(nc.LocalAddr()).setActive(state == http.StateActive)
		}
	}
	return &listener{ln, l}
}

// SetTenant records whose request r is. It does nothing if r did not come through a Limiter.
func SetTenant(r *http.Request, tenant string) {
	local, _ := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	if c := connOf(local); c != nil {
		c.move(func() { c.owner.tenant, c.owner.known = tenant, true })
	}
}

type listener struct {
	net.Listener
	limiter *Limiter
}

// Accept implements net.Listener.
func (ln *listener) Accept() (net.Conn, error) {
	nc, err := ln.Listener.Accept()
	if err != nil {
		return nil, err
	}
	l := ln.limiter
	address, _, _ := net.SplitHostPort(nc.RemoteAddr().String()) // all others count as one address
	c := &conn{Conn: nc, limiter: l, owner: owner{address: address}}
	c.headers, _ = l.memory.Reserve("(HTTP headers from "+address+")", 0)

	for !l.admit(c) {
		time.Sleep(time.Millisecond) // for at most grace; further connections wait in the kernel's backlog
	}
	return c, nil
}

// admit lists c, in place of another connection at the limit. It reports false if that one is still within its grace.
func (l *Limiter) admit(c *conn) bool {
	c.accepted = time.Now()
	var victim *conn
	var exceeded budget.ExceededError
	l.mu.Lock()
	if l.count >= l.limit {
		most := l.largestLocked()
		victim = most.victim(c.accepted)
		if victim == nil {
			l.mu.Unlock()
			return false
		}
		exceeded = budget.ExceededError{
			Tenant: victim.owner.tenant + "@" + victim.owner.address, Requested: 1, Held: int64(most.len()),
			Share: int64(l.limit), Limit: int64(l.limit),
		}
		victim.unlistLocked()
	}
	c.listLocked()
	l.mu.Unlock()
	if victim != nil {
		_ = victim.Close() // its client sees that, and there is nothing else to do
		l.reporter.Report(&exceeded)
	}
	return true
}

func (l *Limiter) largestLocked() (most *holding) {
	for _, h := range l.owners {
		if most == nil || h.len() > most.len() || h.len() == most.len() && h.idle.Len() > most.idle.Len() {
			most = h
		}
	}
	return most
}

// victim chooses the connection to close, or nil if all are within their grace.
func (h *holding) victim(now time.Time) *conn {
	for _, oldest := range []*list.Element{h.idle.Front(), h.active.Front()} {
		if oldest == nil {
			continue
		}
		if c := oldest.Value.(*conn); c.owner.known || now.Sub(c.accepted) >= grace {
			return c
		}
	}
	return nil
}
