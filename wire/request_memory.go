package wire

import (
	"cmp"
	"context"
	"time"

	"github.com/chronik-stream/chronik/internal/limits/budget"
)

// A request holds memory from before it is decoded until its reply is written. The first bytes of each connection are
// its own, so that heartbeats and small produces go on while a tenant's share of the node's budget is used up.
const (
	connAllowance = 32 << 10
	// memoryPatience is how long a request waits for memory.
	memoryPatience = 5 * time.Second
)

// What the parts of a request take, besides the buffer that it was read into.
const (
	requestBytes        = 512
	defaultElementBytes = 1 << 10
	// A string is copied, may be quoted in an error message at four bytes for one, and both are encoded into a buffer
	// that grows.
	stringCopies    = 16
	inheritedCopies = 4
	// Bytes point into the buffer, so handlers copy them.
	bytesCopies = 2
)

// memoryFor returns what a request of some size takes at most.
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
	ctx, cancel := context.WithTimeout(r.conn.readCtx, memoryPatience)
	defer cancel()
	if r.reserved+n <= connAllowance && r.awaitAllowance(ctx, n) {
		return nil
	}
	more, err := r.wait(ctx, n)
	r.hold(more)
	return err
}

// Borrow reserves n bytes for one step of the request, which the caller releases. It waits until some seconds after
// the request arrived, however many steps there are. The same goroutine may call it as Reserve.
func (r *Request) Borrow(n int64) (budget.Reservation, error) {
	if memory, ok := r.conn.srv.memory.Try(r.tenant, n); ok {
		return memory, nil
	}
	ctx, cancel := context.WithDeadline(r.conn.ctx, r.Received.Add(memoryPatience))
	defer cancel()
	return r.wait(ctx, n)
}

// wait does not wait for memory that the request itself holds: that rejection is permanent.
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

// takeAllowance takes n of the connection's allowance. With wake, a failure asks for a token in conn.space.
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

// keepReply makes sure that the reservation covers the reply, which waits for a client that may be slow to read. If it
// cannot, the connection ends instead.
func (r *Request) keepReply() {
	if err := r.Reserve(int64(r.heapBytes) - r.reserved); err != nil {
		r.closing = closing(closedNoMemory, "reply of %d bytes: %w", r.heapBytes, err)
		r.drop()
		r.wireBytes, r.heapBytes = 0, 0
	}
}
