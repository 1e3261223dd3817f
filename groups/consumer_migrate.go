package groups

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/raftmeta"
)

// stockAssignors are the standard assignors. Only the partitions in their assignments matter, so any user data can be
// dropped.
var stockAssignors = []string{"range", "roundrobin", "sticky", "cooperative-sticky"}

// upgrade converts a classic group, in any state, to the consumer protocol. Its members keep their generation and
// partitions. After an error, the group is unchanged. With share, it turns a new group into a share group.
func (g *group) upgrade(now time.Time, around surroundings, share bool, fx *effects) error {
	switch {
	case len(g.members) == 0:
	case g.protocolType != consumerProtocolType:
		return refuse(errGroupIDNotFound, "the group has classic members that are not consumers: choose another group id")
	case !around.config.Upgrade:
		return refuse(errGroupIDNotFound, "the group has classic members, and group.consumer.migration.policy allows no upgrade: stop them first")
	case len(g.members) > around.config.MaxSize:
		return refuse(errGroupIDNotFound, "the group has more classic members than group.consumer.max.size allows")
	}
	c := newConsumerGroup()
	c.surroundings, c.share = around, share
	c.epoch = max(g.generation, g.floor, 1) // as in Kafka, a new group is in epoch 1 before its first join
	c.targetEpoch = c.epoch
	if err := c.adopt(now, g); err != nil {
		return refuse(errGroupIDNotFound, "the classic members of the group cannot be taken over, stop them first: %v", err)
	}
	for _, m := range g.order {
		// All clients retry a join after this error. After REBALANCE_IN_PROGRESS, franz-go would drop its partitions
		// without a commit, and librdkafka would report an error to the application.
		g.answerJoin(now, m, joinError(errNotCoordinator, m.id), fx)
		g.answerSync(now, m, SyncReply{Err: errRebalanceInProgress}, fx)
	}
	if len(c.members) > 0 {
		c.nextEpoch(cause{what: "the group changes to the consumer protocol"}, fx)
		fx.migrations++
	}
	next := newGroup(g.tenant, g.id)
	next.consumers, next.protocolType, next.saved = c, c.kind(), g.saved
	g.become(next)
	return nil
}

// become replaces g with next, but keeps g's floor and its work in progress.
func (g *group) become(next *group) {
	next.floor, next.pending, next.queued, next.commits = g.floor, g.pending, g.queued, g.commits
	*g = *next
}

// adopt takes over the members of a classic group, except those whose first join is pending: they own nothing and will
// rejoin. A member holds the partitions that it was assigned. It also holds those that it owned at its last join,
// unless they went to another member, because a cooperative consumer keeps its partitions during a rebalance and gives
// up the lost ones only afterward.
func (c *consumerGroup) adopt(now time.Time, g *group) error {
	claims := map[*reader]claim{}
	for _, old := range g.order {
		if old.fresh {
			continue
		}
		p, owned, err := c.classicProfile(old)
		if err != nil {
			return err
		}
		assigned, err := c.decodeAssignment(old.assignment, g.protocol)
		if err != nil {
			return err
		}
		m := c.insert(now, raftmeta.Consumer{ID: old.id, ConsumerProfile: p, ConsumerState: raftmeta.ConsumerState{Epoch: g.generation}})
		c.seize(m, assigned, false)
		claims[m] = owned
	}
	for _, m := range c.sorted() {
		c.seize(m, claims[m], len(g.members[m.ID].assignment) > 0)
		m.Target = m.assigned()
	}
	return nil
}

// seize gives a converted member those of the partitions that no other member holds.
func (c *consumerGroup) seize(m *reader, partitions []partition, revoking bool) {
	for _, p := range partitions {
		if c.isFree(p) {
			c.held[p] = struct{}{}
			m.Held = append(m.Held, raftmeta.HeldPartition{TopicPartition: p, Since: m.Epoch, Revoking: revoking})
		}
	}
	slices.SortFunc(m.Held, byPartition)
}

// classicProfile reads the subscription of a classic member.
func (c *consumerGroup) classicProfile(m *member) (raftmeta.ConsumerProfile, claim, error) {
	p := raftmeta.ConsumerProfile{
		InstanceID: m.instanceID, ClientID: m.clientID, ClientHost: m.clientHost, Protocols: m.protocols,
		SessionTimeout: int32(m.session.Milliseconds()), RebalanceTimeout: int32(m.rebalance.Milliseconds()),
	}
	size := bytesOf(m.instanceID)
	for _, offered := range m.protocols {
		size += bytesOf(offered.Name) + len(offered.Metadata)
	}
	if size > maxSubscriptionBytes {
		return p, nil, errSubscription
	}
	topics, err := decodeSubscription(m.protocols[0].Metadata)
	p.Topics = nameSet(topics)
	// Some clients declare a version but omit its later fields. They use eager rebalancing, so they own nothing when
	// they join.
	owned := claim{}
	if said := kmsg.NewConsumerMemberMetadata(); said.ReadFrom(m.protocols[0].Metadata) == nil {
		setIfSaid(&p.Rack, said.Rack)
		for _, t := range said.OwnedPartitions {
			owned = c.appendNamed(owned, t.Topic, t.Partitions)
		}
	}
	slices.SortFunc(owned, partition.Compare)
	return p, owned, err
}

func (c *consumerGroup) decodeAssignment(raw []byte, protocol string) (assigned []partition, err error) {
	var a kmsg.ConsumerMemberAssignment
	switch {
	case len(raw) == 0:
	case a.ReadFrom(raw) != nil:
		return nil, errors.New("malformed consumer assignment")
	case len(a.UserData) > 0 && !slices.Contains(stockAssignors, protocol):
		return nil, errors.New("their assignor uses its own user data")
	}
	for _, t := range a.Topics {
		assigned = c.appendNamed(assigned, t.Topic, t.Partitions)
	}
	return assigned, nil
}

// appendNamed appends partitions of a topic, unless that is gone.
func (c *consumerGroup) appendNamed(to []partition, topic string, numbers []int32) []partition {
	if t, ok := c.topics.Topic(topic); ok {
		for _, number := range numbers {
			to = append(to, partition{TopicID: t.ID, Partition: number})
		}
	}
	return to
}

// encodeAssignment writes version 0. All clients read it, and later versions add no fields.
func encodeAssignment(topics []TopicPartitions) []byte {
	a := kmsg.ConsumerMemberAssignment{UserData: []byte{}}
	for _, t := range topics {
		a.Topics = append(a.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	return a.AppendTo(nil)
}

// onlyClassics reports whether the group is converting back to the classic protocol.
func (c *consumerGroup) onlyClassics() bool {
	return c.config.Downgrade && c.classics > 0 && c.classics == len(c.members)
}

// mayDowngrade reports whether the group can convert to the classic protocol now. A classic group has one generation,
// so all members must have reached the group epoch. A member that is behind would get ILLEGAL_GENERATION and lose its
// partitions without a final commit.
func (c *consumerGroup) mayDowngrade() bool {
	if !c.onlyClassics() {
		return false
	}
	for _, m := range c.members {
		if m.Epoch != c.epoch || m.revoking() {
			return false
		}
	}
	return true
}

// downgrade converts the group to a classic one once that is durable. It is saved without a leader or protocol, so it
// starts with a rebalance that selects them, even on another coordinator. join, if not nil, is the request that makes
// an empty group convert.
func (g *group) downgrade(join *joinEvent, fx *effects) {
	c := g.consumers
	next := g.snapshot()
	for _, m := range c.sorted() {
		next.Members = append(next.Members, raftmeta.GroupMember{
			ID: m.ID, InstanceID: m.InstanceID, ClientID: m.ClientID, ClientHost: m.ClientHost, SessionTimeout: m.SessionTimeout,
			RebalanceTimeout: m.RebalanceTimeout, Protocols: m.Protocols, Assignment: encodeAssignment(c.named(m.assigned())),
		})
	}
	g.start(&operation{kind: opDowngrade, group: next, finish: func(now time.Time, err error, fx *effects) {
		if join != nil {
			g.queued = slices.Insert(g.queued, 0, event(join))
		}
		if err != nil {
			return // the group is dropped from memory, and rejects the queued events
		}
		g.become(restoreGroup(next, now))
		if len(next.Members) > 0 {
			fx.begun = append(fx.begun, rebalance{cause: cause{what: "the group returns to the classic protocol"}, from: c.state(), generation: c.epoch})
			fx.migrations++
		}
	}}, fx)
}
