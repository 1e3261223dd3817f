package log

import (
	"fmt"
	"slices"

	"github.com/chronik-stream/chronik/internal/base/invariant"
	"github.com/chronik-stream/chronik/wire/record"
)

// sealedSegments lists the segments that may be compacted: the closed ones below the recovery point.
func (l *Log) sealedSegments() ([]sealedSegment, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	list := l.list()
	var sealed []sealedSegment
	for i := 0; i+1 < len(list) && list[i+1].base <= l.recovery.Load(); i++ {
		s := list[i]
		if len(s.damages()) > 0 {
			if l.hasAborted.Load() {
				break // compaction drops the list of aborted transactions, but this segment would keep their records
			}
			sealed = append(sealed, sealedSegment{base: s.base, next: list[i+1].base, size: s.size.Load(), generation: l.generation, corrupt: true})
			continue
		}
		largest, err := s.largestTime()
		if err != nil {
			return nil, err
		}
		first, err := s.firstBatchTime()
		if err != nil {
			return nil, l.judgeRead(s, err)
		}
		sealed = append(sealed, sealedSegment{base: s.base, next: list[i+1].base, size: s.size.Load(), largestTime: largest.ts, firstTime: first, created: s.created, generation: l.generation, segment: s})
	}
	return sealed, nil
}

// segmentAt returns the segment that begins at base, or nil.
func (l *Log) segmentAt(base int64) *segment {
	list := l.list()
	if i := floorIndex(list, base); i >= 0 && list[i].base == base {
		return list[i]
	}
	return nil
}

func (l *Log) checkPlaceIn(base int64, header record.Batch, pos int64) error {
	if s := l.segmentAt(base); s != nil {
		return s.checkPlace(header, pos)
	}
	return nil
}

func (l *Log) reportIn(base int64, err error) {
	if s := l.segmentAt(base); s != nil {
		_ = l.judgeRead(s, err) // the caller returns the error
	}
}

// firstBatchTime reads the largest timestamp of the first batch.
func (s *segment) firstBatchTime() (int64, error) {
	if s.firstTime >= 0 || s.size.Load() == 0 {
		return s.firstTime, nil
	}
	f, err := s.file.acquire()
	if err != nil {
		return 0, err
	}
	defer s.file.release()
	w := s.walk(f, s.size.Load())
	defer w.done()
	b, err := w.at(0)
	if err != nil {
		return 0, err
	}
	s.firstTime = b.header.MaxTimestamp()
	return s.firstTime, nil
}

// replaceSegments replaces a group of sealed segments by the synced .cleaned files. After an error, the log keeps the
// old segments. An error after the manifest is written fails the directory, and recovery then finishes the swap.
func (l *Log) replaceSegments(group []sealedSegment, cleanedTo, purgedBelow int64) error {
	l.structure.Lock()
	defer l.structure.Unlock()
	if err := l.Failed(); err != nil {
		return err
	}
	l.mu.Lock()
	list, generation, closed := l.list(), l.generation, l.closed
	l.mu.Unlock()
	if closed {
		return ErrClosed
	}
	if err := l.admitSwap(cleanedTo, purgedBelow); err != nil {
		return err
	}
	at := floorIndex(list, group[0].base)
	if at < 0 || at+len(group) >= len(list) {
		return fmt.Errorf("%w: segment %d is not there any more", ErrOffsetOutOfRange, group[0].base)
	}
	bases := make([]int64, len(group))
	for i, g := range group {
		if s := list[at+i]; s.base != g.base || generation != g.generation {
			return fmt.Errorf("%w: segment %d has changed", ErrOffsetOutOfRange, g.base)
		}
		bases[i] = g.base
	}
	if purgedBelow > l.purgedBelow.Load() {
		if err := l.savePurged(purgedBelow); err != nil {
			return err
		}
	}
	if err := l.dir.journal.forget(l, list[at:at+len(group)]); err != nil {
		return err
	}
	if err := writeManifest(l.dir.freeing, l.path, bases); err != nil {
		return l.dir.stateError(err)
	}
	if err := l.swapIn(at, bases, cleanedTo, purgedBelow > 0); err != nil {
		return l.dir.fail(fmt.Errorf("swap in compacted segment %d of %s: %w", bases[0], l.id, err))
	}
	return l.dir.stateError(l.saveAborted())
}

// swapIn carries out a manifest that is on disk. It blocks readers for a few syncs, because the file names do not match
// the segment list meanwhile.
func (l *Log) swapIn(at int, bases []int64, cleanedTo int64, purges bool) error {
	l.layout.Lock()
	defer l.layout.Unlock()
	old := l.list()[at : at+len(bases)]
	var names []string
	for i, s := range old {
		if i == 0 { // the new segment takes over its file names
			if err := s.close(); err != nil {
				return err
			}
			continue
		}
		renamed, err := s.markDeleted()
		names = append(names, renamed...)
		if err != nil {
			return err
		}
	}
	if err := finishSwap(l.dir.freeing, l.path, bases); err != nil {
		return err
	}
	s, err := openSegment(l, bases[0])
	if err != nil {
		return err
	}
	if err := s.openBaseIndex(); err != nil {
		return err
	}
	s.sealed.Store(true)
	for _, o := range old { // if a consumer were told of a transaction whose marker is gone, it would skip that producer's later records
		s.aborted.add(o.aborted.from(cleanedTo)...)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s.syncedSize = s.size.Load()
	s.syncedIndex = s.offsets.entries() + s.times.entries()
	list := l.list() // appends may have rolled meanwhile
	invariant.Check(list[at].base == bases[0], "segments of %s moved during a swap", l.id)
	replaced := append(make([]*segment, 0, len(list)), list[:at]...)
	replaced = append(replaced, s)
	l.setSegmentsLocked(append(replaced, list[at+len(bases):]...))
	l.snapshots = slices.DeleteFunc(l.snapshots, func(offset int64) bool { return slices.Contains(bases[1:], offset) })
	l.dir.unlinkLater(l.config().FileDeleteDelay, names...)
	l.dir.metrics.compactions.Inc()
	if purges {
		l.purges.Add(1)
	}
	l.cleaned.Add(1) // readers get the new segments from here on
	return nil
}
