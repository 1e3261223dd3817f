package sim

import (
	"maps"
	"slices"

	"github.com/chronik-stream/chronik/raftmeta"
)

// A broker can lose part of its disk: a whole log, the end of a log, or the newest state of a log that is replaced by an
// older copy. At startup it detects the loss as partition/log does, and its registration names the partition.

// keepCopy occasionally saves a copy of a log, which may be restored much later.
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

// losePart kills a broker and destroys part of its data.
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

// lostParts lists the partitions that lost data in the last shutdown, for the registration.
func (b *broker) lostParts() (list []raftmeta.TopicPartition) {
	for _, pt := range b.w.parts {
		if b.lost[pt.index] {
			list = append(list, raftmeta.TopicPartition{TopicID: pt.topic, Partition: pt.number})
		}
	}
	return list
}
