// Package batches validates stored record batches. Fetch, replication, recovery, scrubbing, indexing, compaction,
// tiered storage, backups and restores all use it, so that no reader accepts what another one rejects.
//
// The CRC of a batch does not cover its base offset, its length or its leader epoch. Only its neighbors show that one
// of these has changed, so batches are validated as a sequence.
package batches

import (
	"fmt"

	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/wire/record"
)

// Sequence is the state that the next batch must continue: offsets rise, and leader epochs do not fall. Compaction
// leaves gaps, so a base offset that is too high shows only at the following batch, or at the end of the range.
type Sequence struct {
	End   int64 // the offset after the last batch
	Epoch int32 // of the last batch
}

// From returns the sequence before a batch that begins at offset or later.
func From(offset int64) Sequence { return Sequence{End: offset, Epoch: -1} }

// Check validates a header, without the CRC. Its error is record.ErrCorrupt.
func (q Sequence) Check(h record.Batch) error {
	switch {
	case h.Magic() != 2:
		return fmt.Errorf("%w: magic %d", record.ErrCorrupt, h.Magic())
	case h.Size() < record.HeaderSize || h.LastOffsetDelta() < 0 || h.NextOffset() <= h.BaseOffset():
		return fmt.Errorf("%w: %d bytes, base offset %d, last offset delta %d", record.ErrCorrupt, h.Size(), h.BaseOffset(), h.LastOffsetDelta())
	case (h.BaseOffset() < q.End || h.LeaderEpoch() < q.Epoch) && !mutant.On(mutant.SequenceUnchecked):
		return fmt.Errorf("%w: base offset %d and leader epoch %d after %d and %d", record.ErrCorrupt, h.BaseOffset(), h.LeaderEpoch(), q.End, q.Epoch)
	}
	return nil
}

// After returns the sequence that ends with the batch of header h.
func After(h record.Batch) Sequence { return Sequence{End: h.NextOffset(), Epoch: h.LeaderEpoch()} }

// Next cuts the first batch off data, validates it with its CRC, and adds it to the sequence. Its errors are those of
// record.Next and record.Batch.Check.
func (q *Sequence) Next(data []byte) (b record.Batch, rest []byte, err error) {
	b, rest, err = record.Next(data)
	if err == nil {
		err = b.Check()
	}
	if err == nil {
		err = q.Check(b)
	}
	if err != nil {
		return nil, data, fmt.Errorf("the batch after offset %d: %w", q.End, err)
	}
	*q = After(b)
	return b, rest, nil
}

// Verify is Next for all of data.
func (q *Sequence) Verify(data []byte) (err error) {
	for len(data) > 0 && err == nil {
		_, data, err = q.Next(data)
	}
	return err
}
