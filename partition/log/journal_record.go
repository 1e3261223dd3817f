package log

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"syscall"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// A record of the journal begins at a multiple of journalBlock, so that a torn write cannot corrupt another record:
//
//	0   "CJ01"
//	4   CRC-32C of all that follows
//	8   sequence: one more than that of the record before
//	16  the oldest record that a replay needs
//	24  bytes of the record, this header included
//	28  entries, one after the other:
//	      0   topic id
//	      16  partition
//	      20  base offset of the segment
//	      28  position in the segment
//	      36  bytes that follow; 0: older entries of the segment do not count any more
const (
	journalMagic     = "CJ01"
	journalBlock     = 4 << 10
	journalHeader    = 28
	journalEntrySize = 40
)

// journalKey identifies a segment across restarts.
type journalKey struct {
	topic     uuid.ID
	partition int32
	base      int64
}

type journalEntry struct {
	journalKey
	pos  int64
	data []byte
}

// journalRecord is a record as it was read.
type journalRecord struct {
	sequence, oldest uint64
	entries          []byte // valid until the next record is read
	next             int64  // position of the next record
}

func appendJournalEntry(buf []byte, e journalEntry) []byte {
	buf = append(buf, e.topic[:]...)
	buf = binary.BigEndian.AppendUint32(buf, uint32(e.partition))
	buf = binary.BigEndian.AppendUint64(buf, uint64(e.base))
	buf = binary.BigEndian.AppendUint64(buf, uint64(e.pos))
	return append(binary.BigEndian.AppendUint32(buf, uint32(len(e.data))), e.data...)
}

// each calls fn for the entries of a record.
func (r *journalRecord) each(fn func(e journalEntry) error) error {
	for rest := r.entries; len(rest) > 0; {
		if len(rest) < journalEntrySize {
			return fmt.Errorf("%w: %d bytes are no entry of the journal", errStateFile, len(rest))
		}
		e := journalEntry{pos: int64(binary.BigEndian.Uint64(rest[28:]))}
		copy(e.topic[:], rest)
		e.partition, e.base = int32(binary.BigEndian.Uint32(rest[16:])), int64(binary.BigEndian.Uint64(rest[20:]))
		size := int64(binary.BigEndian.Uint32(rest[36:]))
		rest = rest[journalEntrySize:]
		if size > int64(len(rest)) || e.pos < 0 {
			return fmt.Errorf("%w: an entry of the journal has %d bytes at %d", errStateFile, size, e.pos)
		}
		e.data, rest = rest[:size], rest[size:]
		if err := fn(e); err != nil {
			return err
		}
	}
	return nil
}

func (j *journal) beginLocked() { j.buf = append(j.buf[:0], make([]byte, journalHeader)...) }

// addLocked appends the data of t to the journal record that is being built.
func (j *journal) addLocked(t *logTail) error {
	size := int(t.to - t.from)
	j.buf = slices.Grow(j.buf, journalEntrySize+size)
	id := t.log.id
	j.buf = appendJournalEntry(j.buf, journalEntry{journalKey: journalKey{id.TopicID, id.Partition, t.seg.base}, pos: t.from})
	binary.BigEndian.PutUint32(j.buf[len(j.buf)-4:], uint32(size))
	at := len(j.buf)
	j.buf = j.buf[:at+size]
	if n, err := t.f.ReadAt(j.buf[at:], t.from); n < size {
		return fmt.Errorf("read back %s: %w", t.seg.path(logSuffix), err)
	}
	return nil
}

// writeLocked appends the record to the active file and syncs it. ErrDiskFull means that nothing was written. Any other
// error fails the directory.
func (j *journal) writeLocked() error {
	if err := j.dir.Failed(); err != nil {
		return err
	}
	file := &j.files[j.active]
	if file.first == 0 {
		file.first = j.sequence
	}
	size := len(j.buf)
	j.buf = append(j.buf, zeroBlock[:wholeBlocks(int64(size))-int64(size)]...)
	copy(j.buf, journalMagic)
	binary.BigEndian.PutUint64(j.buf[8:], j.sequence)
	binary.BigEndian.PutUint64(j.buf[16:], j.oldestLocked())
	binary.BigEndian.PutUint32(j.buf[24:], uint32(size))
	binary.BigEndian.PutUint32(j.buf[4:], crc32.Checksum(j.buf[8:size], castagnoli))
	_, err := file.f.WriteAt(j.buf, file.end)
	if vfs.NoSpace(err) { // possible on a copy-on-write file system; the next record reuses this position
		return fmt.Errorf("%w: write the commit journal: %w", ErrDiskFull, err)
	}
	if err == nil {
		err = file.f.Sync()
	}
	if err != nil {
		return j.dir.fail(fmt.Errorf("write the commit journal: %w", err))
	}
	j.dir.metrics.syncs.Inc()
	file.end += int64(len(j.buf))
	j.sequence++
	return nil
}

var zeroBlock [journalBlock]byte

func wholeBlocks(size int64) int64 { return (size + journalBlock - 1) &^ (journalBlock - 1) }

// oldestLocked is the oldest record that a replay needs.
func (j *journal) oldestLocked() uint64 {
	oldest := j.sequence
	for _, file := range j.files {
		if file.first != 0 {
			oldest = min(oldest, file.first)
		}
	}
	return oldest
}

// read returns the record at pos of a file; ok is false if there is none, or one that was not finished.
func (j *journal) read(file int, pos int64) (r journalRecord, ok bool, err error) {
	f := j.files[file].f
	if f == nil {
		return r, false, nil
	}
	j.buf = slices.Grow(j.buf[:0], journalHeader)[:journalHeader]
	if err := j.fill(f, pos); err != nil {
		return r, false, err
	}
	size := int64(binary.BigEndian.Uint32(j.buf[24:]))
	if string(j.buf[:4]) != journalMagic || size < journalHeader || size > maxJournalRecord+journalBlock {
		return r, false, nil
	}
	sum := binary.BigEndian.Uint32(j.buf[4:])
	j.buf = slices.Grow(j.buf[:0], int(size))[:size]
	if err := j.fill(f, pos); err != nil {
		return r, false, err
	}
	if crc32.Checksum(j.buf[8:], castagnoli) != sum {
		return r, false, nil
	}
	r = journalRecord{sequence: binary.BigEndian.Uint64(j.buf[8:]), oldest: binary.BigEndian.Uint64(j.buf[16:]), entries: j.buf[journalHeader:]}
	r.next = pos + wholeBlocks(size)
	return r, true, nil
}

// fill reads buf from position pos of a file. Bytes that are past the end or unreadable become zeros.
func (j *journal) fill(f vfs.File, pos int64) error {
	n, err := f.ReadAt(j.buf, pos)
	clear(j.buf[n:])
	if errors.Is(err, syscall.EIO) {
		j.damaged = true
		return nil
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
