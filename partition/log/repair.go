package log

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-stream/chronik/wire/batches"
	"github.com/chronik-stream/chronik/wire/record"
)

// MaxRepairBytes bounds a corrupt range that Repair replaces.
const MaxRepairBytes = 16 << 20

var errOtherBatches = errors.New("the other replica has different batches there")

// Repair overwrites the corrupt ranges of the log with another replica's batches (replication.md 14.5). fetch returns
// that replica's committed batches from an offset on, up to a size in bytes. Only corrupt bytes change, so a crash
// during a repair loses nothing. After a failure, it continues with the next segment.
func (l *Log) Repair(fetch func(from int64, size int) ([]byte, error)) (last error) {
	for _, s := range l.list() {
		for len(s.damages()) > 0 {
			if err := l.repairFirst(s, fetch); err != nil {
				last = fmt.Errorf("segment %d: %w", s.base, err)
				break
			}
		}
	}
	return last
}

// repairFirst repairs the first corrupt range of s, together with the ranges that touch it.
func (l *Log) repairFirst(s *segment, fetch func(from int64, size int) ([]byte, error)) error {
	r, err := l.beginReading(s.base)
	if err != nil || r == nil {
		return cmp.Or(err, ErrClosed)
	}
	defer r.seg.file.release()
	defer r.walker.done()
	found := s.damages()
	if r.seg != s || len(found) == 0 {
		return ErrClosed
	}
	pos, next := found[0].pos, found[0].next
	for _, d := range found[1:] {
		if d.pos <= next {
			pos, next = min(pos, d.pos), max(next, d.next)
		}
	}
	if next-pos > MaxRepairBytes {
		return fmt.Errorf("%d bytes are corrupt", next-pos)
	}
	from, to, err := r.offsetsBetween(pos, next)
	if err != nil {
		return err
	}
	// A sector that the disk cannot read fails here. A write to a part of it would fail the whole directory.
	old := make([]byte, next-pos)
	if _, err := r.walker.f.ReadAt(old, pos); err != nil {
		return err
	}
	good, err := fetch(from, len(old))
	if err == nil {
		err = s.checkReplacement(old, good, pos, from, to)
	}
	if err == nil {
		err = r.overwrite(good, pos)
	}
	return err
}

// offsetsBetween returns the offsets [from, to) between the valid batches on both sides of the bytes [pos, next).
func (r *reading) offsetsBetween(pos, next int64) (from, to int64, _ error) {
	from, to = r.seg.base, r.next
	for at := int64(0); at < pos; {
		b, err := r.walker.at(at)
		if err != nil {
			return 0, 0, err
		}
		from, at = b.header.NextOffset(), b.next()
	}
	if next < r.walker.end {
		b, err := r.walker.at(next)
		if err != nil {
			return 0, 0, err
		}
		to = b.header.BaseOffset()
	}
	return from, to, nil
}

// checkReplacement returns nil if good is what the corrupt bytes old at pos once were. Batches with the same offsets and
// leader epoch are identical on all replicas, until compaction changes them. So good must either have a record for every
// offset of [from, to), or resemble old batch by batch.
func (s *segment) checkReplacement(old, good []byte, pos, from, to int64) error {
	if len(good) != len(old) {
		return errOtherBatches
	}
	sequence, bases := batches.From(from), baseChecker{seg: s}
	records, similar := int64(0), true
	for at := 0; at < len(good); {
		b, _, err := sequence.Next(good[at:])
		if err != nil || s.checkPlace(b, pos+int64(at)) != nil || bases.check(b, pos+int64(at)) != nil {
			return errOtherBatches
		}
		records += int64(b.Count())
		similar = similar && resembles(old[at:at+len(b)], b)
		at += len(b)
	}
	if sequence.End > to || records != to-from && !similar {
		return errOtherBatches
	}
	return nil
}

// resembles reports whether two batches of equal size differ in at most one of their base offset, their CRC, and the
// bytes that the CRC covers.
func resembles(a, b record.Batch) bool {
	same := 0
	for _, equal := range []bool{a.BaseOffset() == b.BaseOffset(), a.CRC() == b.CRC(), bytes.Equal(a[crcStart:], b[crcStart:])} {
		same += boolToInt(equal)
	}
	return same >= 2
}

// overwrite writes validated batches over a corrupt range, and serves them once they are synced.
func (r *reading) overwrite(good []byte, pos int64) error {
	l, s := r.log, r.seg
	l.layout.RLock() // a truncation waits for it before it cuts the file
	defer l.layout.RUnlock()
	l.mu.Lock()
	unchanged := !l.closed && !l.truncating && l.generation == r.generation
	l.mu.Unlock()
	if !unchanged {
		return ErrClosed
	}
	_, err := r.walker.f.WriteAt(good, pos)
	if err == nil {
		err = r.walker.f.Sync()
	}
	if err != nil {
		return l.dir.stateError(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	left := slices.DeleteFunc(slices.Clone(s.damages()), func(d damage) bool { return d.pos >= pos && d.next <= pos+int64(len(good)) })
	s.damaged.Store(&left)
	s.readFailed.Store(len(left) > 0)
	return nil
}
