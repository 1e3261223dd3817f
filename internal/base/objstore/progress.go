package objstore

import (
	"context"
	"fmt"
	"io"
	"time"
)

// watch returns a context that ends when progress has not been called for the given time. So a large transfer over a
// slow link succeeds, and one that hangs does not.
func watch(ctx context.Context, patience time.Duration) (_ context.Context, progress, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(patience, func() { cancel(fmt.Errorf("no response for %v", patience)) })
	return ctx, func() { timer.Reset(patience) }, func() {
		timer.Stop()
		cancel(nil)
	}
}

// watchedReader reports each read, and fails once its context has ended.
type watchedReader struct {
	ctx      context.Context
	from     io.Reader
	progress func()
}

func (r *watchedReader) Read(p []byte) (n int, err error) {
	if r.ctx.Err() == nil {
		n, err = r.from.Read(p)
	}
	if err != io.EOF && r.ctx.Err() != nil {
		return n, context.Cause(r.ctx)
	}
	r.progress()
	return n, err
}
