package groups

import (
	"cmp"
	"context"
	"errors"
	"unicode/utf16"

	"github.com/chronik-stream/chronik/raftmeta"
)

// Commit handles an OffsetCommit, and returns when the offsets are durable. If ctx ends before the Store responds, the
// outcome is unknown. As in Kafka, the group ID may be empty.
func (c *Coordinator) Commit(ctx context.Context, req CommitRequest) CommitReply {
	reply := CommitReply{Errs: make([]error, len(req.Offsets))}
	ev := req.event()
	e, err := c.beginCommit(ctx, req, ev)
	if err != nil {
		fill(reply.Errs, err)
		return reply
	}
	stored := c.storeOffsets(ctx, e, req, ev, reply.Errs)
	e.mu.Lock()
	var fx effects
	before := e.g.state
	e.g.endCommit(stored > 0)
	c.unlock(e, before, &fx)
	c.metrics.commits.Add(float64(stored))
	return reply
}

func (req *CommitRequest) event() *commitEvent {
	return &commitEvent{
		memberID: req.MemberID, instanceID: req.InstanceID, generation: req.Generation, offsets: req.Offsets,
		beforeEpochs: req.Version < 9 && req.Stage == nil, staged: req.Stage != nil,
	}
}

func fill(errs []error, err error) {
	for i := range errs {
		errs[i] = err
	}
}

// beginCommit asks the group for permission. Without an error the caller must end the commit.
func (c *Coordinator) beginCommit(ctx context.Context, req CommitRequest, ev *commitEvent) (*entry, error) {
	e, err := c.lock(groupKey{req.Tenant, req.Group}, req.Generation < 0)
	switch {
	case e == nil && err != nil:
		return nil, err
	case e == nil && req.Version >= 9:
		return nil, errGroupIDNotFound
	case e == nil:
		return nil, errIllegalGeneration
	}
	var fx effects
	before := e.g.state
	if !e.g.commitWaits() {
		err := e.g.beginCommit(c.opts.Now(), ev)
		c.unlock(e, before, &fx)
		return e, err
	}
	done := make(chan error, 1)
	ev.reply = func(err error) { done <- err }
	e.g.handle(c.opts.Now(), ev, &fx)
	c.unlock(e, before, &fx)
	select {
	case err := <-done:
		return e, err
	case <-ctx.Done():
		c.abandonCommit(e, ev)
		return nil, errCoordinatorNotAvailable
	}
}

// abandonCommit cancels a queued commit, or releases a grant that came too late.
func (c *Coordinator) abandonCommit(e *entry, ev *commitEvent) {
	e.mu.Lock()
	var fx effects
	before := e.g.state
	ev.abandoned = true
	if ev.granted {
		e.g.endCommit(false)
	}
	c.unlock(e, before, &fx)
}

// storeOffsets stores the valid offsets, sets each offset's error, and returns the number stored.
func (c *Coordinator) storeOffsets(ctx context.Context, e *entry, req CommitRequest, granted *commitEvent, errs []error) (stored int) {
	now, maxMetadata := c.opts.Now().UnixMilli(), c.opts.Config().OffsetMetadataMaxBytes
	commit := raftmeta.CommitOffsets{
		CoordEpoch: e.tenure.epoch, Tenant: req.Tenant, Group: req.Group, MemberID: granted.asMember, Generation: granted.asGeneration,
	}
	at := make([]int, 0, len(req.Offsets)) // commit.Offsets[i] is req.Offsets[at[i]]
	for i, o := range req.Offsets {
		if longer(o.Metadata, maxMetadata) {
			errs[i] = errOffsetMetadataTooLarge
			continue
		}
		o.CommittedAt, o.ExpiresAt = now, 0
		if req.Retention >= 0 {
			o.ExpiresAt = now + req.Retention
		}
		commit.Offsets, at = append(commit.Offsets, o), append(at, i)
	}
	if len(commit.Offsets) == 0 {
		return 0
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(e.tenure.ctx, cancel)() // losing the shard releases its waiting clients
	store := c.opts.Store.CommitOffsets
	if req.Stage != nil {
		store = req.Stage
	}
	refused, err := store(ctx, commit)
	if err != nil {
		c.metrics.commitFailures.Inc()
		refusal := c.refusal(e, req, err)
		for _, i := range at {
			errs[i] = refusal
		}
		return 0
	}
	for n, i := range at {
		if n < len(refused) {
			errs[i] = clientError(refused[n])
		}
		if errs[i] == nil {
			stored++
		}
	}
	return stored
}

// longer reports whether text has more than limit characters. Despite its name, offset.metadata.max.bytes counts
// characters as Java does, so one above U+FFFF counts twice.
func longer(text string, limit int) bool {
	if len(text) <= limit {
		return false
	}
	n := 0
	for _, r := range text {
		n += max(utf16.RuneLen(r), 1)
	}
	return n > limit
}

// refusal returns the client error for a commit that the Store rejected. If the group changed after the commit was
// admitted, the group gives the most precise error: for example, a replaced static member learns that it is fenced.
func (c *Coordinator) refusal(e *entry, req CommitRequest, err error) error {
	switch {
	case deposed(err):
		c.fence(e.shard, e.tenure)
		return errNotCoordinator
	case e.tenure.over():
		return errNotCoordinator
	case errors.Is(err, raftmeta.ErrLimitExceeded):
		return err
	case errors.Is(err, raftmeta.ErrDiskFull): // the Store logs it, at a limited rate
		return clientError(err)
	case errors.Is(err, raftmeta.ErrTooLarge): // a retry would fail again
		return errInvalidCommitOffsetSize
	case !errors.Is(err, raftmeta.ErrUnknownMember) && !errors.Is(err, raftmeta.ErrIllegalGeneration):
		if req.Stage != nil && errors.As(err, new(raftmeta.Rejection)) {
			return err
		}
		c.opts.Logger.Warn("cannot commit offsets", "tenant", req.Tenant, "group", req.Group, "err", err)
		return clientError(err)
	}
	e, refusal := c.lock(groupKey{req.Tenant, req.Group}, false)
	if e == nil {
		return cmp.Or(refusal, clientError(err))
	}
	refusal = e.g.checkCommit(c.opts.Now(), req.event())
	behind := refusal == nil && e.g.op == nil && e.g.retryAt.IsZero()
	if refusal == nil && e.g.consumers != nil { // these members have no generations; this error makes them retry
		refusal = errCoordinatorNotAvailable
	}
	e.mu.Unlock()
	if behind { // a save whose outcome was unknown has taken effect after all
		c.drop(e, errReadAgain)
	}
	return cmp.Or(refusal, clientError(err))
}

// Fetch handles one group of an OffsetFetch. A group that has committed nothing looks the same as one that does not
// exist. Only the owner can know that an offset was never committed, because it has applied everything that earlier
// owners acknowledged (replication.md 18.4).
//
// A broker that was partitioned or paused may still own a shard according to its metadata, while another broker already
// acknowledges commits to it. Without a lease, Fetch therefore returns NOT_COORDINATOR, which makes every client look
// up the coordinator. COORDINATOR_NOT_AVAILABLE would be more accurate, but the Java consumer does not handle it here.
// Every other request either changes the group, which Apply fences, or returns nothing that a later response could
// contradict.
func (c *Coordinator) Fetch(req FetchRequest) FetchReply {
	if err := c.Owns(req.Tenant, req.Group); err != nil {
		return FetchReply{Err: err}
	}
	if !c.opts.Leased() { // checked before reading, so that the data is at least as new as the check
		c.metrics.unleased.Inc()
		return FetchReply{Err: errNotCoordinator}
	}
	if req.MemberID != "" && req.MemberEpoch >= 0 {
		current := func(g *consumerGroup) error { return g.checkFetch(req.MemberID, req.MemberEpoch) }
		if err := c.askConsumers(groupKey{req.Tenant, req.Group}, current); err != nil {
			return FetchReply{Err: err}
		}
	}
	var reply FetchReply
	if req.All {
		for o := range c.opts.Store.Offsets(req.Tenant, req.Group) {
			reply.Offsets = append(reply.Offsets, o)
		}
		return reply
	}
	reply.Offsets = make([]raftmeta.CommittedOffset, 0, len(req.Keys))
	for _, k := range req.Keys {
		o, ok := c.opts.Store.Offset(req.Tenant, req.Group, k.TopicID, k.Partition)
		if !ok {
			o = raftmeta.CommittedOffset{TopicID: k.TopicID, Partition: k.Partition, Offset: -1, LeaderEpoch: -1}
		}
		reply.Offsets = append(reply.Offsets, o)
	}
	return reply
}

// DeleteOffsets handles an OffsetDelete. The errors are aligned with offsets; the last
// one is for the whole request. If ctx ends early the offsets may still go.
func (c *Coordinator) DeleteOffsets(ctx context.Context, tenant, group string, offsets []DeleteOffset) ([]error, error) {
	type result struct {
		err  error
		errs []error
	}
	done := make(chan result, 1)
	ev := &deleteOffsetsEvent{offsets: offsets, reply: func(err error, errs []error) { done <- result{err, errs} }}
	if !c.submit(groupKey{tenant, group}, false, ev) {
		return nil, errGroupIDNotFound
	}
	select {
	case r := <-done:
		return r.errs, r.err
	case <-ctx.Done():
		return nil, errCoordinatorNotAvailable
	}
}
