package main

import (
	"context"
	"errors"
	"time"
)

// flushMode says what an acknowledged record has been through. A figure without it says nothing.
type flushMode string

const (
	flushOS   flushMode = "os"    // in the page cache
	flushSync flushMode = "sync"  // on the disk
	flushAsIs flushMode = "as is" // for a broker that bench did not start
)

// Target is a broker under measurement, or a cluster: processes on this machine, with their data. It is used from one
// goroutine. Another product becomes a second implementation; the workloads know only this.
type Target interface {
	// Start runs the broker on the data it has and returns, once it serves, how long that took from exec.
	Start(ctx context.Context) (time.Duration, error)
	// Addr is where Kafka clients connect, while it runs.
	Addr() string
	// PIDs are the processes whose CPU and memory count, while they run.
	PIDs() []int
	// Kill ends the process as kill -9 does; the data stays.
	Kill() error
	// Stop ends the process in an orderly way; the data stays. Of a stopped broker it does nothing.
	Stop() error
	// Close stops the broker and removes its data.
	Close() error
	// Chill puts the data of a running broker out of the page cache, on the disk only.
	Chill() error
	// Trouble is what the broker's log says at its end, for the reader of a failure.
	Trouble() string
}

// errNotOurs is returned for operations that work only on a broker that bench started.
var errNotOurs = errors.New("this broker was not started by bench")

// external is a broker that was running before: it can be measured, not restarted.
type external struct {
	addr string
	pid  int
}

func (e *external) Start(context.Context) (time.Duration, error) { return 0, nil }
func (e *external) Addr() string                                 { return e.addr }
func (e *external) PIDs() []int                                  { return []int{e.pid} }
func (e *external) Kill() error                                  { return errNotOurs }
func (e *external) Stop() error                                  { return nil }
func (e *external) Close() error                                 { return nil }
func (e *external) Chill() error                                 { return errNotOurs }
func (e *external) Trouble() string                              { return "" }
