package mirror

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/wire/record"
)

// A transaction that is open at the end of the copy can lose its marker at the source before that is copied. It would then
// block consumers, and take the outcome of its producer's next transaction. So the mirror aborts it in the gap:
//
//   - If the source has deleted the next offsets, the outcome is unknown, and the status reports the skipped offsets.
//   - Compaction removes a marker only after all records of its transaction. They were then aborted or replaced, so the abort
//     is right even if the marker is still to come.

// lostTransactions returns the open transactions to abort in the first gap of a response, oldest first. unsure says that
// the source may have removed markers sooner than its configs suggest.
func (c *copier) lostTransactions(ctx context.Context, got fetched, unsure bool) (lost []log.ProducerInfo, err error) {
	before, from, until := got.firstGap(c.offsets.End)
	deleted := min(got.start, got.firstOffset()) > c.offsets.End
	if from == until || !deleted && !unsure {
		return nil, nil
	}
	lost = withoutBatchIn(c.host.Replica.Log().OpenTransactions(), before)
	slices.SortFunc(lost, func(a, b log.ProducerInfo) int { return cmp.Compare(a.TxnStartOffset, b.TxnStartOffset) })
	if !deleted {
		lost, err = c.withoutRecordsAtSource(ctx, lost, got.start)
	}
	if err == nil && int64(len(lost)) > until-from {
		err = stop(Diverged, fmt.Errorf("the source has removed offsets %d to %d, which may have ended any of %d open transactions, "+
			"and are too few for their abort markers", from, until-1, len(lost)))
	}
	return lost, err
}

// withoutRecordsAtSource returns those of the open transactions of which the source has removed all copied records.
func (c *copier) withoutRecordsAtSource(ctx context.Context, open []log.ProducerInfo, start int64) ([]log.ProducerInfo, error) {
	for from := start; len(open) > 0 && from < c.offsets.End; {
		from = max(from, open[0].TxnStartOffset)
		got, err := c.stream.reread(ctx, c, from)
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

// firstGap returns the first offsets from end on that belong to no batch, which may be none, and the batches before them.
func (f fetched) firstGap(end int64) (before []record.Batch, from, until int64) {
	for i, b := range f.batches {
		if b.BaseOffset() > end {
			return f.batches[:i], end, b.BaseOffset()
		}
		end = b.NextOffset()
	}
	return f.batches, end, f.next
}
