package kafka

import (
	"slices"
	"time"

	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/core"
)

// An incremental fetch reads only the active partitions of its session, so its cost does not grow with the idle ones.
//
// A partition becomes idle when a response leaves its reader at the end of the log. It becomes active again when a
// request names it, when its replica wakes it, or when it is due for a refresh. The refresh covers all that wakes no
// replica: it reports a revoked permission or a new log start offset, and it shows a leader that its follower is still
// caught up (replication.md 10.1).

// idleRefresh is the time in which the requests of a session refresh all of its partitions.
func (a *API) idleRefresh() time.Duration {
	return core.IdleRefresh(a.settings.Broker().ReplicaLagTimeMax)
}

// sessionPartition is one partition of a session, whose lock guards it.
type sessionPartition struct {
	wantedPartition
	session *fetchSession
	watched *partition.Replica // the last replica at which Wake was registered, or nil
	active  bool
	removed bool
}

// activate makes the next read of the session include the partition. The caller holds the session's lock.
func (p *sessionPartition) activate() {
	if !p.active && !p.removed {
		p.active = true
		p.session.active = append(p.session.active, p)
	}
}

// Wake implements partition.Waker.
func (p *sessionPartition) Wake() {
	p.session.mu.Lock()
	p.activate()
	op := p.session.waiting
	p.session.mu.Unlock()
	if op != nil {
		op.Wake()
	}
}

// unwatch unregisters a removed partition from its replica. A request that is parked on the session must not keep
// waiting for it.
func (p *sessionPartition) unwatch() {
	p.session.mu.Lock()
	watched, op := p.watched, p.session.waiting
	p.session.mu.Unlock()
	if watched != nil {
		watched.Forget(p)
	}
	if op != nil {
		op.Interrupt()
	}
}

// refresh activates the partitions that are due. It takes a share of them that grows with the time since the last call,
// so that no single request of a busy session reads them all. The caller holds the session's lock.
func (f *fetchSession) refresh(now time.Time, every time.Duration) {
	step := max(every/time.Duration(max(len(f.order), 1)), 1)
	due := int(max(now.Sub(f.refreshed), 0) / step)
	f.refreshed = f.refreshed.Add(time.Duration(due) * step)
	due = min(due, len(f.order))
	for _, p := range f.order[:due] {
		p.activate()
	}
	f.order = append(f.order[due:], f.order[:due]...)
}

// isNewestLocked reports whether the session has had no later request. Only its newest request may change which
// partitions are idle.
func (p *fetchPlan) isNewestLocked() bool { return p.session.epoch == p.epoch }

// addWoken adds the partitions that have become active since the last read.
func (p *fetchPlan) addWoken() {
	if p.session == nil {
		return
	}
	p.session.mu.Lock()
	defer p.session.mu.Unlock()
	if p.isNewestLocked() {
		for _, woken := range p.session.active[len(p.wanted):] {
			p.wanted = append(p.wanted, new(woken.wantedPartition))
		}
	}
}

// watchIdle makes each idle partition wake op, or no request if op is nil. It returns false if one of them has become
// active since the last read.
func (p *fetchPlan) watchIdle(op *fetchOp) bool {
	if p.session == nil {
		return true
	}
	p.session.mu.Lock()
	defer p.session.mu.Unlock()
	if !p.isNewestLocked() {
		return true
	}
	p.session.waiting = op
	return len(p.session.active) == len(p.wanted)
}

// isAtEnd reports whether the reader needs nothing more from a partition until its replica changes.
func (op *fetchOp) isAtEnd(f *fetchedPartition) bool {
	if f.err != nil || f.result.Diverging != nil || f.preferred >= 0 || f.download != nil {
		return false
	}
	if op.follower != nil {
		return f.want.Offset >= f.result.Offsets.End
	}
	return f.want.Offset >= f.result.Offsets.Visible(op.isolation())
}

// idle marks the partitions that the response leaves at their end. Call it before the response is sent.
func (op *fetchOp) idle(found []fetchedPartition) {
	if !op.markIdle(found) {
		return
	}
	for i := range found {
		f := &found[i]
		if !op.isAtEnd(f) {
			continue
		}
		p := f.want.inSession
		if !op.watch(f, p) {
			p.Wake()
		}
		p.session.mu.Lock()
		removed := p.removed
		p.session.mu.Unlock()
		if removed { // its unwatch may have come before the watch
			f.host.Replica.Forget(p)
		}
	}
}

func (op *fetchOp) markIdle(found []fetchedPartition) bool {
	session := op.plan.session
	if session == nil {
		return false
	}
	session.mu.Lock()
	defer session.mu.Unlock()
	if !op.plan.isNewestLocked() {
		return false
	}
	for i := range found {
		if f := &found[i]; op.isAtEnd(f) {
			f.want.inSession.active, f.want.inSession.watched = false, f.host.Replica
		}
	}
	session.active = slices.DeleteFunc(session.active, func(p *sessionPartition) bool { return !p.active })
	return true
}
