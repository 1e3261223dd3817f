package deadline

import "time"

// date is a value that is due at a time.
type date[T any] struct {
	at    time.Time
	what  T
	index int // its position in the heap, or -1 once it is removed
}

// dates is a heap.Interface by time.
type dates[T any] []*date[T]

func (d dates[T]) Len() int           { return len(d) }
func (d dates[T]) Less(i, j int) bool { return d[i].at.Before(d[j].at) }

func (d dates[T]) Swap(i, j int) {
	d[i], d[j] = d[j], d[i]
	d[i].index, d[j].index = i, j
}

func (d *dates[T]) Push(x any) {
	one := x.(*date[T])
	one.index = len(*d)
	*d = append(*d, one)
}

func (d *dates[T]) Pop() any {
	last := len(*d) - 1
	one := (*d)[last]
	(*d)[last] = nil
	*d = (*d)[:last]
	one.index = -1
	return one
}
