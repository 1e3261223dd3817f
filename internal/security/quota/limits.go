package quota

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// Limits are the quotas that apply to a client. Some are shared with other clients. A nil Limits has none. The methods
// may be called from any goroutine.
type Limits struct {
	keeper *Keeper
	client Client
	basis  basis
	of     [raftmeta.QuotaKeys][]limit
	paid   [raftmeta.QuotaKeys]atomic.Int64 // prepaid amounts, in millionths
	behind [raftmeta.QuotaKeys]atomic.Bool  // the last charge left a debt

	produced atomic.Bool // the connection has sent a Produce request
}

// limit is one quota.
type limit struct {
	*bucket
	rate     float64 // per second
	part     *part   // this broker's share of the rate
	who      raftmeta.QuotaEntity
	ofTenant bool // a tenant limit, as opposed to a client quota
}

const (
	// Window is how long use counts against a quota: Kafka's quota.window.num times quota.window.size.seconds.
	Window = 11 * time.Second
	// burst is how much of its rate an idle client can use at once. Kafka averages over at least this time.
	burst = 10 * time.Second
	// maxThrottle caps a throttle time. Clients wait for that time themselves, so it is also how long a mistyped quota
	// can affect them after it is corrected.
	maxThrottle = time.Minute
	// maxRequestThrottle is Kafka's bound for the quota request_percentage.
	maxRequestThrottle = time.Second
)

// saved is the burst that this broker allows. Brokers that share a limit share the burst too.
func (l *limit) saved() time.Duration {
	if l.part == nil {
		return burst
	}
	return burst / time.Duration(l.part.brokers.Load())
}

// slides reports whether debt expires after the Window. Debt against a tenant limit or the mutation quota (a token
// bucket in Kafka) never expires.
func (l *limit) slides(key raftmeta.QuotaKey) bool {
	return !l.ofTenant && key != raftmeta.ControllerMutationRate
}

// throttle is how long a client waits for a debt. A rate of 0 allows nothing.
func (l *limit) throttle(key raftmeta.QuotaKey, debt time.Duration) time.Duration {
	switch {
	case l.rate == 0:
		return Window
	case key == raftmeta.RequestPercentage && !l.ofTenant:
		return min(debt, maxRequestThrottle)
	}
	return min(debt, maxThrottle)
}

// longest caps the cost of one request, so that sums cannot overflow.
const longest = 24 * time.Hour

// Charging a shared bucket for each small request would make the cores contend for it. A client without debt therefore
// prepays several requests, if that costs at most mostAdvance of each limit. A connection that closes loses at most that
// advance.
const (
	inAdvance   = 16
	mostAdvance = 250 * time.Microsecond
)

// Take charges n units and returns how long the client must wait to stay within its quota.
func (l *Limits) Take(key raftmeta.QuotaKey, n float64, now time.Time) (wait time.Duration) {
	if len(l.on(key)) == 0 {
		return 0
	}
	paid, amount := &l.paid[key], int64(min(n, math.MaxInt32)*1e6)+1
	if paid.Load() >= amount {
		paid.Add(-amount) // negative if another goroutine spent the advance first; that amount is then owed
		return l.Debt(key, now)
	}
	if inAdvance*n <= l.rate(key)*mostAdvance.Seconds() && l.debt(key, now) == 0 {
		paid.Add((inAdvance - 1) * amount)
		n *= inAdvance
	}
	clock := l.keeper.clock(now)
	for i := range l.on(key) {
		one := &l.of[key][i]
		debt := one.charge(n, one.saved(), clock)
		if debt > Window && one.slides(key) {
			one.expireAfterWindow(clock)
		}
		wait = max(wait, one.throttle(key, debt))
	}
	if was := l.behind[key].Load(); was != (wait > 0) {
		l.behind[key].Store(!was)
	}
	return wait
}

// charge takes n, and returns how far that is ahead of the rate.
func (l *limit) charge(n float64, saved time.Duration, clock int64) time.Duration {
	if l.rate == 0 {
		return 0 // see throttle
	}
	cost := min(n/l.part.of(l.rate), longest.Seconds())
	ahead := l.take(time.Duration(cost*float64(time.Second)), saved, clock)
	l.part.note(n/l.rate, ahead > 0)
	return ahead
}

func (l *Limits) on(key raftmeta.QuotaKey) []limit {
	if l == nil {
		return nil
	}
	return l.of[key]
}

// Debt returns how long the client must wait to stay within its quota. While the client has a prepaid advance, it reads
// no bucket.
func (l *Limits) Debt(key raftmeta.QuotaKey, now time.Time) time.Duration {
	if l == nil || l.paid[key].Load() > 0 && !l.behind[key].Load() {
		return 0
	}
	return l.debt(key, now)
}

func (l *Limits) debt(key raftmeta.QuotaKey, now time.Time) (wait time.Duration) {
	for i := range l.on(key) {
		one := &l.of[key][i]
		wait = max(wait, one.throttle(key, one.debt(l.keeper.clock(now))))
	}
	return wait
}

// TenantDebt is the part of Debt that is owed to a limit of the client's tenant.
func (l *Limits) TenantDebt(key raftmeta.QuotaKey, now time.Time) time.Duration {
	for i := range l.on(key) {
		if one := &l.of[key][i]; one.ofTenant {
			return one.throttle(key, one.debt(l.keeper.clock(now)))
		}
	}
	return 0
}

// Backlog is how long the first Produce request of a connection waits before it is served: until the client's earlier
// requests are paid for, and at most a Window. A throttle holds only the connection that caused it, so without this
// wait a client could avoid its quota by reconnecting. After Produced it is 0.
func (l *Limits) Backlog(now time.Time) (wait time.Duration) {
	if l.produced.Load() {
		return 0
	}
	for _, one := range l.on(raftmeta.ProducerByteRate) {
		if !one.ofTenant { // see TenantDebt
			wait = max(wait, one.remaining(l.keeper.clock(now)))
		}
	}
	return min(wait, Window)
}

// Produced notes that the connection has sent a Produce request.
func (l *Limits) Produced() {
	if !l.produced.Load() {
		l.produced.Store(true)
	}
}

// Spend charges n units unless the client is in debt. It is for requests that can be rejected.
func (l *Limits) Spend(key raftmeta.QuotaKey, n float64, now time.Time) bool {
	if l.Debt(key, now) > 0 {
		return false
	}
	l.Take(key, n, now)
	return true
}

// AtOnce returns how much a client should take in one request: one second's worth.
func (l *Limits) AtOnce(key raftmeta.QuotaKey) int { return int(max(l.rate(key), 1)) }

// rate returns the lowest rate that this broker allows the client, capped to fit an int32.
func (l *Limits) rate(key raftmeta.QuotaKey) float64 {
	most := float64(math.MaxInt32)
	for _, limit := range l.on(key) {
		most = min(most, limit.part.of(limit.rate))
	}
	return most
}

// Held records how long a client was throttled.
func (l *Limits) Held(key raftmeta.QuotaKey, d time.Duration) {
	for i := range l.on(key) {
		l.keeper.throttled.add(key, &l.of[key][i].who, d)
	}
}
