package log

import (
	"github.com/chronik-stream/chronik/wire/record"
)

// Holds reports whether b is a retry of a batch in the log, which Append would acknowledge without writing it.
func (l *Log) Holds(b record.Batch) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	dup, _ := l.producers.check(b)
	return dup != nil
}

// Position identifies an append in the history of a partition.
type Position struct {
	Base  int64
	Epoch int32 // of the leader that made it
}

const (
	// findReadBytes is the size of one read of FindRetried.
	findReadBytes = 1 << 20
	// maxFindBytes ends the search for a batch that compaction has removed. A producer's unacknowledged batches are far
	// closer together.
	maxFindBytes = 1 << 30
)

// FindRetried returns the positions of the batches that the producer of first has appended from first's sequence on, by
// their base sequence. It reads the log only if there are any. Unlike Append, it is not limited to a producer's five
// newest batches.
func (l *Log) FindRetried(first record.Batch) (map[int32]Position, error) {
	end, records := l.appendedSince(first)
	if records == 0 {
		return nil, nil
	}
	found := map[int32]Position{}
	complete := false
	read := 0
	// Batches of other producers can lie in between, so the search goes back in steps that double.
	for step := records; !complete && read < maxFindBytes && end > l.StartOffset(); step *= 2 {
		from := max(end-step, l.StartOffset())
		err := l.eachBatchIn(from, end, func(b record.Batch) {
			read += len(b)
			from = min(from, b.BaseOffset())
			if b.ProducerID() != first.ProducerID() {
				return
			}
			distance := sequenceDistance(first.BaseSequence(), b.BaseSequence())
			older := b.ProducerEpoch() != first.ProducerEpoch() || distance < 0
			if !older {
				found[b.BaseSequence()] = Position{b.BaseOffset(), b.LeaderEpoch()}
			}
			complete = complete || older || distance == 0
		})
		if err != nil {
			return nil, err
		}
		end = from
	}
	return found, nil
}

// appendedSince returns the offset after the newest batch of b's producer, and the number of its sequences from b's on.
func (l *Log) appendedSince(b record.Batch) (end, records int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.producers.producers[b.ProducerID()]
	if s == nil || s.epoch != b.ProducerEpoch() || s.seen == 0 {
		return 0, 0
	}
	newest := s.window[s.seen-1]
	return newest.lastOffset + 1, max(int64(sequenceDistance(b.BaseSequence(), newest.lastSeq))+1, 0)
}

// sequenceDistance is to minus from, for sequence numbers, which wrap around after 31 bits.
func sequenceDistance(from, to int32) int32 { return (to - from) << 1 >> 1 }

// eachBatchIn visits the batches that have offsets in [from, limit). limit must be the end of a batch.
func (l *Log) eachBatchIn(from, limit int64, visit func(record.Batch)) error {
	var buffer []byte
	for from < limit {
		view, err := l.Read(from, limit, findReadBytes, true)
		if err != nil {
			return err
		}
		buffer, err = view.Bytes(buffer[:0])
		view.Release()
		if err != nil || len(buffer) == 0 {
			return err
		}
		for rest := buffer; len(rest) > 0; {
			var b record.Batch
			b, rest, err = record.Next(rest)
			if err != nil {
				return err
			}
			visit(b)
			from = b.NextOffset()
		}
	}
	return nil
}
