package core

// waits holds the waiters for offsets, in offset order. Appends are queued in offset order. Only the ack of a duplicate
// may be queued behind a later offset, and then waits slightly longer than necessary.
type waits[W any] struct{ entries []wait[W] }

type wait[W any] struct {
	next int64 // the waiter is satisfied once the offset reaches this
	w    W
}

func (q *waits[W]) push(next int64, w W) { q.entries = append(q.entries, wait[W]{next, w}) }

// takeUpTo removes and returns the leading waiters that offset satisfies.
func (q *waits[W]) takeUpTo(offset int64) []W {
	n := 0
	for n < len(q.entries) && q.entries[n].next <= offset {
		n++
	}
	return q.take(n)
}

func (q *waits[W]) takeAll() []W { return q.take(len(q.entries)) }

func (q *waits[W]) take(n int) []W {
	if n == 0 {
		return nil
	}
	taken := make([]W, n)
	for i := range n {
		taken[i] = q.entries[i].w
	}
	rest := copy(q.entries, q.entries[n:])
	clear(q.entries[rest:]) // drop the references
	q.entries = q.entries[:rest]
	return taken
}
