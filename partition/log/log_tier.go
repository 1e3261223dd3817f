package log

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// A log knows nothing of tiered storage except how far it may delete. Its start is the local start (replication.md 22).

// SetTieredEnd lets the retention of a log with Config.Tiered delete records below end. The value is 0 after the log is
// opened.
func (l *Log) SetTieredEnd(end int64) { l.tieredEnd.Store(end) }

// ApplyRetention deletes expired closed segments at once. It does not roll the active segment, because it is called
// every second, and each roll would produce a tiny tiered object.
func (l *Log) ApplyRetention() error {
	if l.dir.untold() {
		return nil
	}
	remove, err := l.expireStart(l.dir.retentionClock(), false)
	if err != nil || !remove {
		return err
	}
	if err := l.dir.writeCheckpoints(logStartFile); err != nil {
		return err
	}
	defer l.notify()
	return l.removeBelowStart()
}

// Segment describes the offsets [From, Next) of one segment.
type Segment struct {
	From, Next int64
	Bytes      int64
	Age        time.Duration // age of its newest record, for retention
	LocalAge   time.Duration // the same for local retention
	Closed     bool
}

// SegmentsFrom describes the segments that have records, without the batches below offset.
func (l *Log) SegmentsFrom(offset int64) (found []Segment, _ error) {
	if err := l.readable(); err != nil {
		return nil, err
	}
	now := l.dir.retentionClock()
	l.layout.RLock()
	defer l.layout.RUnlock()
	end, list := l.end.Load(), l.list()
	offset = max(offset, l.start.Load())
	for i := max(0, floorIndex(list, offset)); i < len(list) && max(offset, list[i].base) < end; i++ {
		d := Segment{From: max(offset, list[i].base), Next: end, Closed: i+1 < len(list)}
		if d.Closed {
			d.Next = list[i+1].base
		}
		if err := l.describe(list[i], &d, now); err != nil {
			return nil, fmt.Errorf("describe segment %d of %s: %w", list[i].base, l.id, l.judgeRead(list[i], err))
		}
		found = append(found, d)
	}
	return found, nil
}

func (l *Log) describe(s *segment, d *Segment, now time.Time) error {
	largest, err := l.largestTimeOf(s)
	if err != nil {
		return err
	}
	d.Age, err = l.ageOf(s, largest.ts, now, false)
	if err != nil {
		return err
	}
	d.LocalAge, err = l.ageOf(s, largest.ts, now, true)
	if err != nil {
		return err
	}
	d.Bytes = s.size.Load()
	if d.From == s.base {
		return nil
	}
	f, err := s.file.acquire()
	if err != nil {
		return err
	}
	defer s.file.release()
	w := s.walk(f, d.Bytes)
	defer w.done()
	first, ok, err := s.seek(w, d.From)
	d.Bytes -= first.pos
	if !ok {
		d.Bytes = 0
	}
	return err
}

// NewView returns a view of whole batches in a file that belongs to no log. The view's Release calls release.
func NewView(batches Range, aborted []Aborted, release func()) View {
	return View{&view{ranges: [1]Range{batches}, aborted: aborted, done: release}}
}

// ProducerSnapshot returns the state of the producers before the batch at offset, for InstallProducers on another
// replica. It is nil if offset is inside a batch.
func (l *Log) ProducerSnapshot(offset int64) ([]byte, error) {
	l.structure.Lock()
	defer l.structure.Unlock()
	if err := l.readable(); err != nil {
		return nil, err
	}
	if start, end := l.start.Load(), l.end.Load(); offset < start || offset > end {
		return nil, fmt.Errorf("%w: %d is not in [%d, %d]", ErrOffsetOutOfRange, offset, start, end)
	}
	p, err := l.producersAt(offset)
	if err != nil {
		return nil, goneIsClosed(err)
	}
	snapshot := p.encodeSnapshot()
	if _, err := decodeSnapshot(snapshot, offset, l.dir.now()); errors.Is(err, errStateFile) {
		return nil, nil
	}
	return snapshot, nil
}

// InstallProducers durably sets the producer state of an empty log from a snapshot. It does nothing if the log has
// batches.
func (l *Log) InstallProducers(snapshot []byte) error {
	l.structure.Lock()
	defer l.structure.Unlock()
	l.mu.Lock()
	closed, end := l.closed, l.end.Load()
	l.mu.Unlock()
	if closed || l.StartOffset() != end {
		return nil
	}
	producers, err := decodeSnapshot(snapshot, end, l.dir.now())
	if err == nil {
		err = l.dir.stateError(vfs.WriteFileAtomic(l.dir.fs, snapshotPath(l.path, end), snapshot))
	}
	if err != nil {
		return fmt.Errorf("install the producers of %s: %w", l.id, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if at, found := slices.BinarySearch(l.snapshots, end); !found {
		l.snapshots = slices.Insert(l.snapshots, at, end)
	}
	l.producers = producers
	l.countProducersLocked()
	l.unstable.Store(producers.txns.any())
	return nil
}
