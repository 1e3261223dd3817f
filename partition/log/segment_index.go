package log

import (
	"errors"
	"math"

	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/wire/record"
)

// maxIndexFileBytes is far above any reasonable segment.index.bytes. A larger index file is rebuilt.
const maxIndexFileBytes = 64 << 20

// indexCheck is the result of validating a segment's indexes.
type indexCheck uint8

const (
	indexUnchecked indexCheck = iota // as they were found on disk
	indexGood
	indexBad // a lookup found a wrong entry, so they must be rebuilt
)

// indexesUsable reports whether lookups may use the indexes. Those of a sealed segment are checked at
// first use, not at start, and rebuilt if they are missing or cannot belong to the file; an active
// segment's were checked by recovery.
func (s *segment) indexesUsable() bool {
	s.indexing.Lock()
	defer s.indexing.Unlock()
	if s.checked == indexGood {
		return true
	}
	if !s.sealed.Load() {
		return s.checked != indexBad
	}
	if s.checked == indexUnchecked && s.saneIndexes() {
		s.checked = indexGood
		return true
	}
	if err := s.rebuildIndexes(); err != nil {
		_ = s.log.judgeRead(s, err) // it succeeds once the corrupt batches are known
		return false
	}
	s.checked = indexGood
	return true
}

// distrustIndexes has the indexes rebuilt before they are used again.
func (s *segment) distrustIndexes() {
	s.indexing.Lock()
	s.checked = indexBad
	s.indexing.Unlock()
}

// saneIndexes reports whether the indexes of a sealed segment are plausible.
func (s *segment) saneIndexes() bool {
	size := s.size.Load()
	// A sealed segment has a time entry for its largest timestamp, so an empty time index has probably lost data. If the
	// records simply have no timestamps, the rebuild costs only one pass over the headers.
	if size > 0 && s.times.entries() == 0 || size > s.interval && !s.offsets.exists() {
		return false
	}
	return s.offsets.sanity(size) == nil && s.times.sanity(math.MaxInt64) == nil
}

// rebuildIndexes rebuilds both indexes from the batch headers in the file.
func (s *segment) rebuildIndexes() error {
	f, err := s.file.acquire()
	if err != nil {
		return err
	}
	defer s.file.release()
	if err := errors.Join(s.offsets.reset(), s.times.reset()); err != nil {
		return err
	}
	w := s.scan(f, s.size.Load())
	defer w.done()
	since, largest := int64(0), timeAt{record.NoTimestamp, s.base}
	for pos := s.pastDamage(0); pos < w.end; {
		b, err := w.step(pos)
		if err != nil {
			return err
		}
		if ts := b.header.MaxTimestamp(); ts > largest.ts {
			largest = timeAt{ts, b.header.LastOffset()}
		}
		if since > s.interval {
			if err := errors.Join(s.offsets.append(b.header.LastOffset(), pos), s.times.maybeAppend(largest.ts, largest.offset)); err != nil {
				return err
			}
			since = 0
		}
		since += b.size
		pos = s.pastDamage(b.next())
	}
	return errors.Join(s.times.seal(largest.ts, largest.offset), s.offsets.sync(), s.times.sync())
}

// trustIndexesBelow truncates the indexes to the entries below offset, which are known to be synced. The rest may be
// zeros or torn, so it reads the entries in order instead of using a binary search.
func (s *segment) trustIndexesBelow(offset int64, size int64) error {
	if s.offsets.ragged || s.offsets.entries() > 0 {
		n, err := s.offsets.prefix(func(entry, before []byte) bool {
			at, pos := s.offsets.decode(entry)
			if before != nil {
				lastAt, lastPos := s.offsets.decode(before)
				if at <= lastAt || pos <= lastPos {
					return false
				}
			}
			return at >= s.base && at < offset && pos > 0 && pos < size
		})
		if err != nil {
			return err
		}
		if err := s.offsets.keep(n); err != nil {
			return err
		}
		s.offsets.lastKnown = false
	}
	if s.times.ragged || s.times.entries() > 0 {
		n, err := s.times.prefix(func(entry, before []byte) bool {
			ts, at := s.times.decode(entry)
			if before != nil {
				lastTS, lastAt := s.times.decode(before)
				if ts <= lastTS || at < lastAt {
					return false
				}
			}
			return ts >= 0 && at >= s.base && at < offset
		})
		if err != nil {
			return err
		}
		if err := s.times.keep(n); err != nil {
			return err
		}
		s.times.known = false
	}
	return nil
}

// prefix counts the leading entries that good accepts. good also gets the preceding entry.
func (x *entryFile) prefix(good func(entry, before []byte) bool) (int64, error) {
	data, err := vfs.ReadFile(x.fs, x.name, maxIndexFileBytes)
	if err != nil {
		return 0, err
	}
	var before []byte
	n := int64(0)
	for ; len(data) >= x.entry; data = data[x.entry:] {
		entry := data[:x.entry]
		if !good(entry, before) {
			break
		}
		before = entry
		n++
	}
	return n, nil
}

// keep drops all but the first count entries, and an incomplete one at the end.
func (x *entryFile) keep(count int64) error {
	x.mu.Lock()
	defer x.unlock()
	return x.truncateLocked(count)
}
