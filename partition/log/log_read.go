package log

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/wire/batches"
)

// Range is a part of an open file.
type Range struct {
	File     vfs.File
	Off, Len int64 // bytes
}

// View is a run of whole batches, as ranges of files that stay open until Release. The zero View is
// empty. Copies of a View are the same View.
type View struct{ v *view }

type view struct {
	ranges   [1]Range
	file     *handle  // nil if the range has a reopeningFile
	done     func()   // see NewView
	segment  *segment // nil for a file that belongs to no log
	aborted  []Aborted
	released atomic.Bool
}

// Size is the bytes in the view.
func (v View) Size() int {
	if v.v == nil {
		return 0
	}
	return int(v.v.ranges[0].Len)
}

// Ranges are the parts of the view, in order. They belong to the view.
func (v View) Ranges() []Range {
	if v.v == nil {
		return nil
	}
	return v.v.ranges[:]
}

// Aborted lists, for a reader of committed records, the aborted transactions that may have records in the view, by first offset.
func (v View) Aborted() []Aborted {
	if v.v == nil {
		return nil
	}
	return v.v.aborted
}

// Bytes appends the batches to dst and returns the result. It verifies them; if they are corrupt, the error is ErrCorrupt,
// and the log starts its repair.
func (v View) Bytes(dst []byte) ([]byte, error) {
	if v.v == nil {
		return dst, nil
	}
	at, size := len(dst), v.Size()
	dst = slices.Grow(dst, size)[:at+size]
	err := v.v.copyTo(dst[at:])
	if err == nil {
		return dst, nil
	}
	if s := v.v.segment; s != nil {
		err = s.log.judgeRead(s, err)
	}
	return dst[:at], err
}

func (v *view) copyTo(data []byte) error {
	r := v.ranges[0]
	n, err := r.File.ReadAt(data, r.Off)
	switch {
	case n == len(data) && v.segment != nil:
		return v.segment.verifyCopy(data, r.Off)
	case n == len(data):
		sequence := batches.From(0)
		err = sequence.Verify(data)
	case errors.Is(err, errReopen):
		return err
	case err == nil || errors.Is(err, io.EOF):
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return fmt.Errorf("read batches: %w: %w", ErrCorrupt, err)
	}
	return nil
}

// Release gives the files back. The ranges must not be used any more. Further calls do nothing.
func (v View) Release() {
	switch {
	case v.v == nil || !v.v.released.CompareAndSwap(false, true):
	case v.v.file != nil:
		v.v.file.release()
	case v.v.done != nil:
		v.v.done()
	}
}

// Read returns whole batches, beginning with the one that contains the offset from, all of them below
// limit and the end of the log. They are at most maxBytes, unless the first alone is larger and
// atLeastOne is set; there may be fewer than would fit. At the end, or with from at or above limit, the
// view is empty. An offset outside [start, end] is ErrOffsetOutOfRange.
func (l *Log) Read(from, limit int64, maxBytes int, atLeastOne bool) (View, error) {
	return l.read(&search{from: from, limit: limit, maxBytes: int64(maxBytes), atLeastOne: atLeastOne})
}

// ReadCommitted is Read for callers that skip the transactions in View.Aborted. It returns at least one batch. limit
// must not exceed the last stable offset.
func (l *Log) ReadCommitted(from, limit int64, maxBytes int) (View, error) {
	return l.read(&search{from: from, limit: limit, maxBytes: int64(maxBytes), atLeastOne: true, Reader: Reader{Committed: true}})
}

// search holds the parameters of a read.
type search struct {
	from, limit int64 // half-open; from advances past skipped batches
	maxBytes    int64
	atLeastOne  bool
	records     bool // skip batches that have no records for the Reader
	Reader
	judged  []*segment // segments whose aborted transactions apply; nil if there are none
	mayPass int        // how many more batches it may skip
}

func (l *Log) read(q *search) (View, error) {
	if err := l.readable(); err != nil {
		return View{}, err
	}
	l.layout.RLock()
	defer l.layout.RUnlock()
	end := l.end.Load() // loaded first, so that the segment list and sizes cover everything below it
	if start := l.start.Load(); q.from < start || q.from > end {
		return View{}, fmt.Errorf("%w: %d is not in [%d, %d]", ErrOffsetOutOfRange, q.from, start, end)
	}
	list := l.list()
	if q.Committed && l.hasAborted.Load() {
		list, end = l.stableSegments()
		q.judged = list
	}
	q.limit = min(q.limit, end)
	if q.from >= q.limit {
		return View{}, nil
	}
	for i := max(0, floorIndex(list, q.from)); i < len(list) && list[i].base < q.limit; i++ {
		v, found, err := list[i].read(q)
		if err != nil {
			return View{}, fmt.Errorf("read %s at offset %d: %w", l.id, q.from, l.judgeRead(list[i], err))
		}
		if found {
			return v, nil
		}
	}
	q.from = q.limit // what is left of the range was compacted away
	return View{}, nil
}

// goneIsClosed converts errSegmentGone to ErrClosed. While layout is held, a segment can be gone only because the log
// was closed.
func goneIsClosed(err error) error {
	if errors.Is(err, errSegmentGone) {
		return ErrClosed
	}
	return err
}

// read finds the view in one segment; found is false if the search goes on in the next one.
func (s *segment) read(q *search) (_ View, found bool, err error) {
	f, err := s.file.acquire()
	if err != nil {
		return View{}, false, err
	}
	keep := false
	defer func() {
		if !keep {
			s.file.release()
		}
	}()
	w := s.walkToServe(f, q.maxBytes)
	defer w.done()
	first, ok, err := s.seek(w, q.from)
	if err == nil {
		err = s.withheld(w, q.from, first, ok)
	}
	if err == nil && ok && q.records {
		first, ok, err = s.passEmpty(w, first, q)
	}
	if err != nil || !ok {
		return View{}, false, err
	}
	if first.header.NextOffset() > q.limit || q.records && q.mayPass == 0 {
		return View{}, true, nil
	}
	if first.size > q.maxBytes && !q.atLeastOne {
		return View{}, true, nil
	}
	pos, next := first.pos, first.next()
	if next-pos < q.maxBytes {
		next, err = s.extend(w, next, min(s.soundUntil(next, w.end), pos+q.maxBytes), q.limit)
	}
	if err == nil && next == w.border && next < s.soundUntil(next, w.end) && !w.thorough {
		_, err = w.step(next) // only the next header shows that the length of the last batch is right
	}
	if err != nil {
		return View{}, false, err
	}
	if verified := s.headersVerified.Load(); pos <= verified && verified < min(next, s.inherited) {
		s.headersVerified.Store(next)
	}
	held := s.file
	keep = held.mayHold()
	if !keep {
		f, held = reopeningFile{f, held}, nil
	}
	ranges := [1]Range{{File: f, Off: pos, Len: next - pos}}
	return View{&view{ranges: ranges, file: held, segment: s, aborted: q.abortedBefore(w, next)}}, true, nil
}

// abortedBefore is View.Aborted for the batches from q.from up to a boundary in the segment of w.
func (q *search) abortedBefore(w *batchWalker, border int64) []Aborted {
	if q.judged == nil {
		return nil
	}
	end := q.limit // listing too many transactions is harmless
	if after := floorIndex(q.judged, w.seg.base) + 1; after < len(q.judged) {
		end = min(end, q.judged[after].base)
	}
	if border == w.border { // the header that follows is not verified
		end = min(end, w.sequence.End)
	} else if border < w.seg.soundUntil(border, w.end) {
		if b, err := w.at(border); err == nil {
			end = min(end, b.header.BaseOffset())
		}
	}
	found := abortedIn(q.judged, q.from, end)
	slices.SortFunc(found, func(a, b Aborted) int { return cmp.Compare(a.First, b.First) }) // kafkajs relies on it
	return found
}

// extend returns the last batch boundary in [pos, most] such that all batches before it end at or below limit. pos must
// be a boundary. It uses the index to skip long runs of headers that need no check.
func (s *segment) extend(w *batchWalker, pos, most, limit int64) (int64, error) {
	unverified := pos < s.inherited && s.headersVerified.Load() < min(most, s.inherited)
	if most-pos > 2*s.interval && !w.thorough && !unverified {
		pos = max(pos, s.borderBefore(w, most, limit))
	}
	for pos < most {
		b, err := w.step(pos)
		if err != nil {
			return 0, err
		}
		if b.next() > most || b.header.NextOffset() > limit {
			break
		}
		pos = b.next()
	}
	return pos, nil
}

// borderBefore returns the last indexed batch position at or before most that is preceded only by batches below limit,
// or 0.
func (s *segment) borderBefore(w *batchWalker, most, limit int64) int64 {
	if !s.indexesUsable() {
		return 0
	}
	last, border, err := s.offsets.lastWhere(func(offset, pos int64) bool { return offset < limit && pos <= most })
	if err != nil || border == 0 || border >= w.end || w.checkEntry(last, border) != nil {
		return 0 // the caller then walks the batches, which finds any corruption
	}
	return border
}
