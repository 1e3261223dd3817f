package share

import (
	"context"
	"errors"
	"fmt"

	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/logread"
	"github.com/chronik-stream/chronik/wire/batches"
	"github.com/chronik-stream/chronik/wire/record"
)

// An offset that is acquired or skipped without having a record in the response is finished permanently. So one flipped bit
// in a header must not decide that. A header is trusted only if its batch follows the previous one without a gap, and
// its count of records agrees with its offsets. Every other batch is read and verified.

const (
	// headerReadBytes is read at once, so that small batches do not cost a system call each.
	headerReadBytes = 4 << 10
	// verifiedBytes is how much one read verifies, unless a single batch is larger.
	verifiedBytes = 64 << 10
)

func isDense(h record.Batch) bool { return h.Count()-1 == h.LastOffsetDelta() }

// takeDense shows the selection the batches at the start of a view whose headers can be trusted. It returns those from
// which the selection has picked.
func takeDense(sel *selection, view log.View) (taken log.Range, _ error) {
	all, aborted := view.Ranges()[0], log.SetOf(view.Aborted())
	taken = log.Range{File: all.File, Off: all.Off}
	buffer := make([]byte, min(headerReadBytes, all.Len))
	var unread []byte
	for sequence := batches.From(0); taken.Len < all.Len; {
		if len(unread) < record.HeaderSize {
			n, err := all.File.ReadAt(buffer, all.Off+taken.Len)
			if n < record.HeaderSize {
				return taken, fmt.Errorf("%w: read a batch header: %v", partition.ErrStorage, err)
			}
			unread = buffer[:n]
		}
		h := record.Batch(unread[:record.HeaderSize])
		from, wanted := sel.wants()
		trusted := sequence.Check(h) == nil && isDense(h) && taken.Len+int64(h.Size()) <= all.Len && (taken.Len == 0 || h.BaseOffset() == sequence.End)
		if !trusted || !wanted || from < h.BaseOffset() || from >= h.NextOffset() || h.IsControl() || aborted.Has(h) {
			break
		}
		sel.take(h.NextOffset())
		sequence, unread = batches.After(h), unread[min(h.Size(), len(unread)):]
		taken.Len += int64(h.Size())
	}
	return taken, nil
}

// errBusy means that there is no memory for verifying batches now. The fetch then returns no records.
var errBusy = errors.New("no memory to open record batches")

// takeVerified is takeDense for any batches. It finishes the offsets that compaction has removed, because some clients
// never acknowledge a response that has only those.
func (q *queue) takeVerified(ctx context.Context, sel *selection, view log.View) (taken log.Range, _ error) {
	all := view.Ranges()[0]
	taken = log.Range{File: all.File, Off: all.Off}
	var first record.Batch // the header of the first batch, once it is verified
	var readError error
	err := q.node.o.Open(ctx, q.group.Tenant, view.Size(), func(limits record.Limits) error {
		var piece logread.Piece
		readError = piece.Load(view)
		for b := range piece.All() {
			if first == nil {
				first = append(first, b.Batch[:record.HeaderSize]...)
			}
			left := sel.left
			if b.Hidden {
				return nil // the next read skips it
			}
			if err := takeRecords(sel, b.Batch, limits); err != nil && taken.Len == 0 {
				return err
			}
			if sel.left == left {
				return nil
			}
			taken.Len += int64(len(b.Batch))
		}
		return nil
	})
	undecodable := errors.Is(err, record.ErrTooLarge) || errors.Is(err, record.ErrCorrupt) || errors.Is(err, record.ErrUnsupported)
	switch {
	case readError != nil || err == nil:
		return taken, readError
	case !undecodable:
		return taken, errBusy
	case first == nil:
		return taken, fmt.Errorf("%w: a compacted batch of %d bytes does not fit into the node's memory", partition.ErrStorage, view.Size())
	}
	sel.skip(first.BaseOffset()) // the consumer must find its records, as it would in Kafka
	sel.take(first.NextOffset())
	taken.Len = int64(first.Size())
	return taken, nil
}

// takeRecords shows the selection a verified batch, unless it is complete.
func takeRecords(sel *selection, b record.Batch, limits record.Limits) error {
	if from, wanted := sel.wants(); !wanted || from >= b.NextOffset() {
		return nil
	}
	if isDense(b) {
		sel.skip(b.BaseOffset())
		sel.take(b.NextOffset())
		return nil
	}
	var offsets []int64
	err := b.Each(limits, func(r *record.Record) error {
		offsets = append(offsets, r.Offset)
		return nil
	})
	if err == nil {
		sel.takeSome(offsets, b.NextOffset())
	}
	return err
}
