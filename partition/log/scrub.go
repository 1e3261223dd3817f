package log

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/chronik-stream/chronik/internal/base/rate"
	"github.com/chronik-stream/chronik/wire/record"
)

const (
	// scrubDelay is the wait before the first pass, and after a failed one.
	scrubDelay = 10 * time.Minute
	// scrubInterval is the time between the starts of two passes. If a pass takes longer, the next starts at once.
	scrubInterval = 7 * 24 * time.Hour
	// scrubStep is how much is read between two waits for the rate limiter. It trades wakeups against the length of
	// bursts.
	scrubStep = 1 << 20
	// maxSuspects bounds the segments that wait to be scrubbed because a read of them has failed.
	maxSuspects = 64
)

// scrubber looks for flipped bits in closed segments (replication.md 14.5). Its reads go through the page cache, but
// each page is read only once and is therefore evicted first.
type scrubber struct {
	budget   *rate.Limiter // limits the periodic passes; nil disables them
	suspects chan suspected
	passed   atomic.Int64 // Dir.elapsed at the end of the last whole pass
}

// suspected is a segment to be scrubbed.
type suspected struct {
	log  *Log
	base int64
}

func newScrubber(bytesPerSecond float64) *scrubber {
	return &scrubber{budget: rate.NewLimiter(bytesPerSecond), suspects: make(chan suspected, maxSuspects)}
}

// runScrub makes one pass after the other until ctx ends.
func (d *Dir) runScrub(ctx context.Context) {
	if d.scrubber.budget == nil {
		return
	}
	timer := time.NewTimer(scrubDelay)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		began := d.elapsed()
		err := d.scrub(ctx, d.scrubber.budget)
		if err != nil && ctx.Err() == nil {
			d.logger.Warn("closed segments could not be scrubbed, a new pass begins later", "path", d.path, "err", err)
			timer.Reset(scrubDelay)
			continue
		}
		timer.Reset(max(scrubInterval-(d.elapsed()-began), 0))
	}
}

// scrubSuspects scrubs segments of which a read has failed, at once and at full speed, until ctx ends.
func (d *Dir) scrubSuspects(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case s := <-d.scrubber.suspects:
			if err := s.log.scrub(ctx, s.base, nil); err != nil && ctx.Err() == nil {
				d.logger.Warn("a segment could not be scrubbed after a failed read", "log", s.log.id.String(), "segment", s.base, "err", err)
			}
		}
	}
}

// scrubSoon has the segment scrubbed by scrubSuspects. It reports false, and does nothing, if too many wait already.
func (d *Dir) scrubSoon(l *Log, base int64) bool {
	select {
	case d.scrubber.suspects <- suspected{l, base}:
		return true
	default:
		return false
	}
}

// Scrub verifies all closed segments at full speed. Log.Damaged then reports what it found.
func (d *Dir) Scrub(ctx context.Context) error { return d.scrub(ctx, nil) }

// scrub makes one pass over the closed segments. It takes them in random order instead of saving its position, so even a
// node that restarts daily covers all of them over time.
func (d *Dir) scrub(ctx context.Context, budget *rate.Limiter) error {
	var closed []suspected
	for _, l := range d.openLogs() {
		list := l.list()
		for _, s := range list[:max(0, len(list)-1)] {
			closed = append(closed, suspected{l, s.base})
		}
	}
	rand.Shuffle(len(closed), func(i, j int) { closed[i], closed[j] = closed[j], closed[i] })
	for _, s := range closed {
		if err := s.log.scrub(ctx, s.base, budget); err != nil {
			return fmt.Errorf("scrub segment %d of %s: %w", s.base, s.log.id, err)
		}
	}
	d.scrubber.passed.Store(int64(d.elapsed()))
	return nil
}

// scrub verifies the segment that begins at base, if it still exists, and hides corrupt ranges from readers. It holds no
// lock while it reads, and checks afterward whether the log has changed.
func (l *Log) scrub(ctx context.Context, base int64, budget *rate.Limiter) error {
	r, err := l.beginReading(base)
	if err != nil || r == nil {
		if s := l.segmentAt(base); s != nil {
			s.readFailed.Store(false) // the next failed read asks again
		}
		return err
	}
	defer r.seg.file.release()
	defer r.walker.done()
	found, err := r.run(ctx, budget)
	if err != nil || len(found) == 0 || !l.condemn(r.seg, found, r.generation) {
		r.seg.readFailed.Store(len(r.seg.damages()) > 0) // a false alarm must not hide later corruption
		return err
	}
	l.dir.metrics.damaged.Inc()
	for _, d := range found {
		l.dir.logger.Error("a segment is corrupt on the disk; the corrupt bytes are not served until they are repaired from another replica",
			"log", l.id.String(), "segment", base, "from", d.pos, "to", d.next, "next_offset", d.endOffset, "err", d.err)
	}
	l.notify()
	return nil
}

// reading is the state of one segment's scrub.
type reading struct {
	sequence
	log        *Log
	seg        *segment
	walker     *batchWalker
	next       int64 // where the next segment begins, or the log ends
	start      int64 // the log's start when the scrub began; the next fields are from then too
	epochs     epochCache
	generation int64
}

// beginReading opens a segment for a scrub. It returns nil if the segment is gone, or the log is being truncated or has
// failed.
func (l *Log) beginReading(base int64) (*reading, error) {
	l.layout.RLock()
	defer l.layout.RUnlock()
	l.mu.Lock()
	list, i := l.list(), floorIndex(l.list(), base)
	if l.closed || l.truncating || l.Failed() != nil || i < 0 || list[i].base != base {
		l.mu.Unlock()
		return nil, nil
	}
	r := &reading{sequence: sequence{end: base, lastEpoch: -1}, log: l, seg: list[i], next: l.end.Load(), start: l.start.Load(), epochs: l.epochs.clone(), generation: l.generation}
	size := r.seg.size.Load()
	l.mu.Unlock()
	if i+1 < len(list) {
		r.next = list[i+1].base
	}
	f, err := r.seg.file.acquire()
	if errors.Is(err, errSegmentGone) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	r.walker = r.seg.scan(f, size)
	return r, nil
}

// run verifies all batches and returns the corrupt ranges. An error means that the read failed for another reason.
func (r *reading) run(ctx context.Context, budget *rate.Limiter) (found []damage, _ error) {
	before, unpaid := int64(0), int64(0) // before is the position of the previous batch
	for pos := int64(0); pos < r.walker.end; {
		b, err := r.check(r.walker, pos)
		next := b.next()
		switch {
		case err == nil:
			if err := r.seg.checkEpoch(b.header, pos, &r.epochs, r.start); err != nil {
				found = append(found, damage{pos: pos, next: next, err: err})
			}
			r.end, r.lastEpoch = b.header.NextOffset(), b.header.LeaderEpoch()
		case errors.Is(err, ErrCorrupt), errors.Is(err, syscall.EIO):
			d := r.extent(before, pos, err)
			found, next = append(found, d), d.next
			r.end, r.lastEpoch = r.seg.base, -1 // the next batch is not compared with its predecessor
		default:
			return nil, err
		}
		unpaid += next - pos
		before, pos = pos, next
		if unpaid >= scrubStep || pos >= r.walker.end {
			r.log.dir.metrics.scrubbed.Add(float64(unpaid))
			if err := budget.Wait(ctx, int(unpaid)); err != nil {
				return nil, err
			}
			unpaid = 0
		}
	}
	if r.end > r.next {
		err := fmt.Errorf("%w: ends at offset %d, the next segment begins at %d", record.ErrCorrupt, r.end, r.next)
		found = append(found, damage{pos: before, next: r.walker.end, err: r.seg.corrupt(before, err)})
	}
	end := r.next
	for i := range slices.Backward(found) { // a range that touches the next one ends where that does
		end = r.offsetAt(found[i].next, end)
		found[i].endOffset = end
	}
	return found, nil
}

// offsetAt returns the first offset of the batch at pos, or limit if there is no valid batch.
func (r *reading) offsetAt(pos, limit int64) int64 {
	b, err := r.walker.at(pos)
	if err != nil {
		return limit
	}
	base := b.header.BaseOffset() // verify overwrites the header
	if r.walker.verify(b) != nil {
		return limit
	}
	return min(base, limit)
}

// extent returns the corrupt range for a batch at pos that failed its check. before is the position of the previous
// batch.
func (r *reading) extent(before, pos int64, cause error) damage {
	w := r.walker
	if b, err := w.at(pos); err == nil && w.verify(b) == nil { // its CRC is valid, so either it or its predecessor has a wrong offset
		return damage{pos: before, next: b.next(), err: cause}
	}
	if header, err := w.bytes(pos, record.HeaderSize); err == nil {
		next := pos + int64(record.Batch(header).Size())
		if next == w.end || next > pos && next < w.end && r.isBatch(next) {
			return damage{pos: pos, next: next, err: cause}
		}
	}
	next, err := r.seg.offsets.beyond(pos) // its length is unreliable, so use the index to find a later batch
	if err != nil || next <= pos || next > w.end {
		next = w.end
	}
	return damage{pos: pos, next: next, err: cause}
}

func (r *reading) isBatch(pos int64) bool {
	b, err := r.walker.at(pos)
	return err == nil && r.walker.verify(b) == nil
}
