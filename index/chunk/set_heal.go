package chunk

import (
	"errors"
	"io/fs"
	"os"

	"github.com/blevesearch/bleve/v2/index/scorch"
)

// maxPanics is the number of panics in Bleve's goroutines after which a chunk is rebuilt, even if its files pass
// verification.
const maxPanics = 3

// failedAsync is called by scorch when persisting, merging or introducing fails. Its loops retry without pausing, so
// the index must be closed, but not on this goroutine, because closing waits for those loops.
func (c *chunk) failedAsync(h *handle, cause error) {
	s := c.set
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return
	}
	s.stats.AsyncErrors++
	s.tasks.Go(func() { c.heal(h, cause) })
}

// heal closes a failed index and, if its files are intact, reopens it at its last durable state. So a full disk costs a
// few batches, not the chunk.
func (c *chunk) heal(h *handle, cause error) {
	s := c.set
	if c.gate.enter(s.life) != nil {
		return // Close closes it
	}
	defer c.gate.leave()
	s.mu.Lock()
	current, sealed := c.handle == h && !c.dropped, c.sealedLocked()
	s.mu.Unlock()
	if !current {
		return
	}
	s.opt.Logger.Warn("index failed", "dir", h.dir, "err", cause)
	c.careful = true
	if errors.Is(cause, scorch.ErrAsyncPanic) || errors.Is(cause, errStuck) {
		c.panics++
	}
	err := c.closeHandle()
	if c.panics >= maxPanics || errors.Is(err, errStuck) { // a stuck index still holds its file lock
		c.quarantine("panic", cause)
		return
	}
	if sealed {
		return // the next reader opens it
	}
	if _, err := c.writable(s.life); isDamaged(err) {
		c.quarantine("async", err)
	} else if err != nil {
		s.opt.Logger.Warn("index stays closed", "dir", h.dir, "err", err)
	}
}

// quarantine replaces c with an empty chunk, which is then filled from the log. The new chunk is written before the old
// one is renamed, so after a crash in between, c and its corruption are found again. The caller holds the gate.
func (c *chunk) quarantine(how string, cause error) {
	s := c.set
	s.mu.Lock()
	place, end, dir, gone := s.placeLocked(c), c.end, c.dir, c.dropped
	s.mu.Unlock()
	if gone || place == nil {
		return
	}
	s.opt.Logger.Error("chunk of the index quarantined", "dir", dir, "how", how, "err", cause)
	s.abandon(c.closeHandle())
	var err error
	if place == c {
		fresh := s.newChunk(c.base, end)
		fresh.old = c.old
		err = fresh.create()
		s.replace(c, fresh)
		s.opt.AtStep("quarantine: empty one made")
	}
	if err == nil {
		dir, err = s.moveToQuarantine(dir)
	}
	s.mu.Lock()
	if place != c {
		place.old = nil
	}
	c.dropped, c.dir = true, dir
	s.stats.Quarantined[how]++
	s.mu.Unlock()
	if err != nil {
		s.opt.Logger.Error("quarantine", "dir", dir, "err", err)
	}
}

// placeLocked returns the chunk in the list whose range c serves: c itself, or the chunk that will replace it.
func (s *Set) placeLocked(c *chunk) *chunk {
	for _, r := range s.row {
		if r == c || r.old == c {
			return r
		}
	}
	return nil
}

// drop removes a chunk from the set. It may be called again after an error. It takes no context: once c has left the
// list, nothing else would close its index, and the next Open would find the index locked.
func (s *Set) drop(c *chunk) error {
	s.mu.Lock()
	if c.sealing != nil {
		c.sealing()
	}
	s.mu.Unlock()
	c.gate <- struct{}{}
	defer c.gate.leave()
	return s.discard(c)
}

// discard is like drop, for a caller that holds the gate. Afterward Open will not find c. Views that have it can still
// read it, and its files are deleted with the last of them.
func (s *Set) discard(c *chunk) error {
	err := c.closeHandle()
	s.mu.Lock()
	dir, again := c.dir, c.removed
	s.mu.Unlock()
	if again {
		return err
	}
	dir, moveErr := moveAside(dir, removedPrefix)
	if errors.Is(moveErr, fs.ErrNotExist) {
		moveErr = nil
	}
	s.opt.AtStep("drop: renamed")
	s.mu.Lock()
	defer s.mu.Unlock()
	if moveErr == nil {
		c.dir, c.dropped, c.removed = dir, true, true
		s.stats.Removed++
		s.removeUnusedLocked(c)
	}
	return errors.Join(err, moveErr)
}

// removeUnusedLocked removes the files of a chunk that was dropped and has no references.
func (s *Set) removeUnusedLocked(c *chunk) {
	if !c.removed || c.refs > 0 || s.closed {
		return // after Close, the next Open removes it
	}
	h, dir := c.handle, c.dir
	c.handle = nil
	s.tasks.Go(func() {
		s.opt.Pool.forget(c)
		if h != nil {
			s.abandon(h.close(closeLimit))
		}
		if err := os.RemoveAll(dir); err != nil {
			s.opt.Logger.Warn("remove chunk of the index", "dir", dir, "err", err)
		}
	})
}
