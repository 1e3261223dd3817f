package sim

import (
	"slices"

	"github.com/chronik-stream/chronik/partition/core"
)

// Every fourth record is a tombstone for the record three offsets before it. Compaction only marks what it removes, so
// that the checker can still compare logs.
const tombstoneDistance = 3

func isTombstone(offset int64) bool { return offset%(tombstoneDistance+1) == tombstoneDistance }

// compact makes the running replicas of one partition remove committed tombstones and the records that they delete.
// Unlike a broker, it does not wait for lagging replicas, because safety must not depend on that.
func (w *world) compact() {
	pt := w.parts[w.rnd.IntN(len(w.parts))]
	for _, b := range w.brokers {
		r, err := b.replicaOf(pt)
		if !b.up || b.paused || err != nil || w.chance(0.5) {
			continue
		}
		l, below := r.log, int64(0)
		for offset := l.start; offset < r.core.HighWatermark(); offset++ {
			if isTombstone(offset) && !l.removed[offset] {
				l.removed[offset], l.removed[offset-tombstoneDistance], below = true, true, offset+1
			}
		}
		if below > 0 {
			l.purge = core.Purge{Below: max(l.purge.Below, below), Count: l.purge.Count + 1}
			w.note(notePurged, int(b.id), pt.index, int(below))
		}
	}
}

// acceptPurge reports whether a follower may append a response. If not, it is rebuilt (replication.md 10.9).
func (r *replica) acceptPurge(a *got) bool {
	below, err := r.core.AcceptPurge(a.purge, r.log.purge.Below)
	if err == nil {
		r.log.purge.Below = below
		return true
	}
	b, pt := r.b, r.part
	if _, p := pt.state(b.image()); !slices.Contains(p.ISR, b.id) {
		b.w.note(noteRebuilt, int(b.id), pt.index, int(r.log.EndOffset()), int(a.purge.Below))
		b.w.stats.Rebuilds++
		r.core.StepDown(true)
		b.replicas[pt.index] = nil
		delete(b.logs, pt.index)
		b.reconcile(pt)
	}
	return false
}

// checkTombstones (I51): a follower that did not get a tombstone does not hold the record that it deletes.
func (w *world) checkTombstones(r *replica, a *got) {
	for offset := a.base; offset < r.log.EndOffset(); offset++ {
		deleted := offset - tombstoneDistance
		if isTombstone(offset) && r.log.removed[offset] && deleted >= max(r.log.start, a.start) {
			w.must(r.log.removed[deleted], "I51", "b%d p%d keeps offset %d, and has missed its tombstone", r.b.id, r.part.index, deleted)
		}
	}
}
