package indexer

import (
	"slices"
	"time"

	"github.com/chronik-stream/chronik/internal/base/deadline"
)

const (
	// saved is how much unused share is kept for later, enough for a batch of 1,000 records at the default share. With
	// none, a few records would wait although most of the share is unused. With more, producers would notice the burst.
	saved = 250 * time.Millisecond
	// overdraft bounds the burst when many tenants start at once. It is the total CPU time that the tenants may owe, not
	// counting the largest debtor.
	overdraft = time.Second
	// recheck bounds a wait for CPU time, because the share can grow meanwhile.
	recheck = time.Second
)

// queue decides which shard is indexed next, and when. Each tenant owes the CPU time of its batches, and the CPU share
// repays all tenants at the same rate. So a tenant waits for its own batches only, however many partitions another
// has and whatever they cost.
//
// Any goroutine may call Add. The other methods are for Keeper.takeTurns.
type queue struct {
	*deadline.Agenda[*Shard]
	accounts []*account // of the tenants that wait or owe, least recently served first
	byTenant map[string]*account
	isDue    map[*Shard]bool
	repaidAt time.Time
}

type account struct {
	tenant string
	due    []*Shard // oldest first
	owes   time.Duration
}

func newQueue() *queue {
	return &queue{Agenda: deadline.NewAgenda[*Shard](), byTenant: map[string]*account{}, isDue: map[*Shard]bool{}}
}

// Next removes and returns the shard to index now, given a share of that many cores. If there is none, it returns how
// long to wait, which is negative for an empty queue.
func (q *queue) Next(now time.Time, cores float64) (*Shard, time.Duration) {
	q.repay(now, cores)
	wait := q.admit(now)
	var next *account
	for _, a := range q.accounts {
		if len(a.due) > 0 && (next == nil || a.owes < next.owes) {
			next = a
		}
	}
	if next == nil {
		return nil, wait
	}
	if rest := q.rest(next, cores); rest > 0 {
		if wait < 0 {
			return nil, rest
		}
		return nil, min(wait, rest)
	}
	s := next.due[0]
	next.due[0], next.due = nil, next.due[1:]
	delete(q.isDue, s)
	q.accounts = append(slices.DeleteFunc(q.accounts, func(a *account) bool { return a == next }), next)
	return s, 0
}

// Charge records the CPU time of a batch that ended now.
func (q *queue) Charge(tenant string, cost time.Duration, now time.Time, cores float64) {
	q.repay(now, cores)
	q.account(tenant).owes += cost
}

// Urgent reports whether a shard without a backlog is waiting for a time slice. Only such a shard would notice a longer wait.
func (q *queue) Urgent(now time.Time) bool {
	q.admit(now)
	for s := range q.isDue {
		if !s.backlog {
			return true
		}
	}
	return false
}

// admit moves the shards that are due to their accounts, and returns the Agenda's wait for the next one.
func (q *queue) admit(now time.Time) time.Duration {
	for {
		s, wait, due := q.Agenda.Next(now)
		if !due {
			return wait
		}
		if !q.isDue[s] {
			q.isDue[s] = true
			a := q.account(s.Partition().Tenant)
			a.due = append(a.due, s)
		}
	}
}

func (q *queue) account(tenant string) *account {
	a := q.byTenant[tenant]
	if a == nil {
		a = &account{tenant: tenant}
		q.byTenant[tenant], q.accounts = a, append(q.accounts, a)
	}
	return a
}

// debts summarizes the accounts that owe something.
type debts struct {
	count              int
	least, most, total time.Duration
}

func (q *queue) debts() (d debts) {
	for _, a := range q.accounts {
		if a.owes == 0 {
			continue
		}
		d.count++
		if d.count == 1 || a.owes < d.least {
			d.least = a.owes
		}
		d.most, d.total = max(d.most, a.owes), d.total+a.owes
	}
	return d
}

// rest is how long a has to wait before its next batch, or until that has to be computed again.
func (q *queue) rest(a *account, cores float64) time.Duration {
	d := q.debts()
	n := time.Duration(d.count)
	excess := max(n*a.owes-time.Duration(cores*float64(saved)), d.total-d.most-overdraft)
	if excess <= 0 {
		return 0
	}
	excess = min(excess, n*d.least) // once one account is repaid, the others get more
	return min(max(time.Duration(float64(excess)/cores), time.Millisecond), recheck)
}

// repay divides what the share has earned since the last call, and forgets the tenants that neither wait nor owe.
func (q *queue) repay(now time.Time, cores float64) {
	earned := time.Duration(cores * float64(min(now.Sub(q.repaidAt), time.Hour))) // the bound prevents an overflow
	q.repaidAt = now
	for n := time.Duration(q.debts().count); n > 0 && earned >= n; n = time.Duration(q.debts().count) {
		each := earned / n
		for _, a := range q.accounts {
			paid := min(each, a.owes)
			a.owes, earned = a.owes-paid, earned-paid
		}
	}
	q.accounts = slices.DeleteFunc(q.accounts, func(a *account) bool {
		idle := a.owes == 0 && len(a.due) == 0
		if idle {
			delete(q.byTenant, a.tenant)
		}
		return idle
	})
}
