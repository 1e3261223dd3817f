package log

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"sync"

	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/wire/batches"
	"github.com/chronik-stream/chronik/wire/record"
)

// Buffers of a batchWalker: small for a few headers near an index entry, large for going through a file.
const (
	walkBufferBytes = 4 << 10
	scanBufferBytes = 256 << 10
)

var (
	walkers  = sync.Pool{New: func() any { return &batchWalker{buf: make([]byte, walkBufferBytes)} }}
	scanners = sync.Pool{New: func() any { return &batchWalker{buf: make([]byte, scanBufferBytes)} }}
)

// batchWalker iterates over the batches in the bytes [0, end) of a segment file. It never loads a whole batch, so a
// corrupt length cannot make it allocate.
type batchWalker struct {
	seg *segment
	f   vfs.File
	end int64

	buf    []byte
	lo, hi int64 // buf holds the bytes [lo, hi) of the file

	// See step.
	sequence batches.Sequence // of the batches before boundary
	border   int64
	indexed  int64                   // position of a batch whose offsets the index has confirmed
	header   [record.HeaderSize]byte // of the batch that step returned last
	bases    baseChecker
	serving  bool // see walkToServe
	thorough bool
	read     int64 // bytes, from the file
}

// batchAt is the header and location of a batch in a segment. It does not include the records.
type batchAt struct {
	header record.Batch // record.HeaderSize bytes, valid until the walker's next step
	pos    int64
	size   int64
}

func (b batchAt) next() int64 { return b.pos + b.size }

// walk returns a walker over the bytes [0, end) of s. The caller has acquired f, and must call done on the walker.
func (s *segment) walk(f vfs.File, end int64) *batchWalker {
	return walkers.Get().(*batchWalker).over(s, f, end)
}

// scan is walk with a large buffer, for whole files.
func (s *segment) scan(f vfs.File, end int64) *batchWalker {
	return scanners.Get().(*batchWalker).over(s, f, end)
}

func (w *batchWalker) over(s *segment, f vfs.File, end int64) *batchWalker {
	*w = batchWalker{seg: s, f: f, end: end, buf: w.buf, sequence: batches.From(s.base), bases: baseChecker{seg: s}}
	return w
}

func (w *batchWalker) done() {
	if w.thorough {
		d := w.seg.log.dir
		d.allowance.Take(w.read+walkBufferBytes, verifiedBytesPerSecond, d.now())
	}
	w.seg, w.f, w.bases = nil, nil, baseChecker{}
	if len(w.buf) == walkBufferBytes {
		walkers.Put(w)
	} else {
		scanners.Put(w)
	}
}

// bytes returns n <= len(buf) bytes from pos on, which must lie before end. The result is valid until
// the next call.
func (w *batchWalker) bytes(pos int64, n int) ([]byte, error) {
	if pos < w.lo || pos+int64(n) > w.hi {
		want := min(int64(len(w.buf)), w.end-pos)
		got, err := w.f.ReadAt(w.buf[:want], pos)
		w.lo, w.hi, w.read = pos, pos+int64(got), w.read+int64(got)
		if got < n {
			if err == nil || errors.Is(err, io.EOF) {
				return nil, w.seg.corrupt(pos, io.ErrUnexpectedEOF)
			}
			w.lo, w.hi = 0, 0
			return nil, fmt.Errorf("read segment %d at byte %d: %w", w.seg.base, pos, err)
		}
	}
	return w.buf[pos-w.lo : pos-w.lo+int64(n)], nil
}

// at returns the batch that begins at pos. It checks only the header, and returns a CorruptError if that is invalid or
// the batch extends past end.
func (w *batchWalker) at(pos int64) (batchAt, error) {
	if w.end-pos < record.HeaderSize {
		return batchAt{}, w.seg.corrupt(pos, record.ErrIncomplete)
	}
	header, err := w.bytes(pos, record.HeaderSize)
	if err != nil {
		return batchAt{}, err
	}
	b := batchAt{header: record.Batch(header), pos: pos, size: int64(record.Batch(header).Size())}
	if err := batches.From(w.seg.base).Check(b.header); err != nil {
		return batchAt{}, w.seg.corrupt(pos, err)
	}
	switch {
	case b.header.LastOffset()-w.seg.base > math.MaxInt32:
		return batchAt{}, w.seg.corrupt(pos, fmt.Errorf("%w: offset %d does not fit the segment", record.ErrCorrupt, b.header.LastOffset()))
	case b.next() > w.end:
		return batchAt{}, w.seg.corrupt(pos, record.ErrIncomplete)
	}
	return b, nil
}

// crcStart is the position in a batch from which on its CRC covers it.
const crcStart = 21

// verify reads all of a batch and compares its CRC-32C.
func (w *batchWalker) verify(b batchAt) error {
	want, count := b.header.CRC(), b.header.Count()
	sum := uint32(0)
	for pos := b.pos + crcStart; pos < b.next(); {
		n := int(min(int64(len(w.buf)), b.next()-pos))
		if held := w.hi - pos; pos >= w.lo && held > 0 {
			n = int(min(held, int64(n))) // use up what was read already
		}
		chunk, err := w.bytes(pos, n)
		if err != nil {
			return err
		}
		sum = crc32.Update(sum, castagnoli, chunk)
		pos += int64(n)
	}
	if sum != want || count < 0 {
		return w.seg.corrupt(b.pos, fmt.Errorf("%w: CRC-32C is %08x, header says %08x", record.ErrCorrupt, sum, want))
	}
	return nil
}

// sequence is what the next batch of a log has to continue: offsets rise, and leader epochs do not fall.
type sequence struct {
	end       int64 // after the last good batch so far
	lastEpoch int32
	header    [record.HeaderSize]byte // of the batch that check returned last
}

// check verifies the batch at pos and that it continues the sequence, which stays as it is. The header is valid until
// the next call.
func (q *sequence) check(w *batchWalker, pos int64) (batchAt, error) {
	b, err := w.at(pos)
	if err != nil {
		return b, err
	}
	header := record.Batch(q.header[:copy(q.header[:], b.header)]) // copied, because verify overwrites the walker's buffer
	if err := w.verify(b); err != nil {
		return b, err
	}
	b.header = header
	if err := (batches.Sequence{End: q.end, Epoch: q.lastEpoch}).Check(header); err != nil {
		return b, w.seg.corrupt(pos, err)
	}
	return b, w.bases.check(header, pos)
}

// whole returns a copy of the batch with its payload, into buf if that is large enough. At most limit
// bytes are read.
func (w *batchWalker) whole(b batchAt, buf []byte, limit int64) (record.Batch, error) {
	if b.size > limit {
		return nil, w.seg.corrupt(b.pos, fmt.Errorf("%w: batch of %d bytes", record.ErrTooLarge, b.size))
	}
	if int64(cap(buf)) < b.size {
		buf = make([]byte, b.size)
	}
	buf = buf[:b.size]
	if n, err := w.f.ReadAt(buf, b.pos); n < len(buf) {
		return nil, fmt.Errorf("read segment %d at byte %d: %w", w.seg.base, b.pos, errors.Join(err, io.ErrUnexpectedEOF))
	}
	return record.Batch(buf), nil
}

// seek returns the first batch of s in [0, w.end) whose last offset is not below offset; ok is false if there is none.
// It starts at the position from the offset index, or at the start of the file if the index entry is wrong. It skips
// batches that are known to be corrupt.
func (s *segment) seek(w *batchWalker, offset int64) (b batchAt, ok bool, err error) {
	pos, err := s.startFor(w, offset)
	if err != nil {
		return batchAt{}, false, err
	}
	return s.seekFrom(w, pos, offset)
}

// seekFrom is seek from the boundary pos on.
func (s *segment) seekFrom(w *batchWalker, pos, offset int64) (b batchAt, ok bool, err error) {
	passed := int64(-1) // position of the last batch that ends below offset
	for pos = s.pastDamage(pos); pos < w.end; pos = s.pastDamage(b.next()) {
		b, err = w.step(pos)
		if err != nil {
			return batchAt{}, false, err
		}
		ok = b.header.LastOffset() >= offset
		if ok {
			break
		}
		passed = pos
	}
	if w.serving && passed >= 0 && (!ok || b.header.BaseOffset() > offset) {
		err = w.verifyAt(passed) // the reader would skip offsets; the CRC proves that they are not in this batch
	}
	if err != nil || !ok {
		return batchAt{}, false, err
	}
	return b, true, nil
}

func (w *batchWalker) verifyAt(pos int64) error {
	b, err := w.at(pos)
	if err != nil {
		return err
	}
	return w.verify(b)
}

func (s *segment) startFor(w *batchWalker, offset int64) (int64, error) {
	if !s.indexesUsable() {
		return 0, nil
	}
	last, pos, err := s.offsets.entryFor(offset)
	if err == nil && (pos == 0 || pos >= w.end) {
		return 0, nil
	}
	if err == nil && s.pastDamage(pos) != pos {
		return pos, nil // the entry is correct, but points into a corrupt range
	}
	if err == nil {
		err = w.checkEntry(last, pos)
	}
	switch {
	case err == nil:
		return pos, nil
	case errors.Is(err, errIndexInvalid), errors.Is(err, ErrCorrupt):
		s.distrustIndexes() // if the batch is corrupt instead, the walk from the start finds that
		return 0, nil
	}
	return 0, err
}

// checkEntry compares an entry of the offset index with its batch. Neither has a checksum, so a mismatch is the only
// sign that one is corrupt.
func (w *batchWalker) checkEntry(lastOffset, pos int64) error {
	b, err := w.at(pos)
	if err != nil {
		return err
	}
	if b.header.LastOffset() != lastOffset {
		return fmt.Errorf("%w: entry for %d leads to %d", errIndexInvalid, lastOffset, b.header.LastOffset())
	}
	w.indexed = pos
	return nil
}

// beyond returns the position of the first index entry that lies behind pos, or 0.
func (x *offsetIndex) beyond(pos int64) (int64, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	n, err := x.countLocked(func(entry []byte) bool {
		_, at := x.decode(entry)
		return at <= pos
	})
	if err != nil || n == x.count {
		return 0, err
	}
	entry, err := x.entryLocked(n)
	_, at := x.decode(entry[:])
	return at, err
}

// floor returns the last index entry that lies at or before pos, or position 0.
func (x *offsetIndex) floor(pos int64) (offset, at int64, err error) {
	return x.lastWhere(func(_, at int64) bool { return at <= pos })
}
