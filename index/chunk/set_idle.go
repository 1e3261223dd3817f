package chunk

import (
	"path/filepath"
	"time"
)

// A chunk that is open for writing costs three of Bleve's goroutines, two of them with a thread each. An idle partition
// should cost none of that, so its last chunk is parked: flushed and closed, with its state still in memory. A search
// opens it read-only, which needs no write to the disk; the next batch opens it for writing again.
const (
	parkAfter = 10 * time.Second
	// A large read-only chunk stays open longer, because closing it drops its search caches.
	largeDocs      = 10_000
	parkLargeAfter = 5 * time.Minute
)

// CloseIdle closes the unsealed chunks that have not been used for a while, and reports whether there were any.
func (s *Set) CloseIdle(now time.Time) (found bool) {
	var idle []*chunk
	s.mu.Lock()
	for _, c := range s.row {
		if c.handle == nil || c.sealedLocked() {
			continue
		}
		since, limit := c.usedAt, parkAfter
		if c.handle.readOnly && c.state.Docs >= largeDocs {
			limit = parkLargeAfter
		} else if c.state.Docs >= largeDocs { // searches must not keep it from being merged
			since = c.writtenAt
		}
		if now.Sub(since) >= limit {
			idle = append(idle, c)
		}
	}
	s.mu.Unlock()
	for _, c := range idle {
		if c.gate.tryEnter() {
			c.mergeIdle()
			c.park()
			c.gate.leave()
		}
	}
	return len(idle) > 0
}

// closeIdle closes a chunk that is not in use. Its readers are unaffected. It skips a chunk whose gate is held, which is
// about to be used or closed. It needs the gate, or the next open could find the index locked.
func (c *chunk) closeIdle() {
	if c.gate.tryEnter() {
		defer c.gate.leave()
		c.park()
	}
}

// mergeIdle merges all segments of a large chunk that is about to be parked, because Bleve's own merges end then, and each
// segment repeats the common terms. It waits until a third of the bytes are outside the largest segment, so that a document is
// merged at most three times on average. A failure only leaves the chunk larger. The caller holds the gate.
func (c *chunk) mergeIdle() {
	s := c.set
	s.mu.Lock()
	h, docs := c.handle, c.state.Docs
	s.mu.Unlock()
	if h == nil || h.readOnly || docs < largeDocs || c.flush(s.life, h) != nil {
		return
	}
	found, err := h.content()
	var all, largest int64
	for _, name := range found.segments {
		size := fileSize(filepath.Join(h.dir, name))
		all, largest = all+size, max(largest, size)
	}
	if err != nil || 3*largest >= 2*all || s.opt.Pool.roomToMerge(h, found.segments) != nil {
		return
	}
	if h.merge(s.life, s.opt.SealTimeout) == nil {
		_ = c.flush(s.life, h) // so that root.bolt no longer names the old segments
	}
}

// park closes the index without losing a document. The caller holds the gate.
func (c *chunk) park() {
	s := c.set
	if c.write(s.life) != nil {
		return // heal or Close closes it
	}
	s.mu.Lock()
	h, sealed, docs := c.handle, c.sealedLocked(), c.state.Docs
	c.seen = nil
	s.mu.Unlock()
	if h == nil {
		return
	}
	c.parked = c.closeHandle() == nil && !sealed
	c.dropBuilder()
	if c.parked && !h.readOnly && docs >= largeDocs {
		_ = s.removeMerged(h.dir) // or the next time
	}
}

// removeMerged removes the segments of a closed index that were merged into others, which Bleve would do only with its next
// write. root.bolt may still name them in its older snapshots. The caller holds the chunk's gate.
func (s *Set) removeMerged(dir string) error {
	if _, err := checkBolt(dir); err != nil {
		return err
	}
	h, err := openHandle(&s.opt, dir, true, func(*handle, error) {})
	if err != nil {
		return err
	}
	defer func() { s.abandon(h.close(closeLimit)) }()
	found, err := h.newestContent()
	if err != nil {
		return err
	}
	return removeStrays(dir, found.segments)
}

// unpark opens a parked chunk. This process has checked or written its segments, so they are not read again. The
// caller holds the gate.
func (c *chunk) unpark(readOnly bool) (*handle, error) {
	if err := c.closeHandle(); err != nil { // it may be open read-only
		return nil, err
	}
	s := c.set
	s.mu.Lock()
	dir, want := filepath.Join(c.dir, indexName), c.state
	s.mu.Unlock()
	if _, err := checkBolt(dir); err != nil {
		return nil, damaged(dir, err)
	}
	h, err := c.openAt(dir, want, readOnly)
	if err != nil {
		return nil, err
	}
	c.parked = readOnly
	s.mu.Lock()
	c.handle = h
	s.mu.Unlock()
	c.touch(h)
	return h, nil
}
