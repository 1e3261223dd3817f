package groups

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/chronik-stream/chronik/raftmeta"
)

// ownerWait bounds how long a client waits to hear that its group is coordinated elsewhere. It is nearly a broker's
// session: one that lags less is healthy, and the controller may move groups to it.
const ownerWait = time.Second

// Ownership keeps a Coordinator at the shards that its broker owns (replication.md 18.1). It follows the change stream by
// itself: whoever opens logs takes a while, and clients of groups that have moved here are waiting.
type Ownership struct {
	broker      int32
	epoch       func() int64 // of the broker's registration
	meta        *raftmeta.Node
	coordinator *Coordinator
	sub         *raftmeta.Subscription
	mu          sync.Mutex // held while the coordinator is told, so that what it hears only gets newer

	asking singleflight.Group // of one key: those who wait in AwaitOwner ask the controller together
}

// NewOwnership makes that of a broker whose registration has an epoch, 0 before there is one.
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

// CatchUp tells the coordinator of every move that was committed before the call. What an earlier run of
// this broker owned is not this one's.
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

// AwaitOwner returns when this broker knows whether it coordinates the groups of a request. Who named it may
// have applied a move that is still on its way here, and a client that hears NOT_COORDINATOR from the right
// broker goes round in a circle, sarama only three times. So a refusal counts only once everything that was
// committed before has been applied, or nobody can say what that is. However many groups there are, it takes
// no longer than ownerWait.
func (s *Ownership) AwaitOwner(tenant string, groups ...string) {
	elsewhere := func(group string) bool { return s.coordinator.Owns(tenant, group) == errNotCoordinator }
	if !slices.ContainsFunc(groups, elsewhere) {
		return
	}
	timeout := time.After(ownerWait)
	for round := 0; round < 2 && slices.ContainsFunc(groups, elsewhere); round++ { // the first may have begun before the request came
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
