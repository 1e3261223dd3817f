package sim

import (
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// rollBack stops all brokers and restarts the cluster from earlier metadata, as `chronik cluster recover` does. That may
// lose committed records, so it happens only in runs that accept unclean elections.
func (w *world) rollBack() {
	if !w.plan.unclean {
		return
	}
	for _, b := range w.brokers {
		w.crash(b, noteCrash)
	}
	w.ctl.move()
	m := &w.meta
	from, before := m.floor+w.rnd.IntN(m.last()-m.floor+1), m.latest()
	after := raftmeta.AfterRollback(m.images[from], time.Time{})
	m.entries, m.terms, m.images = append(m.entries, nil), append(m.terms, m.term), append(m.images, after)
	m.floor, m.rollbacks[m.last()] = m.last(), from
	w.note(noteRollback, from, m.last())
	w.stats.Rollbacks++
	for _, pt := range w.parts {
		_, old := pt.state(before)
		_, next := pt.state(after)
		w.must(next.LeaderEpoch > old.LeaderEpoch && next.PartitionEpoch > old.PartitionEpoch, "I52",
			"p%d goes on at epoch %d.%d, %d.%d was issued", pt.index, next.LeaderEpoch, next.PartitionEpoch, old.LeaderEpoch, old.PartitionEpoch)
		pt.unclean = true
	}
	w.refresh(after)
}

// checkProducerIDs (I37, I52): no producer id is issued twice.
func (w *world) checkProducerIDs(block raftmeta.ProducerIDBlock) {
	if block.Count > 0 {
		w.must(block.First >= w.issuedIDs, "I52", "producer id %d is issued again", block.First)
		w.issuedIDs = block.First + int64(block.Count)
	}
}
