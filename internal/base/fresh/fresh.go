// Package fresh lets a node catch up with the metadata log before it tells a client that something does not exist.
// Another node may have acknowledged its creation a moment ago.
package fresh

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/tasks"
)

// Metadata catches up for many callers at once. Each catch-up is a Raft entry, and any client can ask for names that do
// not exist. A caller joins the next round and never the one under way, which may have begun before the write that the
// caller must see.
type Metadata struct {
	life    context.Context
	catchUp func(context.Context) error
	tasks   *tasks.Group

	mu         sync.Mutex // guards the fields below
	next, last *round     // next has not begun; either may be nil
}

// New shares the calls of catchUp, which run in owner and end with life.
func New(life context.Context, owner *tasks.Group, catchUp func(context.Context) error) *Metadata {
	return &Metadata{life: life, catchUp: catchUp, tasks: owner}
}

type round struct {
	done  chan struct{} // closed when the fields below are set
	began time.Time
	err   error
}

const (
	roundPause = 20 * time.Millisecond // from the start of one to the start of the next
	roundWait  = 3 * time.Second       // longer than an election
	tryWait    = time.Second
)

var errStopping = errors.New("the node is stopping")

// CatchUp returns once this node has applied everything that was committed before the call.
func (f *Metadata) CatchUp(ctx context.Context) error {
	if ctx.Value(alreadyKey{}) != nil {
		return nil
	}
	f.mu.Lock()
	if f.next == nil {
		if !f.tasks.Enter() {
			f.mu.Unlock()
			return errStopping
		}
		f.next = &round{done: make(chan struct{})}
		go f.run(f.next, f.last)
	}
	r := f.next
	f.mu.Unlock()
	select {
	case <-r.done:
		return r.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (f *Metadata) run(r, last *round) {
	defer f.tasks.Leave()
	defer close(r.done)
	if last != nil {
		<-last.done
		_ = deadline.Sleep(f.life, roundPause-time.Since(last.began)) // if life has ended, so does catchUp
	}
	f.mu.Lock()
	f.next, f.last = nil, r
	f.mu.Unlock()
	ctx, cancel := context.WithTimeout(f.life, roundWait)
	defer cancel()
	r.began = time.Now()
	r.err = f.catchUp(ctx)
}

// Try is like CatchUp, but ignores a failure. It is for callers that must continue with local metadata while there is no
// quorum.
func (f *Metadata) Try(ctx context.Context) {
	if tried, ok := ctx.Value(triedKey{}).(*atomic.Bool); ok && tried.Swap(true) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, tryWait)
	defer cancel()
	_ = f.CatchUp(ctx)
}

type alreadyKey struct{}

// Already returns a context in which nothing waits. It is for a request that need not see more than an earlier one has.
func Already(ctx context.Context) context.Context { return context.WithValue(ctx, alreadyKey{}, true) }

type triedKey struct{}

// Once returns a context in which only the first Try waits. It is for a request that can name many things.
func Once(ctx context.Context) context.Context {
	return context.WithValue(ctx, triedKey{}, new(atomic.Bool))
}
