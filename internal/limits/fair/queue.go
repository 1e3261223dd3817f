// Package fair queues tenants for shared resources. However much one tenant asks for, every other waiting tenant gets
// as much.
package fair

import "container/heap"

// Queue keeps the order of each tenant, and between tenants gives out equal costs. The zero value is empty. It is not for several goroutines
// at once.
//
// It is self-clocked fair queueing (Golestani, 1994): a clock counts costs, and a thing is due when it would be done if its tenant had the
// clock to itself. A tenant that waits for nothing saves nothing up, and takes no memory.
type Queue[T any] struct {
	items items[T]
	clock int64            // when the last one out was due
	last  map[string]int64 // when each tenant's last one is due
	cost  int64
}

// Push adds v. cost is at least 1.
func (q *Queue[T]) Push(tenant string, cost int64, v T) {
	if q.last == nil {
		q.last = map[string]int64{}
	}
	due := max(q.clock, q.last[tenant]) + cost
	q.last[tenant] = due
	q.cost += cost
	heap.Push(&q.items, &item[T]{tenant, cost, due, v})
}

// Len is how many wait.
func (q *Queue[T]) Len() int { return len(q.items) }

// Cost is that of all that wait.
func (q *Queue[T]) Cost() int64 { return q.cost }

// First is whose turn it is. The queue must not be empty.
func (q *Queue[T]) First() T { return q.items[0].value }

// Pop takes First out.
func (q *Queue[T]) Pop() T {
	first := heap.Pop(&q.items).(*item[T])
	q.clock = first.due
	q.cost -= first.cost
	if q.last[first.tenant] == first.due {
		delete(q.last, first.tenant)
	}
	return first.value
}

type item[T any] struct {
	tenant    string
	cost, due int64
	value     T
}

// items is a heap by due.
type items[T any] []*item[T]

func (h items[T]) Len() int           { return len(h) }
func (h items[T]) Less(i, j int) bool { return h[i].due < h[j].due }
func (h items[T]) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *items[T]) Push(x any)        { *h = append(*h, x.(*item[T])) }

func (h *items[T]) Pop() any {
	n := len(*h) - 1
	last := (*h)[n]
	(*h)[n], *h = nil, (*h)[:n]
	return last
}
