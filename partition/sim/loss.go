package sim

import (
	"maps"
	"slices"

	"github.com/chronik-stream/chronik/raftmeta"
)

// A broker can lose a part of its disk: one log, a stretch at the end of one, or the log as it is now, of which an older copy
// is put back. The start compares what is there with what was known, as partition/log does, and the registration names the
// partition.

// keepCopy takes a copy of a log now and then, which may be put back much later.
func (b *broker) keepCopy(r *replica) {
	if b.w.chance(0.02) {
		b.copies[r.part.index] = r.log.clone()
	}
}

func (l *diskLog) clone() *diskLog {
	c := *l
	c.records, c.epochs, c.savedEpochs = slices.Clone(l.records), slices.Clone(l.epochs), slices.Clone(l.savedEpochs)
	c.sequences = map[int32]*sequences{} // rebuilt when the copy is used
	c.removed = maps.Clone(l.removed)
	return &c
}

// losePart kills a broker and takes a part of its disk.
func (w *world) losePart(b *broker) {
	pt := w.parts[w.rnd.IntN(len(w.parts))]
	if !b.up {
		return
	}
	w.crash(b, noteCrash)
	l, old := b.logs[pt.index], b.copies[pt.index]
	if l == nil || !w.spares(pt, b) {
		return
	}
	how := w.rnd.IntN(3)
	switch {
	case how == 0 || l.EndOffset() == l.start:
		delete(b.logs, pt.index)
	case how == 1 && old != nil:
		l = old.clone()
		l.recover(l.EndOffset())
		b.logs[pt.index] = l
	default:
		how = 2
		l.durable = l.start + w.rnd.Int64N(l.EndOffset()-l.start)
		l.checkpoint = min(l.checkpoint, l.durable) // or the next start would suspect the other logs, too
		l.recover(l.durable)
	}
	w.note(notePartLost, int(b.id), pt.index, how)
	w.stats.Losses++
	pt.lossy[b.id] = true
	b.lost[pt.index] = true
}

// lostParts names what the last stop has cost, for the registration.
func (b *broker) lostParts() (list []raftmeta.TopicPartition) {
	for _, pt := range b.w.parts {
		if b.lost[pt.index] {
			list = append(list, raftmeta.TopicPartition{TopicID: pt.topic, Partition: pt.number})
		}
	}
	return list
}
