package wire

import (
	"cmp"
	"context"
	"time"

	"github.com/chronik-stream/chronik/internal/base/budget"
)

// A request holds memory from before it is decoded until its reply is written. Each connection has a small allowance
// outside the budget, so that heartbeats and small produces go on while a tenant's share of the node's budget is used
// up.
const (
	connAllowance = 32 << 10
	// memoryTimeout is how long a request waits for memory.
	memoryTimeout = 5 * time.Second
)

// The memory that the parts of a request need, in addition to its read buffer.
const (
	requestBytes        = 512
	defaultElementBytes = 1 << 10
	// A string is copied, and may be quoted in an error message at four times its size. Both are then encoded into a
	// growing buffer.
	stringCopies    = 16
	inheritedCopies = 4
	// Bytes point into the buffer, so handlers copy them.
	bytesCopies = 2
)

// memoryFor returns the most memory that a request of this size can need.
func (a *API) memoryFor(size bodySize) int64 {
	n := requestBytes + int64(size.elements)*int64(cmp.Or(a.ElementBytes, defaultElementBytes))
	n += stringCopies*int64(size.strings) + inheritedCopies*int64(size.inherited)
	if !a.Raw {
		n += bytesCopies * int64(size.bytes)
	}
	return n
}

// Reserve reserves n more bytes of memory until the reply is written, or fails immediately. Only the goroutine that
// will respond to the request may call it, before it responds. The error is a *budget.ExceededError.
func (r *Request) Reserve(n int64) error {
	if r.tryReserve(n) {
		return nil
	}
	more, err := r.conn.srv.memory.Reserve(r.tenant, n)
	r.hold(more)
	return err
}

// Await is like Reserve, but waits a few seconds for other requests to finish. A tenant's large request also waits for
// a time slice. Call it only inside Handle.
func (r *Request) Await(n int64) error {
	err := r.awaitMemory(n)
	if err == nil {
		r.awaitTurn()
	}
	return err
}

func (r *Request) awaitMemory(n int64) error {
	if r.tryReserve(n) {
		return nil
	}
	r.conn.flush() // the pending replies may hold the missing memory
	ctx, cancel := context.WithTimeout(r.conn.readCtx, memoryTimeout)
	defer cancel()
	if r.reserved+n <= connAllowance && r.awaitAllowance(ctx, n) {
		return nil
	}
	more, err := r.wait(ctx, n)
	r.hold(more)
	return err
}

// Borrow reserves n bytes for one step of the request, which the caller must release. All steps share one deadline, a
// few seconds after the request arrived. It has the same rule for goroutines as Reserve.
func (r *Request) Borrow(n int64) (budget.Reservation, error) {
	if memory, ok := r.conn.srv.memory.Try(r.tenant, n); ok {
		return memory, nil
	}
	ctx, cancel := context.WithDeadline(r.conn.ctx, r.Received.Add(memoryTimeout))
	defer cancel()
	return r.wait(ctx, n)
}

// wait reserves n bytes. It fails at once if the request's own reservations make that impossible.
func (r *Request) wait(ctx context.Context, n int64) (budget.Reservation, error) {
	pool := r.conn.srv.memory
	if all := r.memory.Size() + n; all > pool.Largest() {
		return pool.Reserve(r.tenant, all)
	}
	return pool.Wait(ctx, r.tenant, n)
}

func (r *Request) hold(more budget.Reservation) {
	r.reserved += more.Size()
	r.memory.Merge(more)
}

func (r *Request) tryReserve(n int64) bool {
	if r.conn.srv.memory == nil || n <= 0 || r.takeAllowance(n, false) {
		return true
	}
	more, ok := r.conn.srv.memory.Try(r.tenant, n)
	r.hold(more)
	return ok
}

// takeAllowance takes n bytes of the connection's allowance. If that fails and wake is set, conn.space is signaled when
// more is free.
func (r *Request) takeAllowance(n int64, wake bool) bool {
	c := r.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.allowed+n > connAllowance {
		c.spaceWanted = c.spaceWanted || wake
		return false
	}
	c.allowed, r.allowed, r.reserved = c.allowed+n, r.allowed+n, r.reserved+n
	return true
}

// awaitAllowance waits for the earlier requests of the connection to return enough of its allowance.
func (r *Request) awaitAllowance(ctx context.Context, n int64) bool {
	for !r.takeAllowance(n, true) {
		select {
		case <-r.conn.space:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// keepReply ensures that the reservation covers the reply, which a slow client can keep in memory. If it cannot, it
// closes the connection.
func (r *Request) keepReply() {
	if err := r.Reserve(int64(r.heapBytes) - r.reserved); err != nil {
		r.closing = closing(closedNoMemory, "reply of %d bytes: %w", r.heapBytes, err)
		r.drop()
		r.wireBytes, r.heapBytes = 0, 0
	}
}
