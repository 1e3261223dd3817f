package budget

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// TurnLength is the usual limit of a turn. A request that takes longer may be waiting instead of computing.
	TurnLength = 100 * time.Millisecond
	// maxTurnWait is the longest wait for a turn: half of the default request timeout of Kafka's clients.
	maxTurnWait = 15 * time.Second
	// overdueAfter is the wait after which a request no longer waits for pauses, only for other overdue requests.
	// Otherwise the requests of a burst would give up together, and all run at once. It exceeds sharePause.
	overdueAfter = maxTurnWait - 2*time.Second
	// sharePause is the minimum pause after turns that have used as much memory as a tenant may hold. That much garbage
	// causes a collection, whose cost does not show in the length of the turns.
	sharePause = 10 * time.Second
	// pauseFactor is how many times its length the pause after a turn of a flooding tenant lasts.
	pauseFactor = 19
	// floodLinger is how long a tenant counts as flooding after it last held too much memory. Its queued searches hold
	// none, so the memory alone would end the throttling at once.
	floodLinger = 5 * time.Second
	// activeLinger is how long a tenant counts as active after Turns.Active.
	activeLinger = 10 * time.Second
)

// Turns keeps the expensive requests of one tenant from occupying all cores, where the small requests of other tenants
// would queue behind them. They take turns on half of the cores.
//
// That is not enough against a flood, whose garbage keeps the collector running on every core. A tenant floods the
// node if it holds more than half of its share of the memory while another tenant is active. Each of its turns is then
// followed by a pause.
//
// The default tenant takes no turns. The methods are safe for concurrent use, and do nothing on a nil Turns.
type Turns struct {
	memory    *Pool
	perTenant int
	paused    atomic.Int64 // the sum of all pauses, as a Duration

	mu     sync.Mutex              // guards the fields below and those of tenantTurns; lock it before Pool.mu
	of     map[string]*tenantTurns // only tenants that have a turn or wait for one
	recent [2]activity             // of two different tenants, the latest first
}

type tenantTurns struct {
	taken     chan struct{}
	overdue   chan struct{} // turns that no pause follows
	users     int
	crowdedAt time.Time
	used      atomic.Int64 // bytes not yet paid for by a pause; work that outlasts its turn is charged to the next turn
}

type activity struct {
	tenant string
	at     time.Time
}

func newTurns(memory *Pool, cpus int) *Turns {
	return &Turns{memory: memory, perTenant: max(cpus/2, 1), of: map[string]*tenantTurns{}}
}

// Active notes that a tenant produces, consumes or searches. One call a second is enough.
func (t *Turns) Active(tenant string) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.recent[0].tenant != tenant {
		t.recent[1] = t.recent[0]
	}
	t.recent[0] = activity{tenant, time.Now()}
}

// Flooding reports whether a tenant floods the node. Its requests of unknown cost should then take turns too.
func (t *Turns) Flooding(tenant string) bool {
	if t == nil || tenant == "" {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.otherActiveLocked(tenant) {
		return false
	}
	own, crowded := t.of[tenant], t.memory.crowded(tenant)
	if own == nil {
		return crowded
	}
	if crowded {
		own.crowdedAt = time.Now()
	}
	return time.Since(own.crowdedAt) < floodLinger
}

func (t *Turns) otherActiveLocked(tenant string) bool {
	other := t.recent[0]
	if other.tenant == tenant {
		other = t.recent[1]
	}
	return time.Since(other.at) <= activeLinger
}

// Take waits for a turn, which lasts until end is called or length has passed. If ctx ends first, or after some
// seconds, the caller goes on without one: fairness is no reason to fail a request.
//
// The caller must call end once, with the memory that the work has used if it knows that.
func (t *Turns) Take(ctx context.Context, tenant string, length time.Duration) (end func(bytes int64)) {
	if t == nil || tenant == "" {
		return func(int64) {}
	}
	own := t.join(tenant)
	if !acquire(ctx, own.taken, overdueAfter) {
		return t.takeOverdue(ctx, tenant, own)
	}
	began := time.Now()
	release := func() {
		<-own.taken
		t.leave(tenant)
	}
	finish := func() {
		usedFor := time.Duration(float64(sharePause) * min(float64(own.used.Swap(0))/float64(t.memory.Largest()), 1))
		if t.Flooding(tenant) {
			pause := max(pauseFactor*min(time.Since(began), length), usedFor)
			t.paused.Add(int64(pause))
			time.AfterFunc(pause, release)
		} else {
			release()
		}
	}
	timer := time.AfterFunc(length, finish)
	return func(bytes int64) {
		own.used.Add(bytes)
		if timer.Stop() {
			finish()
		}
	}
}

func (t *Turns) takeOverdue(ctx context.Context, tenant string, own *tenantTurns) (end func(int64)) {
	if !acquire(ctx, own.overdue, maxTurnWait-overdueAfter) {
		t.leave(tenant)
		return func(int64) {}
	}
	release := func() {
		<-own.overdue
		t.leave(tenant)
	}
	timer := time.AfterFunc(TurnLength, release)
	return func(int64) {
		if timer.Stop() {
			release()
		}
	}
}

func acquire(ctx context.Context, slots chan<- struct{}, limit time.Duration) bool {
	select {
	case slots <- struct{}{}:
		return true
	case <-time.After(limit):
	case <-ctx.Done():
	}
	return false
}

func (t *Turns) join(tenant string) *tenantTurns {
	t.mu.Lock()
	defer t.mu.Unlock()
	own := t.of[tenant]
	if own == nil {
		own = &tenantTurns{taken: make(chan struct{}, t.perTenant), overdue: make(chan struct{}, 1)}
		t.of[tenant] = own
	}
	own.users++
	if t.memory.crowded(tenant) {
		own.crowdedAt = time.Now()
	}
	return own
}

func (t *Turns) leave(tenant string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.of[tenant].users--
	if t.of[tenant].users == 0 {
		delete(t.of, tenant)
	}
}
