package log

import (
	"fmt"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/wire/record"
)

// unstableTxns are the transactions that readers of committed records may have to wait for (replication.md 8.5).
type unstableTxns struct {
	open []int64 // their first offsets, ascending
	// ended lists the transactions whose marker may not be committed yet. Both offsets ascend: a transaction that began
	// after another and ended before it never holds back the last stable offset on its own.
	ended []endedTxn
}

type endedTxn struct{ first, marker int64 }

func (u *unstableTxns) any() bool { return len(u.open)+len(u.ended) > 0 }

// oldestOpen returns the first offset of the oldest open transaction, or otherwise if none is open.
func (u *unstableTxns) oldestOpen(otherwise int64) int64 {
	if len(u.open) == 0 {
		return otherwise
	}
	return u.open[0]
}

func (u *unstableTxns) end(t endedTxn) {
	if i, found := slices.BinarySearch(u.open, t.first); found {
		u.open = slices.Delete(u.open, i, i+1)
	}
	for len(u.ended) > 0 && u.ended[len(u.ended)-1].first > t.first {
		u.ended = u.ended[:len(u.ended)-1]
	}
	u.ended = append(u.ended, t)
}

// settle drops the ended transactions whose marker is below hw.
func (u *unstableTxns) settle(hw int64) {
	for len(u.ended) > 0 && u.ended[0].marker < hw {
		u.ended = u.ended[1:]
	}
}

// firstUnstable returns the first offset that readers of committed records may not pass: that of the oldest transaction which is open, or
// whose marker is not below hw. ok is false if there is none. hw must not fall between calls.
func (p *producerStates) firstUnstable(hw int64) (offset int64, ok bool) {
	u := &p.txns
	u.settle(hw)
	if len(u.ended) > 0 {
		return min(u.ended[0].first, u.oldestOpen(u.ended[0].first)), true
	}
	if len(u.open) > 0 && mutant.On(mutant.StableFromNewest) {
		return u.open[len(u.open)-1], true
	}
	return u.oldestOpen(0), len(u.open) > 0
}

// aborts reports whether b is a marker that aborts records in this log. Call it before update.
func (p *producerStates) aborts(b record.Batch) (Aborted, bool) {
	if !b.IsControl() {
		return Aborted{}, false
	}
	s := p.producers[b.ProducerID()]
	if marker, ok, _ := parseMarker(b); !ok || marker.Commit || s == nil || s.txnFirst < 0 {
		return Aborted{}, false
	}
	t := Aborted{ProducerID: b.ProducerID(), First: s.txnFirst, Marker: b.LastOffset(), Stable: b.NextOffset()}
	if i := slices.IndexFunc(p.txns.open, func(first int64) bool { return first != t.First }); i >= 0 {
		t.Stable = p.txns.open[i]
	}
	return t, true
}

// updateMarker ends the producer's transaction. The marker also counts as its activity (KAFKA-9144).
func (p *producerStates) updateMarker(b record.Batch, now time.Time) error {
	marker, ok, err := parseMarker(b)
	if err != nil || !ok {
		return err
	}
	s := p.enter(b.ProducerID(), b.ProducerEpoch(), now)
	s.lastTimestamp = b.MaxTimestamp()
	s.coordinatorEpoch = marker.CoordinatorEpoch
	if s.txnFirst >= 0 { // otherwise the marker is a duplicate, or its transaction has no records here
		p.txns.end(endedTxn{s.txnFirst, b.LastOffset()})
		s.txnFirst = -1
	}
	return nil
}

// checkMarker checks whether an unverified marker may be written. It must come from neither an older producer epoch nor
// an older coordinator (replication.md 17.6).
func (p *producerStates) checkMarker(b record.Batch) error {
	s := p.producers[b.ProducerID()]
	marker, ok, err := parseMarker(b)
	if err != nil || !ok || s == nil {
		return err
	}
	if b.ProducerEpoch() < s.epoch {
		return fmt.Errorf("%w: producer %d is at epoch %d, marker has %d", ErrInvalidProducerEpoch, b.ProducerID(), s.epoch, b.ProducerEpoch())
	}
	if marker.CoordinatorEpoch < s.coordinatorEpoch {
		return fmt.Errorf("%w: coordinator epoch %d, marker has %d", ErrCoordinatorFenced, s.coordinatorEpoch, marker.CoordinatorEpoch)
	}
	return nil
}

// parseMarker reads the marker in a control batch. A batch that compaction has emptied holds none.
func parseMarker(b record.Batch) (m record.Marker, ok bool, err error) {
	if b.Count() == 0 {
		return m, false, nil
	}
	m, ok, err = b.Marker()
	if err != nil {
		return m, false, fmt.Errorf("control batch at offset %d: %w", b.BaseOffset(), err)
	}
	return m, ok, nil
}

// abortOrphanLocked aborts a producer's open transaction if data starts a newer one. That happens only if the log has
// lost a marker (replication.md 17.8). Otherwise the next commit marker would also commit the old records, even if they
// had been aborted.
func (l *Log) abortOrphanLocked(data []byte, leaderEpoch int32) error {
	b, _, err := record.Next(data)
	if err != nil || !b.IsTransactional() {
		return nil
	}
	epoch := b.ProducerEpoch()
	if b.IsControl() {
		epoch-- // a marker can carry the epoch after that of its transaction
	}
	s := l.producers.producers[b.ProducerID()]
	if s == nil || s.txnFirst < 0 || epoch <= s.epoch {
		return nil
	}
	l.dir.logger.Warn("aborting a transaction whose marker was lost: its producer has begun another", "log", l.id.String(), "producer", b.ProducerID(), "from", s.txnFirst)
	marker, err := record.AppendMarker(nil, record.Producer{ID: b.ProducerID(), Epoch: s.epoch}, record.Marker{CoordinatorEpoch: s.coordinatorEpoch}, l.dir.now().UnixMilli())
	if err == nil {
		_, err = l.appendLocked(marker, AppendOptions{LeaderEpoch: leaderEpoch, Decided: true, awaited: true})
	}
	return err
}

// markedEpochs returns the producers whose current epoch appears only in a marker, with that epoch. Compaction must keep
// those markers, because they fence the earlier epochs.
func (p *producerStates) markedEpochs() map[int64]int16 {
	epochs := map[int64]int16{}
	for id, s := range p.producers {
		if s.seen == 0 {
			epochs[id] = s.epoch
		}
	}
	return epochs
}

// OpenTransactions describes the producers that have a transaction open here, in any order.
func (l *Log) OpenTransactions() (open []ProducerInfo) {
	if !l.unstable.Load() {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, s := range l.producers.producers {
		if s.txnFirst >= 0 {
			open = append(open, s.info(id))
		}
	}
	return open
}

// maxAwaited bounds the producers of one log that AwaitAgain remembers.
const maxAwaited = 10_000

// AwaitAgain records that b was rejected with a retriable error. The log accepts any first sequence number from an
// unknown producer. Without this record it would accept the producer's next batch in flight, and the retry of b would
// then be out of order.
func (l *Log) AwaitAgain(b record.Batch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := &l.producers
	if p.producers[b.ProducerID()] != nil || p.overtakes(b) {
		return
	}
	if p.awaited == nil || len(p.awaited) >= maxAwaited {
		p.awaited = map[int64]record.Producer{}
	}
	p.awaited[b.ProducerID()] = record.Producer{Epoch: b.ProducerEpoch(), Sequence: b.BaseSequence()}
}

// overtakes reports whether the log is still waiting for the retry of an earlier batch of b's producer.
func (p *producerStates) overtakes(b record.Batch) bool {
	first, ok := p.awaited[b.ProducerID()]
	return ok && first.Epoch == b.ProducerEpoch() && first.Sequence < b.BaseSequence()
}
