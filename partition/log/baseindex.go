package log

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"sort"

	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/wire/record"
)

// The CRC of a batch does not cover its base offset. In a log without gaps, a wrong base offset makes the batch overlap a
// neighbor. Compaction leaves gaps, so it records each base offset in a second file, the base index. An entry is:
//
//	position of the batch (4)   base offset less the segment's (4)   CRC-32C of these and of the batch's own CRC (4)
//
// An entry counts only if its checksum is right, so a corrupt base index never makes a good batch look corrupt. The last
// entry has the size of the segment as its position. That voids a file which an earlier release has left behind when it
// compacted the segment again.
const (
	baseIndexSuffix = ".baseindex"
	baseEntrySize   = 12
	baseBlock       = 340 // entries that are read or written at a time
)

func appendBaseEntry(dst []byte, pos int64, relative, batchCRC uint32) []byte {
	at := len(dst)
	dst = binary.BigEndian.AppendUint32(dst, uint32(pos))
	dst = binary.BigEndian.AppendUint32(dst, relative)
	return binary.BigEndian.AppendUint32(dst, crc32.Update(batchCRC, castagnoli, dst[at:]))
}

// decodeBaseEntry returns the relative base offset, and whether the entry is intact and describes the given batch.
func decodeBaseEntry(entry []byte, pos int64, batchCRC uint32) (relative uint32, ok bool) {
	intact := binary.BigEndian.Uint32(entry[8:]) == crc32.Update(batchCRC, castagnoli, entry[:8])
	return binary.BigEndian.Uint32(entry[4:]), intact && positionOf(entry) == pos
}

func positionOf(entry []byte) int64 { return int64(binary.BigEndian.Uint32(entry)) }

// baseWriter writes a base index.
type baseWriter struct {
	f       vfs.File
	buf     []byte
	written int64
}

func (w *baseWriter) add(pos int64, relative, batchCRC uint32) error {
	w.buf = appendBaseEntry(w.buf, pos, relative, batchCRC)
	if len(w.buf) < baseBlock*baseEntrySize {
		return nil
	}
	return w.flush()
}

func (w *baseWriter) flush() error {
	_, err := w.f.WriteAt(w.buf, w.written)
	w.buf, w.written = w.buf[:0], w.written+int64(len(w.buf))
	return err
}

// finish adds the last entry for a segment of size bytes, and syncs the file.
func (w *baseWriter) finish(size int64) error {
	w.buf = appendBaseEntry(w.buf, size, 0, 0)
	if err := w.flush(); err != nil {
		return err
	}
	return w.f.Sync()
}

// openBaseIndex sets s.baseEntries, if the base index belongs to the segment's file.
func (s *segment) openBaseIndex() error {
	info, err := s.fs.Stat(s.path(baseIndexSuffix))
	if err != nil || info.Size() < baseEntrySize {
		return err
	}
	f, err := s.fs.OpenFile(s.path(baseIndexSuffix), os.O_RDONLY)
	if err != nil {
		return err
	}
	last, entry := info.Size()/baseEntrySize-1, make([]byte, baseEntrySize)
	n, _ := f.ReadAt(entry, last*baseEntrySize) // an unreadable file counts as absent
	if _, ok := decodeBaseEntry(entry, s.inherited, 0); ok && n == len(entry) {
		s.baseEntries = int(last)
	}
	return f.Close()
}

// baseChecker compares batches with the base index. It is fastest if their positions rise.
type baseChecker struct {
	seg      *segment
	buf      []byte
	entries  []byte // the rest of buf: all entries with positions in [from, to]
	from, to int64
}

// check returns a CorruptError if the base index has another base offset for the batch at pos.
func (c *baseChecker) check(h record.Batch, pos int64) error {
	s := c.seg
	if s == nil || s.baseEntries == 0 || s.size.Load() != s.inherited || mutant.On(mutant.BaseIndexUnchecked) {
		return nil
	}
	if c.buf == nil || pos < c.from || pos > c.to {
		if err := c.load(pos); err != nil {
			return fmt.Errorf("read base index of segment %d: %w", s.base, err)
		}
	}
	for len(c.entries) > 0 && positionOf(c.entries) < pos {
		c.entries = c.entries[baseEntrySize:]
	}
	c.from = pos
	if len(c.entries) == 0 {
		return nil
	}
	relative, ok := decodeBaseEntry(c.entries, pos, h.CRC())
	if want := s.base + int64(relative); ok && h.BaseOffset() != want {
		return s.corrupt(pos, fmt.Errorf("%w: base offset %d, but compaction wrote %d", record.ErrCorrupt, h.BaseOffset(), want))
	}
	return nil
}

// load reads the entries from pos on. The file is not kept open, because the budget of descriptors has no room for it.
func (c *baseChecker) load(pos int64) error {
	s := c.seg
	if c.buf == nil {
		c.buf = make([]byte, baseBlock*baseEntrySize)
	}
	c.entries, c.from, c.to = nil, pos, s.inherited
	f, err := s.fs.OpenFile(s.path(baseIndexSuffix), os.O_RDONLY)
	if errors.Is(err, fs.ErrNotExist) { // the segment was deleted under a reader
		return nil
	}
	if err != nil {
		return err
	}
	first := sort.Search(s.baseEntries, func(i int) bool {
		n, _ := f.ReadAt(c.buf[:baseEntrySize], int64(i)*baseEntrySize)
		return n < baseEntrySize || positionOf(c.buf) >= pos
	})
	n, err := f.ReadAt(c.buf, int64(first)*baseEntrySize)
	if (err == nil || errors.Is(err, io.EOF)) && n >= baseEntrySize { // unreadable entries count as absent
		c.entries = c.buf[:n-n%baseEntrySize]
		c.to = positionOf(c.entries[len(c.entries)-baseEntrySize:])
	}
	return f.Close()
}
