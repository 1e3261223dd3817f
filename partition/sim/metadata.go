package sim

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/partition/core"
	"github.com/chronik-stream/chronik/raftmeta"
)

// metadata is the Raft log: the committed entries and the image after each one. Images are immutable, so nodes share
// them. A replay at the end checks that the log alone produces them (I20).
type metadata struct {
	term    uint64
	entries []raftmeta.Command // entries[i] has index i+1
	terms   []uint64           // of the entries
	images  []*raftmeta.Image  // images[i] is the table after entry i

	rollbacks map[int]int // by the index of a nil entry: the table that the cluster went back to
	floor     int         // a rollback goes back no further
}

func (m *metadata) init() {
	m.term, m.rollbacks = 1, map[int]int{}
	m.images = []*raftmeta.Image{raftmeta.NewImage()}
}

// last is the index of the newest committed entry.
func (m *metadata) last() int { return len(m.entries) }

// latest is the table after it.
func (m *metadata) latest() *raftmeta.Image { return m.images[len(m.images)-1] }

// state finds a partition in a table; nil if it is not there.
func (pt *part) state(im *raftmeta.Image) (*raftmeta.Topic, *raftmeta.Partition) {
	t, ok := im.TopicByID(pt.topic)
	if !ok || int(pt.number) >= len(t.Partitions) {
		return nil, nil
	}
	return t, &t.Partitions[pt.number]
}

// errNoOutcome means that a proposal's outcome will never be reported: Raft rejected it because the controller's term
// is over, or the response was lost.
var errNoOutcome = errors.New("no outcome")

// commit applies a command that the controller of term wants committed.
func (w *world) commit(term uint64, cmd raftmeta.Command) (raftmeta.Result, error) {
	m := &w.meta
	if term != m.term {
		w.note(noteOldTerm, int(term), int(m.term))
		return raftmeta.Result{}, errNoOutcome
	}
	before := m.latest()
	index := len(m.entries) + 1
	after, result, err := raftmeta.Apply(before, uint64(index), term, cmd)
	m.entries, m.terms, m.images = append(m.entries, cmd), append(m.terms, term), append(m.images, after)
	if err != nil {
		w.note(noteRejected, index)
	} else {
		w.note(noteCommit, index)
	}
	w.checkCommit(before, after, cmd, err)
	w.checkProducerIDs(result.ProducerIDs)
	for _, b := range w.brokers {
		if b.ticking {
			w.net.toBroker(0, b, func() { b.apply(index) })
		}
	}
	return result, err
}

// describe formats a committed command.
func (m *metadata) describe(index int) string {
	switch c := m.entries[index-1].(type) {
	case *raftmeta.RegisterBroker:
		return fmt.Sprintf("register b%d suspect=%v", c.ID, c.Suspect)
	case *raftmeta.RegisterAfterCrash:
		return fmt.Sprintf("register b%d after a crash, suspect=%v", c.ID, c.Suspect)
	case *raftmeta.ElectCompared:
		return fmt.Sprintf("elect after a comparison: %+v", c.Choices)
	case *raftmeta.ActivateBroker:
		return fmt.Sprintf("activate b%d of epoch %d", c.ID, c.Epoch)
	case *raftmeta.FenceBroker:
		return fmt.Sprintf("fence b%d of epoch %d", c.ID, c.Epoch)
	case *raftmeta.AlterPartition:
		return fmt.Sprintf("alter p%d by b%d at epoch %d.%d: ISR %v", c.Partition, c.Leader, c.LeaderEpoch, c.PartitionEpoch, c.ISR) + m.outcome(index)
	case *raftmeta.ElectLeader:
		return fmt.Sprintf("elect preferred leader of p%d, unclean=%v", c.Partition, c.Unclean)
	case *raftmeta.Reassign:
		return fmt.Sprintf("reassign p%d to %v", c.Partition, c.Replicas)
	case *raftmeta.BeginShutdown:
		return fmt.Sprintf("b%d shuts down", c.ID)
	case *raftmeta.RecoverLeader:
		return fmt.Sprintf("recover p%d with leader b%d", c.Partition, c.Leader)
	default:
		return fmt.Sprintf("%T", c)
	}
}

// outcome formats a partition's state after an entry.
func (m *metadata) outcome(index int) string {
	c := m.entries[index-1].(*raftmeta.AlterPartition)
	t, ok := m.images[index].TopicByID(c.TopicID)
	if !ok {
		return ""
	}
	p := &t.Partitions[c.Partition]
	return fmt.Sprintf(" => leader %d epoch %d.%d isr %v elr %v lke %v", p.Leader, p.LeaderEpoch, p.PartitionEpoch, p.ISR, p.ELR, p.LastKnownELR)
}

// controller tracks the brokers' heartbeats and proposes the resulting changes. It runs on the Raft leader.
type controller struct {
	w     *world
	up    bool // false while another is being elected
	heard []heartbeat
}

type heartbeat struct {
	at      time.Duration
	applied int
}

func (c *controller) init(w *world) {
	c.w, c.up = w, true
	c.heard = make([]heartbeat, len(w.brokers)+1)
	c.tick()
}

func (c *controller) tick() {
	if c.up {
		c.judge()
	}
	c.w.after(c.w.about(tickEvery), c.tick)
}

// judge fences silent brokers, and activates those that are back and have caught up with the metadata.
func (c *controller) judge() {
	w := c.w
	for b := range w.meta.latest().Brokers() {
		h := &c.heard[b.ID]
		silent := w.now-h.at > sessionEnds
		switch {
		case b.State != raftmeta.Fenced && silent:
			c.propose(&raftmeta.FenceBroker{ID: b.ID, Epoch: b.Epoch})
		case b.State == raftmeta.Fenced && !silent && h.applied >= int(b.Epoch):
			c.propose(&raftmeta.ActivateBroker{ID: b.ID, Epoch: b.Epoch})
		}
	}
	for _, pt := range w.parts {
		c.recoverLeader(pt)
		c.compareLogs(pt)
	}
}

// recoverLeader elects a leader when all candidates are suspect. It waits until all last known ISR members have reported
// their logs, and picks the longest (replication.md 11.4).
func (c *controller) recoverLeader(pt *part) {
	w, p := c.w, pt.now
	if p.Leader != raftmeta.NoLeader || len(p.ISR)+len(p.ELR) > 0 || !w.plan.unclean {
		return
	}
	best := raftmeta.NoLeader
	var bestEpoch core.LeaderEpoch
	var bestEnd int64
	if len(p.LastKnownELR) == 0 {
		return
	}
	for i, id := range slices.Concat(p.LastKnownELR, p.Replicas) {
		b := w.brokers[id-1]
		self, ok := w.meta.latest().Broker(id)
		if !ok || self.State != raftmeta.Active || !b.up || !b.current {
			if i < len(p.LastKnownELR) {
				return
			}
			continue
		}
		epoch, end := core.AnyEpoch, int64(0)
		if l := b.logs[pt.index]; l != nil {
			epoch, end = l.LatestEpoch(), l.EndOffset()
		}
		if best == raftmeta.NoLeader || epoch > bestEpoch || epoch == bestEpoch && end > bestEnd {
			best, bestEpoch, bestEnd = id, epoch, end
		}
	}
	if best != raftmeta.NoLeader {
		c.propose(&raftmeta.RecoverLeader{TopicID: pt.topic, Partition: pt.number, PartitionEpoch: p.PartitionEpoch, Leader: best})
	}
}

// hear records a heartbeat. One from an unregistered run does not count for the registered one.
func (c *controller) hear(b *broker, epoch int64, applied int) {
	if self, ok := c.w.meta.latest().Broker(b.id); ok && self.Epoch == epoch {
		c.heard[b.id] = heartbeat{c.w.now, applied}
	}
}

// propose commits a command a little later, unless the term has ended by then (I23).
func (c *controller) propose(cmd raftmeta.Command) {
	term := c.w.meta.term
	c.w.after(c.w.about(3*time.Millisecond), func() { c.w.commit(term, cmd) })
}

// move makes another node the controller. It has no heartbeat history, so it gives every broker a full session.
func (c *controller) move() {
	w := c.w
	w.meta.term++
	w.note(noteController, int(w.meta.term))
	c.up = false
	w.after(w.about(150*time.Millisecond), func() {
		c.up = true
		for id := range c.heard {
			c.heard[id] = heartbeat{at: w.now}
		}
	})
}

// propose sends a command to the controller. answer is called with the result, or never.
func (b *broker) propose(cmd raftmeta.Command, answer func(result raftmeta.Result, err error)) {
	w, generation := b.w, b.generation
	w.net.toController(int(b.id), func() {
		term := w.meta.term
		w.after(w.about(3*time.Millisecond), func() {
			result, err := w.commit(term, cmd)
			if errors.Is(err, errNoOutcome) || b.generation != generation {
				return
			}
			w.net.toBroker(0, b, func() { answer(result, err) })
		})
	})
}
