package groups

import (
	"maps"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// maxBatchBytes is the approximate size above which heartbeats stop sharing a write. It is far below the limit for a
// command.
const maxBatchBytes = 256 << 10

// unsaved holds a consumerGroup's changes that are not yet in the Store, and the responses that wait for them.
type unsaved struct {
	revision       uint64 // that the Store has, or will have after the write in flight
	head, patterns bool
	members        []*reader
	removed        []string
	bytes          int // approximate size of the changed profiles
	answers        []heldAnswer
}

type heldAnswer struct {
	to      event
	deliver func()
}

func (c *consumerGroup) changed(m *reader, parts raftmeta.ConsumerParts) {
	if m.unsaved == 0 {
		c.unsaved.members = append(c.unsaved.members, m)
	}
	m.unsaved |= parts
	if parts&raftmeta.ProfilePart != 0 {
		c.unsaved.bytes += bytesOf(m.ID, m.InstanceID, m.Rack, m.ClientID, m.Regex) + bytesOf(m.Topics...)
	}
}

func bytesOf(texts ...string) (n int) {
	for _, text := range texts {
		n += 1 + len(text)
	}
	return n
}

// answerOnceSaved holds back the response to an event until all state that it may reveal is durable.
func (c *consumerGroup) answerOnceSaved(to event, deliver func()) {
	c.unsaved.answers = append(c.unsaved.answers, heldAnswer{to, deliver})
}

// sharesWrite reports whether ev may take effect before the unsaved changes are written. This lets all heartbeats that
// arrive during one write share the next.
func (g *group) sharesWrite(ev event) bool {
	_, ok := ev.(*beatEvent)
	return ok && g.state != Dead && g.consumers != nil && g.consumers.unsaved.bytes < maxBatchBytes
}

// saveConsumers ends a step of a group of the consumer protocol. It writes the changes and responds when they are
// durable, or immediately if there are none. After a failure the group is ahead of the Store, and is dropped from
// memory.
func (g *group) saveConsumers(now time.Time, fx *effects) {
	c := g.consumers
	if c == nil || g.op != nil || g.state == Dead {
		return
	}
	u := c.unsaved
	c.unsaved = unsaved{revision: u.revision}
	if !u.head && len(u.members)+len(u.removed) == 0 {
		answerAll(u.answers, nil, fx)
		return
	}
	g.generation, g.state, g.emptySince = c.epoch, Stable, 0
	if len(c.members) == 0 {
		g.state, g.emptySince = Empty, now.UnixMilli()
	}
	change, answers := c.change(&u), u.answers
	change.Tenant, change.ID, change.EmptySince = g.tenant, g.id, g.emptySince
	c.unsaved.revision++
	g.start(&operation{kind: opAlter, change: change, finish: func(_ time.Time, err error, fx *effects) {
		if err == nil {
			g.saved = change.Epoch
		}
		answerAll(answers, err, fx)
	}}, fx)
}

func answerAll(answers []heldAnswer, saving error, fx *effects) {
	for _, a := range answers {
		if saving != nil {
			a.to.refuse(clientError(saving), fx)
		} else {
			fx.replies = append(fx.replies, a.deliver)
		}
	}
}

// change builds the command that saves u. It also deletes patterns without subscribers.
func (c *consumerGroup) change(u *unsaved) *raftmeta.AlterConsumerGroup {
	x := &raftmeta.AlterConsumerGroup{
		Revision: u.revision, Epoch: c.epoch, TargetEpoch: c.targetEpoch, TopicsHash: c.topicsHash, Assignor: c.assignor, Remove: u.removed,
		Share: c.share,
	}
	for _, m := range u.members {
		if c.members[m.ID] == m {
			x.Put = append(x.Put, raftmeta.ConsumerChange{Parts: m.unsaved, Consumer: m.Consumer})
		}
		m.unsaved = 0
	}
	before := len(c.patterns)
	maps.DeleteFunc(c.patterns, func(_ string, p *pattern) bool { return p.subscribers == 0 })
	x.SetPatterns = u.patterns || len(c.patterns) < before
	if x.SetPatterns {
		for _, regex := range slices.Sorted(maps.Keys(c.patterns)) {
			x.Patterns = append(x.Patterns, raftmeta.Pattern{Regex: regex, Topics: c.patterns[regex].topics})
		}
	}
	return x
}

// restoreConsumers rebuilds a group from the Store, which has everything that was sent to any member. Only the timers
// restart.
func restoreConsumers(s *raftmeta.Group, now time.Time) *consumerGroup {
	c := newConsumerGroup()
	c.share = s.IsShare()
	c.epoch, c.targetEpoch, c.topicsHash, c.assignor = s.Generation, s.Consumer.TargetEpoch, s.Consumer.TopicsHash, s.Protocol
	for _, p := range s.Consumer.Patterns {
		c.patterns[p.Regex] = &pattern{topics: p.Topics}
	}
	for _, m := range s.Consumer.Members {
		c.insert(now, *m).unsaved = 0
		c.lookBy(now) // it may be time to return to the classic protocol
	}
	c.unsaved = unsaved{revision: s.Consumer.Revision}
	return c
}
