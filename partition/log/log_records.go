package log

import "github.com/chronik-stream/chronik/wire/record"

// Compaction leaves batches without records: the last one of a run of segments, and those that hold a producer's
// last sequence number. Followers copy them. Consumers are led past them, because many clients that get nothing but
// an empty batch ask for the same offset again, for ever.

// maxPassed is how many batches without records one read passes over: it holds up those who replace segments.
const maxPassed = 100_000

// Reader describes how a reader handles transactions.
type Reader struct {
	// Markers says that it knows what they mean: they count as records.
	Markers bool
	// Committed says that it leaves out what View.Aborted names, and that its limit is not above the last stable offset. Without Markers
	// aborted records do not count.
	Committed bool
}

// ReadRecords is Read for those who want records: the view begins with a batch that has one at or behind from.
//
// There is no record in [from, next). A reader that gets an empty view goes on at next; that is from itself if the
// first batch exceeds maxBytes or reaches limit.
func (l *Log) ReadRecords(from, limit int64, maxBytes int, atLeastOne bool, by Reader) (v View, next int64, err error) {
	q := search{from: from, limit: limit, maxBytes: int64(maxBytes), atLeastOne: atLeastOne, records: true, Reader: by, mayPass: maxPassed}
	v, err = l.read(&q)
	return v, q.from, err
}

// passEmpty returns the first batch from b on that has what q looks for, or where q must end; ok is false if that is
// not in s. q.from is behind all that was passed over.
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
		return false, w.verify(b) // one flipped bit could make it look so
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
