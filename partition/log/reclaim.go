package log

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/wire/record"
)

// Retention deletes whole segments, so with the default segment.bytes of 1 GiB a disk can fill up without one that it may
// delete. Two rules give such a disk a way out:
//
//   - A segment is closed when it is half as large as the free space, so segments get smaller as the disk fills up.
//   - While free space is below twice the reserve, retention runs every few seconds, and works by batch. It closes a log's
//     first segment if necessary, and replaces it by a copy without the deleted batches, as compaction does.
//
// If there is no room for that copy, the end of the segment is first split off, piece by piece, until the rest fits. Rejected:
// punching a hole into the file, which not all file systems can do, and every reader of a segment begins at byte 0.

const (
	reclaimInterval = 2 * time.Second
	// minEarlyRollBytes is the size below which a segment is not closed for lack of space.
	minEarlyRollBytes = 1 << 20
	// A segment is copied only if at least 1/trimPart of it is deleted, which bounds how often a byte is copied.
	trimPart = 8
)

// isLargeForDisk reports whether an active segment of this size should be closed early.
func (d *Dir) isLargeForDisk(size int64) bool {
	reserve := d.space.reserve.Load()
	return reserve > 0 && size > max(d.space.free.Load()/2, reserve/2, minEarlyRollBytes)
}

func (d *Dir) isNearlyFull() bool {
	reserve := d.space.reserve.Load()
	return d.full.Load() || reserve > 0 && d.space.free.Load() < 2*reserve
}

// reclaim frees what retention and DeleteBefore allow, if the disk is nearly full.
func (d *Dir) reclaim(ctx context.Context) error {
	stuck := ""
	defer func() {
		if old := d.space.stuck.Swap(&stuck); stuck != "" && (old == nil || *old == "") {
			d.logger.Warn("retention cannot free space", "path", d.path, "reason", stuck)
		}
	}()
	if !d.isNearlyFull() || d.untold() {
		return nil
	}
	errs := []error{d.retain()}
	d.unlinkDue()
	for _, l := range d.openLogs() {
		_ = l.cutFailedWrite() // the next append reports an error
		cfg := l.config()
		if !cfg.Delete && cfg.RetentionBytes >= 0 && l.Size() > cfg.RetentionBytes {
			stuck = max(stuck, fmt.Sprintf("retention does not apply to %s, which is only compacted; see the runbook", l.id))
		}
		if !cfg.Delete || cfg.Tiered || l.Failed() != nil || ctx.Err() != nil {
			continue
		}
		switch err := l.trimFirstSegment(ctx); {
		case errors.Is(err, ErrDiskFull):
			stuck = max(stuck, fmt.Sprintf("retention of %s: %v", l.id, err)) // the same log each time
		case err != nil && !errors.Is(err, ErrClosed) && !errors.Is(err, errHeld) && ctx.Err() == nil:
			errs = append(errs, fmt.Errorf("retention of %s: %w", l.id, err))
		}
	}
	return errors.Join(append(errs, d.options.Ballast.Refill(), d.checkSpace())...)
}

// trim is the next step that removes the deleted batches of a segment.
type trim struct {
	segment *segment
	offset  int64    // of the first batch that stays
	piece   boundary // if it is not zero, the segment is only split there
}

// trimFirstSegment removes the deleted and expired batches from the first segment.
func (l *Log) trimFirstSegment(ctx context.Context) error {
	d := l.dir
	select {
	case <-d.cleaner.turn:
		defer func() { d.cleaner.turn <- struct{}{} }()
	default:
		return nil // a compaction may be reading the segment
	}
	for range maxPieces {
		t, err := l.beginTrim(d.retentionClock())
		if err != nil || t.segment == nil {
			return err
		}
		if err := l.advanceRecoveryPoint(false); err != nil {
			return err
		}
		sealed, err := l.sealedSegments()
		if err != nil || len(sealed) == 0 || sealed[0].segment != t.segment {
			return err
		}
		if t.piece.pos > 0 {
			err = l.split(ctx, sealed[0], t.piece)
		} else {
			err = l.keepFrom(ctx, sealed[0], t.offset)
		}
		if vfs.NoSpace(err) {
			return fmt.Errorf("%w: %w", ErrDiskFull, err)
		}
		if err != nil || t.piece.pos == 0 {
			return err
		}
	}
	return nil
}

// beginTrim closes the first segment and makes room for the next step. Before the last step, it durably raises the log's start
// to the first batch that stays. The result is zero if a copy is not worthwhile. If there is no room even for a piece, it fails
// with ErrDiskFull, and deletes nothing, because that would free no space.
func (l *Log) beginTrim(now time.Time) (trim, error) {
	l.structure.Lock()
	defer l.structure.Unlock()
	l.mu.Lock()
	closed := l.closed
	l.mu.Unlock()
	if closed || len(l.holds) > 0 {
		return trim{}, nil
	}
	s := l.list()[0]
	size := s.size.Load()
	if size == 0 || len(s.damages()) > 0 {
		return trim{}, nil
	}
	first, ok, err := l.firstRetained(s, size, now)
	if err != nil || !ok || first.pos == 0 || first.pos < size/trimPart {
		return trim{}, l.judgeRead(s, err)
	}
	usage, err := l.dir.unpromised()
	if err != nil {
		return trim{}, err
	}
	t, copied := trim{segment: s, offset: first.offset}, size-first.pos
	ballast := l.dir.options.Ballast
	if room := (usage.Free+ballast.Spare()/2)*7/8 - snapshotBytes; copied > room && copied <= room*maxPieces {
		t.piece, err = s.findPiece(size, room)
		if err != nil {
			return trim{}, l.judgeRead(s, err)
		}
		if t.piece.pos > 0 {
			copied = size - t.piece.pos
		}
	}
	needed := copied + copied/16 + snapshotBytes // with the indexes
	if usage.Free < needed && !ballast.ReleaseForDeletion(needed) {
		return trim{}, fmt.Errorf("%w: keeping the rest of its oldest segment needs more free space; free some, or set retention.bytes to %dMB or less",
			ErrDiskFull, (l.Size()-size+usage.Free*3/4)/1e6)
	}
	if t.piece.pos == 0 {
		l.raiseStart(first.offset)
		if err := l.dir.writeCheckpoints(logStartFile); err != nil {
			return trim{}, err
		}
	}
	defer l.notify()
	if len(l.list()) == 1 {
		_, err = l.rollExpired(s, l.end.Load())
	}
	if s.size.Load() != size && t.piece.pos > 0 { // an append has made the piece larger
		return trim{}, err
	}
	return t, err
}

// boundary is the start of a batch.
type boundary struct{ offset, pos int64 }

// firstRetained finds the first batch of s that neither DeleteBefore nor retention has deleted. ok is false if there is
// none, so that the whole segment can be deleted. The caller holds structure.
func (l *Log) firstRetained(s *segment, size int64, now time.Time) (first boundary, ok bool, err error) {
	f, err := s.file.acquire()
	if err != nil {
		return first, false, err
	}
	defer s.file.release()
	w := s.walk(f, size)
	defer w.done()
	cfg, excess := l.config(), int64(0)
	if cfg.RetentionBytes >= 0 {
		excess = l.Size() - cfg.RetentionBytes
	}
	b, ok, err := s.seek(w, l.start.Load())
	for ; ok && err == nil; b, err = w.step(b.next()) {
		ts := b.header.MaxTimestamp()
		expired := cfg.Retention >= 0 && ts != record.NoTimestamp && now.Sub(time.UnixMilli(ts)) > cfg.Retention
		first = boundary{b.header.BaseOffset(), b.pos}
		if !expired && b.next() > excess || b.header.NextOffset() > l.hw.Load() {
			return first, first.offset <= l.hw.Load(), nil
		}
		if err := w.verify(b); err != nil || b.next() >= size { // a corrupt timestamp must not delete a batch
			return first, false, err
		}
	}
	return first, false, err
}

// keepFrom replaces a sealed segment by its batches from offset on. The caller has the cleaner's turn.
func (l *Log) keepFrom(ctx context.Context, s sealedSegment, offset int64) error {
	out, err := l.copySegment(ctx, s, s.base, offset)
	if err != nil {
		return err
	}
	if err := l.replaceSegments([]sealedSegment{s}, offset, 0); err != nil {
		return errors.Join(err, out.abandon())
	}
	l.dir.logger.Info("removed deleted records from a segment, because the disk is nearly full", "log", l.id.String(), "bytes", s.size-out.size)
	return nil
}

// copySegment writes the batches of s from offset on as the .cleaned files of a segment at base.
func (l *Log) copySegment(ctx context.Context, s sealedSegment, base, offset int64) (*cleanedSegment, error) {
	d := l.dir
	out, err := newCleanedSegment(d.fs, l.path, base, compactionConfigOf(l.config()), nil)
	if err != nil {
		return nil, err
	}
	run := &compaction{fs: d.fs, dir: l.path, budget: d.cleaner.budget, checkEpoch: l.checkPlaceIn, report: l.reportIn}
	err = run.scan(ctx, s, func(b record.Batch) error {
		if b.NextOffset() <= offset {
			return nil
		}
		at := len(out.buf)
		out.buf = append(out.buf, b...)
		return out.add(ctx, at, run.budget)
	})
	if err == nil {
		err = out.finish(ctx, run.budget)
	}
	if err != nil {
		return nil, errors.Join(err, out.abandon())
	}
	return out, nil
}
