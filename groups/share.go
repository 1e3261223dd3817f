package groups

import (
	"cmp"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// A share group (KIP-932) is a consumerGroup whose members may hold the same partition. They have nothing to revoke, so
// a member gets its target with its next heartbeat. The leaders of the partitions keep the group's progress.

var (
	errNoShareGroup = refuse(errGroupIDNotFound, "there is no such share group")
	errOtherType    = refuse(errGroupIDNotFound, "the group id is in use by a group of another type: choose another id, or delete that group")
)

// ShareHeartbeat handles a ShareGroupHeartbeat, which has no instance ID, expression, assignor or owned partitions. Like
// ConsumerHeartbeat, it replies only when the member is durable, which a leader requires before it delivers records.
func (c *Coordinator) ShareHeartbeat(req ConsumerHeartbeatRequest, reply func(ConsumerHeartbeatReply)) {
	req.InstanceID, req.Regex, req.Assignor, req.RebalanceTimeout, req.Owned = nil, nil, nil, 0, []partition{}
	key := groupKey{req.Tenant, req.Group}
	ev := &beatEvent{ConsumerHeartbeatRequest: req, share: true, around: c.surroundings(key, true), reply: reply}
	var err error
	if req.Epoch == joinEpoch && len(req.Topics) == 0 {
		err = refuse(errInvalidRequest, "a member joins with a subscription")
	} else {
		err = c.prepareBeat(key, ev)
	}
	if err != nil {
		reply(ConsumerHeartbeatReply{Err: err})
	} else if !c.submit(key, req.Epoch == joinEpoch, ev) {
		reply(ConsumerHeartbeatReply{Err: errNoShareGroup})
	}
}

func (g *group) isShare() bool { return g.consumers != nil && g.consumers.share }

// settleType gives a group the protocol of a heartbeat, or returns why it cannot have it. Only a group that does not
// exist yet can become a share group, and it then stays one.
func (g *group) settleType(now time.Time, e *beatEvent, fx *effects) error {
	switch {
	case g.consumers != nil && g.isShare() == e.share:
		return nil
	case g.isShare(), e.share && (g.consumers != nil || !g.unused()):
		return errOtherType
	case e.Epoch != joinEpoch:
		// The group may have reverted to the classic protocol because this member was silent. UNKNOWN_MEMBER_ID makes
		// the member rejoin, whereas GROUP_ID_NOT_FOUND would be fatal to its application.
		return errUnknownMemberID
	}
	return g.upgrade(now, e.around, e.share, fx)
}

// takeTarget is reconcile for a member of a share group.
func (c *consumerGroup) takeTarget(m *reader, believed int32) {
	if m.hasTarget() && (believed > 0 || m.Epoch == c.targetEpoch) {
		return
	}
	next := raftmeta.ConsumerState{Epoch: c.targetEpoch, PreviousEpoch: believed}
	for _, p := range m.Target {
		next.Held = append(next.Held, raftmeta.HeldPartition{TopicPartition: p, Since: c.targetEpoch})
	}
	c.setState(m, next)
}

// maxSharedPairs limits the members times partitions of a group in which every member gets every partition. The metadata
// stores each pair, and each fetch visits all partitions of its member.
const maxSharedPairs = 8192

// assignShares is the assignor of share groups. Every member gets every partition of its topics, so that no record waits for a
// member that hangs or is slow while another one is idle.
func assignShares(topics []wantedTopic, former [][]partition) [][]partition {
	targets, pairs := make([][]partition, len(former)), 0
	for _, t := range topics {
		pairs += int(t.partitions) * len(t.subscribers)
		if pairs > maxSharedPairs {
			return spreadShares(topics, former)
		}
		for _, m := range t.subscribers {
			for number := range t.partitions {
				targets[m] = append(targets[m], partition{TopicID: t.id, Partition: number})
			}
		}
	}
	return targets
}

// spreadShares is for larger groups. It starts with assignUniformly. Each member that is left with nothing then shares the
// partition that has the fewest members, preferably the one that it had.
func spreadShares(topics []wantedTopic, former [][]partition) [][]partition {
	targets := assignUniformly(topics, former)
	subscribed := make([][]*wantedTopic, len(targets)) // only for the members that have nothing
	for i := range topics {
		for _, m := range topics[i].subscribers {
			if len(targets[m]) == 0 {
				subscribed[m] = append(subscribed[m], &topics[i])
			}
		}
	}
	sharers := map[partition]int{}
	var choices []partition
	for m, wanted := range subscribed {
		if len(wanted) == 0 {
			continue
		}
		choices = choices[:0]
		for _, t := range wanted {
			for number := range t.partitions {
				choices = append(choices, partition{TopicID: t.id, Partition: number})
			}
		}
		cost := func(p partition) int {
			if has(former[m], p) {
				return 2 * sharers[p]
			}
			return 2*sharers[p] + 1
		}
		best := slices.MinFunc(choices, func(a, b partition) int { return cmp.Compare(cost(a), cost(b)) })
		sharers[best]++
		targets[m] = []partition{best}
	}
	return targets
}

// keepsShares reports whether a share group must not expire. Its progress has no time of last use, and a group that
// never had members was prepared by an administrator.
func (c *Coordinator) keepsShares(g *group) bool {
	for range c.opts.Store.Image().Shares(g.tenant, g.id) {
		return true
	}
	return g.emptySince == 0
}
