package tier

import (
	"context"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// A download is larger than a fetch, and a consumer fetches all of its partitions at once. With more partitions than the
// cache has spans, each download would evict another before the consumer had read it. So partly read spans stay in the
// cache, and may use at most half of it. The other partitions wait for their turn.

const (
	// turnPoll is the interval at which a waiting read retries.
	turnPoll = 100 * time.Millisecond
	// A topic's unread spans are released if its readers have waited for maxTurnWait without reading any of them. A
	// single span is released after maxUnread.
	maxTurnWait = 2 * time.Second
	maxUnread   = 2 * time.Minute
)

// unread tracks the spans that consumers have started, or that were downloaded ahead of them. The zero value is empty.
type unread struct {
	mu     sync.Mutex // guards the fields below; a cache's lock comes before it
	spans  map[string]*unreadSpan
	topics map[uuid.ID]*unreadTopic
	turn   *Pending
}

type unreadSpan struct {
	of     partitionKey
	bytes  int64
	usedAt time.Time
}

type unreadTopic struct {
	bytes      int64
	lastBytes  int64         // of the span that was asked for last, as an estimate of the next
	partitions map[int32]int // the number of spans of each
	// Reads have been rejected continuously from waitingSince to turnedAt.
	waitingSince, turnedAt time.Time
}

// hasRoomLocked gives each topic an equal share of limit, and at least one span.
func (u *unread) hasRoomLocked(topic uuid.ID, bytes, limit int64) bool {
	t := u.topics[topic]
	return t == nil || t.bytes+bytes <= limit/int64(len(u.topics))
}

// mayBegin returns a *Pending if a partition has no span and no room for one. That saves the download of its footer.
func (u *unread) mayBegin(of partitionKey, limit int64) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	t := u.topics[of.topic]
	if t == nil || t.partitions[of.number] > 0 || u.hasRoomLocked(of.topic, t.lastBytes, limit) {
		return nil
	}
	return u.turnAwayLocked(of.topic)
}

// admit notes that a span is being read, or with ahead that it soon will be. It returns a *Pending if there is no room.
func (u *unread) admit(key string, of partitionKey, bytes, limit int64, ahead bool) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	s := u.spans[key]
	switch {
	case s != nil:
	case u.hasRoomLocked(of.topic, bytes, limit):
		s = u.addLocked(key, of, bytes)
	case ahead:
		return u.turnLocked()
	default:
		u.topics[of.topic].lastBytes = bytes
		return u.turnAwayLocked(of.topic)
	}
	s.usedAt, u.topics[of.topic].waitingSince = time.Now(), time.Time{}
	return nil
}

func (u *unread) addLocked(key string, of partitionKey, bytes int64) *unreadSpan {
	if u.spans == nil {
		u.spans, u.topics = map[string]*unreadSpan{}, map[uuid.ID]*unreadTopic{}
	}
	if u.topics[of.topic] == nil {
		u.topics[of.topic] = &unreadTopic{partitions: map[int32]int{}}
	}
	t := u.topics[of.topic]
	t.bytes += bytes
	t.partitions[of.number]++
	u.spans[key] = &unreadSpan{of: of, bytes: bytes}
	return u.spans[key]
}

func (u *unread) turnAwayLocked(topic uuid.ID) error {
	t, now := u.topics[topic], time.Now()
	if t.waitingSince.IsZero() || now.Sub(t.turnedAt) > maxTurnWait/2 {
		t.waitingSince = now
	}
	t.turnedAt = now
	if now.Sub(t.waitingSince) > maxTurnWait { // their reader has gone, or has paused those partitions
		u.dropLocked(func(s *unreadSpan) bool { return s.of.topic == topic })
	}
	return u.turnLocked()
}

// turnLocked shares one timer among all reads that wait.
func (u *unread) turnLocked() error {
	if u.turn == nil || u.turn.Done.Err() != nil {
		done, end := context.WithCancel(context.Background())
		time.AfterFunc(turnPoll, end)
		u.turn = &Pending{done}
	}
	return u.turn
}

// finish lets the cache drop a span.
func (u *unread) finish(key string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.removeLocked(key)
}

func (u *unread) has(key string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.spans[key] != nil
}

func (u *unread) expire() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.dropLocked(func(s *unreadSpan) bool { return time.Since(s.usedAt) > maxUnread })
}

func (u *unread) dropLocked(which func(*unreadSpan) bool) {
	for key, s := range u.spans {
		if which(s) {
			u.removeLocked(key)
		}
	}
}

func (u *unread) removeLocked(key string) {
	s := u.spans[key]
	if s == nil {
		return
	}
	t := u.topics[s.of.topic]
	delete(u.spans, key)
	t.bytes -= s.bytes
	t.partitions[s.of.number]--
	if t.partitions[s.of.number] == 0 {
		delete(t.partitions, s.of.number)
	}
	if len(t.partitions) == 0 {
		delete(u.topics, s.of.topic)
	}
}
