package chunk

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"
	"weak"

	index "github.com/blevesearch/bleve_index_api"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// closeLimit is how long an index's goroutines get to exit.
const closeLimit = 30 * time.Second

// chunk is one index over [base, end). It is being built until state.Next reaches end, and is then complete. It is
// sealed once its files are final and their CRCs are known.
type chunk struct {
	set     *Set
	base    int64
	n       int
	mapping *mapping.Mapping // without learned fields
	config  mapping.Config

	otherLayout bool // only while Open runs, which discards such a chunk

	// gate is held while opening, closing, writing or moving the index, or changing the chunk's position in the list.
	// It is acquired after Set.writer and before Set.mu.
	gate    gate
	builder *mapping.Builder // guarded by gate; nil until there is something to build
	panics  int              // guarded by gate: how often Bleve's goroutines panicked on this chunk
	parked  bool             // guarded by gate: closed with everything on disk, so state matches its contents
	careful bool             // guarded by gate: Bleve failed to persist, so the next batch waits until it succeeds

	verified atomic.Bool // set under gate: its segments have been verified since it was sealed or the node started

	// The fields below are guarded by Set.mu.
	dir       string
	end       int64
	state     state
	files     map[string]fileSum // the files of a sealed chunk; nil for any other
	handle    *handle            // nil while closed
	old       *chunk             // a sealed chunk of the same range that serves searches until this one is sealed
	kept      *extent            // of the chunk that had this range before; nil if there was none. It is immutable
	refs      int                // of views and of work that reads the files
	dropped   bool               // no longer in the list
	removed   bool               // its directory is deleted with the last reference
	sealing   context.CancelFunc // ends the merge in progress; nil if there is none
	stale     bool               // to be rebuilt, although its results are correct
	usedAt    time.Time          // when it was last read or written
	writtenAt time.Time          // when it was last opened or used for writing
	retained  int64              // bytes that builder keeps
	seen      *decoded           // of the last view, if the chunk is being built

	viewed weak.Pointer[mapping.Mapping] // see mappingLocked
	sameAs *mapping.Mapping              // see servedByLocked

	pages     weak.Pointer[pages] // searches share it until the next garbage collection
	suspected bool                // a search has found a corrupt page, and a scrub is running
}

// outdatedLocked reports whether c would be different if it were built now.
func (c *chunk) outdatedLocked() bool {
	return c.servedByLocked(&c.state).String() != c.set.mapping.String() || c.decodedOtherwise(&c.state.extent)
}

// servedByLocked returns the topic's mapping if that would have built the same documents as c has in a state, and else
// the mapping of c. So mapping a new field leaves the chunks alone that have no value in it.
func (c *chunk) servedByLocked(st *state) *mapping.Mapping {
	now := c.set.mapping
	if c.sameAs != now && (c.mapping.String() == now.String() || !now.SameDocuments(c.mapping, st.Learned, st.Fields)) {
		return c.mapping
	}
	if c.sealedLocked() { // it gets no more values
		c.sameAs = now
	}
	return now
}

// decodedOtherwise reports whether the records in an extent of c would decode differently now.
func (c *chunk) decodedOtherwise(e *extent) bool {
	registry := c.set.opt.Schemas
	return registry != nil && c.config.Decodes() && e.Schemas.Stale(registry)
}

func (c *chunk) manifestLocked() *manifest {
	m := &manifest{
		identity: identity{
			Format: manifestFormat, TopicID: c.set.opt.TopicID, Base: c.base, End: c.end,
			Mapping: c.mapping.String(), Segments: ownLayout.Segments, Kept: c.kept,
		},
		Config: c.config, Bleve: bleveVersion(),
	}
	if c.files != nil {
		m.Kept = nil
		m.Sealed = &seal{State: c.state, Files: c.files}
		if served := c.servedByLocked(&c.state); served != c.mapping { // for other replicas and tiered storage, too
			m.Mapping, m.Config = served.String(), served.Config()
		}
	}
	return m
}

func (c *chunk) sealedLocked() bool   { return c.files != nil }
func (c *chunk) completeLocked() bool { return c.end != openEnd && c.state.Next >= c.end }

// create creates the chunk's directory. Open removes a directory that has no chunk.json yet.
func (c *chunk) create() error {
	c.set.mu.Lock()
	dir, m := c.dir, c.manifestLocked()
	c.set.mu.Unlock()
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return err
	}
	if err := m.write(dir); err != nil {
		return err
	}
	return vfs.OS{}.SyncDir(filepath.Dir(dir))
}

// rewrite replaces chunk.json after change, which is called with Set.mu held. If that fails nothing changed.
func (c *chunk) rewrite(change func()) error {
	s := c.set
	s.mu.Lock()
	end, files, st := c.end, c.files, c.state
	change()
	dir, m := c.dir, c.manifestLocked()
	s.mu.Unlock()
	err := m.write(dir)
	if err != nil {
		s.mu.Lock()
		c.end, c.files, c.state = end, files, st
		s.mu.Unlock()
	}
	return err
}

// writable returns the handle of a chunk that is being built, opening it if necessary. Afterward state matches the
// index's contents, which may be less than before if it was closed because of a failure.
func (c *chunk) writable(ctx context.Context) (*handle, error) {
	s := c.set
	s.mu.Lock()
	h, dir := c.handle, filepath.Join(c.dir, indexName)
	c.writtenAt = s.opt.Now()
	s.mu.Unlock()
	if h != nil && !h.readOnly {
		c.touch(h)
		return h, nil
	}
	if c.parked || h != nil {
		return c.unpark(false)
	}
	if !exists(filepath.Join(filepath.Dir(dir), manifestName)) { // the disk was full when the chunk was created
		if err := c.create(); err != nil {
			return nil, err
		}
	}
	found, err := checkIndex(ctx, &s.opt, dir)
	if err != nil {
		return nil, err
	}
	h, err = c.openAt(dir, found.state, false)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	if found.none {
		found.state = newState(max(c.base, c.state.Low))
	}
	c.state, c.handle = found.state, h
	s.mu.Unlock()
	c.dropBuilder()
	c.touch(h)
	return h, nil
}

// read returns a reader on whichever kind of handle the chunk has or needs. The reader is taken before the handle is
// added to the pool, which may close it at any time after that. If a handle that was found open has been closed, read
// opens a new one.
func (c *chunk) read(ctx context.Context) (index.IndexReader, error) {
	s := c.set
	s.mu.Lock()
	h := c.handle
	s.mu.Unlock()
	var r index.IndexReader
	err := errHandleClosed
	if h != nil {
		r, err = h.reader()
	}
	if err == errHandleClosed {
		h, r, err = c.reopen(ctx)
	}
	if err != nil {
		return nil, err
	}
	c.touch(h)
	return r, nil
}

// touch marks h as used in the pool, and closes the chunks that this evicts.
func (c *chunk) touch(h *handle) {
	now := c.set.opt.Now()
	c.set.mu.Lock()
	c.usedAt = now
	sealed := c.sealedLocked()
	c.set.mu.Unlock()
	for _, other := range c.set.opt.Pool.touch(c, sealed) {
		other.closeIdle()
	}
	c.set.mu.Lock()
	closed := c.handle != h
	c.set.mu.Unlock()
	if closed {
		c.set.opt.Pool.forget(c)
	}
}

// reopen opens the chunk if it is closed.
func (c *chunk) reopen(ctx context.Context) (h *handle, r index.IndexReader, err error) {
	if err := c.gate.enter(ctx); err != nil {
		return nil, nil, err
	}
	defer c.gate.leave()
	return c.reopenEntered(ctx)
}

// reopenEntered is like reopen, for a caller that holds the gate.
func (c *chunk) reopenEntered(ctx context.Context) (h *handle, r index.IndexReader, err error) {
	s := c.set
	s.mu.Lock()
	h, sealed := c.handle, c.sealedLocked()
	closed, gone, bad := s.closed, c.removed && c.refs == 0, c.dropped && !c.removed
	dir := c.dir
	s.mu.Unlock()
	switch {
	case closed, gone:
		return nil, nil, ErrClosed
	case bad:
		return nil, nil, damaged(dir, errors.New("quarantined"))
	case h != nil: // another goroutine has just opened it
		r, err = h.reader()
		if err != errHandleClosed {
			return h, r, err
		}
	}
	switch {
	case sealed:
		h, err = c.openSealed(ctx)
	case c.parked:
		h, err = c.unpark(true)
	default:
		h, err = c.writable(ctx)
	}
	if isDamaged(err) {
		c.quarantine("open", err)
	}
	if err == nil {
		r, err = h.reader()
	}
	return h, r, err
}

// openSealed opens the index read-only. It must be unchanged since it was sealed, or it is corrupt. Unless it has been
// verified, that takes reading all of it (1.8 GB/s).
func (c *chunk) openSealed(ctx context.Context) (*handle, error) {
	s := c.set
	s.mu.Lock()
	dir, files, want := filepath.Join(c.dir, indexName), c.files, c.state
	s.mu.Unlock()
	if err := checkSealed(ctx, dir, files, c.verified.Load()); err != nil {
		return nil, damaged(dir, err)
	}
	c.verified.Store(true)
	h, err := c.openAt(dir, want, true)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	c.handle = h
	s.mu.Unlock()
	return h, nil
}

// closeHandle closes the index, even if it has readers. The caller holds the gate.
func (c *chunk) closeHandle() error {
	c.set.mu.Lock()
	h := c.handle
	c.handle = nil
	c.set.mu.Unlock()
	c.set.opt.Pool.forget(c) // after that, see touch
	if h == nil {
		return nil
	}
	err := h.close(closeLimit)
	c.set.abandon(err)
	return err
}

// apply commits batch together with st, and makes st the state. The caller holds the gate.
func (c *chunk) apply(ctx context.Context, h *handle, batch *index.Batch, st state, durable bool) error {
	batch.SetInternal(checkpointKey, st.encode())
	c.set.mu.Lock()
	changed := max(st.Docs-c.state.Docs, c.state.Docs-st.Docs) // all new documents are one operation of the batch
	c.set.mu.Unlock()
	err := h.apply(ctx, batch, changed, durable, c.set.opt.BatchTimeout)
	if err == nil {
		c.set.mu.Lock()
		c.state = st
		c.set.mu.Unlock()
		return nil
	}
	if ctx.Err() == nil || !errors.Is(err, ctx.Err()) {
		h.fail(err) // the index's contents are unknown, and must be read again
	} else {
		c.set.mu.Lock()
		c.state = st // applied, but not known to be on disk
		c.set.mu.Unlock()
	}
	return fmt.Errorf("batch of chunk %s: %w", nameOf(c.base, c.n), err)
}

// flush makes the applied batches durable.
func (c *chunk) flush(ctx context.Context, h *handle) error {
	c.set.mu.Lock()
	st := c.state
	c.set.mu.Unlock()
	return c.apply(ctx, h, index.NewBatch(), st, true)
}

// deleteBatch is how many deletions are committed together.
const deleteBatch = 5000

// deleteIDs durably deletes documents, which h must have. also makes each batch's other state changes, and the last batch
// commits all of them.
func (c *chunk) deleteIDs(ctx context.Context, h *handle, ids []int64, also func(st *state, gone int64, last bool)) error {
	for {
		part := ids[:min(len(ids), deleteBatch)]
		ids = ids[len(part):]
		c.set.mu.Lock()
		st := c.state.clone()
		c.set.mu.Unlock()
		batch := index.NewBatch()
		for _, id := range part {
			batch.Delete(segment.ID(id))
		}
		st.Docs -= int64(len(part))
		if len(part) > 0 && st.DeletedSince == 0 {
			st.DeletedSince = c.set.opt.Now().UnixMilli()
		}
		also(&st, int64(len(part)), len(ids) == 0)
		if err := c.apply(ctx, h, batch, st, len(ids) == 0); err != nil {
			return err
		}
		if len(ids) == 0 {
			return nil
		}
	}
}

// idsBetween lists the ids in [from, end) that have a document.
func (h *handle) idsBetween(from, end int64) (ids []int64, err error) {
	r, err := h.reader()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return idsOf(r, from, end)
}

func idsOf(r index.IndexReader, from, end int64) (ids []int64, err error) {
	err = guarded(func() error {
		snapshot, err := segment.Of(r)
		if err == nil {
			ids = snapshot.IDs(from, end)
		}
		return err
	})
	return ids, err
}
