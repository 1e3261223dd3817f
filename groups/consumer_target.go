package groups

import (
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// retarget detects changed topics and runs the assignor if the target assignment is outdated. It runs at most once per
// assignment interval, so that many members starting together do not each trigger a new assignment.
func (c *consumerGroup) retarget(now time.Time, fx *effects) {
	if c.epoch == c.targetEpoch && !c.hashed {
		c.hashed = hashTopics(c.wanted(slices.Collect(maps.Values(c.members)))) == c.topicsHash
		if !c.hashed {
			c.nextEpoch(cause{what: "a subscribed topic was created, deleted or given more partitions"}, fx)
		}
	}
	if c.epoch == c.targetEpoch || now.Before(c.assignedAt.Add(c.config.AssignmentInterval)) {
		return
	}
	members := c.sorted()
	former := make([][]partition, len(members))
	for i, m := range members {
		former[i] = m.Target
	}
	c.assignor = c.vote()
	topics := c.wanted(members)
	for i, target := range assignors[c.assignor](topics, former) {
		slices.SortFunc(target, partition.Compare)
		if !slices.Equal(target, former[i]) {
			members[i].Target = target
			c.changed(members[i], raftmeta.TargetPart)
		}
	}
	c.targetEpoch, c.assignedAt, c.unsaved.head = c.epoch, now, true
	c.topicsHash, c.hashed = hashTopics(topics), true
	fx.rebalances++
}

// vote returns the assignor that most members ask for. A tie goes to the first in the config.
func (c *consumerGroup) vote() string {
	votes := map[string]int{}
	for _, m := range c.members {
		votes[m.Assignor]++
	}
	return slices.MaxFunc(c.config.Assignors, func(a, b string) int { return votes[a] - votes[b] })
}

// topicsOf returns the sorted topics that m subscribes to, by name or by expression.
func (c *consumerGroup) topicsOf(m *reader) []string {
	switch {
	case m.Regex == "":
		return m.Topics
	case len(m.Topics) == 0:
		return c.patterns[m.Regex].topics
	}
	return nameSet(slices.Concat(m.Topics, c.patterns[m.Regex].topics))
}

// subscription returns the names that any member subscribes to.
func (c *consumerGroup) subscription() map[string]struct{} {
	names := map[string]struct{}{}
	for _, m := range c.members {
		for _, name := range c.topicsOf(m) {
			names[name] = struct{}{}
		}
	}
	return names
}

// wanted returns the topics that exist and have subscribers, by name.
func (c *consumerGroup) wanted(members []*reader) (topics []wantedTopic) {
	byName := map[string]*wantedTopic{} // nil for a topic that does not exist
	var subscribed []string             // by the previous member; the next one usually has the same subscription
	var existing []*wantedTopic         // the topics in subscribed that exist
	for i, m := range members {
		if names := c.topicsOf(m); !slices.Equal(names, subscribed) {
			subscribed, existing = names, c.appendExisting(existing[:0], names, byName)
		}
		for _, t := range existing {
			t.subscribers = append(t.subscribers, i)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		if t := byName[name]; t != nil {
			topics = append(topics, *t)
		}
	}
	return topics
}

// appendExisting appends the named topics that exist. It looks up only those that byName lacks, and adds them there.
func (c *consumerGroup) appendExisting(dst []*wantedTopic, names []string, byName map[string]*wantedTopic) []*wantedTopic {
	for _, name := range names {
		wanted, known := byName[name]
		if !known {
			if t, ok := c.topics.Topic(name); ok {
				wanted = &wantedTopic{id: t.ID, partitions: int32(len(t.Partitions))}
			}
			byName[name] = wanted
		}
		if wanted != nil {
			dst = append(dst, wanted)
		}
	}
	return dst
}

// hashTopics hashes everything about the subscribed topics that an assignor uses. The hash is saved with the targets,
// so that the next coordinator can check whether they are still valid.
func hashTopics(topics []wantedTopic) (sum uint64) {
	for _, t := range topics {
		digest := sha256.Sum256(binary.BigEndian.AppendUint32(t.id[:], uint32(t.partitions)))
		sum += binary.BigEndian.Uint64(digest[:])
	}
	return sum
}

// claim lists the partitions that a member reports owning, in ascending order. It is nil if the member did not report
// them.
type claim []partition

// mayOwn reports whether the member may still be consuming p.
func (owned claim) mayOwn(p partition) bool { return owned == nil || has(owned, p) }

func has(set []partition, p partition) bool {
	_, ok := slices.BinarySearchFunc(set, p, partition.Compare)
	return ok
}

// reconcile moves m as close to its target assignment as possible. The member gives up partitions before it gets new
// ones, and gets only partitions that no other member holds. A revocation is never canceled, even if the target returns
// the partition, because the member may be in the middle of revoking it. believed is the epoch that the member sent.
func (c *consumerGroup) reconcile(now time.Time, m *reader, believed int32, owned claim) {
	if c.share {
		c.takeTarget(m, believed)
		return
	}
	// A joining member's epoch is always saved, because that invalidates its earlier epochs.
	if m.hasTarget() && believed > 0 ||
		slices.ContainsFunc(m.Held, func(h raftmeta.HeldPartition) bool { return h.Revoking && owned.mayOwn(h.TopicPartition) }) {
		return
	}
	next, waits := m.ConsumerState, false
	next.Held, next.Away, m.owes = nil, false, time.Time{}
	for _, h := range m.Held {
		h.Revoking = !has(m.Target, h.TopicPartition)
		waits = waits || h.Revoking && owned.mayOwn(h.TopicPartition)
		next.Held = append(next.Held, h)
	}
	if waits {
		c.demand(now, m)
		c.setState(m, next)
		return
	}
	next.Held = slices.DeleteFunc(next.Held, isRevoking)
	for _, p := range m.Target {
		if c.isFree(p) {
			next.Held = append(next.Held, raftmeta.HeldPartition{TopicPartition: p, Since: c.targetEpoch})
		}
	}
	slices.SortFunc(next.Held, byPartition)
	if next.Epoch != c.targetEpoch && (believed == 0 || !slices.Equal(next.Held, m.Held)) {
		next.Epoch, next.PreviousEpoch = c.targetEpoch, believed
	}
	c.setState(m, next)
}

func (c *consumerGroup) setState(m *reader, next raftmeta.ConsumerState) {
	if next.Epoch == m.Epoch && next.Away == m.Away && slices.Equal(next.Held, m.Held) {
		return
	}
	for _, h := range m.Held {
		delete(c.held, h.TopicPartition)
	}
	for _, h := range next.Held {
		c.held[h.TopicPartition] = struct{}{}
	}
	m.ConsumerState, m.told = next, false
	c.changed(m, raftmeta.StatePart)
}

func (c *consumerGroup) isFree(p partition) bool {
	_, held := c.held[p]
	return !held
}

func isRevoking(h raftmeta.HeldPartition) bool    { return h.Revoking }
func byPartition(a, b raftmeta.HeldPartition) int { return a.Compare(b.TopicPartition) }

func (m *reader) revoking() bool { return slices.ContainsFunc(m.Held, isRevoking) }

// hasTarget reports whether m holds exactly its target assignment.
func (m *reader) hasTarget() bool { return m.holdsJust(m.Target) }

func (m *reader) holdsJust(these []partition) bool {
	return slices.EqualFunc(m.Held, these, func(h raftmeta.HeldPartition, p partition) bool { return !h.Revoking && h.TopicPartition == p })
}

// assigned returns the assignment to send to m. It is never nil.
func (m *reader) assigned() []partition {
	list := make([]partition, 0, len(m.Held))
	for _, h := range m.Held {
		if !h.Revoking {
			list = append(list, h.TopicPartition)
		}
	}
	return list
}

// nameSet returns a sorted copy of names without duplicates. It is nil only if names is nil.
func nameSet(names []string) []string {
	names = slices.Clone(names)
	slices.Sort(names)
	if set := slices.Compact(names); len(set) < len(names) {
		return slices.Clone(set) // cloned so that the capacity for the duplicates is freed
	}
	return names
}
