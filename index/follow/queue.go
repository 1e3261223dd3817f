package follow

import (
	"time"

	"github.com/chronik-stream/chronik/internal/deadline"
	"github.com/chronik-stream/chronik/internal/fair"
)

// queue is an agenda of shards in which tenants take turns, however many partitions they have. Anybody may add to it; Next and Due are for the
// goroutine that gives the turns.
type queue struct {
	*deadline.Agenda[*Shard]
	due   fair.Queue[*Shard]
	isDue map[*Shard]bool
}

func newQueue() *queue { return &queue{Agenda: deadline.NewAgenda[*Shard](), isDue: map[*Shard]bool{}} }

// Next is that of an Agenda.
func (q *queue) Next(now time.Time) (s *Shard, wait time.Duration, due bool) {
	for s, wait, due = q.Agenda.Next(now); due; s, wait, due = q.Agenda.Next(now) {
		if !q.isDue[s] {
			q.isDue[s] = true
			q.due.Push(s.Partition().Tenant, 1, s)
		}
	}
	if q.due.Len() == 0 {
		return nil, wait, false
	}
	s = q.due.Pop()
	delete(q.isDue, s)
	return s, 0, true
}

// Due is that of an Agenda.
func (q *queue) Due(now time.Time) bool {
	return q.due.Len() > 0 || q.Agenda.Due(now)
}
