package groups

import (
	"errors"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// maxQueued bounds the events that wait in one group for an operation on the Store. Further requests are rejected with
// an error that makes clients back off and retry.
const maxQueued = 16 << 10

// event is something that may change a group.
type event interface {
	// apply takes effect on g, which has no operation in flight and is not Dead.
	apply(g *group, now time.Time, fx *effects)
	// refuse fails the event with err, and is called instead of apply.
	refuse(err error, fx *effects)
}

// effects collects the side effects of a group's step. The caller starts op, and sends the replies once it holds no
// lock.
type effects struct {
	replies []func()
	op      *operation // the operation to start; the caller must call endOperation afterward

	begun      []rebalance // rounds that began, for the log
	expired    int         // members removed because their session ended or they never synced
	rebalances int         // rounds completed, and runs of an assignor
	migrations int         // changes of the protocol of a group with members
}

func (fx *effects) join(to func(JoinReply), r JoinReply) {
	fx.replies = append(fx.replies, func() { to(r) })
}

func (fx *effects) sync(to func(SyncReply), r SyncReply) {
	fx.replies = append(fx.replies, func() { to(r) })
}

func (fx *effects) answer(to func(error), err error) {
	fx.replies = append(fx.replies, func() { to(err) })
}

func (fx *effects) deliver() {
	for _, reply := range fx.replies {
		reply()
	}
}

// opKind is the kind of change that an operation makes in the Store.
type opKind uint8

const (
	opSave opKind = iota
	opDeleteGroup
	opDeleteOffsets
	opAlter     // saves changes of a group of the consumer protocol
	opDowngrade // saves such a group as a classic one
)

// operation is one write to the Store for a group, with the actions that depend on its outcome.
type operation struct {
	kind        opKind
	group       *raftmeta.Group              // for opSave and opDowngrade
	change      *raftmeta.AlterConsumerGroup // for opAlter
	repeats     bool                         // for opSave: finish retries the save after a failure
	keys        []raftmeta.OffsetKey         // for opDeleteOffsets
	ifNoOffsets bool                         // for opDeleteGroup: fail if the group has offsets after all
	// finish turns the outcome into state and replies. It starts no other operation.
	finish func(now time.Time, err error, fx *effects)
}

// outcomeUnknown reports whether this outcome leaves the group's state in the Store unknown, which makes the state in
// memory unusable. That does not apply to a save that is retried until its outcome is known, or to offsets, which are
// not part of the group.
func (op *operation) outcomeUnknown(err error) bool {
	if errors.Is(err, raftmeta.ErrGroupType) { // raftmeta.ResetShares creates groups without the coordinator
		return true
	}
	switch op.kind {
	case opSave:
		return errors.Is(err, raftmeta.ErrIllegalGeneration) || !op.repeats && errors.Is(err, raftmeta.ErrOutcomeUnknown)
	case opAlter, opDowngrade:
		return err != nil
	case opDeleteGroup:
		return errors.Is(err, raftmeta.ErrOutcomeUnknown)
	}
	return false
}

// handle takes one event: at once, or after the operation in flight.
func (g *group) handle(now time.Time, ev event, fx *effects) {
	switch {
	case g.state == Dead:
		ev.refuse(errCoordinatorNotAvailable, fx)
	case g.op == nil:
		ev.apply(g, now, fx)
		g.saveConsumers(now, fx)
	case len(g.queued) >= maxQueued:
		ev.refuse(errCoordinatorLoadInProgress, fx)
	default:
		g.queued = append(g.queued, ev)
	}
}

// start starts op. No other operation may be in flight.
func (g *group) start(op *operation, fx *effects) {
	g.op = op
	fx.op = op
}

// endOperation completes the operation in flight with its outcome, and processes the events that waited for it. Its
// duration does not count against any session, because queued events are processed before expiry.
func (g *group) endOperation(now time.Time, err error, fx *effects) {
	op := g.op
	g.op = nil
	op.finish(now, err, fx)
	for g.op == nil && len(g.queued) > 0 {
		ev := g.queued[0]
		shares := g.sharesWrite(ev)
		if !shares {
			g.saveConsumers(now, fx)
			if g.op != nil {
				break
			}
		}
		g.queued[0] = nil
		g.queued = g.queued[1:]
		if shares {
			ev.apply(g, now, fx)
		} else {
			g.handle(now, ev, fx)
		}
	}
	if len(g.queued) == 0 {
		g.queued = nil
	}
	g.tick(now, fx)
}

// close prepares the group to be dropped from memory, and fails all waiting requests with the client error for err. An
// operation in flight is treated as failed, since its real outcome no longer matters here.
func (g *group) close(now time.Time, err error, fx *effects) {
	if op := g.op; op != nil {
		g.op = nil
		op.finish(now, err, fx)
		fx.begun = nil // the next load of the group continues from the saved state
	}
	refusal := clientError(err)
	for _, m := range g.order {
		g.answerJoin(now, m, joinError(refusal, m.id), fx)
		g.answerSync(now, m, SyncReply{Err: refusal}, fx)
	}
	for _, ev := range g.queued {
		ev.refuse(refusal, fx)
	}
	g.queued = nil
	g.state = Dead
}

// tick does the work that is due at now. It may be called at any time. It does nothing while an operation is in flight,
// because endOperation calls it afterward.
func (g *group) tick(now time.Time, fx *effects) {
	if g.op != nil || g.state == Dead {
		return
	}
	for id, lapses := range g.pending {
		if !now.Before(lapses) {
			delete(g.pending, id)
		}
	}
	if c := g.consumers; c != nil {
		c.expire(now, fx)
		g.saveConsumers(now, fx)
		if g.op == nil && c.mayDowngrade() {
			g.downgrade(nil, fx)
		}
		return
	}
	g.expire(now, "a member's session ended", func(m *member) bool { return m.expirable() && !now.Before(m.expires) }, fx)
	if !g.syncBy.IsZero() && !now.Before(g.syncBy) {
		g.syncBy = time.Time{}
		g.expire(now, "a member did not ask for its assignment in time", func(m *member) bool { return !m.synced }, fx)
	}
	g.advanceRound(now, fx)
	if g.op == nil && !g.retryAt.IsZero() && !now.Before(g.retryAt) {
		g.saveEmpty(fx)
	}
}

// expire removes the members for which lost holds.
func (g *group) expire(now time.Time, what string, lost func(*member) bool, fx *effects) {
	var gone []*member
	for _, m := range g.order {
		if lost(m) {
			gone = append(gone, m)
		}
	}
	for _, m := range gone {
		if g.members[m.id] != m { // already removed, because removing another member ended the rebalance
			continue
		}
		fx.expired++
		g.remove(now, m, m.because(what, ""), fx)
	}
}

// deadline returns when tick next has work, or zero for never. Heartbeats only postpone it, so a caller may keep an
// earlier deadline and check again then.
func (g *group) deadline() time.Time {
	var next time.Time
	earliest := func(t time.Time) {
		if !t.IsZero() && (next.IsZero() || t.Before(next)) {
			next = t
		}
	}
	if g.op != nil || g.state == Dead {
		return next
	}
	for _, lapses := range g.pending {
		earliest(lapses)
	}
	for _, m := range g.order {
		if m.expirable() {
			earliest(m.expires)
		}
	}
	if g.state == PreparingRebalance {
		earliest(g.round.deadline)
	}
	if g.consumers != nil {
		earliest(g.consumers.due)
	}
	earliest(g.syncBy)
	earliest(g.retryAt)
	return next
}
