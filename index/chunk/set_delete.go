package chunk

import (
	"context"
	"errors"
	"os"
	"slices"
)

// TruncateTo durably removes everything from offset on, after an unclean election has truncated the log there. After an
// error or a crash, call it again while Next is above the end of the log.
func (s *Set) TruncateTo(ctx context.Context, offset int64) error {
	if err := s.begin(ctx); err != nil {
		return err
	}
	defer s.writer.leave()
	if offset >= s.Next() {
		return nil
	}
	if row := s.chunks(false); offset <= row[0].base {
		return s.restart(offset)
	}
	for {
		row := s.chunks(false)
		last := row[len(row)-1]
		if last.base < offset {
			return s.cut(ctx, last, offset)
		}
		if err := s.dropWithOld(last); err != nil {
			return err
		}
		s.replace(last)
	}
}

// restart leaves only an empty chunk at offset. Each chunk is removed from the disk before it leaves the list, so that
// truncated records cannot come back at the next start.
func (s *Set) restart(offset int64) error {
	fresh := s.newChunk(offset, openEnd)
	if err := fresh.create(); err != nil {
		return errors.Join(err, removeAll(fresh))
	}
	s.opt.AtStep("restart: fresh made")
	for {
		row := s.chunks(false)
		last := row[len(row)-1]
		if err := s.dropWithOld(last); err != nil {
			return errors.Join(err, removeAll(fresh))
		}
		if len(row) > 1 {
			s.replace(last)
		} else if s.replace(last, fresh) {
			return nil
		}
	}
}

func (s *Set) dropWithOld(c *chunk) error {
	s.mu.Lock()
	old := c.old
	s.mu.Unlock()
	err := s.drop(c)
	if old != nil {
		err = errors.Join(err, s.drop(old))
	}
	return err
}

// cut truncates the last chunk at offset. It records that in chunk.json first, so that Open can finish the job.
func (s *Set) cut(ctx context.Context, c *chunk, offset int64) error {
	c, err := s.keepOld(c)
	if err != nil {
		return err
	}
	s.mu.Lock()
	inside := offset < c.end
	s.mu.Unlock()
	if inside {
		if err := s.modify(ctx, c, offset, func(h *handle) error { return c.trim(ctx, h) }); err != nil {
			return err
		}
	}
	s.opt.AtStep("truncate: cut")
	return s.append(offset, openEnd)
}

// keepOld abandons building c if an old chunk still serves its range.
func (s *Set) keepOld(c *chunk) (*chunk, error) {
	s.mu.Lock()
	old := c.old
	s.mu.Unlock()
	if old == nil {
		return c, nil
	}
	s.replace(c, old)
	s.mu.Lock()
	old.stale = true
	s.mu.Unlock()
	return old, s.drop(c)
}

// modify writes to a chunk after recording in chunk.json that it is unsealed and ends at end. A chunk that was sealed
// is sealed again; if that fails, Seal retries later.
func (s *Set) modify(ctx context.Context, c *chunk, end int64, write func(h *handle) error) error {
	s.mu.Lock()
	if c.sealing != nil {
		c.sealing()
	}
	s.mu.Unlock()
	if err := c.gate.enter(ctx); err != nil {
		return err
	}
	defer c.gate.leave()
	s.mu.Lock()
	known, sealed, same := c.files, c.sealedLocked(), c.end == end
	s.mu.Unlock()
	if sealed || !same {
		if err := c.rewrite(func() { c.end, c.files = end, nil }); err != nil {
			return err
		}
	}
	s.opt.AtStep("write: unsealed")
	if sealed {
		if err := c.closeHandle(); err != nil {
			return err
		}
	}
	h, err := c.writable(ctx)
	if err == nil {
		err = write(h)
	}
	s.mu.Lock()
	reseal := sealed && c.completeLocked() && !c.dropped
	s.mu.Unlock()
	s.opt.AtStep("write: done")
	if err == nil && reseal {
		err = c.seal(ctx, known)
	}
	if isDamaged(err) {
		c.quarantine("write", err)
		return nil // the documents to delete are gone
	}
	return err
}

func (s *Set) trimAll(ctx context.Context) error {
	for _, c := range s.chunks(false) {
		s.mu.Lock()
		next, end := c.state.Next, c.end
		s.mu.Unlock()
		if next <= end {
			continue
		}
		if err := s.modify(ctx, c, end, func(h *handle) error { return c.trim(ctx, h) }); err != nil {
			return err
		}
	}
	return nil
}

// trim deletes a chunk's documents from its end offset on. If there are many, it rebuilds the chunk instead. The caller
// holds the gate.
func (c *chunk) trim(ctx context.Context, h *handle) error {
	s := c.set
	s.mu.Lock()
	next, end := c.state.Next, c.end
	s.mu.Unlock()
	if next <= end {
		return nil
	}
	ids, err := h.idsBetween(end, openEnd)
	if err != nil {
		return err
	}
	if int64(len(ids)) > s.opt.TrimDocs {
		fresh := s.newChunk(c.base, end)
		if err := fresh.create(); err != nil {
			return errors.Join(err, removeAll(fresh))
		}
		s.replace(c, fresh)
		return s.discard(c)
	}
	return c.deleteIDs(ctx, h, ids, func(st *state, _ int64, last bool) {
		if last {
			st.cut(end)
		}
	})
}

// DeleteBefore deletes everything below offset, the new log start offset. Chunks that end by then are removed entirely.
// In a chunk that spans the offset, documents are deleted without reclaiming their space. After a crash, call it again
// with the log start offset.
func (s *Set) DeleteBefore(ctx context.Context, offset int64) error {
	if err := s.begin(ctx); err != nil {
		return err
	}
	defer s.writer.leave()
	if offset <= s.Start() {
		return nil
	}
	if offset >= s.Next() {
		return s.restart(offset)
	}
	for {
		c := s.chunks(false)[0]
		s.mu.Lock()
		whole := c.end <= offset
		s.mu.Unlock()
		if !whole {
			return s.deletePart(ctx, c, offset)
		}
		if err := s.dropWithOld(c); err != nil {
			return err
		}
		s.replace(c)
	}
}

// deletePart deletes the documents below offset from c, the first chunk.
func (s *Set) deletePart(ctx context.Context, c *chunk, offset int64) error {
	if c.base >= offset {
		return nil
	}
	c, err := s.keepOld(c)
	if err != nil {
		return err
	}
	s.mu.Lock()
	next, end, low := c.state.Next, c.end, c.state.Low
	s.mu.Unlock()
	if next <= offset { // it is a gap that has not been filled up to offset
		fresh := s.newChunk(offset, end)
		if err := fresh.create(); err != nil {
			return errors.Join(err, removeAll(fresh))
		}
		s.replace(c, fresh)
		return s.drop(c)
	}
	return s.modify(ctx, c, end, func(h *handle) error {
		ids, err := h.idsBetween(low, offset)
		if err != nil {
			return err
		}
		return c.deleteIDs(ctx, h, ids, func(st *state, _ int64, last bool) {
			if last {
				st.Low = offset
			}
		})
	})
}

// Retain deletes the documents in r that are not among offsets, which lists in ascending order the records that
// compaction has kept.
func (s *Set) Retain(ctx context.Context, r Range, offsets []int64) error {
	if err := s.begin(ctx); err != nil {
		return err
	}
	defer s.writer.leave()
	var errs error
	for _, c := range s.chunks(true) {
		s.mu.Lock()
		within := Range{max(c.base, r.From), min(c.state.Next, c.end, r.End)}
		s.mu.Unlock()
		if within.From < within.End {
			errs = errors.Join(errs, s.retainIn(ctx, c, within, offsets))
		}
	}
	return errs
}

func (s *Set) retainIn(ctx context.Context, c *chunk, within Range, offsets []int64) error {
	r, err := c.read(ctx)
	if isDamaged(err) {
		return nil // it is quarantined, and will be rebuilt without them
	}
	if err != nil {
		return err
	}
	isLeft := func(offset int64) bool {
		_, left := slices.BinarySearch(offsets, offset)
		return left
	}
	ids, err := idsOf(r, within.From, within.End)
	ids = slices.DeleteFunc(ids, isLeft)
	if closeErr := r.Close(); err != nil || len(ids) == 0 { // opening for writing costs more than this check
		return errors.Join(err, closeErr)
	}
	s.mu.Lock()
	end := c.end
	s.mu.Unlock()
	return s.modify(ctx, c, end, func(h *handle) error {
		ids, err := h.idsBetween(within.From, within.End) // the index may have rolled back since
		if err != nil {
			return err
		}
		return c.deleteIDs(ctx, h, slices.DeleteFunc(ids, isLeft), func(st *state, gone int64, _ bool) { st.Deleted += gone })
	})
}

// Rebuild schedules the chunks that overlap r for reindexing, so their ranges appear in Pending. The old chunks serve
// searches until they are replaced. A chunk that is still being built therefore ends here, is sealed first, and then
// appears in Stale. Any part of r before Start is added to the index.
func (s *Set) Rebuild(ctx context.Context, r Range) error {
	if err := s.begin(ctx); err != nil {
		return err
	}
	defer s.writer.leave()
	for _, c := range s.chunks(false) {
		if err := s.rebuild(ctx, c, r); err != nil {
			return err
		}
	}
	first := s.chunks(false)[0]
	if r.From >= first.base {
		return nil
	}
	before := s.newChunk(r.From, first.base)
	if err := before.create(); err != nil {
		return errors.Join(err, removeAll(before))
	}
	s.replace(first, before, first)
	return nil
}

func (s *Set) rebuild(ctx context.Context, c *chunk, r Range) error {
	if err := c.gate.enter(ctx); err != nil {
		return err
	}
	defer c.gate.leave()
	s.mu.Lock()
	low, end, sealed := max(c.base, c.state.Low), c.end, c.sealedLocked()
	begun := c.old != nil || c.state.Next == c.base || c.dropped
	if begun || r.From >= end || r.End <= c.base {
		s.mu.Unlock()
		return nil
	}
	c.stale = true
	s.mu.Unlock()
	switch {
	case !sealed && end == openEnd:
		return s.roll(c)
	case !sealed:
		return nil
	}
	fresh := s.newChunk(c.base, end)
	fresh.old, fresh.state = c, newState(low) // the log has no records below low
	if err := fresh.create(); err != nil {
		return errors.Join(err, removeAll(fresh))
	}
	s.replace(c, fresh)
	s.opt.AtStep("rebuild: made")
	return nil
}

// RemoveAll closes the Set and removes its directory.
func (s *Set) RemoveAll(ctx context.Context) error {
	return errors.Join(s.Close(ctx), os.RemoveAll(s.opt.Dir))
}
