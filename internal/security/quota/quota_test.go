package quota

import (
	"bytes"
	"log/slog"
	"math"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// world is a Keeper over quotas that a test alters.
type world struct {
	*Keeper
	t     *testing.T
	image *raftmeta.Image
	now   time.Time

	shared bool
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, image: raftmeta.NewImage()}
	w.Keeper = New(Options{NodeID: 1, Image: func() *raftmeta.Image { return w.image }, Shared: func() bool { return w.shared }})
	w.now = time.Now()
	return w
}

// set sets a limit for a user and client. "-" omits that part of the entity, and "" means the default.
func (w *world) set(user, client string, key raftmeta.QuotaKey, value float64) {
	w.t.Helper()
	name := func(s string) raftmeta.QuotaName { return raftmeta.QuotaName{Given: s != "-", Name: trimDash(s)} }
	w.alter(raftmeta.QuotaEntity{User: name(user), Client: name(client)}, key, value)
}

func trimDash(s string) string {
	if s == "-" {
		return ""
	}
	return s
}

func (w *world) alter(e raftmeta.QuotaEntity, key raftmeta.QuotaKey, value float64) {
	w.t.Helper()
	w.apply(&raftmeta.AlterQuotas{Changes: []raftmeta.Quota{{Entity: e, Limits: []raftmeta.QuotaLimit{{Key: key, Value: value}}}}})
}

// TestOrderOfPrecedence sets the quotas from lowest to highest precedence. Each is 1 more than the previous one.
func TestOrderOfPrecedence(t *testing.T) {
	w := newWorld(t)
	alice := Client{User: "alice", ID: "app"}
	var found *Limits
	for i, e := range [][2]string{{"-", ""}, {"-", "app"}, {"", "-"}, {"", ""}, {"", "app"}, {"alice", "-"}, {"alice", ""}, {"alice", "app"}} {
		w.set(e[0], e[1], raftmeta.ProducerByteRate, float64(i+1))
		found = w.Of(alice, found)
		if rate(found, raftmeta.ProducerByteRate) != float64(i+1) {
			t.Errorf("with %q: %v", e, rate(found, raftmeta.ProducerByteRate))
		}
	}
	w.set("alice", "app", raftmeta.ConsumerByteRate, 9)
	w.set("alice", "app", raftmeta.ProducerByteRate, 0)
	found = w.Of(alice, found)
	if rate(found, raftmeta.ProducerByteRate) != 7 || rate(found, raftmeta.ConsumerByteRate) != 9 {
		t.Errorf("each key is looked for by itself: %+v", found.of)
	}
	if w.Of(alice, found) != found {
		t.Error("what holds is looked for again")
	}
	if bob := w.Of(Client{User: "bob", ID: "other"}, found); rate(bob, raftmeta.ProducerByteRate) != 4 {
		t.Errorf("bob: %+v", bob.of)
	}
	if other := w.Of(Client{Tenant: "acme", User: "alice", ID: "app"}, nil); other.Take(raftmeta.ProducerByteRate, 1e9, w.now) != 0 {
		t.Error("another tenant is held to it")
	}
}

func rate(l *Limits, key raftmeta.QuotaKey) float64 {
	if len(l.of[key]) != 1 {
		return -1
	}
	return l.of[key][0].rate
}

// TestWhoSharesALimit checks that all clients of a user share the user's quota, and that a default quota applies to each
// user separately.
func TestWhoSharesALimit(t *testing.T) {
	w := newWorld(t)
	w.set("alice", "-", raftmeta.ProducerByteRate, 1000)
	w.set("", "-", raftmeta.ProducerByteRate, 1000)
	took := func(user, id string) time.Duration {
		return w.Of(Client{User: user, ID: id}, nil).Take(raftmeta.ProducerByteRate, 11_000, w.now)
	}
	for _, step := range []struct {
		user, id string
		want     time.Duration
	}{
		{"alice", "a", time.Second}, {"alice", "b", 12 * time.Second},
		{"bob", "a", time.Second}, {"carol", "a", time.Second}, {"bob", "b", 12 * time.Second},
	} {
		if got := took(step.user, step.id); got != step.want {
			t.Errorf("%s by %s waits %v, want %v", step.user, step.id, got, step.want)
		}
	}
}

// TestRate sends as fast as the limit allows, in pieces of all sizes.
func TestRate(t *testing.T) {
	w := newWorld(t)
	w.set("alice", "-", raftmeta.ConsumerByteRate, 1e6)
	l := w.Of(Client{User: "alice"}, nil)
	if got := l.AtOnce(raftmeta.ConsumerByteRate); got != 1e6 {
		t.Errorf("%d at once", got)
	}
	start, total := w.now, 0.0
	for i := 0; w.now.Sub(start) < time.Minute; i++ {
		n := float64(1 + i*7919%400_000)
		wait := l.Take(raftmeta.ConsumerByteRate, n, w.now)
		total += n
		if l.Debt(raftmeta.ConsumerByteRate, w.now) != wait {
			t.Fatal("the debt is not what was said")
		}
		w.now = w.now.Add(max(wait, 10*time.Millisecond))
	}
	if rate := total / (w.now.Sub(start) + burst).Seconds(); rate < 0.95e6 || rate > 1.01e6 {
		t.Errorf("%.0f bytes a second", rate)
	}
	l.Take(raftmeta.ConsumerByteRate, math.MaxFloat64, w.now)
	if l.Take(raftmeta.ConsumerByteRate, 1, w.now) < maxThrottle {
		t.Error("a giant makes room for others")
	}
	if nobody := (*Limits)(nil); nobody.Take(raftmeta.ConsumerByteRate, 1e12, w.now) != 0 || nobody.AtOnce(raftmeta.ConsumerByteRate) < math.MaxInt32 {
		t.Error("without a quota there is a limit")
	}
}

func TestTakingAllocatesNothing(t *testing.T) {
	w := newWorld(t)
	w.set("", "-", raftmeta.ProducerByteRate, 1e6)
	c := Client{User: "alice", ID: "app"}
	l := w.Of(c, nil)
	if n := testing.AllocsPerRun(100, func() { w.Of(c, l).Take(raftmeta.ProducerByteRate, 100, w.now) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestAddresses(t *testing.T) {
	w := newWorld(t)
	some, other := netip.MustParseAddr("192.0.2.7"), netip.MustParseAddr("2001:db8::1")
	admitted := func(from netip.Addr) (n int) {
		for range 100 {
			if w.Admit(from, w.now) {
				n++
			}
		}
		return n
	}
	if n := admitted(some); n != 100 {
		t.Errorf("%d of 100 without a quota", n)
	}
	w.alter(raftmeta.QuotaEntity{IP: raftmeta.QuotaName{Given: true}}, raftmeta.ConnectionCreationRate, 2)
	w.alter(raftmeta.QuotaEntity{IP: raftmeta.QuotaName{Given: true, Name: "192.0.2.7"}}, raftmeta.ConnectionCreationRate, 5)
	if a, b := admitted(some), admitted(other); a != 51 || b != 21 { // ten seconds' worth, plus the first piece that is throttled
		t.Errorf("%d and %d are admitted", a, b)
	}
	w.now = w.now.Add(time.Second)
	if a, b := admitted(some), admitted(other); a != 5 || b != 2 {
		t.Errorf("a second later %d and %d", a, b)
	}
}

func (w *world) apply(cmd raftmeta.Command) {
	w.t.Helper()
	next, _, err := raftmeta.Apply(w.image, w.image.Index()+1, 1, cmd)
	if err != nil {
		w.t.Fatalf("%T: %v", cmd, err)
	}
	w.image = next
}

// TestTenantsHaveLimits checks that all clients of a tenant share its limits, in addition to their own quotas.
func TestTenantsHaveLimits(t *testing.T) {
	w := newWorld(t)
	w.apply(&raftmeta.PutTenant{Tenant: raftmeta.Tenant{Name: "acme", Limits: map[string]int64{raftmeta.LimitProduceBytes: 1000}}})
	took := func(user string, key raftmeta.QuotaKey) time.Duration {
		return w.Of(Client{Tenant: "acme", User: user}, nil).Take(key, 11_000, w.now)
	}
	if a, b := took("alice", raftmeta.ProducerByteRate), took("bob", raftmeta.ProducerByteRate); a != time.Second || b != 12*time.Second {
		t.Errorf("alice waits %v, bob %v", a, b)
	}
	if got := took("alice", raftmeta.ConsumerByteRate); got != 0 {
		t.Errorf("there is no limit of what is read, and alice waits %v", got)
	}
	alice := raftmeta.QuotaEntity{Tenant: "acme", User: raftmeta.QuotaName{Given: true, Name: "alice"}}
	w.alter(alice, raftmeta.ProducerByteRate, 200)
	if a, b := took("alice", raftmeta.ProducerByteRate), took("bob", raftmeta.ProducerByteRate); a != 45*time.Second || b != 34*time.Second {
		t.Errorf("with a quota alice waits %v, bob %v", a, b)
	}
}

func TestMemoryIsBounded(t *testing.T) {
	w := newWorld(t)
	w.set("", "-", raftmeta.ProducerByteRate, 1e6)
	w.most = 100
	for _, owes := range []float64{0, 1e12} {
		for i := range w.most + 10 {
			w.Of(Client{User: string(rune(0x10000 + i))}, nil).Take(raftmeta.ProducerByteRate, owes, time.Now())
		}
		if n := len(w.buckets); n > w.most {
			t.Errorf("%d clients are remembered", n)
		}
	}
}

func BenchmarkNoQuota(b *testing.B) {
	image := raftmeta.NewImage()
	k := New(Options{Image: func() *raftmeta.Image { return image }})
	for b.Loop() {
		if k.Any("") {
			b.Fatal("there is one")
		}
	}
}

func BenchmarkTake(b *testing.B) {
	image := raftmeta.NewImage()
	k := New(Options{Image: func() *raftmeta.Image { return image }, Shared: func() bool { return false }})
	l := &Limits{keeper: k}
	l.of[raftmeta.ProducerByteRate] = []limit{k.limit(raftmeta.ProducerByteRate, 1e9, raftmeta.QuotaEntity{}, false)}
	for now := time.Now(); b.Loop(); {
		l.Take(raftmeta.ProducerByteRate, 100, now)
	}
}

// TestSmallRequestsPayInAdvance checks that small requests get the configured rate, and that opening new connections
// does not raise it.
func TestSmallRequestsPayInAdvance(t *testing.T) {
	const key, limit, size = raftmeta.ProducerByteRate, 1e7, 100
	for perConnection, least := range map[int]float64{1 << 30: 0.99, 3: 0.1} {
		w := newWorld(t)
		w.set("alice", "-", key, limit)
		var limits *Limits
		taken := 0
		w.Of(Client{User: "alice"}, nil).Take(key, limit*burst.Seconds(), w.now)
		for end := w.now.Add(time.Second); w.now.Before(end); taken++ {
			if taken%perConnection == 0 {
				limits = w.Of(Client{User: "alice"}, nil)
			}
			w.now = w.now.Add(limits.Take(key, size, w.now))
		}
		if part := float64(taken*size) / limit; part < least || part > 1.001 {
			t.Errorf("with %d requests a connection: %.4f of the limit", perConnection, part)
		}
	}
}

// TestWindow has one row for each property of Kafka's sliding window. Each step is a new connection.
func TestWindow(t *testing.T) {
	const s = time.Second
	type step struct {
		after      time.Duration
		rate, take float64
		throttle   time.Duration
	}
	for name, steps := range map[string][]step{
		"a burst passes":                {{0, 1e5, 1e6, 0}},
		"the excess is throttled":       {{0, 1e5, 3e6, 20 * s}},
		"idle time saves only a burst":  {{0, 1e5, 1, 0}, {time.Hour, 1e5, 12e5, 2 * s}},
		"debt ends with the window":     {{0, 1e5, 1e8, maxThrottle}, {13 * s, 1e5, 1e5, 0}},
		"traffic does not prolong debt": {{0, 1e5, 1e8, maxThrottle}, {9 * s, 1e5, 1, maxThrottle}, {3 * s, 1e5, 1, 0}},
		"a raised quota applies":        {{0, 10, 5e5, maxThrottle}, {0, 1e7, 100, 0}},
		"use survives a change":         {{0, 1e5, 1e6, 0}, {0, 5e4, 5e4, 11 * s}},
		"a lowered quota is bounded":    {{0, 1e9, 1e10, 0}, {0, 1, 1, Window + s}},
	} {
		for _, key := range []raftmeta.QuotaKey{raftmeta.ProducerByteRate, raftmeta.ConsumerByteRate} {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				for i, step := range steps {
					time.Sleep(step.after)
					w.set("alice", "-", key, step.rate)
					if got := w.Of(Client{User: "alice"}, nil).Take(key, step.take, time.Now()); got != step.throttle {
						t.Errorf("%s, %s, step %d: throttled for %v, want %v", name, key, i, got, step.throttle)
					}
				}
			})
		}
	}
}

func TestTenantDebtEndsOnlyByTimeOrANewLimit(t *testing.T) {
	for name, key := range map[string]raftmeta.QuotaKey{
		raftmeta.LimitProduceBytes: raftmeta.ProducerByteRate, raftmeta.LimitFetchBytes: raftmeta.ConsumerByteRate,
		raftmeta.LimitRequestMS: raftmeta.RequestPercentage,
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			limit := func(value int64) *Limits {
				next := raftmeta.Tenant{Name: "acme", Limits: map[string]int64{name: value}}
				if old, ok := w.image.Tenant("acme"); ok {
					next.Revision = old.Revision
				}
				w.apply(&raftmeta.PutTenant{Tenant: next})
				return w.Of(Client{Tenant: "acme", User: "alice"}, nil)
			}
			if l := limit(0); l.Take(key, 0, time.Now()) != Window || l.TenantDebt(key, time.Now()) != Window {
				t.Errorf("%s=0 allows something", name)
			}
			l := limit(1000)
			l.Take(key, 50*rate(l, key), time.Now())
			time.Sleep(15 * time.Second)
			if debt := l.TenantDebt(key, time.Now()); debt != 25*time.Second {
				t.Errorf("%s: a debt of %v after the window", name, debt)
			}
			if debt := limit(1e6).Debt(key, time.Now()); debt != 0 {
				t.Errorf("%s: a debt of %v under a higher limit", name, debt)
			}
		})
	}
}

func TestTenantCannotLiftTheDefaultRequestQuota(t *testing.T) {
	const key = raftmeta.RequestPercentage
	w := newWorld(t)
	w.apply(&raftmeta.PutTenant{Tenant: raftmeta.Tenant{Name: "acme"}})
	w.set("", "-", key, 1)
	w.alter(raftmeta.QuotaEntity{Tenant: "acme", User: raftmeta.QuotaName{Given: true}}, key, 1e6)
	if got := w.Of(Client{Tenant: "acme", User: "alice"}, nil).Take(key, 100, w.now); got != maxRequestThrottle {
		t.Errorf("alice of acme is throttled for %v", got)
	}
	if got := w.Of(Client{User: "alice"}, nil).Debt(key, w.now); got != 0 {
		t.Errorf("alice of the default tenant is throttled for %v", got)
	}
}

func TestRejectionsAreLoggedOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		k := New(Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		for range 90 {
			k.Rejected("acme", raftmeta.LimitConnections)
			k.Rejected("acme", raftmeta.LimitPartitions)
			time.Sleep(time.Second)
		}
		if strings.Count(log.String(), "tenant=acme limit=connections") != 2 || strings.Count(log.String(), "\n") != 4 {
			t.Error(log.String())
		}
	})
}

func TestOnlyTheFirstRequestOfAConnectionWaitsForTheBacklog(t *testing.T) {
	const key = raftmeta.ProducerByteRate
	alice := Client{User: "alice"}
	for _, c := range []struct{ sent, after, want time.Duration }{ // sent is in seconds' worth of the quota
		{9, 0, 0},
		{13, 0, 3},
		{13, 2, 1},
		{100, 0, 11},
		{100, 8, 3}, // the excess is forgotten after the window
		{100, 11, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			w.set("alice", "-", key, 1000)
			old := w.Of(alice, nil)
			old.Produced()
			old.Take(key, float64(c.sent*1000), time.Now())
			time.Sleep(c.after * time.Second)
			if got := w.Of(alice, nil).Backlog(time.Now()); got != c.want*time.Second {
				t.Errorf("%d s after %d s' worth, a new connection waits %v, want %d s", c.after, c.sent, got, c.want)
			}
			w.set("alice", "-", key, 500)
			if got := w.Of(alice, old).Backlog(time.Now()); got != 0 {
				t.Errorf("after a change of the quota, the old connection waits %v", got)
			}
		})
	}
}
