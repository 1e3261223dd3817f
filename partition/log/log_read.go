package log

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	"github.com/chronik-stream/chronik/internal/vfs"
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
	file     *handle // nil if the range has a reopeningFile
	done     func()  // see NewView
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

// Bytes appends the batches to dst and returns the result.
func (v View) Bytes(dst []byte) ([]byte, error) {
	for _, r := range v.Ranges() {
		at := len(dst)
		dst = slices.Grow(dst, int(r.Len))[:at+int(r.Len)]
		if n, err := r.File.ReadAt(dst[at:], r.Off); int64(n) < r.Len {
			if errors.Is(err, errReopen) {
				return dst[:at], err
			}
			if err == nil || errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			return dst[:at], fmt.Errorf("read batches: %w: %w", ErrCorrupt, err)
		}
	}
	return dst, nil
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

// ReadCommitted is Read, of at least one batch, for those who leave out what View.Aborted names. limit is not above the last stable offset.
func (l *Log) ReadCommitted(from, limit int64, maxBytes int) (View, error) {
	return l.read(&search{from: from, limit: limit, maxBytes: int64(maxBytes), atLeastOne: true, Reader: Reader{Committed: true}})
}

// search is what a read looks for.
type search struct {
	from, limit int64 // half-open; from moves on behind what the search has passed over
	maxBytes    int64
	atLeastOne  bool
	records     bool // pass over batches that have nothing for the Reader
	Reader
	judged  []*segment // whose aborted transactions matter to it; nil if there are none
	mayPass int        // batches that it may still pass over
}

func (l *Log) read(q *search) (View, error) {
	if err := l.readable(); err != nil {
		return View{}, err
	}
	l.layout.RLock()
	defer l.layout.RUnlock()
	end := l.end.Load() // before the list and the sizes: those then hold all below it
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

// goneIsClosed tells what it means that a segment is gone while layout is held: the log was closed.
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
	w := s.walk(f, s.size.Load())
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
		if next, err = s.extend(w, next, min(s.soundUntil(next, w.end), pos+q.maxBytes), q.limit); err != nil {
			return View{}, false, err
		}
	}
	held := s.file
	if keep = held.mayHold(); !keep {
		f, held = reopeningFile{f, held}, nil
	}
	ranges := [1]Range{{File: f, Off: pos, Len: next - pos}}
	return View{&view{ranges: ranges, file: held, aborted: q.abortedBefore(w, next)}}, true, nil
}

// abortedBefore is View.Aborted for the batches from q.from up to a border in the segment of w.
func (q *search) abortedBefore(w *batchWalker, border int64) []Aborted {
	if q.judged == nil {
		return nil
	}
	end := q.limit // naming too many does no harm
	if after := floorIndex(q.judged, w.seg.base) + 1; after < len(q.judged) {
		end = min(end, q.judged[after].base)
	}
	if border < w.seg.soundUntil(border, w.end) {
		if b, err := w.at(border); err == nil {
			end = min(end, b.header.BaseOffset())
		}
	}
	found := abortedIn(q.judged, q.from, end)
	slices.SortFunc(found, func(a, b Aborted) int { return cmp.Compare(a.First, b.First) }) // kafkajs relies on it
	return found
}

// extend returns the largest border of a batch in [pos, most] that has no batch of limit or above before
// it. pos is a border. Over longer stretches the index says from where on to look.
func (s *segment) extend(w *batchWalker, pos, most, limit int64) (int64, error) {
	if most-pos > 2*s.interval {
		pos = max(pos, s.borderBefore(w, most, limit))
	}
	for pos < most {
		b, err := w.at(pos)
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

// borderBefore returns a border at or before most with only batches below limit before it, as far on as
// the index knows; 0 if it knows none.
func (s *segment) borderBefore(w *batchWalker, most, limit int64) int64 {
	if !s.indexesUsable() {
		return 0
	}
	bySize, err1 := s.offsets.floor(most)
	byOffset, err2 := s.offsets.lookup(limit - 1)
	if err1 != nil || err2 != nil {
		return 0
	}
	border := min(bySize, byOffset)
	if border >= w.end {
		return 0
	}
	if _, err := w.at(border); err != nil {
		return 0 // going there step by step shows what is wrong
	}
	return border
}
