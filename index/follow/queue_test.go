package follow

import (
	"testing"
	"time"
)

func TestTenantsTakeTurnsAtIndexing(t *testing.T) {
	q, now := newQueue(), time.Now()
	for range 100 {
		q.Add(&Shard{partition: Partition{Tenant: "loud"}}, now)
	}
	quiet := &Shard{partition: Partition{Tenant: "quiet"}}
	q.Add(quiet, now)
	turns := map[*Shard]int{}
	for range 400 { // all stay behind
		s, _, _ := q.Next(now)
		turns[s]++
		q.Add(s, now)
	}
	if len(turns) != 101 || turns[quiet] < 190 || turns[quiet] > 210 {
		t.Errorf("%d of 101 partitions had turns, and that of the other tenant %d of 400", len(turns), turns[quiet])
	}
}
