package schemaregistry

import (
	"context"
	"sync"
)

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
