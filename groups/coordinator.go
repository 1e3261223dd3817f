package groups

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/raftmeta"
)

var errClosed = errors.New("group coordinator has stopped")

// Coordinator serves the groups that this node coordinates. Its methods may be called by many goroutines at once.
//
// Join, Sync and both heartbeats wait only for a lock that is held for microseconds, so a connection's reader may call
// them. The methods that take a context may wait for the Store. Reply callbacks are called without a lock, on the
// goroutine that produced the response, and must not block. Replying to a closed connection must be harmless, because a
// member stays until its session expires, with or without a connection.
//
// It serves the groups in the shards that SetShards assigned to it, initially none. For any other group it returns
// NOT_COORDINATOR, which makes the client look up the coordinator again.
//
// Before Run, responses are correct, but nothing is saved and no timers fire. After Run has ended, every request gets
// COORDINATOR_NOT_AVAILABLE.
type Coordinator struct {
	opts      Options
	metrics   *metrics
	timers    *deadline.Agenda[*entry] // of groups with a deadline
	persister *persister
	closed    atomic.Bool
	gained    chan struct{} // signaled when newly owned shards may need loading
	shards    [raftmeta.GroupShards]shard
}

type groupKey struct{ tenant, id string }

// entry is one group in memory.
type entry struct {
	key    groupKey
	shard  *shard
	tenure *tenure // the tenure in which it was loaded, whose epoch every write carries

	mu     sync.Mutex // guards the fields below
	g      *group
	memory budget.Reservation // of Options.Memory
	gone   bool               // removed from its shard: the caller must look the group up again
}

// New returns a Coordinator, which serves while Run runs.
func New(opts Options) (*Coordinator, error) {
	if err := opts.validate(); err != nil {
		return nil, fmt.Errorf("group coordinator options: %w", err)
	}
	opts.setDefaults()
	c := &Coordinator{
		opts:    opts,
		metrics: newMetrics(opts.Registerer),
		timers:  deadline.NewAgenda[*entry](),
		gained:  make(chan struct{}, 1),
	}
	c.persister = &persister{limit: opts.MaxConcurrentSaves, do: c.persist}
	for i := range c.shards {
		c.shards[i].groups = map[groupKey]*entry{}
	}
	return c, nil
}

// randomMemberID appends a random version 4 UUID in the usual hexadecimal form.
func randomMemberID(prefix string) string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails: the runtime would have crashed
	b[6] = b[6]&0x0f | 0x40
	b[8] = b[8]&0x3f | 0x80
	return fmt.Sprintf("%s-%x-%x-%x-%x-%x", prefix, b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

func (c *Coordinator) shard(key groupKey) *shard {
	return &c.shards[raftmeta.ShardOf(key.tenant, key.id)]
}

// find returns the group's entry from memory, or else from the Store. It returns nil and an error if the group is not
// coordinated here. It also returns nil if the group does not exist and create is false.
func (c *Coordinator) find(key groupKey, create bool) (*entry, error) {
	s := c.shard(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := c.ownsLocked(s); err != nil {
		return nil, err
	}
	if e := s.groups[key]; e != nil {
		return e, nil
	}
	// Read the Store under the shard's lock. Otherwise another call could create, save and drop this group in between,
	// and the stale result would replace the saved state.
	g := newGroup(key.tenant, key.id)
	if saved, ok := c.opts.Store.Group(key.tenant, key.id); ok {
		g = restoreGroup(saved, c.opts.Now())
	} else if !create {
		return nil, nil
	}
	g.floor = s.floorLocked(key, g.saved)
	return c.addLocked(s, key, g), nil
}

func (c *Coordinator) addLocked(s *shard, key groupKey, g *group) *entry {
	e := &entry{key: key, shard: s, tenure: s.tenure, g: g}
	e.memory, _ = c.opts.Memory.Reserve(key.tenant, 0) // a reservation of 0 bytes cannot fail
	s.groups[key] = e
	c.metrics.loaded.Inc()
	c.schedule(e, g)
	return e
}

// lock finds the group and locks its entry. If the caller changes the group, it must release the lock with unlock. If
// there is no entry, the results are those of find.
func (c *Coordinator) lock(key groupKey, create bool) (*entry, error) {
	for {
		e, err := c.find(key, create)
		if e == nil {
			return nil, err
		}
		e.mu.Lock()
		if !e.gone {
			c.refreshLocked(e)
			return e, nil
		}
		e.mu.Unlock()
	}
}

// unlock ends a step of a group. It starts the group's Store operation, releases the lock, and then sends the replies.
func (c *Coordinator) unlock(e *entry, before State, fx *effects) {
	g := e.g
	if fx.op != nil {
		c.persister.enqueue(job{e, fx.op})
	}
	switch {
	case e.gone:
	case g.unused() && !c.closed.Load():
		c.evictLocked(e)
	default:
		c.settleLocked(e)
		c.schedule(e, g)
	}
	state, generation, members := g.state, g.generation, g.size()
	e.mu.Unlock()

	c.metrics.rebalances.Add(float64(fx.rebalances))
	c.metrics.migrations.Add(float64(fx.migrations))
	c.metrics.expiredMembers.Add(float64(fx.expired))
	for i := range fx.begun {
		fx.begun[i].log(c.opts.Logger, e.key)
	}
	if state != before {
		c.opts.Logger.Debug("group changed state", "tenant", e.key.tenant, "group", e.key.id,
			"from", before, "to", state, "generation", generation, "members", members, "expired", fx.expired)
	}
	fx.deliver()
}

// evictLocked drops the group from memory. The group must have no unsaved state, unless its shard was lost.
func (c *Coordinator) evictLocked(e *entry) {
	e.gone = true
	e.memory.Release()
	s := e.shard
	s.mu.Lock()
	if s.groups[e.key] == e { // otherwise the entry belongs to another tenure
		delete(s.groups, e.key)
	}
	s.mu.Unlock()
	c.timers.Drop(e)
	c.metrics.loaded.Dec()
}

// submit gives an event to its group. It returns false, and the event is unused, if there is no such
// group and create is false.
func (c *Coordinator) submit(key groupKey, create bool, ev event) bool {
	var fx effects
	e, err := c.lock(key, create)
	switch {
	case e != nil:
		before := e.g.state
		if err := c.admitLocked(e, ev); err != nil {
			ev.refuse(err, &fx)
		} else {
			e.g.handle(c.opts.Now(), ev, &fx)
		}
		c.unlock(e, before, &fx)
		return true
	case err != nil:
		ev.refuse(err, &fx)
		fx.deliver()
		return true
	}
	return false
}

// Join handles a JoinGroup. Reply is called exactly once: now, when the round ends, or when the
// member is removed or replaced.
func (c *Coordinator) Join(req JoinRequest, reply func(JoinReply)) {
	cfg := c.opts.Config()
	session := time.Duration(req.SessionTimeout) * time.Millisecond
	switch {
	case req.Group == "":
		reply(joinError(errInvalidGroupID, req.MemberID))
		return
	case session < cfg.MinSessionTimeout || session > cfg.MaxSessionTimeout:
		reply(joinError(errInvalidSessionTimeout, req.MemberID))
		return
	}
	ev := &joinEvent{JoinRequest: req, maxSize: cfg.MaxSize, initialDelay: cfg.InitialRebalanceDelay, reply: reply}
	ev.Protocols = cloneProtocols(req.Protocols)
	isNew := req.MemberID == ""
	if isNew {
		prefix := req.ClientID
		if req.InstanceID != "" {
			prefix = req.InstanceID
		}
		ev.newID = c.opts.NewMemberID(prefix)
	}
	if !c.submit(groupKey{req.Tenant, req.Group}, isNew, ev) {
		reply(joinError(errUnknownMemberID, req.MemberID))
	}
}

// cloneProtocols copies the protocols out of a request's buffer, which will be reused. It drops repeated protocols,
// which would give a member several votes.
func cloneProtocols(in []raftmeta.GroupProtocol) []raftmeta.GroupProtocol {
	seen := make(map[string]struct{}, len(in))
	var out []raftmeta.GroupProtocol // not preallocated, because the member keeps it and in may be mostly duplicates
	for _, p := range in {
		if _, dup := seen[p.Name]; dup {
			continue
		}
		seen[p.Name] = struct{}{}
		out = append(out, raftmeta.GroupProtocol{Name: p.Name, Metadata: append([]byte{}, p.Metadata...)})
	}
	return out
}

// Sync handles a SyncGroup. Reply is called exactly once: now, when the generation's assignment is
// durable, or when the generation failed.
func (c *Coordinator) Sync(req SyncRequest, reply func(SyncReply)) {
	if req.Group == "" {
		reply(SyncReply{Err: errInvalidGroupID})
		return
	}
	ev := &syncEvent{SyncRequest: req, reply: reply}
	ev.Assignments = make([]MemberAssignment, 0, len(req.Assignments))
	for _, a := range req.Assignments {
		a.Assignment = append([]byte{}, a.Assignment...)
		ev.Assignments = append(ev.Assignments, a)
	}
	if !c.submit(groupKey{req.Tenant, req.Group}, false, ev) {
		reply(SyncReply{Err: errUnknownMemberID})
	}
}

// Heartbeat renews a member's session. In a classic group it allocates nothing.
func (c *Coordinator) Heartbeat(req HeartbeatRequest) error {
	if req.Group == "" {
		return errInvalidGroupID
	}
	e, err := c.lock(groupKey{req.Tenant, req.Group}, false)
	switch {
	case e != nil && e.g.consumers != nil:
		var fx effects
		defer c.unlock(e, e.g.state, &fx)
		return e.g.classicBeat(c.opts.Now(), req, &fx)
	case e != nil:
		defer e.mu.Unlock()
		return e.g.heartbeat(c.opts.Now(), req.MemberID, req.InstanceID, req.Generation)
	case err != nil:
		return err
	}
	return errUnknownMemberID
}

// Leave handles a LeaveGroup. It waits only while a change of the group is being saved; if ctx ends
// then, the members may still leave.
func (c *Coordinator) Leave(ctx context.Context, req LeaveRequest) LeaveReply {
	if req.Group == "" {
		return LeaveReply{Err: errInvalidGroupID}
	}
	done := make(chan LeaveReply, 1)
	ev := &leaveEvent{LeaveRequest: req, reply: func(r LeaveReply) { done <- r }}
	if !c.submit(groupKey{req.Tenant, req.Group}, false, ev) {
		return leaveReply(req, func(LeaveMember) error { return errUnknownMemberID })
	}
	select {
	case r := <-done:
		return r
	case <-ctx.Done():
		return LeaveReply{Err: errCoordinatorNotAvailable}
	}
}
