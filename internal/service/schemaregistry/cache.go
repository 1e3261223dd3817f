package schemaregistry

import (
	"container/list"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/wire/serde"
)

// cache keeps the most recently used entries within a number of bytes. It always keeps the newest one.
type cache[K comparable] struct {
	limit int64

	mu    sync.Mutex // guards the fields below
	bytes int64
	byKey map[K]*list.Element
	order list.List // of *cached[K], most recent first
}

type cached[K comparable] struct {
	serde.Entry
	key   K
	bytes int64
	added time.Time
}

// parsedBytes estimates the heap of a parsed schema from the size of its text.
func parsedBytes(text int) int64 { return 1024 + 40*int64(text) }

func newCache[K comparable](limit int64) *cache[K] {
	return &cache[K]{limit: limit, byKey: map[K]*list.Element{}}
}

// get returns nil if there is no entry.
func (c *cache[K]) get(key K) *cached[K] {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.byKey[key]
	if e == nil {
		return nil
	}
	c.order.MoveToFront(e)
	return e.Value.(*cached[K])
}

func (c *cache[K]) put(key K, entry serde.Entry) {
	bytes := parsedBytes(entry.Schema.TextBytes())
	c.mu.Lock()
	defer c.mu.Unlock()
	if old := c.byKey[key]; old != nil {
		c.removeLocked(old)
	}
	c.byKey[key] = c.order.PushFront(&cached[K]{entry, key, bytes, time.Now()})
	for c.bytes += bytes; c.bytes > c.limit && c.order.Len() > 1; {
		c.removeLocked(c.order.Back())
	}
}

func (c *cache[K]) remove(key K) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if old := c.byKey[key]; old != nil {
		c.removeLocked(old)
	}
}

func (c *cache[K]) removeLocked(e *list.Element) {
	old := c.order.Remove(e).(*cached[K])
	delete(c.byKey, old.key)
	c.bytes -= old.bytes
}
