package mirror

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/invariant"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/wire/batches"
	"github.com/chronik-stream/chronik/wire/record"
)

const (
	// maxSpan limits the offsets of an empty batch to what a restore expects of any batch.
	maxSpan = 1 << 24
	// maxAppendSpan limits the offsets of one append, which must fit into the 2^31 of a segment.
	maxAppendSpan = 1 << 30
	// maxGap limits the offsets that are filled at once, which then take 2,048 segments.
	maxGap = 1 << 42
	// magicAt is the position of the magic byte, in all record formats.
	magicAt = 16
)

// fetched is the validated content of a response.
type fetched struct {
	batches    []record.Batch // those with records or a marker, rewritten by adopt
	next       int64          // the source has nothing else before this offset
	start, end int64          // the source's log start offset and high watermark
}

// parseFetched validates a response to a fetch at an offset. An invalid batch is an error only when it comes first, so
// that all before it are copied.
func parseFetched(p *kmsg.FetchResponseTopicPartition, from int64) (fetched, error) {
	got := fetched{start: p.LogStartOffset, end: p.HighWatermark}
	for data := p.RecordBatches; len(data) > magicAt; {
		b, rest, err := nextBatch(data, got.next, got.end)
		if err != nil && got.next <= from {
			return got, err
		}
		if b == nil {
			break
		}
		data, got.next = rest, b.NextOffset()
		if b.IsControl() && b.Count() == 0 && b.ProducerID() != record.NoProducer {
			b = abortAt(b.LastOffset(), b.ProducerID(), b.ProducerEpoch()) // compaction has removed the marker, after all its records
		}
		// Compaction leaves empty batches, and Chronik sends a control batch without a producer in their place.
		if b.Count() > 0 && (!b.IsControl() || b.ProducerID() != record.NoProducer) {
			adopt(b)
			got.batches = append(got.batches, b)
		}
	}
	if got.start == got.end && got.start >= from { // the log is empty, but new records must not reuse its offsets
		got.next = max(got.next, got.end)
	}
	return got, nil
}

// nextBatch returns nil for a batch that is cut off, or that was committed after the response took its high watermark.
func nextBatch(data []byte, from, highWatermark int64) (b record.Batch, rest []byte, err error) {
	if magic := data[magicAt]; magic < 2 {
		return nil, nil, stop(OldFormat, fmt.Errorf("the source has records in format v%d, from before Kafka 0.11; use MirrorMaker for this topic", magic))
	}
	sequence := batches.From(from)
	b, rest, err = sequence.Next(data)
	if err == nil && b.IsControl() && b.Count() > 0 {
		_, _, err = b.Marker()
	}
	switch {
	case errors.Is(err, record.ErrIncomplete):
		return nil, nil, nil
	case err != nil:
		return nil, nil, stop(Corrupt, fmt.Errorf("the source sent an invalid batch: %w", err))
	case b.BaseOffset()-highWatermark > maxSpan: // the CRC does not cover the base offset
		return nil, nil, stop(Corrupt, fmt.Errorf("the source sent offset %d, but its high watermark is %d", b.BaseOffset(), highWatermark))
	case b.NextOffset() > highWatermark:
		return nil, nil, nil
	}
	return b, rest, nil
}

// adopt rewrites the producer of a batch, so that no producer of this cluster can collide with it.
func adopt(b record.Batch) {
	if !b.IsTransactional() {
		batches.ForgetProducer(b)
		return
	}
	batches.SetProducer(b, record.Producer{ID: b.ProducerID() | batches.MirroredProducer, Epoch: b.ProducerEpoch(), Sequence: b.BaseSequence()})
}

// after drops the batches that a log with this end already has.
func (f fetched) after(end int64) (fetched, error) {
	for len(f.batches) > 0 && f.batches[0].NextOffset() <= end {
		f.batches = f.batches[1:]
	}
	switch {
	case len(f.batches) > 0 && f.batches[0].BaseOffset() < end:
		return f, stop(Diverged, fmt.Errorf("the source has a batch across offset %d, where the copy ends", end))
	case f.next-end > maxGap:
		return f, stop(Corrupt, fmt.Errorf("the source continues at offset %d, more than 2^42 after the copy's end", f.next))
	}
	return f, nil
}

// each visits the records of a batch within the memory budget. It pauses the partition while that is exhausted.
func each(b record.Batch, memory *budget.Meter, visit func(*record.Record) error) error {
	return walk(b, b.Each, memory, visit)
}

func walk(
	b record.Batch, records func(record.Limits, func(*record.Record) error) error, memory *budget.Meter, visit func(*record.Record) error,
) error {
	defer memory.Rewind(memory.Used())
	next := b.BaseOffset()
	err := batches.Unpack(b, memory, func(limits record.Limits) error {
		return records(limits, func(r *record.Record) error {
			if r.Offset < next {
				return nil // an attempt with lower limits has visited it
			}
			next = r.Offset + 1
			return visit(r)
		})
	})
	if memory.Err() != nil {
		return stop(Paused, fmt.Errorf("no memory to decompress a batch: %w", err))
	}
	return err
}

// without removes the records before start from the first batch, which the source sends whole although it has deleted
// them. The batch keeps its offsets, as in compaction. One with wrong offset deltas stays whole, because rebuilding it
// would renumber its records.
func (f fetched) without(start int64, memory *budget.Meter) (fetched, error) {
	if len(f.batches) == 0 || f.batches[0].BaseOffset() >= start {
		return f, nil
	}
	builder := record.NewBuilder(record.SpecOf(f.batches[0]))
	err := walk(f.batches[0], f.batches[0].EachStrict, memory, func(r *record.Record) error {
		if r.Offset < start {
			return nil
		}
		return builder.Add(r)
	})
	rest, buildError := builder.Build(nil)
	switch {
	case stateOf(err) == Paused:
		return f, err
	case err != nil || buildError != nil: // it is copied whole, and as at the source, only the log start offset hides them
	case builder.Count() == 0:
		f.batches = f.batches[1:]
	default:
		f.batches[0] = rest
	}
	return f, nil
}

func (f fetched) firstOffset() int64 {
	if len(f.batches) == 0 {
		return f.next
	}
	return f.batches[0].BaseOffset()
}

// isDense reports whether each offset from end on has a record or a marker at the source.
func (f fetched) isDense(end int64) bool {
	for _, b := range f.batches {
		if !isSubstitute(b) {
			end += int64(b.Count())
		}
	}
	return end == f.next
}

// writer appends batches through put, and fills the gaps between them. After an error it does nothing.
type writer struct {
	put       func([]byte) error
	lost      []log.ProducerInfo // transactions to abort in the first free offsets
	buf       []byte
	base, end int64 // the offsets of buf
	err       error
}

func (w *writer) write(got fetched) {
	for _, b := range got.batches {
		w.fill(b.BaseOffset())
		w.push(b)
	}
	w.fill(got.next)
	w.flush()
}

func (w *writer) fill(until int64) {
	for ; w.end < until && len(w.lost) > 0; w.lost = w.lost[1:] {
		w.push(abortAt(w.end, w.lost[0].ID, w.lost[0].Epoch))
	}
	for w.end < until && w.err == nil {
		var empty []byte
		empty, w.err = record.NewBuilder(record.Spec{BaseOffset: w.end, LastOffsetDelta: int32(min(until-w.end, maxSpan) - 1)}).Build(nil)
		w.push(empty)
	}
}

// abortAt returns a marker in place of one that the source no longer has. Unlike the source's, it has no timestamp.
func abortAt(offset, producerID int64, epoch int16) record.Batch {
	marker, err := record.AppendMarker(nil, record.Producer{ID: producerID, Epoch: epoch}, record.Marker{}, record.NoTimestamp)
	invariant.Check(err == nil, "cannot build a marker: %v", err)
	record.Batch(marker).Stamp(offset, 0)
	return marker
}

func isSubstitute(b record.Batch) bool {
	return b.IsControl() && b.MaxTimestamp() == record.NoTimestamp
}

func (w *writer) push(b record.Batch) {
	if w.err == nil && (b.NextOffset()-w.base > maxAppendSpan || len(b) > maxFetchBytes) {
		w.flush()
	}
	switch {
	case w.err != nil:
	case len(b) > maxFetchBytes: // a copy would double the memory
		w.base, w.end, w.err = b.NextOffset(), b.NextOffset(), w.put(b)
	default:
		w.buf, w.end = append(w.buf, b...), b.NextOffset()
	}
}

func (w *writer) flush() {
	if w.err == nil && len(w.buf) > 0 {
		w.err = w.put(w.buf)
	}
	w.buf, w.base = w.buf[:0], w.end
}

// lastRecordsEnd returns where the last batch with records ends, or 0 if none is near the end of the log.
func lastRecordsEnd(l *log.Log) (int64, error) {
	const maxEmpty = 16
	for end, empty := l.EndOffset(), 0; end > l.StartOffset() && empty < maxEmpty; empty++ {
		b, err := batchAt(l, end-1)
		if err != nil || len(b) == 0 {
			return 0, err
		}
		if b.Count() > 0 {
			return b.NextOffset(), nil
		}
		end = b.BaseOffset()
	}
	return 0, nil
}

// batchAt returns the batch that ends at an offset, or nil if retention or compaction has removed it.
func batchAt(l *log.Log, last int64) (record.Batch, error) {
	view, err := l.Read(last, last+1, 1, true)
	if errors.Is(err, log.ErrOffsetOutOfRange) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer view.Release()
	return view.Bytes(nil)
}

// compare checks a batch of the copy against the source's batches from its last offset on. Compaction on either side can
// remove records or the whole batch, but never changes the offsets of a batch.
func compare(ours record.Batch, source []record.Batch, memory *budget.Meter) error {
	if len(ours) == 0 || len(source) == 0 || source[0].BaseOffset() > ours.LastOffset() {
		return nil
	}
	theirs := source[0]
	diverged := stop(Diverged, fmt.Errorf("the source now has other records at offset %d than were copied from it", ours.LastOffset()))
	if theirs.BaseOffset() != ours.BaseOffset() || theirs.LastOffset() != ours.LastOffset() || theirs.IsControl() != ours.IsControl() {
		return diverged
	}
	if isSubstitute(ours) || isSubstitute(theirs) || theirs.CRC() == ours.CRC() && bytes.Equal(theirs.Payload(), ours.Payload()) {
		return nil
	}
	digests := map[int64][sha256.Size]byte{}
	agrees := func(r *record.Record) error {
		if other, seen := digests[r.Offset]; seen && other != digestOf(r) {
			return diverged
		}
		digests[r.Offset] = digestOf(r)
		return nil
	}
	err := cmp.Or(each(ours, memory, agrees), each(theirs, memory, agrees))
	if err != nil && stateOf(err) != Diverged && stateOf(err) != Paused {
		return stop(Corrupt, fmt.Errorf("cannot compare the batch at offset %d with the source's: %w", ours.BaseOffset(), err))
	}
	return err
}

func digestOf(r *record.Record) [sha256.Size]byte {
	return sha256.Sum256(fmt.Appendf(nil, "%d %x %x %t %x", r.Timestamp, r.Key, r.Value, r.Value == nil, r.Headers))
}
