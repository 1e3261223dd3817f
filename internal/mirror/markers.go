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
	if before, found := got.beforeGap(end); found {
		lost = withoutBatchIn(slices.Clone(open), before)
	}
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
		copied := slices.DeleteFunc(got.batches, func(b record.Batch) bool { return b.BaseOffset() >= c.offsets.End })
		open, from = withoutBatchIn(open, copied), got.next
	}
	return open, nil
}

// withoutBatchIn removes the transactions that have a batch in a list.
func withoutBatchIn(open []log.ProducerInfo, list []record.Batch) []log.ProducerInfo {
	return slices.DeleteFunc(open, func(p log.ProducerInfo) bool {
		return slices.ContainsFunc(list, func(b record.Batch) bool { return b.ProducerID() == p.ID && b.BaseOffset() >= p.TxnStartOffset })
	})
}

// beforeGap returns the batches before the first offset from end on that belongs to no batch, if there is one.
func (f fetched) beforeGap(end int64) (_ []record.Batch, found bool) {
	for i, b := range f.batches {
		if b.BaseOffset() > end {
			return f.batches[:i], true
		}
		end = b.NextOffset()
	}
	return f.batches, end < f.next
}

// arrange sorts transactions by their producer's next batch. It reports whether the gaps from end on then have an offset for
// each before that batch.
func (f fetched) arrange(lost []log.ProducerInfo, end int64) bool {
	free, room := int64(0), map[int64]int64{} // the free offsets so far, and before each producer's next batch
	for _, b := range f.batches {
		free, end = free+b.BaseOffset()-end, b.NextOffset()
		if _, seen := room[b.ProducerID()]; !seen {
			room[b.ProducerID()] = free
		}
	}
	for _, p := range lost {
		if _, seen := room[p.ID]; !seen {
			room[p.ID] = free + f.next - end
		}
	}
	slices.SortStableFunc(lost, func(a, b log.ProducerInfo) int { return cmp.Compare(room[a.ID], room[b.ID]) })
	for i, p := range lost {
		if room[p.ID] <= int64(i) {
			return false
		}
	}
	return true
}
