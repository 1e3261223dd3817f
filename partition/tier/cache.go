package tier

import (
	lru "container/list"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/fair"
	"github.com/chronik-stream/chronik/internal/base/tasks"
)

const (
	parallelLoads = 32
	maxLoads      = 2048 // running and waiting; a tenant gets its share of them
	maxEntries    = 20_000
	// queueWait bounds the wait for a turn and for room. The store's own deadlines bound the download.
	queueWait = 20 * time.Second
	roomPoll  = 10 * time.Millisecond
	// pickUpTime is how long a new entry, or its error, is kept for the reader that requested it.
	pickUpTime = time.Second
	// maxUnused is how long an entry stays without a reader, because its records may have been deleted meanwhile.
	maxUnused = time.Hour
)

var errBusy = errors.New("too many downloads from tiered storage are waiting")

// Pending is the error of a read that has started a download. Retry the read after Done.
type Pending struct{ Done context.Context }

func (*Pending) Error() string { return "a download from tiered storage is in progress" }

// item describes how to load a cache entry.
type item struct {
	key, tenant string
	cost        int64 // is reserved before load is called
	load        func(context.Context) (loaded, error)
}

// loaded is the content of an entry.
type loaded struct {
	value any
	cost  int64  // replaces the estimate, unless it is 0
	free  func() // may be nil
}

type entry struct {
	key     string
	pending *Pending // nil once the load has ended
	loaded
	err       error
	refs      int
	idle      *lru.Element // while refs is 0
	keepUntil time.Time
	usedAt    time.Time
}

// cache holds downloads up to a limit, and evicts the least recently used. A download outlives the read that started it,
// so a client that times out and retries makes progress.
type cache struct {
	life    context.Context
	tasks   *tasks.Group
	limit   func(used int64) int64
	advice  string // for when there is no room
	failed  func(error)
	wanted  func(key string) bool // selects the entries to evict last
	queue   *budget.Pool
	running *fair.Pool

	mu      sync.Mutex // guards the fields below and those of the entries
	entries map[string]*entry
	idle    lru.List // of *entry, the oldest first
	used    int64
	loads   int
}

func (n *Node) newCache(limit func(used int64) int64, advice string) *cache {
	return &cache{
		life: n.life, tasks: &n.loads, limit: limit, advice: advice, failed: n.readFailed,
		wanted: func(string) bool { return false },
		queue:  budget.NewPool("downloads", maxLoads), running: fair.NewPool(parallelLoads), entries: map[string]*entry{},
	}
}

// get returns an entry, which stays until release. Otherwise the error is a *Pending, or that of a recent failed
// download.
func (c *cache) get(it item) (*entry, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[it.key]
	if e != nil && e.err != nil && time.Now().After(e.keepUntil) {
		c.removeLocked(e)
		e = nil
	}
	switch {
	case e == nil:
		return nil, c.startLocked(it)
	case e.pending != nil:
		return nil, e.pending
	case e.err != nil:
		return nil, e.err
	}
	e.refs++
	if e.refs == 1 {
		c.idle.Remove(e.idle)
	}
	return e, nil
}

// has reports whether an entry is cached or being loaded.
func (c *cache) has(key string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.entries[key] != nil
}

// ready reports whether an entry is cached.
func (c *cache) ready(key string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key]
	return e != nil && e.pending == nil
}

func (c *cache) release(e *entry) {
	c.mu.Lock()
	e.refs--
	unused, forgotten := e.refs == 0, c.entries[e.key] != e
	if unused && !forgotten {
		e.idle, e.keepUntil, e.usedAt = c.idle.PushBack(e), time.Time{}, time.Now()
	}
	c.mu.Unlock()
	if unused && forgotten {
		c.discard(e)
	}
}

// forget is release for an entry that turned out to be unusable, so that the next read downloads it again.
func (c *cache) forget(e *entry) {
	c.mu.Lock()
	if c.entries[e.key] == e {
		delete(c.entries, e.key)
	}
	c.mu.Unlock()
	c.release(e)
}

func (c *cache) startLocked(it item) error {
	place, ok := c.queue.Try(it.tenant, 1)
	if !ok || !c.tasks.Enter() {
		place.Release()
		return errBusy
	}
	done, finish := context.WithCancel(context.Background())
	e := &entry{key: it.key, pending: &Pending{done}}
	c.entries[it.key] = e
	c.loads++
	go func() {
		defer c.tasks.Leave()
		defer finish()
		defer place.Release()
		content, err := c.load(it)
		if err != nil {
			c.failed(err)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		c.loads--
		e.pending, e.loaded, e.err = nil, content, err
		e.idle, e.keepUntil, e.usedAt = c.idle.PushBack(e), time.Now().Add(pickUpTime), time.Now()
	}()
	return e.pending
}

// load returns content whose cost is counted in used.
func (c *cache) load(it item) (loaded, error) {
	queued, cancel := context.WithTimeout(c.life, queueWait)
	defer cancel()
	if c.running.Take(queued, it.tenant, 1) != nil {
		return loaded{}, errBusy
	}
	defer c.running.Give(1)
	for !c.reserve(it.cost) {
		if limit := c.limit(c.size()); it.cost > limit || deadline.Sleep(queued, roomPoll) != nil {
			return loaded{}, fmt.Errorf("no room for %d bytes in a cache of %d: %s", it.cost, max(limit, 0), c.advice)
		}
	}
	content, err := it.load(c.life)
	if err != nil {
		content = loaded{}
	} else if content.cost == 0 {
		content.cost = it.cost
	}
	c.count(content.cost - it.cost)
	return content, err
}

func (c *cache) count(bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.used += bytes
}

func (c *cache) size() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.used
}

// quiet reports whether the cache has the capacity to read ahead by the given bytes.
func (c *cache) quiet(bytes int64) bool {
	c.mu.Lock()
	loads, used := c.loads, c.used
	c.mu.Unlock()
	return loads < parallelLoads/2 && int64(loads+1)*bytes <= c.limit(used)/4
}

// reserve makes room for cost and counts it, or reports false. Space is counted until its file is gone.
func (c *cache) reserve(cost int64) bool {
	for limit := c.limit(c.size()); ; {
		c.mu.Lock()
		if c.used+cost <= limit && c.idle.Len() < maxEntries {
			c.used += cost
			c.mu.Unlock()
			return true
		}
		victim := c.victimLocked(time.Now())
		if victim == nil || cost > max(limit, 0) {
			c.mu.Unlock()
			return false
		}
		c.removeLocked(victim)
		c.mu.Unlock()
		c.discard(victim)
	}
}

func (c *cache) victimLocked(now time.Time) (victim *entry) {
	for at := c.idle.Front(); at != nil; at = at.Next() {
		switch e := at.Value.(*entry); {
		case now.Before(e.keepUntil):
		case !c.wanted(e.key):
			return e
		case victim == nil:
			victim = e
		}
	}
	return victim
}

func (c *cache) removeLocked(e *entry) {
	c.idle.Remove(e.idle)
	delete(c.entries, e.key)
}

func (c *cache) discard(e *entry) {
	if e.free != nil {
		e.free()
	}
	c.count(-e.cost)
}

// clear drops all entries that are not in use.
func (c *cache) clear() { c.dropUnusedFor(0) }

func (c *cache) expire() { c.dropUnusedFor(maxUnused) }

func (c *cache) dropUnusedFor(d time.Duration) {
	c.mu.Lock()
	var all []*entry
	for c.idle.Len() > 0 && time.Since(c.idle.Front().Value.(*entry).usedAt) >= d {
		all = append(all, c.idle.Front().Value.(*entry))
		c.removeLocked(all[len(all)-1])
	}
	c.mu.Unlock()
	for _, e := range all {
		c.discard(e)
	}
}
