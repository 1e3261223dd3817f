package wire

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/budget"
)

const (
	// largeRequestBytes is the reservation from which a request needs a time slice: a fetch of about 1,000 partitions.
	// Decoding and serving it keeps a core busy for milliseconds.
	largeRequestBytes = 512 << 10
	// waitingTurnLength limits the time slice of an API that Waits.
	waitingTurnLength = 10 * time.Millisecond
)

// awaitTurn is called when a request has reserved more memory. The connection ends the time slice after the handler.
func (r *Request) awaitTurn() {
	c := r.conn
	c.turnUsed = r.reserved
	if r.Size > 1<<maxClass && c.srv.turns.Flooding(r.tenant) {
		c.turnUsed += int64(r.Size) // its buffer is not pooled
	}
	if c.turnUsed < largeRequestBytes || r.tenant == "" || c.endTurn != nil {
		return
	}
	c.flush() // earlier replies need not wait
	length := budget.TurnLength
	if c.srv.lookup(r.Key).Waits {
		length = waitingTurnLength
	}
	c.endTurn = c.srv.turns.Take(c.readCtx, r.tenant, length)
}

var errAbandoned = errors.New("the client of a throttled tenant has closed its connection")

// abandoned reports whether a flooding tenant's client has stopped waiting. Serving its backlog would keep the tenant
// throttled long after the flood. A produce with acks=0 may be sent without waiting, so produces are always served.
func (r *Request) abandoned() (gone bool) {
	c := r.conn
	if r.Key == int16(kmsg.Produce) || !c.srv.turns.Flooding(r.tenant) {
		return false
	}
	if raw := rawConn(innermost(c.nc)); raw != nil {
		_ = raw.Control(func(fd uintptr) { gone = hungUp(fd) }) // the next read reports an error
	}
	return gone
}

// noteActive notifies the scheduler, at most once a second, that the tenant is producing or consuming. Other requests
// do not count, because they appear to be the default tenant's until a connection has authenticated.
func (c *conn) noteActive(r *Request) {
	if (r.Key == int16(kmsg.Produce) || r.Key == int16(kmsg.Fetch)) && c.lastRead.Sub(c.activeAt) > time.Second {
		c.activeAt = c.lastRead
		c.srv.turns.Active(r.tenant)
	}
}
