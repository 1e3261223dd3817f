package log

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/internal/vfs"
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
	queue      chan writebackRange // when it is full, the kernel does the work later
}

type writebackRange struct {
	seg      *segment
	from, to int64
}

func (w *writeback) committed(at *time.Time) {
	w.lastCommit.Store(at)
	w.wanted.Store(true)
}

// expire is called regularly, so that appends need no clock.
func (w *writeback) expire() {
	if at := w.lastCommit.Load(); at != nil && time.Since(*at) > writebackLinger {
		w.wanted.Store(false)
	}
}

// appendedLocked queues the whole steps that a segment has gained. The caller holds the lock of its log.
func (w *writeback) appendedLocked(s *segment) {
	to := s.size.Load() &^ (writebackBytes - 1)
	from := s.writtenBack
	if s.writtenBack = to; to <= from || !w.wanted.Load() {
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
