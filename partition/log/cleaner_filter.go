package log

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/chronik-stream/chronik/wire/record"
)

// batchFilter decides which records of the log survive a compaction.
//
// A record is removed if it was aborted, if a later record has the same key, or if it is an expired tombstone. Offsets,
// sequence numbers and leader epochs of what stays do not change: a batch keeps its base offset and its end, however
// many records it loses. A batch that loses none is copied byte for byte.
type batchFilter struct {
	keys     *offsetMap
	mappedTo int64 // keys covers the log below this offset; records from it on are left alone

	now             time.Time
	deleteRetention int64 // delete.retention.ms
	keepTombstones  bool  // even expired ones stay: see Log.SetPurgeCheck
	purgedBelow     int64 // the offset after the last tombstone or marker that was removed from this group; 0 if none
	nextPurge       int64 // the earliest time at which a tombstone that stays can be removed, in ms

	// newest maps each live producer to the last offset of its newest batch. That batch is kept, even if empty, because
	// its sequence number is needed to detect duplicates.
	newest map[int64]int64
	txns   txnFilter

	builder *record.Builder
	keep    []bool // scratch: whether each record of a batch is kept
	stats   *CleanStats
}

// apply appends what stays of b to dst: b itself, a smaller batch, or nothing. With hold the batch
// stays even if empty.
func (f *batchFilter) apply(dst []byte, b record.Batch, hold bool) ([]byte, error) {
	f.stats.RecordsRead += int64(b.Count())
	if b.BaseOffset() >= f.mappedTo {
		f.stats.RecordsKept += int64(b.Count())
		return append(dst, b...), nil
	}
	if b.IsControl() {
		return f.applyToMarker(dst, b, hold)
	}
	out, err := f.applyToRecords(dst, b, hold)
	if len(out) > len(dst) && b.IsTransactional() {
		f.txns.kept(b)
	}
	return out, err
}

// applyToMarker removes a transaction marker once no batch of its transaction is left. As with a tombstone, it first
// waits deleteRetention, so that consumers who have read such a batch can still learn the outcome.
func (f *batchFilter) applyToMarker(dst []byte, b record.Batch, hold bool) ([]byte, error) {
	needed := f.txns.needs(b) || b.Count() != 1
	if !needed && !hold && f.txns.allInSync && f.expired(b) {
		f.purgedBelow = b.NextOffset()
		return dst, nil
	}
	f.stats.RecordsKept += int64(b.Count())
	if needed || b.HasDeleteHorizon() {
		return append(dst, b...), nil
	}
	f.keep = append(f.keep[:0], true)
	return f.rebuild(dst, b, true)
}

func (f *batchFilter) expired(b record.Batch) bool {
	return b.HasDeleteHorizon() && b.BaseTimestamp() <= f.now.UnixMilli()
}

func (f *batchFilter) applyToRecords(dst []byte, b record.Batch, hold bool) ([]byte, error) {
	kept, freshTombstone, err := f.judge(b)
	if err != nil { // the CRC is valid, so the producer wrote the batch like this; it must not block compaction
		f.stats.RecordsKept += int64(b.Count())
		return append(dst, b...), nil
	}
	f.stats.RecordsKept += int64(kept)
	switch {
	case kept == 0:
		last, live := f.newest[b.ProducerID()]
		if !hold && (!live || last != b.LastOffset()) {
			return dst, nil
		}
		if b.Count() == 0 {
			return append(dst, b...), nil
		}
		return appendEmptied(dst, b), nil
	case kept == int(b.Count()) && !freshTombstone:
		return append(dst, b...), nil
	}
	return f.rebuild(dst, b, freshTombstone)
}

// judge fills f.keep and counts the records that are kept. freshTombstone means that one of them is a tombstone without
// a delete horizon.
func (f *batchFilter) judge(b record.Batch) (kept int, freshTombstone bool, err error) {
	if f.txns.aborted.Has(b) {
		return 0, false, nil
	}
	f.keep = f.keep[:0]
	expired := f.expired(b) && !f.keepTombstones
	err = b.Each(cleanerLimits, func(r *record.Record) error {
		keep := f.keepRecord(r, expired)
		f.keep = append(f.keep, keep)
		if keep {
			kept++
			if r.Value == nil && r.Offset < f.mappedTo {
				freshTombstone = !b.HasDeleteHorizon()
				f.nextPurge = min(f.nextPurge, f.horizonOf(b))
			}
		}
		return nil
	})
	return kept, freshTombstone, err
}

// horizonOf returns when the tombstones of b can go. Those that stay although they have expired are tried again later.
func (f *batchFilter) horizonOf(b record.Batch) int64 {
	switch {
	case !b.HasDeleteHorizon():
		return f.horizonAfter(f.deleteRetention)
	case f.expired(b):
		return f.horizonAfter(time.Hour.Milliseconds())
	}
	return b.BaseTimestamp()
}

func (f *batchFilter) horizonAfter(ms int64) int64 {
	now := f.now.UnixMilli()
	return now + min(ms, math.MaxInt64-now)
}

func (f *batchFilter) keepRecord(r *record.Record, expired bool) bool {
	if r.Offset >= f.mappedTo {
		return true
	}
	if r.Key == nil {
		return false // a record without a key predates compaction, and could never be replaced
	}
	if r.Offset < f.keys.get(hashKey(r.Key)) {
		return false
	}
	if r.Value == nil && expired {
		f.stats.TombstonesRemoved++
		f.purgedBelow = r.Offset + 1
		return false
	}
	return true
}

// rebuild appends a batch with the records that f.keep marks, using the codec of b. The first rebuild of a batch with
// tombstones sets their delete horizon (KIP-534). By then all older values of their keys are gone, and consumers have
// deleteRetention to see the tombstones.
func (f *batchFilter) rebuild(dst []byte, b record.Batch, freshTombstone bool) ([]byte, error) {
	spec := record.SpecOf(b)
	if freshTombstone {
		spec.DeleteHorizon = f.horizonAfter(f.deleteRetention)
	}
	f.builder.Reset(spec)
	i := 0
	err := b.Each(cleanerLimits, func(r *record.Record) error {
		i++
		if !f.keep[i-1] {
			return nil
		}
		return f.builder.Add(r)
	})
	if err != nil {
		return dst, err
	}
	f.stats.BatchesRebuilt++
	return f.builder.Build(dst)
}

// Positions in a batch's header that an emptied batch changes, see wire/record.
const (
	batchLengthPos        = 8
	batchAttributesPos    = 21
	batchBaseTimestampPos = 27
	batchMaxTimestampPos  = 35
	batchCountPos         = 57
	batchKeptAttributes   = 0x38 // timestamp type, transactional, control; no codec, no delete horizon
)

// appendEmptied appends b without its records. Offsets, producer and sequence numbers stay. Unlike Kafka, it clears the
// timestamps, so that an empty batch affects neither the time index nor retention.
func appendEmptied(dst []byte, b record.Batch) []byte {
	at := len(dst)
	dst = append(dst, b[:record.HeaderSize]...)
	e := record.Batch(dst[at:])
	none := record.NoTimestamp
	binary.BigEndian.PutUint32(e[batchLengthPos:], record.HeaderSize-record.PrefixSize)
	binary.BigEndian.PutUint16(e[batchAttributesPos:], uint16(b.Attributes())&batchKeptAttributes)
	binary.BigEndian.PutUint64(e[batchBaseTimestampPos:], uint64(none))
	binary.BigEndian.PutUint64(e[batchMaxTimestampPos:], uint64(none))
	binary.BigEndian.PutUint32(e[batchCountPos:], 0)
	e.Seal()
	return dst
}
