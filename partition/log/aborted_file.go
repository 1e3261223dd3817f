package log

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// A segment with markers that abort something has a .txnindex, in Kafka's format: no header, and for each transaction
//
//	version int16 = 0 | producer_id int64 | first_offset int64 | marker_offset int64 | last_stable_offset int64
//
// If that file were truncated or lost, consumers would silently get aborted records. So a checkpoint lists each file
// with its base offset, number of entries and CRC-32C. Both are written before the recovery point passes a marker. If
// they disagree after corruption or a crash, recovery rebuilds them from the headers of the whole log.
const (
	abortedEntrySize  = 34
	abortedCheckpoint = "txnindex-checkpoint"
	// maxAbortedCheckpointBytes has room for a million segments.
	maxAbortedCheckpointBytes = 64 << 20
)

func encodeAborted(list []Aborted) []byte {
	out := make([]byte, 0, len(list)*abortedEntrySize)
	for _, t := range list {
		out = append(out, 0, 0)
		for _, n := range [...]int64{t.ProducerID, t.First, t.Marker, t.Stable} {
			out = binary.BigEndian.AppendUint64(out, uint64(n))
		}
	}
	return out
}

func decodeAborted(data []byte) []Aborted {
	list := make([]Aborted, 0, len(data)/abortedEntrySize)
	field := func(i int) int64 { return int64(binary.BigEndian.Uint64(data[2+8*i:])) }
	for ; len(data) >= abortedEntrySize; data = data[abortedEntrySize:] {
		list = append(list, Aborted{field(0), field(1), field(2), field(3)})
	}
	return list
}

// saveAborted durably writes the aborted transactions to their files. The caller holds structure.
func (l *Log) saveAborted() error {
	if !l.hasAborted.Load() {
		return nil
	}
	var lines []byte
	count, written := 0, false
	for _, s := range l.list() {
		if a := &s.aborted; a.stale || a.saved < len(a.all()) {
			if err := a.save(s.fs, s.path(txnIndexSuffix)); err != nil {
				return fmt.Errorf("save aborted transactions: %w", err)
			}
			written = true
		}
		if s.aborted.saved > 0 {
			lines = fmt.Appendf(lines, "%d %d %d\n", s.base, s.aborted.saved, s.aborted.sum)
			count++
		}
	}
	checkpoint := append(appendTextHeader(nil, count), lines...)
	if !written && bytes.Equal(checkpoint, l.abortedSaved) {
		return nil
	}
	l.abortedSaved = nil
	if err := vfs.WriteFileAtomic(l.dir.fs, filepath.Join(l.path, abortedCheckpoint), checkpoint); err != nil { // also syncs the names of new files
		return fmt.Errorf("save aborted transactions: %w", err)
	}
	l.abortedSaved = checkpoint
	l.dir.changed(knownAbortFile)
	return nil
}

// save appends the unsaved entries to the file.
func (a *abortList) save(fsys vfs.FS, name string) error {
	entries := a.all()
	if len(entries) == 0 {
		a.stale = false // the checkpoint will not name the file
		return removeIfThere(fsys, name)
	}
	f, err := fsys.OpenFile(name, os.O_CREATE|os.O_RDWR)
	if err != nil {
		return err
	}
	data := encodeAborted(entries[a.saved:])
	_, err = f.WriteAt(data, int64(a.saved)*abortedEntrySize)
	if err == nil {
		err = f.Truncate(int64(len(entries)) * abortedEntrySize)
	}
	if err == nil {
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())
	if err == nil {
		a.saved, a.sum, a.stale = len(entries), crc32.Update(a.sum, castagnoli, data), false
	}
	return err
}

// recoverAborted loads the transactions that were aborted below the recovery point. The recovery scan finds the later
// ones.
func (l *Log) recoverAborted(point int64) error {
	if !l.hasAborted.Load() {
		return nil
	}
	err := l.loadAborted(point)
	if !errors.Is(err, errStateFile) && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	l.dir.logger.Warn("rebuilding the index of aborted transactions from the log", "log", l.id.String(), "why", err)
	var p producerStates
	for _, s := range l.list() {
		s.aborted.cut(0)
		s.aborted.stale = true
		if s.base >= point {
			continue
		}
		if err := l.findAborted(&p, s, point); err != nil {
			return err
		}
	}
	return nil
}

// findAborted reads the headers of s below the recovery point. It uses neither the index nor anything past that point,
// because a crash may have torn both.
func (l *Log) findAborted(p *producerStates, s *segment, point int64) error {
	f, err := s.file.acquire()
	if err != nil {
		return err
	}
	defer s.file.release()
	w := s.scan(f, s.size.Load())
	defer w.done()
	for pos, next := int64(0), s.base; pos < w.end && next < point; {
		b, err := w.at(pos)
		if err != nil || b.header.BaseOffset() >= point {
			return err
		}
		pos, next = b.next(), b.header.NextOffset()
		if !b.header.IsTransactional() {
			continue
		}
		batch, err := w.withMarker(b)
		if err != nil {
			return err
		}
		if err := l.follow(p, s, batch, l.dir.now()); err != nil {
			return s.corrupt(b.pos, err)
		}
	}
	return nil
}

// loadAborted reads the files that the checkpoint names. Errors: fs.ErrNotExist, or errStateFile for invalid contents.
func (l *Log) loadAborted(point int64) error {
	checkpoint, err := vfs.ReadFile(l.dir.fs, filepath.Join(l.path, abortedCheckpoint), maxAbortedCheckpointBytes)
	if err != nil {
		return err
	}
	l.abortedSaved = checkpoint
	list := l.list()
	err = parseTextFile(checkpoint, 3, func(int) {}, func(fields []string) error {
		base, badBase := parseNumber(fields[0], 64)
		count, badCount := parseNumber(fields[1], 32)
		sum, badSum := parseNumber(fields[2], 33)
		if err := errors.Join(badBase, badCount, badSum); err != nil || base < list[0].base || base >= point {
			return err
		}
		s := list[floorIndex(list, base)]
		if s.base != base || s.aborted.saved > 0 {
			return fmt.Errorf("%w: segment %d is not there, or named twice", errStateFile, base)
		}
		return s.aborted.load(s.fs, s.path(txnIndexSuffix), int(count), uint32(sum))
	})
	for _, s := range list {
		if err == nil && s.base < point && s.aborted.stale && s.aborted.saved == 0 {
			err = fmt.Errorf("%w: %s does not name segment %d", errStateFile, abortedCheckpoint, s.base)
		}
		s.aborted.cut(point)
	}
	return err
}

func (a *abortList) load(fsys vfs.FS, name string, count int, sum uint32) error {
	data, err := vfs.ReadFile(fsys, name, maxSegmentBytes)
	if err != nil {
		return err
	}
	size := count * abortedEntrySize
	if len(data) < size || crc32.Checksum(data[:size], castagnoli) != sum {
		return fmt.Errorf("%w: %s is not what was written", errStateFile, name)
	}
	a.add(decodeAborted(data[:size])...)
	a.saved, a.sum, a.stale = count, sum, len(data) > size
	return nil
}
