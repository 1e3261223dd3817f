package load

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Progress counts transferred data.
type Progress struct {
	Batches, Records, Bytes int64 // Bytes of record batches, without requests and frames around them
}

// Minus returns the progress since earlier.
func (p Progress) Minus(earlier Progress) Progress {
	return Progress{p.Batches - earlier.Batches, p.Records - earlier.Records, p.Bytes - earlier.Bytes}
}

// run is the state that producers and consumers share: connections and goroutines that end together, at the first error
// or on request, and the window in which latencies are recorded.
type run struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	wg     sync.WaitGroup
	conns  []net.Conn
	undo   []func() bool

	stop   atomic.Bool
	window atomic.Bool
	paused atomic.Pointer[chan struct{}] // closed when the pause ends
}

func (r *run) init(ctx context.Context) { r.ctx, r.cancel = context.WithCancelCause(ctx) }

// attach closes conn when the run ends or limit passes.
func (r *run) attach(conn net.Conn, limit time.Duration) {
	r.conns = append(r.conns, conn)
	r.undo = append(r.undo, context.AfterFunc(r.ctx, func() { conn.Close() }))
	_ = conn.SetDeadline(time.Now().Add(limit)) // fails only on a closed connection, which the first use reports
}

// settle records the result of one goroutine. An error stops all others.
func (r *run) settle(err error) {
	if err != nil {
		r.cancel(err)
	}
}

// Pause stops sending requests until Resume or the end of the run.
func (r *run) Pause() {
	over := make(chan struct{})
	r.paused.CompareAndSwap(nil, &over)
}

// Resume ends a pause, if there is one.
func (r *run) Resume() {
	if over := r.paused.Swap(nil); over != nil {
		close(*over)
	}
}

// stopping is called before each request. It blocks during a pause.
func (r *run) stopping() bool {
	if over := r.paused.Load(); over != nil {
		select {
		case <-*over:
		case <-r.ctx.Done():
		}
	}
	return r.stop.Load() || r.ctx.Err() != nil
}

func (r *run) measuring() bool { return r.window.Load() }

// Measure opens or closes the window in which latencies are recorded.
func (r *run) Measure(on bool) { r.window.Store(on) }

// Failed is closed when the run's context ends or an error occurs. Stop returns that error.
func (r *run) Failed() <-chan struct{} { return r.ctx.Done() }

// finish asks the goroutines to end, waits for them and returns the first fault.
func (r *run) finish() error {
	r.stop.Store(true)
	return r.wait()
}

func (r *run) wait() error {
	r.Resume()
	r.wg.Wait()
	err := context.Cause(r.ctx)
	return errors.Join(err, r.abandon())
}

// abandon closes the connections of a run without goroutines.
func (r *run) abandon() error {
	var errs []error
	for i, conn := range r.conns {
		if r.undo[i]() { // otherwise the end of the context has closed it
			errs = append(errs, conn.Close())
		}
	}
	r.cancel(nil)
	return errors.Join(errs...)
}
