package raftmeta

import (
	"maps"
	"slices"
)

// assigned counts the partitions that are assigned to a broker. Like usage, it is derived from the topics.
type assigned struct{ replicas, preferred int }

// Assigned returns how many partitions have a replica on a broker, and how many of them prefer it as their leader.
func (im *Image) Assigned(broker int32) (replicas, preferred int) {
	a := (*im.assigned)[broker]
	return a.replicas, a.preferred
}

// countAssigned updates the counts when topic old is replaced by next. Either may be nil.
func (e *edit) countAssigned(old, next *Topic) {
	same := func(p, q Partition) bool { return slices.Equal(p.Replicas, q.Replicas) }
	if old != nil && next != nil && slices.EqualFunc(old.Partitions, next.Partitions, same) {
		return
	}
	counts := map[int32]assigned{}
	maps.Copy(counts, *e.base.assigned)
	count := func(t *Topic, delta int) {
		for i := 0; t != nil && i < len(t.Partitions); i++ {
			for k, broker := range t.Partitions[i].Replicas {
				a := counts[broker]
				a.replicas += delta
				if k == 0 {
					a.preferred += delta
				}
				counts[broker] = a
			}
		}
	}
	count(old, -1)
	count(next, +1)
	maps.DeleteFunc(counts, func(_ int32, a assigned) bool { return a.replicas == 0 })
	e.base.assigned = &counts
}
