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
	beforeEpochs bool // the request is of a version that knows no member epochs
	staged       bool // within a transaction
	abandoned    bool // the caller has stopped waiting for the result
	granted      bool // the result was nil

	asMember     string // and asGeneration: under which the Store takes it, once granted; see standing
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

// commitWaits reports whether a commit must go through handle: what removes offsets or the group must
// neither overtake it nor be overtaken. All other commits need only beginCommit.
func (g *group) commitWaits() bool {
	return g.op != nil && (g.op.kind == opDeleteGroup || g.op.kind == opDeleteOffsets)
}

// beginCommit is checkCommit that counts the commit if it may go ahead.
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
// During PreparingRebalance members may still commit what they processed, also in a generation that never became
// Stable: cooperative consumers keep what they own through it.
func (g *group) checkCommit(now time.Time, e *commitEvent) error {
	memberID, instanceID, generation := e.memberID, e.instanceID, e.generation
	if g.state == Dead {
		return errCoordinatorNotAvailable
	}
	if generation < 0 && g.state == Empty {
		return nil
	}
	if generation < 0 && memberID == "" && instanceID == "" {
		if e.staged { // by a producer that does not know its consumer, as all before KIP-447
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
	if g.state == CompletingRebalance && !e.staged { // no producer would know what to do
		return errRebalanceInProgress
	}
	return nil
}

// endCommit ends a commit that was granted. If it stored something the Store knows the group by now,
// even one that exists only as offsets.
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

// apply spares the topics that the members of a consumer group subscribe to. What other groups read
// is not known, so all of theirs is spared while they have members.
func (e *deleteOffsetsEvent) apply(g *group, _ time.Time, fx *effects) {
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
