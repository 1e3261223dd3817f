package log

import "github.com/chronik-stream/chronik/wire/record"

// Compaction leaves batches without records: the last one of a run of segments, and those that hold a producer's last
// sequence number. Followers replicate them. Reads for consumers skip them, because many clients that receive only an
// empty batch fetch the same offset forever.

// maxPassed limits how many empty batches one read skips, because a read blocks the replacement of segments.
const maxPassed = 100_000

// Reader describes how a reader handles transactions.
type Reader struct {
	// Markers means that the reader understands transaction markers, so they count as records.
	Markers bool
	// Committed means that the reader skips the transactions in View.Aborted, and reads only up to the last stable
	// offset. Unless Markers is set, aborted batches then count as empty.
	Committed bool
}

// ReadRecords is like Read, but skips empty batches: the view begins with a batch that has a record at or after from.
//
// There is no record in [from, next). A reader that gets an empty view goes on at next; that is from itself if the
// first batch exceeds maxBytes or reaches limit.
func (l *Log) ReadRecords(from, limit int64, maxBytes int, atLeastOne bool, by Reader) (v View, next int64, err error) {
	q := search{from: from, limit: limit, maxBytes: int64(maxBytes), atLeastOne: atLeastOne, records: true, Reader: by, mayPass: maxPassed}
	v, err = l.read(&q)
	return v, q.from, err
}

// passEmpty skips empty batches, starting at b, and advances q.from past them. It returns the first batch that it does
// not skip. ok is false if it reaches the end of s.
func (s *segment) passEmpty(w *batchWalker, b batchAt, q *search) (_ batchAt, ok bool, err error) {
	for ok = true; ok && b.header.NextOffset() <= q.limit && q.mayPass > 0; q.mayPass-- {
		some, err := s.hasRecord(w, b, q)
		if err != nil || some {
			return b, true, err
		}
		q.from = b.header.NextOffset()
		b, ok, err = s.seekFrom(w, b.next(), q.from)
		if err == nil {
			err = s.withheld(w, q.from, b, ok)
		}
		if err != nil {
			return b, false, err
		}
	}
	return b, ok, nil
}

// hasRecord reports whether b has a record at or after q.from. The header is enough to decide, except for a compacted
// batch that is read from the middle. A batch that cannot be decoded was produced that way, and is left to the reader.
func (s *segment) hasRecord(w *batchWalker, b batchAt, q *search) (bool, error) {
	h := b.header
	switch {
	case h.Count() == 0, h.IsControl() && !q.Markers:
		return false, w.verify(b) // corruption could also make the batch look empty
	case !q.Markers && h.IsTransactional() && SetOf(abortedIn(q.judged, h.BaseOffset(), h.NextOffset())).Has(h):
		return false, nil
	case q.from <= h.BaseOffset(), h.Count() > h.LastOffsetDelta():
		return true, nil
	}
	whole, err := w.whole(b, nil, maxOpenedBatch)
	if err != nil {
		return false, err
	}
	last := h.BaseOffset() - 1
	err = whole.Each(record.Limits{}, func(r *record.Record) error {
		last = r.Offset
		return nil
	})
	return err != nil || last >= q.from, nil
}
