package groups

import (
	"context"
	"iter"
	"time"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/raftmeta"
)

// sweepLoop looks for expired offsets every OffsetsRetentionCheckInterval until ctx ends.
func (c *Coordinator) sweepLoop(ctx context.Context) {
	for {
		timer := time.NewTimer(max(c.opts.Config().OffsetsRetentionCheckInterval, time.Millisecond))
		select {
		case <-ctx.Done():
			timer.Stop()
			return
		case <-timer.C:
			c.sweep(ctx)
		}
	}
}

// sweep removes expired offsets and empty groups without offsets, and evicts idle groups from memory, in the shards
// that this broker owns. It handles one group at a time, because nothing waits for it and the Store has more urgent
// work.
func (c *Coordinator) sweep(ctx context.Context) {
	var keys []groupKey
	for g := range c.opts.Store.AllGroups() {
		keys = append(keys, groupKey{g.Tenant, g.ID})
	}
	for _, key := range keys {
		if ctx.Err() != nil {
			return
		}
		c.sweepGroup(ctx, key)
	}
}

func (c *Coordinator) sweepGroup(ctx context.Context, key groupKey) {
	done := make(chan error, 1)
	reply := func(err error) { done <- err }
	ev, removed := c.proposeExpiry(key, reply)
	if ev == nil {
		return
	}
	select {
	case err := <-done:
		if err == nil {
			c.metrics.expiredOffsets.Add(float64(removed))
		}
	case <-ctx.Done():
	}
}

// proposeExpiry starts the expiry of a group's old offsets. It decides and acts under one lock, and skips a group with a
// commit in flight, so that it cannot delete an offset that was just committed.
func (c *Coordinator) proposeExpiry(key groupKey, reply func(error)) (ev event, removed int) {
	e, _ := c.lock(key, false)
	if e == nil {
		return nil, 0
	}
	now, g := c.opts.Now(), e.g
	if g.op == nil && g.commits == 0 {
		ev, removed = c.expiry(g, deadline.ExpiryTime(now, c.opts.ClockAhead), reply)
	}
	var fx effects
	before := g.state
	if ev != nil {
		g.handle(now, ev, &fx)
	} else if g.idle() && g.saved == g.generation {
		c.evictLocked(e) // the Store has the same state
		e.mu.Unlock()
		return nil, 0
	}
	c.unlock(e, before, &fx)
	return ev, removed
}

// expiry returns the expiry event that is due for a group, or nil.
func (c *Coordinator) expiry(g *group, now time.Time, reply func(error)) (event, int) {
	if g.isShare() && c.keepsShares(g) {
		return nil, 0
	}
	retention := c.opts.Config().OffsetsRetention
	subscribed := func(topics map[string]struct{}, o raftmeta.CommittedOffset) bool {
		name, ok := c.opts.TopicName(g.tenant, o.TopicID)
		_, in := topics[name]
		return ok && in
	}
	keys, kept := expiredOffsets(g, c.opts.Store.Offsets(g.tenant, g.id), now, retention, subscribed)
	switch {
	case len(keys) > 0:
		return &expireEvent{keys, reply}, len(keys)
	case kept == 0 && g.idle():
		return &deleteEvent{ifNoOffsets: true, reply: reply}, 0
	}
	return nil, 0
}

// expiredOffsets returns which of the group's offsets have expired, and how many are left. Offsets
// expire retention after their last use, which is
//
//   - in an Empty group, when its last member left, or the commit if that is later, so that an
//     administrator's reset of an idle group does not expire at once;
//   - in a Stable consumer group, for topics that no member subscribes to, the commit;
//   - in a group that never had members, the commit.
//
// Nothing expires during a rebalance, or if the subscription cannot be decoded. An offset that was committed with its
// own retention uses that instead.
func expiredOffsets(
	g *group, offsets iter.Seq[raftmeta.CommittedOffset], now time.Time, retention time.Duration,
	subscribed func(topics map[string]struct{}, o raftmeta.CommittedOffset) bool,
) (expired []raftmeta.OffsetKey, kept int) {
	topics, known := g.subscription()
	eligible := known && (g.state == Empty || g.state == Stable)
	nowMs := now.UnixMilli()
	for o := range offsets {
		at := o.ExpiresAt
		if at == 0 {
			at = max(g.emptySince, o.CommittedAt) + retention.Milliseconds()
		}
		if !eligible || nowMs < at || len(topics) > 0 && subscribed(topics, o) {
			kept++
			continue
		}
		expired = append(expired, raftmeta.OffsetKey{TopicID: o.TopicID, Partition: o.Partition, CommittedAt: o.CommittedAt})
	}
	return expired, kept
}
