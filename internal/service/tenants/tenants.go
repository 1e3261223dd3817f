// Package tenants creates, limits, suspends and deletes tenants, and tracks their usage across the cluster to enforce
// their limits.
//
// A tenant's state and limits are in the metadata log. Each node measures its own part of the usage once a second, and
// polls the others.
package tenants

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/cluster/fanout"
	"github.com/chronik-stream/chronik/groups"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Options are the dependencies of a Keeper.
type Options struct {
	NodeID  int32
	Meta    *raftmeta.Node
	Cluster *cluster.Node
	Host    *manager.Host
	Groups  *groups.Coordinator
	// IndexDir holds the search indexes, and Index returns the status of one, or nil. Without Index they do not count.
	IndexDir string
	Index    func(manager.Key) *apitypes.Index
	// Budget, if not nil, gets the size of each tenant's indexes.
	Budget *budget.Node

	Now        func() time.Time
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// MethodUsage requests the tenants' usage on another node. The response is JSON.
const MethodUsage = cluster.MethodUsage

const (
	// lookInterval is how often usage is measured. A tenant can exceed a limit by what it adds in that time.
	lookInterval = time.Second
	// deletionDelay is the delay between marking a tenant as deleted and removing its data. It lets all nodes close the
	// tenant's connections and drop its groups, because a new tenant can take the name right afterward.
	deletionDelay = 3 * lookInterval
)

// Usage is what a tenant uses.
type Usage struct {
	StorageBytes int64 `json:"storage_bytes"` // of the leaders' logs, tiered storage and all search indexes
	Connections  int64 `json:"connections"`
}

// Keeper manages tenants. Its methods may be called from any goroutine.
type Keeper struct {
	o      Options
	image  func() *raftmeta.Image
	peers  fanout.Peers                     // for MethodUsage
	stored atomic.Pointer[map[string]int64] // on this node, by tenant
	others atomic.Pointer[map[string]Usage] // on all other nodes together

	measured     context.Context // ends with the first measurement, or when that is overdue
	markMeasured context.CancelFunc

	mu          sync.Mutex // guards the fields below
	connections map[string]int64

	leaving map[string]time.Time // owned by Run: when each deleted tenant was first seen
	indexes indexSizes           // owned by Run
}

// New makes a Keeper, and registers its metrics.
func New(o Options) *Keeper {
	k := &Keeper{o: o, image: o.Meta.Image, connections: map[string]int64{}, leaving: map[string]time.Time{}}
	k.indexes = indexSizes{dir: o.IndexDir, statusOf: o.Index}
	k.measured, k.markMeasured = context.WithTimeout(context.Background(), 5*lookInterval)
	k.peers = fanout.New(o.NodeID, o.Meta.Image, o.Cluster.Call, MethodUsage)
	k.stored.Store(&map[string]int64{})
	k.others.Store(&map[string]Usage{})
	o.Registerer.MustRegister(collector{k})
	return k
}

// Run measures usage and removes deleted tenants until ctx ends.
func (k *Keeper) Run(ctx context.Context) error {
	defer k.markMeasured()
	for range deadline.Ticks(ctx, lookInterval) {
		k.look(ctx)
	}
	return nil
}

func (k *Keeper) look(ctx context.Context) {
	img := k.o.Meta.Image()
	stored, indexed := map[string]int64{}, map[string]int64{}
	limited := false
	k.indexes.nextRound()
	for t := range img.Tenants() {
		stored[t.Name], indexed[t.Name] = k.storedHere(img, t.Name)
		_, storage := t.Limits[raftmeta.LimitStorageBytes]
		_, connections := t.Limits[raftmeta.LimitConnections]
		limited = limited || storage || connections
		if t.State == raftmeta.TenantDeleting {
			k.o.Groups.Forget(t.Name)
		}
	}
	if len(stored) > 0 { // the default tenant has no limits, but it shares the disk with the others
		_, indexed[""] = k.storedHere(img, "")
	}
	k.stored.Store(&stored)
	k.o.Budget.SetIndexBytes(indexed)
	if limited {
		others := k.askOthers(ctx)
		k.others.Store(&others)
	}
	k.markMeasured()
	k.remove(ctx, img)
}

// storedHere adds up the logs that this node leads and the search indexes that it holds. Followers usually have an
// index, and the leader does not.
func (k *Keeper) storedHere(img *raftmeta.Image, tenant string) (bytes, ofIndexes int64) {
	now := k.o.Now()
	for t := range img.Topics(tenant) {
		for i := range t.Partitions {
			h := k.o.Host.Get(manager.Key{Topic: t.ID, Number: int32(i)})
			if h == nil {
				continue
			}
			ofIndexes += k.indexes.of(h.Key, now)
			if t.Partitions[i].Leader == k.o.NodeID {
				bytes += h.StoredBytes(img.Tier(t.ID, int32(i)))
			}
		}
	}
	return bytes + ofIndexes, ofIndexes
}

// here returns each tenant's usage on this node.
func (k *Keeper) here() map[string]Usage {
	used := map[string]Usage{}
	for tenant, bytes := range *k.stored.Load() {
		used[tenant] = Usage{StorageBytes: bytes}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for tenant, n := range k.connections {
		u := used[tenant]
		u.Connections = n
		used[tenant] = u
	}
	return used
}

// ServeUsage answers MethodUsage.
func (k *Keeper) ServeUsage(context.Context, []byte) ([]byte, error) { return json.Marshal(k.here()) }

// askOthers adds up the usage on the other nodes. A node that does not respond in time counts as zero, because it will
// soon lose its leaderships.
func (k *Keeper) askOthers(ctx context.Context) map[string]Usage {
	ctx, cancel := context.WithTimeout(ctx, lookInterval)
	defer cancel()
	all := map[string]Usage{}
	fanout.Collect(ctx, k.peers, func(_ int32, theirs map[string]Usage) {
		for tenant, u := range theirs {
			all[tenant] = all[tenant].plus(u)
		}
	})
	return all
}

func (u Usage) plus(v Usage) Usage {
	return Usage{u.StorageBytes + v.StorageBytes, u.Connections + v.Connections}
}

// Enter counts a connection of a tenant until leave is called, unless the tenant is at its connection limit.
//
// Under a limit, the connection is counted first and the other nodes are asked afterward. Of two nodes that admit
// connections at the same time, at least one therefore sees both.
func (k *Keeper) Enter(tenant string) (leave func(), err error) {
	limit, limited := k.limit(tenant, raftmeta.LimitConnections)
	here, leave := k.count(tenant)
	if !limited {
		return leave, nil
	}
	elsewhere := (*k.others.Load())[tenant].Connections
	if here+elsewhere <= limit { // a tenant that is known to be full causes no requests
		elsewhere = k.askOthers(context.Background())[tenant].Connections
	}
	if here+elsewhere > limit {
		leave()
		return nil, fmt.Errorf("tenant %s has %d connections, and may have %d", tenant, here+elsewhere-1, limit)
	}
	return leave, nil
}

// count adds a connection and returns how many the tenant has on this node.
func (k *Keeper) count(tenant string) (here int64, leave func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.connections[tenant]++
	return k.connections[tenant], sync.OnceFunc(func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.connections[tenant]--
		if k.connections[tenant] == 0 {
			delete(k.connections, tenant)
		}
	})
}

// MayStore returns an error if a tenant may not store more records. After a start, it waits for the first measurement.
func (k *Keeper) MayStore(tenant string) error {
	limit, limited := k.limit(tenant, raftmeta.LimitStorageBytes)
	if !limited {
		return nil
	}
	<-k.measured.Done()
	if now := (*k.stored.Load())[tenant] + (*k.others.Load())[tenant].StorageBytes; now >= limit {
		return fmt.Errorf("the tenant's topics hold %d bytes, and may hold %d: ask an operator to raise storage_bytes, "+
			"turn off search.enable, or delete topics or all records of a partition (their space is freed by the next "+
			"retention check)", now, limit)
	}
	return nil
}

func (k *Keeper) limit(tenant, name string) (limit int64, limited bool) {
	if t, ok := k.image().Tenant(tenant); ok {
		limit, limited = t.Limits[name]
	}
	return limit, limited
}

// remove continues removing deleted tenants if this node is the controller. A new controller can resume at any step.
func (k *Keeper) remove(ctx context.Context, img *raftmeta.Image) {
	leaving := map[string]time.Time{}
	for t := range img.Tenants() {
		if t.State != raftmeta.TenantDeleting || k.o.Cluster.Controller() != k.o.NodeID {
			continue
		}
		since, seen := k.leaving[t.Name]
		if !seen {
			since = k.o.Now()
		}
		leaving[t.Name] = since
		if k.o.Now().Sub(since) >= deletionDelay {
			k.removeOne(ctx, t.Name)
		}
	}
	k.leaving = leaving
}

func (k *Keeper) removeOne(ctx context.Context, tenant string) {
	ctx, cancel := context.WithTimeout(ctx, lookInterval)
	defer cancel()
	for {
		_, err := k.o.Meta.Propose(ctx, &raftmeta.RemoveTenant{Name: tenant})
		switch {
		case errors.Is(err, raftmeta.ErrTenantHasFiles) || ctx.Err() != nil:
			return // the next round retries
		case err != nil:
			k.o.Logger.Warn("a deleted tenant cannot be removed yet", "tenant", tenant, "err", err)
			return
		}
		if _, there := k.o.Meta.Image().Tenant(tenant); !there {
			k.o.Logger.Info("tenant removed", "tenant", tenant)
			return
		}
	}
}
