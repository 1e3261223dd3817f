package wire

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/budget"
)

const (
	// largeRequestBytes is the reservation from which a request takes turns: a fetch of about 1,000 partitions.
	// Decoding and answering it keeps a core busy for milliseconds.
	largeRequestBytes = 512 << 10
	// waitingTurnLength is the limit of a turn for an API that Waits.
	waitingTurnLength = 10 * time.Millisecond
)

// awaitTurn is called when a request has reserved more memory. The connection ends the turn after the handler.
func (r *Request) awaitTurn() {
	c := r.conn
	if c.turnUsed = r.reserved; r.Size > 1<<maxClass && c.srv.turns.Flooding(r.tenant) {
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

// noteActive tells the turns, at most once a second, that the tenant produces or consumes. Other requests do not count:
// until a connection has authenticated, they seem to be the default tenant's.
func (c *conn) noteActive(r *Request) {
	if (r.Key == int16(kmsg.Produce) || r.Key == int16(kmsg.Fetch)) && c.lastRead.Sub(c.activeAt) > time.Second {
		c.activeAt = c.lastRead
		c.srv.turns.Active(r.tenant)
	}
}
