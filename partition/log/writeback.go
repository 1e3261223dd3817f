package log

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// With flush.mode=os, the kernel collects hundreds of megabytes and then writes them at once. A sync of another log on
// the same disk waits for all of that. So while some log is being synced, the others are written back in small steps.
// This promises nothing about durability, and a directory without syncs leaves everything to the kernel.
const (
	writebackBytes = 256 << 10 // a multiple of the page size
	// writebackLinger is how long after a group commit another is expected.
	writebackLinger = 30 * time.Second
	writebackQueue  = 1024
)

type writeback struct {
	wanted     atomic.Bool
	lastCommit atomic.Pointer[time.Time]
	syncers    atomic.Pointer[syncers]
	queue      chan writebackRange // when it is full, the kernel does the work later
}

// syncers records which tenants have had a group commit in the current period of writebackLinger.
type syncers struct {
	since   time.Time
	tenant  string
	several bool // more than one tenant has
}

type writebackRange struct {
	seg      *segment
	from, to int64
}

// committed records a group commit. Only the committing goroutine may call it.
func (w *writeback) committed(at *time.Time, logs []*Log) {
	w.lastCommit.Store(at)
	w.wanted.Store(true)
	for _, l := range logs {
		switch s := w.syncers.Load(); {
		case s == nil || at.Sub(s.since) > writebackLinger:
			w.syncers.Store(&syncers{since: *at, tenant: l.id.Tenant})
		case s.several:
			return
		case s.tenant != l.id.Tenant:
			w.syncers.Store(&syncers{s.since, s.tenant, true})
		}
	}
}

// othersSync reports whether the logs of another tenant are being synced.
func (w *writeback) othersSync(tenant string) bool {
	s := w.syncers.Load()
	return s != nil && w.wanted.Load() && (s.several || s.tenant != tenant)
}

// Pace is called by a producer after an append, without a lock. Writeback alone does not slow a producer that is faster
// than the disk, and every sync then waits for the backlog. So while another tenant's logs are being synced, Pace syncs
// this log after each step. The default tenant is exempt, and so is mode Sync, whose acknowledgments wait anyway.
func (l *Log) Pace() {
	if l.id.Tenant == "" || l.config().FlushMode == Sync || !l.dir.writeback.othersSync(l.id.Tenant) {
		return
	}
	l.mu.Lock()
	var unsynced int64
	if !l.closed && l.Failed() == nil {
		s := l.activeLocked()
		unsynced = s.size.Load() - s.syncedSize
	}
	l.mu.Unlock()
	if unsynced >= writebackBytes {
		l.commitNow()
	}
}

// expire ends the current period when it is over. It is called regularly, so that appends need not read the clock.
func (w *writeback) expire() {
	if at := w.lastCommit.Load(); at != nil && time.Since(*at) > writebackLinger {
		w.wanted.Store(false)
	}
}

// appendedLocked queues each new writebackBytes of a segment for writeback. The caller holds the log's lock.
func (w *writeback) appendedLocked(s *segment) {
	to := s.size.Load() &^ (writebackBytes - 1)
	from := s.writtenBack
	s.writtenBack = to
	if to <= from || !w.wanted.Load() {
		return
	}
	select {
	case w.queue <- writebackRange{s, from, to}:
	default:
	}
}

func (w *writeback) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case r := <-w.queue:
			if f, err := r.seg.file.acquire(); err == nil { // otherwise it is deleted, or a sync will report why
				vfs.StartWriteback(f, r.from, r.to-r.from)
				r.seg.file.release()
			}
		}
	}
}
