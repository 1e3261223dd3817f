package log

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/invariant"
	"github.com/chronik-stream/chronik/internal/base/trailer"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// A split moves the end of a sealed segment into a new one, and needs room only for that piece. The new files are written
// as in a compaction. Then a manifest, named after the new segment, commits the split. It holds the base offset of the old
// segment and the size at which that is truncated.
const (
	splitSuffix = ".split"
	// maxPieces bounds the segments that come out of one.
	maxPieces = 256
	// viewWait is how long a split waits for the responses that are being sent from its segment.
	viewWait = time.Second
)

// findPiece returns the first batch of s from which on at most piece bytes remain. The boundary's offset is where the batch
// before it ends. The result is zero if the last batch alone is larger.
func (s *segment) findPiece(size, piece int64) (cut boundary, _ error) {
	f, err := s.file.acquire()
	if err != nil {
		return cut, err
	}
	defer s.file.release()
	w := s.walk(f, size)
	defer w.done()
	from := s.base
	if s.indexesUsable() {
		if offset, pos, err := s.offsets.floor(size - piece - 1); err == nil && pos > 0 {
			from = offset
		}
	}
	b, ok, err := s.seek(w, from)
	for ; ok && err == nil; b, ok, err = w.after(b) {
		if b.next() >= size-piece && b.next() < size {
			return boundary{b.header.NextOffset(), b.next()}, w.verify(b)
		}
	}
	return cut, err
}

// split moves the batches of s from cut on into a new segment. The caller has the cleaner's turn.
func (l *Log) split(ctx context.Context, s sealedSegment, cut boundary) error {
	invariant.Check(cut.pos > 0 && cut.offset > s.base, "split of segment %d of %s at its start", s.base, l.id)
	s.from = cut.pos
	out, err := l.copySegment(ctx, s, cut.offset, cut.offset)
	if err != nil {
		return err
	}
	err = l.commitSplit(ctx, s, cut)
	if err != nil && vfs.Missing(l.dir.fs, segmentPath(l.path, cut.offset, splitSuffix)) {
		return errors.Join(err, out.abandon())
	}
	return err
}

func (l *Log) commitSplit(ctx context.Context, s sealedSegment, cut boundary) error {
	l.structure.Lock()
	defer l.structure.Unlock()
	if err := l.Failed(); err != nil {
		return err
	}
	l.mu.Lock()
	first, generation, closed := l.list()[0], l.generation, l.closed
	l.mu.Unlock()
	switch {
	case closed:
		return ErrClosed
	case len(l.holds) > 0 || first != s.segment || generation != s.generation:
		return errHeld
	}
	if err := l.dir.journal.forget(l, []*segment{first}); err != nil {
		return err
	}
	l.layout.Lock()
	defer l.layout.Unlock()
	for began := time.Now(); first.file.inUse(); { // a view would find its end cut off
		if deadline.Sleep(ctx, viewWait/100) != nil || time.Since(began) > viewWait {
			return errHeld
		}
	}
	fsys, name := l.dir.freeing, segmentPath(l.path, cut.offset, splitSuffix)
	err := fsys.SyncDir(l.path)
	if err == nil {
		err = vfs.WriteFileAtomic(fsys, name, trailer.Comment.Append(fmt.Appendf(nil, "%d %d\n", s.base, cut.pos)))
	}
	if err != nil {
		return l.dir.stateError(errors.Join(err, removeIfThere(fsys, name), fsys.SyncDir(l.path)))
	}
	head, err := l.splitIn(first, cut)
	if err != nil {
		return l.dir.fail(fmt.Errorf("split segment %d of %s: %w", s.base, l.id, err))
	}
	if err := head.cutIndexes(cut.offset); err != nil {
		head.distrustIndexes()
		return l.dir.stateError(err)
	}
	return l.dir.stateError(l.saveAborted())
}

// splitIn carries out a manifest that is on disk, and returns what is left of the old segment.
func (l *Log) splitIn(old *segment, cut boundary) (*segment, error) {
	if err := old.close(); err != nil {
		return nil, err
	}
	if err := finishSplit(l.dir.freeing, l.path, old.base, cut); err != nil {
		return nil, err
	}
	var parts []*segment
	for _, base := range []int64{old.base, cut.offset} {
		s, err := openSegment(l, base)
		if err != nil {
			return nil, err
		}
		s.sealed.Store(true)
		s.syncedSize = s.size.Load()
		s.syncedIndex = s.offsets.entries() + s.times.entries()
		s.aborted.add(old.aborted.from(base)...)
		parts = append(parts, s)
	}
	parts[0].aborted.cut(cut.offset)
	if err := parts[1].openBaseIndex(); err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.setSegmentsLocked(append(parts, l.list()[1:]...))
	return parts[0], nil
}

// cutIndexes drops the entries from end on. After a crash before that, the first use of the indexes rebuilds them.
func (s *segment) cutIndexes(end int64) error {
	if err := errors.Join(s.offsets.truncateTo(end), s.times.truncateTo(end)); err != nil {
		return err
	}
	s.checked = indexGood
	if err := s.resealIndexes(); err != nil {
		return err
	}
	return s.syncIndexes()
}

// finishSplit is idempotent, and removes the manifest last.
func finishSplit(fsys vfs.FS, dir string, old int64, cut boundary) error {
	if err := swapNames(fsys, dir, []int64{cut.offset}); err != nil {
		return err
	}
	for _, suffix := range []string{txnIndexSuffix, baseIndexSuffix} { // they describe the whole of the old segment
		if err := removeIfThere(fsys, segmentPath(dir, old, suffix)); err != nil {
			return err
		}
	}
	if err := fsys.SyncDir(dir); err != nil {
		return err
	}
	if _, err := fsys.Stat(segmentPath(dir, cut.offset, logSuffix)); err != nil { // never truncate the only copy
		return err
	}
	f, err := fsys.OpenFile(segmentPath(dir, old, logSuffix), os.O_RDWR)
	if err != nil {
		return err
	}
	err = f.Truncate(cut.pos)
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := fsys.Remove(segmentPath(dir, cut.offset, splitSuffix)); err != nil {
		return err
	}
	return fsys.SyncDir(dir)
}

// recoverSplit finishes the split whose manifest has the given name.
func recoverSplit(fsys vfs.FS, dir, name string) error {
	file, err := vfs.ReadFile(fsys, filepath.Join(dir, name), maxManifestBytes)
	if err != nil {
		return err
	}
	offset, named := parseBase(name, splitSuffix)
	content, summed, err := trailer.Comment.Verify(file)
	var old, pos int64
	if err == nil {
		_, err = fmt.Sscanf(string(content), "%d %d\n", &old, &pos)
	}
	if err != nil || !named || !summed {
		return fmt.Errorf("%w: split manifest %s", errStateFile, name)
	}
	return finishSplit(fsys, dir, old, boundary{offset, pos})
}
