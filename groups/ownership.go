package groups

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/chronik-stream/chronik/raftmeta"
)

// ownerWait bounds how long a client waits to learn that its group is coordinated elsewhere. It is almost a broker
// session, because a broker that lags less is healthy, and the controller may move groups to it.
const ownerWait = time.Second

// Ownership keeps a Coordinator's shards in sync with those that its broker owns (replication.md 18.1). It has its own
// subscription to metadata changes, because the reconciler can be slow opening logs while clients of the groups that
// moved here are waiting.
type Ownership struct {
	broker      int32
	epoch       func() int64 // of the broker's registration
	meta        *raftmeta.Node
	coordinator *Coordinator
	sub         *raftmeta.Subscription
	mu          sync.Mutex // held while updating the coordinator, so that updates arrive in order

	asking singleflight.Group // has one key: concurrent AwaitOwner calls share a request to the controller
}

// NewOwnership returns the Ownership of a broker. The broker's epoch is 0 until it has registered.
func NewOwnership(c *Coordinator, meta *raftmeta.Node, broker int32, epoch func() int64) *Ownership {
	return &Ownership{broker: broker, epoch: epoch, meta: meta, coordinator: c, sub: meta.Subscribe()}
}

// Run follows the change stream until ctx ends.
func (s *Ownership) Run(ctx context.Context) error {
	defer s.sub.Close()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-s.sub.Changed():
			s.CatchUp()
		}
	}
}

// CatchUp updates the coordinator with every shard move that was committed before the call. Shards of an earlier
// incarnation of this broker do not belong to this one.
func (s *Ownership) CatchUp() {
	s.mu.Lock()
	defer s.mu.Unlock()
	changes, img, ok := s.sub.Take()
	if !ok || !changes.All && !changes.Shards && !changes.Brokers {
		return
	}
	owned := map[int32]int32{}
	if self, ok := img.Broker(s.broker); ok && self.Epoch == s.epoch() {
		for i := range int32(raftmeta.GroupShards) {
			if shard := img.Shard(i); shard.Owner == s.broker {
				owned[i] = shard.Epoch
			}
		}
	}
	s.coordinator.SetShards(owned)
}

// AwaitOwner waits until this broker knows whether it coordinates the groups of a request. The broker that directed the
// client here may have applied a move that this broker has not applied yet. A client that gets NOT_COORDINATOR from the
// correct broker has to retry, and sarama does so only three times. A request is therefore rejected only after all
// previously committed entries have been applied, or if the commit index cannot be determined. The wait is at most
// ownerWait, regardless of the number of groups.
func (s *Ownership) AwaitOwner(tenant string, groups ...string) {
	elsewhere := func(group string) bool { return s.coordinator.Owns(tenant, group) == errNotCoordinator }
	if !slices.ContainsFunc(groups, elsewhere) {
		return
	}
	timeout := time.After(ownerWait)
	for round := 0; round < 2 && slices.ContainsFunc(groups, elsewhere); round++ { // the first round may have started before this request arrived
		select {
		case <-s.asking.DoChan("", s.askController):
			s.CatchUp() // also after an error: the move may have arrived anyway
		case <-timeout:
			return
		}
	}
}

func (s *Ownership) askController() (any, error) {
	ctx, cancel := context.WithTimeout(context.Background(), ownerWait)
	defer cancel()
	return nil, s.meta.CatchUp(ctx)
}
