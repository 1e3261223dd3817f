package indexer

import (
	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/logread"
	"github.com/chronik-stream/chronik/wire/batches"
	"github.com/chronik-stream/chronik/wire/record"
)

// purgeRecords is how many records of the log are compared with the index at once, in 8 bytes each.
const purgeRecords = 1 << 20

// purge removes the documents whose records compaction has removed. It reads the log only if the cleaner has run since
// the last purge, or may have run before the start. Until then, a query can find hits without a record.
func (s *Shard) purge(set *chunk.Set, l *log.Log) error {
	if !s.needsPurge(l) {
		return nil
	}
	swaps, _ := l.Cleaned()
	_, removals := l.Purged()
	// A time slice that began before the swap may have read removed records. Once busy is acquired, it has ended, below
	// next.
	s.busy.Lock()
	next, cuts := set.Next(), s.Truncations()
	s.busy.Unlock()
	if next > l.EndOffset() {
		return nil // a crash has lost those records, and the leader may send them again before align notices
	}
	for at := max(set.Start(), l.StartOffset()); at < next; {
		offsets, end, err := s.left(l, at, next)
		if err != nil {
			return err
		}
		s.busy.Lock()
		same := s.Truncations() == cuts // otherwise these offsets may belong to other records by now
		if same {
			err = set.Retain(s.life, chunk.Range{From: at, End: end}, offsets)
		}
		s.busy.Unlock()
		if err != nil || !same {
			return err // the next round starts over
		}
		at = end
	}
	s.purged = swaps
	s.removals.Store(removals)
	return nil
}

func (s *Shard) needsPurge(l *log.Log) bool {
	swaps, compacts := l.Cleaned()
	return swaps != s.purged && (swaps > 0 || compacts) || s.mayMissTombstone(l, 0)
}

// mayMissTombstone reports whether compaction may have removed a tombstone from an offset on, while the index still has the documents
// that it deleted. Indexing waits there for a purge. Until then the index is visibly behind, so no search takes those for current.
func (s *Shard) mayMissTombstone(l *log.Log, from int64) bool {
	below, removals := l.Purged()
	return from < below && removals != s.removals.Load()
}

// left lists the offsets that the log has in [from, end), at most about purgeRecords of them.
func (s *Shard) left(l *log.Log, from, end int64) (offsets []int64, to int64, err error) {
	if !s.reads.enter() {
		return nil, from, chunk.ErrClosed
	}
	defer s.reads.leave()
	memory := s.keeper.limits.Memory.Meter(s.Partition().Tenant)
	defer memory.Release()
	read := func(from int64) (log.View, error) {
		return l.Read(from, l.EndOffset(), batchBytes, true) // after a crash, the index can be ahead of the high watermark
	}
	for b, err := range logread.Batches(read, from, end) {
		if err != nil {
			return nil, from, err
		}
		known := len(offsets)
		err = batches.Unpack(b.Batch, memory, func(limits record.Limits) error { // a batch that cannot be opened was never indexed
			offsets = offsets[:known]
			return b.Each(limits, func(r *record.Record) error {
				offsets = append(offsets, r.Offset)
				return nil
			})
		})
		memory.Rewind(0)
		if atLimit(err) {
			return nil, from, err
		}
		if len(offsets) >= purgeRecords || s.life.Err() != nil {
			return offsets, min(b.NextOffset(), end), s.life.Err()
		}
	}
	return offsets, end, s.life.Err()
}
