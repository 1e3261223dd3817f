package chunk

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/chronik-stream/chronik/internal/base/budget"
)

// Seal finalizes the chunks that are complete or were ended by SetConfig, one at a time. A sealed chunk has one segment
// and known CRCs, and is opened read-only. Sealing merges a whole chunk, so it takes seconds of CPU. Indexing continues
// concurrently.
func (s *Set) Seal(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.life, cancel)()
	// Index ends a chunk with an old mapping too, but the next batch may be a long way off, and the rebuild would wait for it.
	_, errs := s.endLast(ctx, (*chunk).retired)
	for _, c := range s.chunks(false) {
		if ctx.Err() != nil {
			return errors.Join(errs, ctx.Err())
		}
		errs = errors.Join(errs, c.sealIfComplete(ctx))
	}
	return errs
}

// Unsealed returns the number of chunks that Seal would seal.
func (s *Set) Unsealed() (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.row {
		if c.completeLocked() && !c.sealedLocked() || c.retiredLocked() && c.state.Next > c.base {
			n++
		}
	}
	return n
}

// endLast ends the last chunk at its current offset, if that is due.
func (s *Set) endLast(ctx context.Context, due func(*chunk) bool) (ended bool, err error) {
	s.mu.Lock()
	c := s.row[len(s.row)-1]
	s.mu.Unlock()
	if !due(c) {
		return false, nil
	}
	if err := s.begin(ctx); err != nil {
		return false, err
	}
	defer s.writer.leave()
	if err := c.gate.enter(ctx); err != nil {
		return false, err
	}
	defer c.gate.leave()
	if !due(c) { // a batch was faster
		return false, nil
	}
	err = s.roll(c)
	return err == nil, err
}

func (c *chunk) sealIfComplete(ctx context.Context) error {
	s, began := c.set, c.set.opt.Now()
	if err := c.gate.enter(ctx); err != nil {
		return err
	}
	defer c.gate.leave()
	merging, cancel := context.WithCancel(ctx)
	defer cancel()
	s.mu.Lock()
	due := c.completeLocked() && !c.sealedLocked() && !c.dropped
	c.sealing = cancel
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		c.sealing = nil
		s.mu.Unlock()
	}()
	if !due {
		return nil
	}
	err := c.seal(merging, nil)
	if err != nil && merging.Err() != nil && ctx.Err() == nil {
		return nil // it yields to a call that drops the chunk or deletes from it
	}
	if isDamaged(err) {
		c.quarantine("seal", err)
	}
	s.count(func(st *Stats) {
		st.SealTime += s.opt.Now().Sub(began)
		st.Seals++
		if err != nil && !errors.Is(err, budget.ErrDiskReserve) {
			st.SealErrors++
		}
	})
	if err != nil {
		return fmt.Errorf("seal chunk %s: %w", nameOf(c.base, c.n), err)
	}
	return nil
}

// seal merges and seals the chunk. Until chunk.json is updated, the chunk is merged but otherwise unchanged. The caller
// holds the gate. known lists the files of an earlier seal, which need not be read again because segments are
// immutable.
func (c *chunk) seal(ctx context.Context, known map[string]fileSum) error {
	h, err := c.writable(ctx)
	if err != nil {
		return err
	}
	c.set.mu.Lock()
	next, end := c.state.Next, c.end
	c.set.mu.Unlock()
	if next != end { // the index rolled back after a failure, or a truncation is unfinished
		return fmt.Errorf("it is at %d, and ends at %d", next, end)
	}
	for tries := 0; ; tries++ {
		if err := c.flush(ctx, h); err != nil {
			return err
		}
		found, err := h.content()
		if err != nil {
			return err
		}
		if len(found.segments)+found.memory <= 1 {
			break
		}
		if tries == 3 {
			return fmt.Errorf("%d segments are left after merging", len(found.segments)+found.memory)
		}
		if err := c.set.opt.Pool.roomToMerge(h, found.segments); err != nil {
			return err
		}
		if err := h.merge(ctx, c.set.opt.SealTimeout); err != nil {
			return err
		}
	}
	if err := c.flush(ctx, h); err != nil { // Bleve may have just merged on its own, which leaves an older segment list on disk
		return err
	}
	c.set.opt.AtStep("seal: merged")
	return c.finish(ctx, known)
}

// finish closes the index, reads its files from disk, and seals them. The caller holds the gate.
func (c *chunk) finish(ctx context.Context, known map[string]fileSum) error {
	s := c.set
	if err := c.closeHandle(); err != nil {
		return err
	}
	s.mu.Lock()
	dir, want := filepath.Join(c.dir, indexName), c.state
	s.mu.Unlock()
	if _, err := checkBolt(dir); err != nil {
		return damaged(dir, err)
	}
	h, err := openHandle(&s.opt, dir, true, c.failedAsync)
	if err != nil {
		return err
	}
	found, err := h.content()
	if err == nil && (found.none || found.state.Checkpoint != want.Checkpoint || found.state.Docs != want.Docs) {
		err = fmt.Errorf("at %d, not at %d", found.state.Next, want.Next)
	}
	var files map[string]fileSum
	if err == nil {
		err = removeStrays(dir, found.segments)
	}
	if err == nil {
		files, err = sumFiles(ctx, dir, known, nil)
	}
	if err != nil {
		s.abandon(h.close(closeLimit))
		return damaged(dir, err)
	}
	s.opt.AtStep("seal: closed")
	if err := c.rewrite(func() { c.files, c.state = files, found.state }); err != nil {
		s.abandon(h.close(closeLimit))
		return err
	}
	s.mu.Lock()
	old := c.old
	c.handle, c.old = h, nil
	s.mu.Unlock()
	c.dropBuilder()
	c.verified.Store(true)
	c.updatePages()
	c.touch(h)
	if old != nil {
		s.opt.AtStep("replace: sealed")
		return s.drop(old)
	}
	return nil
}

// removeStrays removes the segments that were merged into others.
func removeStrays(dir string, segments []string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if filepath.Ext(e.Name()) == segmentSuffix && !slices.Contains(segments, e.Name()) {
			err = errors.Join(err, os.Remove(filepath.Join(dir, e.Name())))
		}
	}
	return err
}
