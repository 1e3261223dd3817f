package chunk

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/blevesearch/bleve/v2/index/scorch"
	"github.com/blevesearch/bleve/v2/index/scorch/mergeplan"
	index "github.com/blevesearch/bleve_index_api"
	segmentapi "github.com/blevesearch/scorch_segment_api/v2"

	"github.com/chronik-stream/chronik/index/segment/writer"
	"github.com/chronik-stream/chronik/internal/base/lowprio"
)

// DamagedError means that an index is corrupt. The only remedy is to rebuild it.
type DamagedError struct {
	Dir string
	Err error
}

func (e *DamagedError) Error() string { return fmt.Sprintf("index %s is damaged: %v", e.Dir, e.Err) }
func (e *DamagedError) Unwrap() error { return e.Err }

// damaged wraps err in a *DamagedError, unless it indicates a problem with the machine. Bleve does not wrap all errors;
// checkIndex distinguishes the ones that it hides.
func damaged(dir string, err error) error {
	for _, machine := range []error{
		syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.ENOSPC, syscall.EDQUOT, syscall.EROFS,
		syscall.EACCES, syscall.EPERM, context.Canceled, context.DeadlineExceeded,
	} {
		if errors.Is(err, machine) {
			return fmt.Errorf("index %s: %w", dir, err)
		}
	}
	return &DamagedError{dir, err}
}

func isDamaged(err error) bool {
	var d *DamagedError
	return errors.As(err, &d)
}

// errStuck means that a call into Bleve did not return in time. Its goroutine may leak.
var errStuck = errors.New("bleve does not answer")

// errHandleClosed is returned to readers of a handle that was closed concurrently. They retry with the next handle.
var errHandleClosed = errors.New("handle is closed")

// handle is one open index. Its readers are snapshots and can outlive it. Their mappings stay valid until they are
// closed, even if the handle is closed or the files are deleted.
type handle struct {
	scorch   *scorch.Scorch
	dir      string
	readOnly bool

	failed    sync.Once
	failure   error
	dead      chan struct{}        // closed when the index fails
	onFailure func(*handle, error) // called once, on a goroutine of scorch, so it must not wait for the handle

	unpersisted atomic.Int64 // batches that have not reached the disk
	unwritten   atomic.Int64 // documents in them

	merges mergeDelay
	writes writePause

	mu     sync.Mutex // guards closed, because a closed scorch returns a typed nil reader
	closed bool
}

// handles finds the handle for an error from a scorch goroutine. Bleve looks up callbacks by name, in a map that init
// must fill, and passes them the path.
var handles sync.Map // dir or *scorch.Scorch -> *handle

const callbackName = "chronik/index/chunk"

func init() {
	scorch.RegistryAsyncErrorCallbacks[callbackName] = func(err error, path string) {
		if h, ok := handles.Load(path); ok {
			h.(*handle).fail(err)
		}
	}
	// These events fire on the goroutines that write batches, segments and merged segments, before they start.
	scorch.RegistryEventCallbacks[callbackName] = func(e scorch.Event) bool {
		switch e.Kind {
		case scorch.EventKindBatchIntroductionStart, scorch.EventKindPurgerCheck, scorch.EventKindPreMergeCheck:
			lowprio.Enter()
		}
		if h, ok := handles.Load(e.Scorch); ok {
			switch e.Kind {
			case scorch.EventKindPreMergeCheck:
				h.(*handle).merges.wait()
			case scorch.EventKindPersisterProgress:
				h.(*handle).writes.wait()
			}
		}
		return true
	}
}

// fail marks the index to be closed. It is called often, because a persister or merger that hits an error retries
// immediately and forever.
func (h *handle) fail(err error) {
	h.failed.Do(func() {
		h.failure = err
		close(h.dead)
		h.onFailure(h, err)
	})
}

// maxMergedDocs limits the merges of a chunk that is being built. Sealing merges all segments in any case, so larger ones
// would only rewrite the documents once more. Bleve leaves a segment alone once it has half as many.
const maxMergedDocs = 120_000

// openHandle opens the index in dir. Corruption shows up as a panic, a fault in mapped memory or an error, and each is
// returned as a *DamagedError. After a panic, this process keeps holding bbolt's file lock, so the directory cannot be
// reopened until the next start.
func openHandle(o *Options, dir string, readOnly bool, onFailure func(*handle, error)) (h *handle, err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panic: %v", r)
		}
		if err != nil {
			handles.Delete(dir)
			h, err = nil, damaged(dir, err)
		}
	}()
	config := map[string]any{
		"path": dir, "unsafe_batch": true, "bolt_timeout": "2s", "asyncErrorCallbackName": callbackName, "eventCallbackName": callbackName,
		"forceSegmentType": writer.Plugin{}.Type(), "forceSegmentVersion": int(writer.Plugin{}.Version()),
		"segmentConfig":          map[string]any{writer.AdmitKey: writer.Admit(o.Pool.admitMerge)},
		"scorchMergePlanOptions": map[string]any{"MaxSegmentSize": maxMergedDocs},
		"scorchPersisterOptions": map[string]any{"PersisterNapTimeMSec": 0, "PersisterNapUnderNumFiles": 1000},
	}
	if readOnly {
		config["read_only"] = true
	}
	opened, err := scorch.NewScorch(scorch.Name, config, o.Pool.analysis)
	if err != nil {
		return nil, err
	}
	h = &handle{
		scorch: opened.(*scorch.Scorch), dir: dir, readOnly: readOnly, dead: make(chan struct{}), onFailure: onFailure,
		writes: newWritePause(o.PersistEvery),
	}
	handles.Store(dir, h)
	if err := h.scorch.Open(); err != nil {
		return nil, err
	}
	handles.Store(h.scorch, h)
	return h, nil
}

func (h *handle) reader() (index.IndexReader, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return nil, errHandleClosed
	}
	return h.scorch.Reader()
}

// close stops scorch's goroutines, or abandons them after limit, because one that panicked may leave another waiting
// forever.
func (h *handle) close(limit time.Duration) error {
	h.mu.Lock()
	was := h.closed
	h.closed = true
	h.mu.Unlock()
	if was {
		return nil
	}
	handles.CompareAndDelete(h.dir, h)
	handles.Delete(h.scorch)
	h.merges.set(0)
	h.writes.end()
	return within(limit, nil, h.scorch.Close)
}

// apply runs one batch that adds or deletes the given number of documents. With durable, it also waits until this and
// all earlier batches are on disk.
func (h *handle) apply(ctx context.Context, batch *index.Batch, docs int64, durable bool, limit time.Duration) error {
	select {
	case <-h.dead:
		return h.failure
	default:
	}
	persisted := make(chan error, 1)
	h.unpersisted.Add(1)
	h.unwritten.Add(docs)
	batch.SetPersistedCallback(func(err error) {
		h.unpersisted.Add(-1)
		h.unwritten.Add(-docs)
		persisted <- err
	})
	// A batch that has started is not canceled with the context, because it would be unknown whether it was applied.
	err := within(limit, nil, func() error { return h.scorch.Batch(batch) })
	if durable || h.unwritten.Load() >= enoughToWrite {
		h.writes.end()
	}
	if err != nil || !durable {
		return err
	}
	if err := ctx.Err(); err != nil { // check first, or a fast disk would make the result random
		return err
	}
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case err := <-persisted:
		return err
	case <-ctx.Done():
		return ctx.Err()
	case <-h.dead:
		return h.failure
	case <-timer.C:
		return errStuck
	}
}

// merge merges all segments on disk into one. Bleve does not report whether it succeeded.
func (h *handle) merge(ctx context.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	h.merges.endAfter(requestTime)
	// A canceled merge returns soon. It never returns if the merger has died or keeps failing.
	err := within(limit+closeLimit, h.dead, func() error {
		plan := mergeplan.SingleSegmentMergePlanOptions
		plan.SegmentsPerMergeTask = 100 // in one pass
		return h.scorch.ForceMerge(ctx, &plan)
	})
	select {
	case <-h.dead:
		return h.failure
	default:
		return errors.Join(err, ctx.Err())
	}
}

// within runs f, which takes no context, and abandons it after limit or when dead is closed. A panic in f becomes an
// error.
func within(limit time.Duration, dead <-chan struct{}, f func() error) error {
	done := make(chan error, 1)
	go func() { done <- guarded(f) }()
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case err := <-done:
		return err
	case <-dead:
		return errStuck
	case <-timer.C:
		return errStuck
	}
}

// guarded turns a panic, or a fault in mapped memory, into an error.
func guarded(f func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panic: %v", r)
		}
	}()
	return f()
}

// content describes the contents of an index snapshot.
type content struct {
	state    state
	none     bool     // no state: an index without documents
	segments []string // file names; in memory there may be more
	memory   int      // segments in memory
}

// contentOf reads the contents of the scorch reader r, and checks that documents and state agree. decode is decodeState
// or an equivalent.
func contentOf(r index.IndexReader, decode func([]byte) (state, error)) (c content, err error) {
	docs, err := r.DocCount()
	if err != nil {
		return c, err
	}
	for _, s := range r.(*scorch.IndexSnapshot).Segments() {
		if file, ok := s.Segment().(segmentapi.PersistedSegment); ok {
			c.segments = append(c.segments, filepath.Base(file.Path()))
		} else {
			c.memory++
		}
	}
	raw, err := r.GetInternal(checkpointKey)
	if err != nil {
		return c, err
	}
	if raw == nil {
		if docs > 0 {
			return c, fmt.Errorf("%d documents without a checkpoint", docs)
		}
		c.none = true
		return c, nil
	}
	c.state, err = decode(raw)
	if err != nil {
		return c, err
	}
	if c.state.Docs != int64(docs) {
		return c, fmt.Errorf("%d documents where the checkpoint has %d", docs, c.state.Docs)
	}
	return c, nil
}

func (h *handle) content() (c content, err error) {
	r, err := h.reader()
	if err != nil {
		return c, err
	}
	defer r.Close()
	err = guarded(func() error { c, err = contentOf(r, decodeState); return err })
	return c, err
}
