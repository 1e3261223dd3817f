// Package fair queues tenants for shared resources. Waiting tenants get equal shares, however much one of them requests.
package fair

import "container/heap"

// Queue is FIFO within a tenant, and gives each tenant an equal share of the total cost. The zero value is empty. It is
// not safe for concurrent use.
//
// It implements self-clocked fair queueing (Golestani, 1994). A virtual clock counts cost, and an item is due when it
// would finish if its tenant were alone. An idle tenant earns no credit and takes no memory.
type Queue[T any] struct {
	items items[T]
	clock int64            // the due time of the last popped item
	last  map[string]int64 // the due time of each tenant's last item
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

// Len returns the number of items.
func (q *Queue[T]) Len() int { return len(q.items) }

// Cost returns the total cost of all items.
func (q *Queue[T]) Cost() int64 { return q.cost }

// First returns the next item. The queue must not be empty.
func (q *Queue[T]) First() T { return q.items[0].value }

// Pop removes and returns the next item.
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
