package groups

import (
	"math"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// commitEvent asks whether offsets may be committed. A caller that gets nil must call endCommit when the Store has
// responded.
type commitEvent struct {
	memberID     string
	instanceID   string
	generation   int32
	offsets      []raftmeta.CommittedOffset
	beforeEpochs bool // the request's version predates member epochs
	staged       bool // within a transaction
	abandoned    bool // the caller has stopped waiting for the result
	granted      bool // the result was nil

	asMember     string // with asGeneration, the identity under which the Store accepts a granted commit; see standing
	asGeneration int32
	reply        func(error)
}

func (e *commitEvent) refuse(err error, fx *effects) { fx.answer(e.reply, err) }

func (e *commitEvent) apply(g *group, now time.Time, fx *effects) {
	if e.abandoned {
		return
	}
	fx.answer(e.reply, g.beginCommit(now, e))
}

// commitWaits reports whether a commit must be queued through handle. It must if a deletion of offsets or of the group
// is pending, so that the two stay in order. Otherwise beginCommit is enough.
func (g *group) commitWaits() bool {
	return g.op != nil && (g.op.kind == opDeleteGroup || g.op.kind == opDeleteOffsets)
}

// beginCommit calls checkCommit, and counts the commit as in flight if it is allowed.
func (g *group) beginCommit(now time.Time, e *commitEvent) error {
	err := g.checkCommit(now, e)
	if err == nil {
		e.granted = true
		e.asMember, e.asGeneration = g.standing(e)
		g.commits++
	}
	return err
}

// standing returns the member and generation under which the Store accepts a commit. The Store knows only the saved
// state, and must reject a commit that arrives after the next save (I43). A member of a generation that was superseded
// before being saved still owns its partitions and has kept consuming, so its commit is made in the name of a member
// that the Store knows.
func (g *group) standing(e *commitEvent) (memberID string, generation int32) {
	switch {
	case e.generation >= 0 && g.consumers != nil:
		return e.memberID, e.generation
	case e.generation < 0 || g.witness == "": // not from a member, or the group was empty when it was saved
		return "", -1
	case e.generation == g.saved:
		return e.memberID, e.generation
	}
	return g.witness, g.saved
}

// checkCommit checks whether the member may commit, and renews its session. A commit from outside the group (negative
// generation) is allowed only while the group is empty.
//
// During PreparingRebalance, members may still commit, even in a generation that never became Stable, because
// cooperative consumers keep their partitions through a rebalance.
func (g *group) checkCommit(now time.Time, e *commitEvent) error {
	memberID, instanceID, generation := e.memberID, e.instanceID, e.generation
	if g.state == Dead {
		return errCoordinatorNotAvailable
	}
	if g.isShare() {
		return errOtherType
	}
	if generation < 0 && g.state == Empty {
		return nil
	}
	if generation < 0 && memberID == "" && instanceID == "" {
		if e.staged { // producers before KIP-447 do not send their consumer's identity
			return nil
		}
		return errUnknownMemberID
	}
	if g.consumers != nil {
		return g.consumers.checkCommit(e)
	}
	if err := g.checkGeneration(memberID, instanceID, generation); err != nil {
		return err
	}
	g.members[memberID].renew(now)
	if g.state == CompletingRebalance && !e.staged { // transactional producers cannot handle REBALANCE_IN_PROGRESS
		return errRebalanceInProgress
	}
	return nil
}

// endCommit ends a granted commit. If it stored any offset, the group now exists in the Store.
func (g *group) endCommit(stored bool) {
	g.commits--
	if stored {
		g.saved = max(g.saved, 0)
	}
}

// deleteOffsetsEvent is an OffsetDelete (KIP-496).
type deleteOffsetsEvent struct {
	offsets []DeleteOffset
	reply   func(error, []error)
}

func (e *deleteOffsetsEvent) refuse(err error, fx *effects) {
	fx.replies = append(fx.replies, func() { e.reply(err, nil) })
}

// apply keeps the offsets of topics that the group's members subscribe to. For other protocol types the subscription is
// unknown, so all offsets are kept while the group has members.
func (e *deleteOffsetsEvent) apply(g *group, _ time.Time, fx *effects) {
	if g.isShare() {
		e.refuse(errOtherType, fx)
		return
	}
	if g.state != Empty && g.protocolType != consumerProtocolType {
		e.refuse(errNonEmptyGroup, fx)
		return
	}
	topics, known := g.subscription()
	errs := make([]error, len(e.offsets))
	var keys []raftmeta.OffsetKey
	var at []int // keys[i] belongs to offsets[at[i]]
	for i, o := range e.offsets {
		if _, subscribed := topics[o.Topic]; subscribed || !known {
			errs[i] = errGroupSubscribedToTopic
			continue
		}
		keys = append(keys, raftmeta.OffsetKey{TopicID: o.TopicID, Partition: o.Partition, CommittedAt: math.MaxInt64})
		at = append(at, i)
	}
	if len(keys) == 0 {
		fx.replies = append(fx.replies, func() { e.reply(nil, errs) })
		return
	}
	g.start(&operation{kind: opDeleteOffsets, keys: keys, finish: func(_ time.Time, err error, fx *effects) {
		for _, i := range at {
			errs[i] = clientError(err)
		}
		fx.replies = append(fx.replies, func() { e.reply(nil, errs) })
	}}, fx)
}

// expireEvent removes offsets that have long been unused. It spares offsets that were committed after the check.
type expireEvent struct {
	keys  []raftmeta.OffsetKey
	reply func(error)
}

func (e *expireEvent) refuse(err error, fx *effects) { fx.answer(e.reply, err) }

func (e *expireEvent) apply(g *group, _ time.Time, fx *effects) {
	g.start(&operation{kind: opDeleteOffsets, keys: e.keys, finish: func(_ time.Time, err error, fx *effects) {
		fx.answer(e.reply, clientError(err))
	}}, fx)
}
