package groups

import (
	"context"
	"sync"

	"github.com/chronik-stream/chronik/raftmeta"
)

// shard is a subset of the groups, selected by raftmeta.ShardOf. At most one broker coordinates it at a time, and only
// that broker has its groups in memory.
type shard struct {
	mu     sync.Mutex // guards the fields below
	tenure *tenure    // nil while the shard is not owned
	groups map[groupKey]*entry

	epoch  int32              // of the newest tenure
	fenced bool               // the Store has reported that epoch is over
	floors map[groupKey]int32 // generations that may still reach the Store in this epoch; see doubt
}

// tenure is the ownership of a shard in one epoch.
type tenure struct {
	epoch int32
	ctx   context.Context // ends with the tenure, which cancels all waits for the Store
	end   context.CancelFunc
}

func (t *tenure) over() bool { return t.ctx.Err() != nil }

// SetShards sets the shards that this broker owns, and their epochs, from an applied metadata image
// (replication.md 18.1). Calls must be sequential and in image order.
//
// A shard that is lost, or is now owned in a different epoch, is dropped from memory. All requests waiting in its
// groups get NOT_COORDINATOR before SetShards returns, and writes in flight have no effect, because the Store rejects
// their epoch. A newly owned shard is loaded from the Store. SetShards does not block.
func (c *Coordinator) SetShards(owned map[int32]int32) {
	changed, groups := 0, 0
	for i := range c.shards {
		s := &c.shards[i]
		epoch, mine := owned[int32(i)]
		s.mu.Lock()
		before := s.tenure
		dropped := s.changeLocked(epoch, mine)
		if s.tenure != before {
			changed++
		}
		s.mu.Unlock()
		c.dropAll(dropped)
		groups += len(dropped)
	}
	if changed == 0 {
		return
	}
	c.opts.Logger.Info("group shards moved between coordinators", "changed", changed, "owned", len(owned), "dropped_groups", groups)
	c.metrics.shards.Set(float64(len(owned)))
	select {
	case c.gained <- struct{}{}:
	default: // the loader is already signaled
	}
}

// changeLocked starts a new tenure, or ends the current one. If a tenure ended, it returns the groups that were in
// memory.
func (s *shard) changeLocked(epoch int32, mine bool) (dropped map[groupKey]*entry) {
	if s.fenced && epoch == s.epoch {
		mine = false // the Store has already reported a newer state than this image
	}
	if t := s.tenure; t != nil {
		if mine && t.epoch == epoch {
			return nil
		}
		t.end()
		dropped = s.groups
		s.tenure, s.groups = nil, map[groupKey]*entry{}
	}
	if !mine {
		return dropped
	}
	if epoch != s.epoch {
		s.epoch, s.fenced, s.floors = epoch, false, nil
	}
	s.tenure = &tenure{epoch: epoch}
	s.tenure.ctx, s.tenure.end = context.WithCancel(context.Background())
	return dropped
}

// fence ends a tenure that the Store reports as over, before the metadata image shows it.
func (c *Coordinator) fence(s *shard, t *tenure) {
	s.mu.Lock()
	var dropped map[groupKey]*entry
	if s.tenure == t {
		s.fenced = true
		dropped = s.changeLocked(t.epoch, false)
	}
	s.mu.Unlock()
	c.dropAll(dropped)
}

func (c *Coordinator) dropAll(groups map[groupKey]*entry) {
	for _, e := range groups {
		c.drop(e, raftmeta.ErrStaleCoordinator)
	}
}

// drop removes a group from memory in any state, and fails its waiting requests with the client error for err. The
// Store is not changed.
func (c *Coordinator) drop(e *entry, err error) {
	var fx effects
	e.mu.Lock()
	if !e.gone {
		e.shard.markUncertain(e, e.g.uncertainGeneration())
		c.evictLocked(e)
		e.g.close(c.opts.Now(), err, &fx)
	}
	e.mu.Unlock()
	fx.deliver()
}

// markUncertain records that a save of this generation may still reach the Store in this epoch; 0 means none. The
// reloaded group then saves only higher generations. The Store keeps the highest, so the late save has no effect, and
// each generation has one assignment (I44).
func (s *shard) markUncertain(e *entry, generation int32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if generation == 0 || s.epoch != e.tenure.epoch {
		return
	}
	if s.floors == nil {
		s.floors = map[groupKey]int32{}
	}
	s.floors[e.key] = max(s.floors[e.key], generation)
}

// floorLocked returns a group's generation whose save has an unknown outcome, given the generation that the Store has
// saved. It returns 0 if there is none.
func (s *shard) floorLocked(key groupKey, saved int32) int32 {
	floor := s.floors[key]
	if floor != 0 && saved > floor {
		delete(s.floors, key)
		return 0
	}
	return floor
}

// Owns checks whether the group is coordinated here. It returns nil, NOT_COORDINATOR, or COORDINATOR_NOT_AVAILABLE
// after shutdown.
func (c *Coordinator) Owns(tenant, group string) error {
	s := c.shard(groupKey{tenant, group})
	s.mu.Lock()
	defer s.mu.Unlock()
	return c.ownsLocked(s)
}

func (c *Coordinator) ownsLocked(s *shard) error {
	switch {
	case c.closed.Load():
		return errCoordinatorNotAvailable
	case s.tenure == nil:
		return errNotCoordinator
	}
	return nil
}

// loadLoop loads the groups of gained shards until ctx ends.
func (c *Coordinator) loadLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.gained:
			c.load(ctx)
		}
	}
}

// load loads the groups that have members, so that their sessions expire even without requests. Other groups are loaded
// on demand.
func (c *Coordinator) load(ctx context.Context) {
	for g := range c.opts.Store.AllGroups() {
		if ctx.Err() != nil {
			return
		}
		if g.HasMembers() {
			c.find(groupKey{g.Tenant, g.ID}, false)
		}
	}
}
