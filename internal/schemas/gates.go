package schemas

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/deadline"
	"github.com/chronik-stream/chronik/internal/tasks"
)

// freshness catches up with the metadata log for many callers at once. Each catch-up is a Raft entry, and any client
// can ask for ids that do not exist. A caller joins the next round and never the one under way, which may have begun
// before the write that the caller must see.
type freshness struct {
	life    context.Context
	catchUp func(context.Context) error
	tasks   *tasks.Group

	mu         sync.Mutex // guards the fields below
	next, last *round     // next has not begun; either may be nil
}

type round struct {
	done  chan struct{} // closed when the fields below are set
	began time.Time
	err   error
}

const (
	roundPause = 20 * time.Millisecond // from the start of one to the start of the next
	roundWait  = 3 * time.Second       // longer than an election
)

var errStopping = errors.New("the node is stopping")

func (f *freshness) wait(ctx context.Context) error {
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

func (f *freshness) run(r, last *round) {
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

// gates admit one caller at a time for each tenant and subject. When a thousand producers start with a new schema, one
// proposes it and the others find it.
type gates struct {
	mu   sync.Mutex // guards busy
	busy map[[2]string]chan struct{}
}

func (w *gates) enter(ctx context.Context, tenant, subject string) (leave func(), _ error) {
	key, mine := [2]string{tenant, subject}, make(chan struct{})
	for {
		w.mu.Lock()
		if w.busy == nil {
			w.busy = map[[2]string]chan struct{}{}
		}
		other := w.busy[key]
		if other == nil {
			w.busy[key] = mine
		}
		w.mu.Unlock()
		if other == nil {
			break
		}
		select {
		case <-other:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.busy, key)
		close(mine)
	}, nil
}
