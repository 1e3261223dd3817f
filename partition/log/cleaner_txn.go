package log

import (
	"fmt"

	"github.com/chronik-stream/chronik/wire/record"
)

// txnFilter tracks transactions during one compaction. It must see the batches in order, from the start of the log.
type txnFilter struct {
	aborted   AbortedSet
	marked    map[int64]int16 // see producerStates.markedEpochs
	allInSync bool            // see Log.SetAllInSync

	left map[int64]bool // producers with a batch that was kept since their last marker
}

// txnFilterBelow returns the txnFilter for a compaction that stops at end.
func (l *Log) txnFilterBelow(end int64) (txnFilter, error) {
	l.layout.RLock()
	defer l.layout.RUnlock()
	list, stable := l.stableSegments()
	if max(stable, l.start.Load()) < end {
		return txnFilter{}, fmt.Errorf("%w: the log was cut", ErrOffsetOutOfRange)
	}
	f := txnFilter{aborted: SetOf(abortedIn(list, 0, end)), allInSync: l.allInSync.Load()}
	l.mu.Lock()
	defer l.mu.Unlock()
	f.marked = l.producers.markedEpochs()
	return f, nil
}

// kept records that a transactional batch, or at least its header, stays in the log.
func (f *txnFilter) kept(b record.Batch) {
	if f.left == nil {
		f.left = map[int64]bool{}
	}
	f.left[b.ProducerID()] = true
}

// needs reports whether a marker must be kept.
func (f *txnFilter) needs(marker record.Batch) bool {
	id := marker.ProducerID()
	left := f.left[id]
	delete(f.left, id)
	epoch, marked := f.marked[id]
	return left || marked && epoch == marker.ProducerEpoch()
}
