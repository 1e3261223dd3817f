package sim

import (
	"slices"
	"time"

	"github.com/chronik-stream/chronik/partition/core"
	"github.com/chronik-stream/chronik/raftmeta"
)

// comparisonTimeout is longer than most brokers stay down, and shorter than some do.
const comparisonTimeout = 850 * time.Millisecond

// blackout kills all brokers at once. One broker's disk silently loses synced writes, and its checkpoints go back with
// its records.
func (w *world) blackout(faulty *broker) {
	for _, b := range w.brokers {
		w.crash(b, noteCrash)
	}
	for _, pt := range w.parts {
		l := faulty.logs[pt.index]
		if l == nil || l.EndOffset() == l.start || !faulty.crashed || !w.hasSecondCopy(pt, faulty) {
			continue
		}
		l.durable = max(l.start, l.EndOffset()-1-w.rnd.Int64N(20))
		l.checkpoint = min(l.checkpoint, l.durable)
		l.recover(l.durable)
		w.note(noteSyncedLost, int(faulty.id), pt.index, int(l.durable))
		w.stats.Losses++
		pt.lossy[faulty.id] = true
		pt.unclean = pt.unclean || w.plan.unclean // such runs lose any number of copies
	}
}

// hasSecondCopy is like spares, but with min.insync.replicas=1 it only requires another in-sync replica.
func (w *world) hasSecondCopy(pt *part, b *broker) bool {
	return w.spares(pt, b) || len(pt.now.ISR) > 1 && !pt.now.Reassigning() && !slices.Contains(pt.lossy, true)
}

// compareLogs does for one partition what the controller does after a crash (replication.md 11.6).
func (c *controller) compareLogs(pt *part) {
	w, im := c.w, c.w.meta.latest()
	t, p := pt.state(im)
	if !im.AwaitsComparison(p) {
		pt.comparedSince = w.now
		return
	}
	var logs []raftmeta.LogExtent
	for _, id := range p.Replicas {
		b := w.brokers[id-1]
		if self, _ := im.Broker(id); self.State != raftmeta.Active || !b.up || !b.current || b.paused {
			continue
		}
		b.apply(w.meta.last())
		logs = append(logs, b.extentOf(pt))
	}
	if choice, ok := im.ChooseLeader(t, pt.number, logs, w.now-pt.comparedSince > comparisonTimeout); ok {
		c.propose(&raftmeta.ElectCompared{TopicID: pt.topic, Choices: []raftmeta.LeaderChoice{choice}})
	}
}

func (b *broker) extentOf(pt *part) raftmeta.LogExtent {
	l := b.logs[pt.index]
	epoch, _ := b.registered()
	extent := raftmeta.LogExtent{Broker: b.id, BrokerEpoch: epoch, Start: l.start, End: l.EndOffset()}
	for end, last := l.EndOffset(), core.AnyEpoch; end > l.start; end-- {
		if e := l.records[end-1].epoch; e != last {
			extent.Epochs, last = append(extent.Epochs, raftmeta.EpochExtent{Epoch: int32(e), End: end}), e
		}
	}
	return extent
}

// checkCompared (I50): the leader that a comparison has chosen holds every committed record, unless a disk has lost some
// and the election is recorded as unclean.
func (w *world) checkCompared(pt *part, old, next *raftmeta.Partition) {
	w.stats.Comparisons++
	b := w.brokers[next.Leader-1]
	if pt.unclean || !b.current {
		pt.unclean = pt.unclean || next.UncleanEpoch != old.UncleanEpoch
		return
	}
	l := b.logs[pt.index]
	if l.EndOffset() >= pt.hw() && slices.Equal(l.records[l.start:max(l.start, pt.hw())], pt.committed[min(l.start, pt.hw()):]) {
		return
	}
	w.must(next.UncleanEpoch == next.LeaderEpoch && slices.Contains(pt.lossy, true), "I50",
		"b%d leads p%d after a comparison with end %d, committed is %d", b.id, pt.index, l.EndOffset(), pt.hw())
	pt.unclean = true
}
