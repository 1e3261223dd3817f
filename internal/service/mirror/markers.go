package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/wire/record"
)

// A transaction that is open at the end of the copy can lose its marker at the source before that is copied. It would then
// block consumers, and take the outcome of its producer's next transaction. So the mirror aborts it in a gap:
//
//   - If the source has deleted the next offsets, the outcome is unknown, and the status reports the skipped offsets.
//   - Compaction removes a marker only after all records of its transaction. They were then aborted or replaced, so the abort
//     is right even if the marker is still to come. That does not hold for records that the source has deleted and mirror.keep
//     retains, so the partition stops then.

// lostTransactions returns the open transactions to abort in the gaps of a response, in the order for that.
func (c *copier) lostTransactions(ctx context.Context, got fetched) (lost []log.ProducerInfo, err error) {
	end := c.offsets.End
	if got.isDense(end) {
		return nil, nil
	}
	open := c.host.Replica.Log().OpenTransactions()
	slices.SortFunc(open, func(a, b log.ProducerInfo) int { return cmp.Compare(a.TxnStartOffset, b.TxnStartOffset) })
	lost = slices.DeleteFunc(slices.Clone(open), func(p log.ProducerInfo) bool { return got.room(p, end) == 0 })
	compacted := min(got.start, got.firstOffset()) <= end
	if compacted {
		lost, err = c.withoutRecordsAtSource(ctx, lost, got.start)
	}
	switch {
	case err != nil:
	case compacted && c.stored.keep && got.abortsDeleted(open, lost):
		err = stop(Diverged, errors.New("the source has deleted the records of a transaction that is open here, and may have removed its marker"))
	case !got.arrange(lost, end):
		err = stop(Diverged, fmt.Errorf("the offsets that the source has removed after %d may have ended any of %d open transactions, "+
			"and are too few for their abort markers", end-1, len(lost)))
	}
	return lost, err
}

// abortsDeleted reports whether an open transaction with records below the source's log start would get a substitute marker,
// in a gap or in place of an emptied one.
func (f fetched) abortsDeleted(open, lost []log.ProducerInfo) bool {
	return slices.ContainsFunc(open, func(p log.ProducerInfo) bool {
		next := slices.IndexFunc(f.batches, func(b record.Batch) bool { return b.ProducerID() == p.ID })
		return p.TxnStartOffset < f.start && (slices.Contains(lost, p) || next >= 0 && isSubstitute(f.batches[next]))
	})
}

// withoutRecordsAtSource returns those of the open transactions of which the source has removed all copied records.
func (c *copier) withoutRecordsAtSource(ctx context.Context, open []log.ProducerInfo, start int64) ([]log.ProducerInfo, error) {
	for from := start; len(open) > 0 && from < c.offsets.End; {
		from = max(from, open[0].TxnStartOffset)
		got, err := c.stream.reread(ctx, c, from, minFetchBytes)
		if err != nil {
			return nil, err
		}
		for _, b := range got.batches {
			open = slices.DeleteFunc(open, func(p log.ProducerInfo) bool {
				return b.ProducerID() == p.ID && p.TxnStartOffset <= b.BaseOffset() && b.BaseOffset() < c.offsets.End
			})
		}
		from = got.next
	}
	return open, nil
}

// room counts the offsets from end on that belong to no batch, up to the next batch of a producer. Its abort marker needs one.
func (f fetched) room(p log.ProducerInfo, end int64) (free int64) {
	for _, b := range f.batches {
		free += b.BaseOffset() - end
		if b.ProducerID() == p.ID {
			return free
		}
		end = b.NextOffset()
	}
	return free + f.next - end
}

// arrange sorts transactions by their producer's next batch, and reports whether there is room for all their abort markers.
func (f fetched) arrange(lost []log.ProducerInfo, end int64) bool {
	slices.SortStableFunc(lost, func(a, b log.ProducerInfo) int { return cmp.Compare(f.room(a, end), f.room(b, end)) })
	for i, p := range lost {
		if f.room(p, end) <= int64(i) {
			return false
		}
	}
	return true
}
