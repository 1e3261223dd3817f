package log

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"

	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// errSegmentGone says that a segment was removed or its log closed after it was looked up.
var errSegmentGone = errors.New("segment is gone")

// fileCache limits the open segment files of a directory by closing the least recently used. It never closes a file that
// is in use, even if that exceeds the limit.
type fileCache struct {
	fs   vfs.FS
	max  int
	most int // see Log.AwaitRoom; 0 is no bound

	mu   sync.Mutex // guards the fields below, and the marked fields of every handle
	open int
	idle handle // head of a ring: idle.next is the least recently used
}

func newFileCache(fsys vfs.FS, limit int) *fileCache {
	c := &fileCache{fs: fsys, max: limit}
	c.idle.prev, c.idle.next = &c.idle, &c.idle
	return c
}

// handle is one segment file, open or not.
type handle struct {
	cache *fileCache
	name  string // immutable: a handle is retired before its file gets a new name
	// evicted closes the files that are kept open along with this one. It is called without locks.
	evicted func()
	// relieved closes the related files that are not in use, without opening any. It may be called with any locks held.
	relieved func()

	opening sync.Mutex  // held while the file is opened, so that it is opened once
	isOpen  atomic.Bool // f is not nil

	// guarded by cache.mu
	f          vfs.File
	refs       int
	gone       bool
	prev, next *handle // in the idle ring, if refs is 0 and f is open
}

func (c *fileCache) handle(name string, evicted, relieved func()) *handle {
	return &handle{cache: c, name: name, evicted: evicted, relieved: relieved}
}

// acquire returns the file, opening it if need be. It stays open until release.
func (h *handle) acquire() (vfs.File, error) {
	c := h.cache
	if f, done, err := h.tryAcquire(); done {
		return f, err
	}
	h.opening.Lock()
	defer h.opening.Unlock()
	if f, done, err := h.tryAcquire(); done {
		return f, err
	}
	f, err := c.fs.OpenFile(h.name, os.O_RDWR)
	if err != nil {
		return nil, err
	}
	h.adopt(f)
	return f, nil
}

// mayHold reports whether a view may keep the file of h open. A fetch has a view of each of its partitions until its
// client has taken the response, so a few wide fetches could otherwise take every descriptor of the process.
func (h *handle) mayHold() bool {
	c := h.cache
	if c.most == 0 {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.open <= 2*c.max
}

// reopeningFile is the file of a view that may not hold it. Only ReadAt works. It opens the file for each call, so it
// fails if retention or compaction has removed the segment since; the reader then asks again.
type reopeningFile struct {
	vfs.File
	of *handle
}

var errReopen = errors.New("reopen segment")

// ReadAt implements vfs.File.
func (r reopeningFile) ReadAt(p []byte, off int64) (int, error) {
	f, err := r.of.acquire()
	if err != nil {
		return 0, fmt.Errorf("%w: %w", errReopen, goneIsClosed(err))
	}
	defer r.of.release()
	return f.ReadAt(p, off)
}

// crowded reports whether the limit of open files is reached, and all of them are in use.
func (c *fileCache) crowded() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.most > 0 && c.open >= c.most && c.idle.next == &c.idle
}

// adopt makes f, which was just opened, the file of h, with one reference.
func (h *handle) adopt(f vfs.File) {
	c := h.cache
	c.mu.Lock()
	h.f, h.refs = f, 1
	h.isOpen.Store(true)
	c.open++
	victims := c.evictLocked(c.max)
	c.mu.Unlock()
	closeAll(victims)
}

func (h *handle) tryAcquire() (f vfs.File, done bool, err error) {
	h.cache.mu.Lock()
	defer h.cache.mu.Unlock()
	switch {
	case h.gone:
		return nil, true, errSegmentGone
	case h.f == nil:
		return nil, false, nil
	}
	if h.refs == 0 {
		h.unlinkLocked()
	}
	h.refs++
	return h.f, true, nil
}

// release undoes one acquire.
func (h *handle) release() {
	c := h.cache
	c.mu.Lock()
	h.refs--
	var victims []victim
	if h.refs == 0 {
		if h.gone {
			victims = append(victims, h.closeLocked())
		} else {
			h.prev, h.next = c.idle.prev, &c.idle
			h.prev.next, h.next.prev = h, h
			victims = c.evictLocked(c.max)
		}
	}
	c.mu.Unlock()
	closeAll(victims)
}

// retire rejects all further acquires and closes the file after the last release.
func (h *handle) retire() {
	c := h.cache
	c.mu.Lock()
	var victims []victim
	if !h.gone && h.f != nil && h.refs == 0 {
		h.unlinkLocked()
		victims = append(victims, h.closeLocked())
	}
	h.gone = true
	c.mu.Unlock()
	closeAll(victims)
}

func (h *handle) inUse() bool {
	h.cache.mu.Lock()
	defer h.cache.mu.Unlock()
	return h.refs > 0
}

func (h *handle) unlinkLocked() {
	h.prev.next, h.next.prev = h.next, h.prev
	h.prev, h.next = nil, nil
}

// victim is a file to close once no lock is held.
type victim struct {
	of    *handle
	f     vfs.File
	after func() // may be nil
}

func (h *handle) closeLocked() victim {
	v := victim{h, h.f, h.evicted}
	h.f = nil
	h.isOpen.Store(false)
	h.cache.open--
	return v
}

// relieve closes some unused files when the process or the system has run out of descriptors, so that another file can
// be opened. The caller may hold an index's lock.
func (c *fileCache) relieve() {
	c.mu.Lock()
	victims := c.evictLocked(c.open - relieved)
	for i := range victims {
		victims[i].after = victims[i].of.relieved
	}
	c.mu.Unlock()
	closeAll(victims)
}

// relieved is how many segment files relieve closes. Most of them also close two index files.
const relieved = 16

// evictLocked closes files that are not in use until at most keep are open, or none of them is left.
func (c *fileCache) evictLocked(keep int) []victim {
	var victims []victim
	for c.open > keep && c.idle.next != &c.idle {
		h := c.idle.next
		h.unlinkLocked()
		victims = append(victims, h.closeLocked())
	}
	return victims
}

// closeAll closes files and ignores errors. An error from close reveals nothing about written bytes that a sync would
// not, and a file that is waiting for a sync stays in use until that is done.
func closeAll(victims []victim) {
	for _, v := range victims {
		_ = v.f.Close()
		if v.after != nil {
			v.after()
		}
	}
}

func (c *fileCache) openFiles() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.open
}
