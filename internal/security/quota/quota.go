// Package quota throttles clients by the quotas in the current metadata, with Kafka's rules of precedence, and by the
// limits of their tenant. A connection's quotas are resolved once, and again after a change.
//
// A request that exceeds a quota is still served, and the client waits afterward. As in Kafka, an idle client can use
// ten seconds' worth at once, use stops counting after a Window, and a changed quota applies to the recent use.
package quota

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"time"
	"weak"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/raftmeta"
)

// Client identifies a client for quotas.
type Client struct {
	Tenant string
	User   string // without the "User:" of a principal
	ID     string // the client id
}

// Options are the dependencies of a Keeper.
type Options struct {
	NodeID int32
	Image  func() *raftmeta.Image
	// Shared reports whether byte rate quotas apply to the whole cluster. Otherwise they apply to each broker.
	Shared func() bool
	// AskOthers calls Wants on all other brokers, and passes the responses to take one at a time.
	AskOthers  func(ctx context.Context, take func(broker int32, answer []byte))
	Logger     *slog.Logger // nil logs nothing
	Registerer prometheus.Registerer
}

// Keeper tracks quota usage on this node. Its methods may be called from any goroutine.
type Keeper struct {
	// Searching and Indexing enforce the tenant limits search_ms and index_ms.
	Searching, Indexing *Work

	o          Options
	began      time.Time
	throttled  *throttled
	most       int // the maximum number of buckets
	rejections rejections

	mu      sync.Mutex // guards the fields below
	buckets map[share]*bucket
	forgot  int64                         // when idle buckets were last evicted
	parts   map[uint64]weak.Pointer[part] // by id
	recent  map[uint64]*part              // keeps them alive for keepParts after their last use
}

// basis is the metadata that limits are computed from. They stay valid until it changes.
type basis struct {
	quotas raftmeta.Revision
	tenant *raftmeta.Tenant // nil for the tenant ""
	shared bool
}

// share identifies a bucket. All clients of a user share that user's quota, while a default quota gives each user its
// own bucket.
type share struct {
	who raftmeta.QuotaEntity
	key raftmeta.QuotaKey
}

const (
	// maxBuckets bounds the buckets, which take about 200 bytes each. Beyond it, buckets without debt are evicted. If
	// all have debt, each connection of a new client gets a private bucket.
	maxBuckets = 50_000
	// forgetEvery is the minimum interval between evictions.
	forgetEvery = time.Second
)

// New makes a Keeper.
func New(o Options) *Keeper {
	began := time.Now().Add(-burst) // the first client starts with a full burst
	k := &Keeper{o: o, began: began, throttled: newThrottled(o.Registerer), most: maxBuckets, buckets: map[share]*bucket{}, parts: map[uint64]weak.Pointer[part]{}}
	k.recent = map[uint64]*part{}
	k.Searching = k.newWork(raftmeta.LimitSearchMS, prometheus.CounterOpts{
		Name: "chronik_tenant_search_seconds_total", Help: "Work of all nodes on the searches that a tenant has sent to this one. Its rate over all nodes meets the limit search_ms.",
	})
	k.Indexing = k.newWork(raftmeta.LimitIndexMS, prometheus.CounterOpts{
		Name: "chronik_tenant_index_seconds_total", Help: "Work of this node on the indexes of a tenant. Its rate over all nodes meets the limit index_ms.",
	})
	return k
}

func (k *Keeper) clock(now time.Time) int64 { return int64(now.Sub(k.began)) }

// Any reports whether a tenant's clients can have limits at all. Callers use it to skip accounting.
func (k *Keeper) Any(tenant string) bool { return tenant != "" || !k.o.Image().Quotas().Empty() }

// Of returns the limits of a client. found is the previous result or nil, and is returned if it is still valid.
func (k *Keeper) Of(c Client, found *Limits) *Limits {
	im := k.o.Image()
	now := basis{quotas: im.QuotaRevision(), shared: k.o.Shared()}
	if c.Tenant != "" {
		now.tenant, _ = im.Tenant(c.Tenant)
	}
	if found != nil && found.basis == now && found.client == c {
		return found
	}
	l := &Limits{keeper: k, client: c, basis: now}
	l.produced.Store(found != nil && found.produced.Load())
	for key := range raftmeta.ConnectionCreationRate {
		if q, value := choose(im.Quotas(), c, key); q != nil {
			l.of[key] = append(l.of[key], k.limit(key, value, named(q.Entity, c), now.shared && flows(key)))
		}
	}
	if now.tenant != nil {
		l.share(raftmeta.ProducerByteRate, now.tenant, raftmeta.LimitProduceBytes, 1)
		l.share(raftmeta.ConsumerByteRate, now.tenant, raftmeta.LimitFetchBytes, 1)
		l.share(raftmeta.RequestPercentage, now.tenant, raftmeta.LimitRequestMS, 0.1) // 1000 ms a second are 100 %
		l.inheritRequestQuota(im.Quotas())
	}
	return l
}

// share adds a tenant limit, which applies to the whole cluster.
func (l *Limits) share(key raftmeta.QuotaKey, t *raftmeta.Tenant, name string, scale float64) {
	if rate, limited := t.Limits[name]; limited {
		one := l.keeper.limit(key, float64(rate)*scale, raftmeta.QuotaEntity{Tenant: t.Name}, true)
		one.ofTenant = true
		l.of[key] = append(l.of[key], one)
	}
}

// inheritRequestQuota applies the cluster's request_percentage for the default user to a user of a tenant. The
// tenant's own quotas cannot lift it.
func (l *Limits) inheritRequestQuota(quotas raftmeta.Quotas) {
	const key = raftmeta.RequestPercentage
	who := raftmeta.QuotaEntity{User: raftmeta.QuotaName{Given: true}}
	q, ok := quotas.Of(who)
	if !ok {
		return
	}
	if rate, ok := q.Limit(key); ok {
		who.User.Name = l.client.Tenant + "/" + l.client.User // separate from the bucket of the tenant's own quota
		l.of[key] = append(l.of[key], l.keeper.limit(key, rate, who, false))
	}
}

// flows reports whether a quota can apply to the whole cluster.
func flows(key raftmeta.QuotaKey) bool {
	return key == raftmeta.ProducerByteRate || key == raftmeta.ConsumerByteRate
}

// choose returns the quota that applies to a client: that of the first entity below that sets the key.
func choose(quotas raftmeta.Quotas, c Client, key raftmeta.QuotaKey) (*raftmeta.Quota, float64) {
	none, defaultName := raftmeta.QuotaName{}, raftmeta.QuotaName{Given: true}
	user, id := raftmeta.QuotaName{Given: true, Name: c.User}, raftmeta.QuotaName{Given: true, Name: c.ID}
	for _, e := range [...][2]raftmeta.QuotaName{
		{user, id}, {user, defaultName}, {user, none}, {defaultName, id}, {defaultName, defaultName}, {defaultName, none}, {none, id}, {none, defaultName},
	} {
		if q, ok := quotas.Of(raftmeta.QuotaEntity{Tenant: c.Tenant, User: e[0], Client: e[1]}); ok {
			if value, ok := q.Limit(key); ok {
				return q, value
			}
		}
	}
	return nil, 0
}

// named fills in the client's user name and client ID where a quota entity has a default.
func named(e raftmeta.QuotaEntity, c Client) raftmeta.QuotaEntity {
	if e.User.Given {
		e.User.Name = c.User
	}
	if e.Client.Given {
		e.Client.Name = shortID(c.ID)
	}
	return e
}

// maxIDBytes bounds a client id in the key of a bucket and in a metric. Clients choose ids of up to 32 KiB.
const maxIDBytes = 255

// shortID returns an id that differs whenever id does.
func shortID(id string) string {
	if len(id) <= maxIDBytes {
		return id
	}
	return fmt.Sprintf("%s...%x", id[:maxIDBytes-64], sha256.Sum256([]byte(id)))
}

// limit returns a per-broker limit, or a cluster-wide one if quotas are shared.
func (k *Keeper) limit(key raftmeta.QuotaKey, rate float64, who raftmeta.QuotaEntity, shared bool) limit {
	l := limit{bucket: k.bucket(share{who, key}, rate), rate: rate, who: who}
	if shared {
		l.part = k.partOf(l.bucket, true, key.String(), who.Tenant, who.User.Name, who.Client.Name)
	}
	return l
}

func (k *Keeper) bucket(s share, rate float64) *bucket {
	k.mu.Lock()
	defer k.mu.Unlock()
	b, now := k.buckets[s], k.clock(time.Now())
	if b == nil {
		if len(k.buckets) >= k.most && now-k.forgot >= int64(forgetEvery) {
			k.forgetLocked(now)
		}
		b = (&bucket{rate: rate})
		if len(k.buckets) < k.most {
			k.buckets[s] = b
		}
	}
	b.setRateLocked(rate, now)
	return b
}

func (k *Keeper) forgetLocked(now int64) {
	k.forgot = now
	for s, b := range k.buckets {
		if b.debt(now) == 0 {
			delete(k.buckets, s)
		}
	}
}

// Admit reports whether a connection from an address may be made now, and counts it if so.
func (k *Keeper) Admit(from netip.Addr, now time.Time) bool {
	quotas := k.o.Image().Quotas()
	if quotas.Empty() {
		return true
	}
	const key = raftmeta.ConnectionCreationRate
	who := raftmeta.QuotaEntity{IP: raftmeta.QuotaName{Given: true, Name: from.String()}}
	for _, name := range []string{who.IP.Name, ""} {
		q, ok := quotas.Of(raftmeta.QuotaEntity{IP: raftmeta.QuotaName{Given: true, Name: name}})
		if !ok {
			continue
		}
		if rate, ok := q.Limit(key); ok {
			l := Limits{keeper: k}
			l.of[key] = []limit{k.limit(key, rate, who, false)}
			return l.Spend(key, 1, now)
		}
	}
	return true
}
