package indexer

import (
	"fmt"
	"testing"
	"time"
)

// schedule drives a queue in simulated time.
type schedule struct {
	*queue
	now   time.Time
	cores float64
}

func newSchedule(cores float64) *schedule { return &schedule{newQueue(), time.Unix(1e9, 0), cores} }

func (q *schedule) add(tenant string, partitions int) {
	for range partitions {
		q.Add(&Shard{partition: Partition{Tenant: tenant}}, q.now)
	}
}

// take waits for the next shard.
func (q *schedule) take() (_ *Shard, waited time.Duration) {
	for {
		s, wait := q.Next(q.now, q.cores)
		if s != nil || wait < 0 {
			return s, waited
		}
		q.now, waited = q.now.Add(wait), waited+wait
	}
}

// backlog runs shards that never catch up, and returns the CPU time of each tenant and the time slices of each shard.
func (q *schedule) backlog(d time.Duration, cost func(tenant string) time.Duration) (map[string]time.Duration, map[*Shard]int) {
	used, turns := map[string]time.Duration{}, map[*Shard]int{}
	for end := q.now.Add(d); q.now.Before(end); {
		s, _ := q.take()
		tenant := s.partition.Tenant
		q.now = q.now.Add(cost(tenant) / 2)
		q.Charge(tenant, cost(tenant), q.now, q.cores)
		q.Add(s, q.now)
		used[tenant] += cost(tenant)
		turns[s]++
	}
	return used, turns
}

// Large batches may delay only partitions that are far behind anyway.
func TestOnlyAPartitionWithoutABacklogIsUrgent(t *testing.T) {
	q := newSchedule(1)
	for range 8 {
		q.Add(&Shard{backlog: true}, q.now)
	}
	q.Add(&Shard{}, q.now.Add(time.Second))
	if q.Urgent(q.now) {
		t.Error("a partition is urgent before it is due")
	}
	q.now = q.now.Add(time.Second)
	for waiting := true; waiting; {
		if !q.Urgent(q.now) {
			t.Fatal("the partition without a backlog waits, but is not urgent")
		}
		s, _ := q.take()
		waiting = s.backlog
		if waiting {
			q.Add(s, q.now)
		}
	}
	if q.Urgent(q.now) {
		t.Error("a partition is urgent after its time slice")
	}
}

// With 0.4 cores a batch that took 120 ms of CPU is paid for after 300 ms.
func TestWorkIsPaidForByRest(t *testing.T) {
	const ms = time.Millisecond
	q := newSchedule(0.4)
	for i, step := range []struct{ after, used, rest time.Duration }{
		{0, 100 * ms, 0}, // what was saved
		{0, 40 * ms, 100 * ms},
		{0, 20 * ms, 50 * ms},
		{0, 0, 0},
		{100 * ms, 40 * ms, 0},         // the share has repaid part of it while it ran
		{time.Hour, 120 * ms, 50 * ms}, // no more is saved than at first
		{250 * ms, 120 * ms, 50 * ms},  // and that is the share
	} {
		q.now = q.now.Add(step.after)
		q.Charge("", step.used, q.now, q.cores)
		q.add("", 1)
		if _, rest := q.take(); rest.Round(ms) != step.rest {
			t.Errorf("step %d: rest %v, want %v", i, rest, step.rest)
		}
	}
}

func TestALargerShareEndsARest(t *testing.T) {
	q := newSchedule(0.01)
	q.Charge("", 2*time.Second, q.now, q.cores)
	q.add("", 1)
	_, first := q.Next(q.now, q.cores)
	q.now, q.cores = q.now.Add(first), 1
	if _, rest := q.take(); first+rest < time.Second || first+rest > 3*time.Second {
		t.Errorf("a rest of 200 s takes %v with a hundred times the share", first+rest)
	}
}

func TestTenantsTakeTurnsAtIndexing(t *testing.T) {
	for _, cores := range []float64{0.02, 0.4, 16} { // 16 are more than indexing can use
		q := newSchedule(cores)
		q.add("loud", 100)
		q.add("quiet", 1)
		q.add("third", 3)
		used, turns := q.backlog(time.Minute, func(string) time.Duration { return 2 * time.Millisecond })
		for tenant, d := range used {
			if ratio := float64(d) / float64(used["loud"]); len(turns) != 104 || ratio < 0.95 || ratio > 1.05 {
				t.Errorf("%v cores: %d of 104 partitions had turns, and %s got %v of %v", cores, len(turns), tenant, d, used)
			}
		}
	}
}

func TestTenantsGetEqualCPUWhateverABatchCosts(t *testing.T) {
	q := newSchedule(0.4)
	cost := map[string]time.Duration{"loud": 100 * time.Millisecond, "quiet": time.Millisecond}
	q.add("loud", 2000)
	q.add("quiet", 1)
	used, _ := q.backlog(100*time.Second, func(tenant string) time.Duration { return cost[tenant] })
	for tenant := range cost {
		if used[tenant].Round(time.Second) != 20*time.Second {
			t.Errorf("%s got %v of 40 s", tenant, used[tenant])
		}
	}
}

func TestATenantDoesNotWaitForTheDebtOfAnother(t *testing.T) {
	q := newSchedule(0.02)
	q.Charge("loud", 5*time.Second, q.now, q.cores)
	q.add("loud", 2000)
	q.Add(&Shard{partition: Partition{Tenant: "quiet"}}, q.now.Add(30*time.Millisecond))
	if s, waited := q.take(); s.partition.Tenant != "quiet" || waited != 30*time.Millisecond {
		t.Errorf("%s has a turn after %v", s.partition.Tenant, waited)
	}
}

func TestManyTenantsStayWithinTheShare(t *testing.T) {
	const cost = 100 * time.Millisecond
	q := newSchedule(0.4)
	for i := range 200 {
		q.add(fmt.Sprint(i), 1)
	}
	used, _ := q.backlog(10*time.Second, func(string) time.Duration { return cost })
	var total time.Duration
	for _, d := range used {
		total += d
	}
	if total < 4*time.Second || total > 4*time.Second+overdraft+3*cost {
		t.Errorf("indexing used %v in 10 s with 0.4 cores", total)
	}
	for s, _ := q.take(); s != nil; s, _ = q.take() {
		used[s.partition.Tenant]++
	}
	q.Next(q.now.Add(time.Minute), q.cores)
	if len(used) != 200 || len(q.accounts)+len(q.byTenant) > 0 {
		t.Errorf("%d of 200 tenants had a turn, and %d accounts remain", len(used), len(q.accounts))
	}
}
