package main

import (
	"context"
	"errors"
	"time"
)

// flushMode is the durability of an acknowledged record. Results are comparable only within one mode.
type flushMode string

const (
	flushOS   flushMode = "os"   // in the page cache
	flushSync flushMode = "sync" // on the disk
	// flushDefault leaves each product its own default: Chronik syncs, and Kafka does not.
	flushDefault flushMode = "default"
	flushAsIs    flushMode = "as is" // for a broker that bench did not start
)

// Target is a broker under measurement, or a cluster: processes on this machine, with their data. It is used from one
// goroutine. The workloads use only this interface, so another product needs only another implementation.
type Target interface {
	// Start runs the broker on its existing data, and returns the time from exec until it serves.
	Start(ctx context.Context) (time.Duration, error)
	// Addr is where Kafka clients connect, while it runs.
	Addr() string
	// PIDs are the processes whose CPU and memory count, while they run.
	PIDs() []int
	// Kill sends SIGKILL and keeps the data.
	Kill() error
	// Stop shuts the broker down gracefully and keeps the data. It does nothing if the broker is stopped.
	Stop() error
	// Close stops the broker and removes its data.
	Close() error
	// Chill evicts the data of a running broker from the page cache.
	Chill() error
	// Trouble returns the end of the broker's log, to explain a failure.
	Trouble() string
}

// errNotOurs is returned for operations that work only on a broker that bench started.
var errNotOurs = errors.New("this broker was not started by bench")

// external is a broker that was already running. It can be measured but not restarted.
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
