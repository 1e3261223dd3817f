package broker

import (
	"context"
	"errors"
	"math/bits"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// A live heartbeat with a dead disk is worse than a crash, so a node watches its data directory and tells the controller
// (replication.md 5.4). One slow call proves little: syncing a compacted segment or deleting a topic may take many seconds on a
// healthy disk. The disk hangs if a call is blocked and nothing else completes either. While a call is blocked, the node syncs a
// small file, so that there is something to complete.
//
// The limits count checks and not time, so one pause of the whole process does not reach them. Each check also looks for such a
// pause, because a process that barely runs delays every request without missing a session.
const (
	diskCheck = 500 * time.Millisecond
	// hungChecks is how long a disk may make no progress: 2.5 to 3 s, which is well above a slow sync of one second.
	hungChecks = 5
	// commitChecks is how long one commit may take while other calls complete, as when a single file hangs: 8 s.
	commitChecks = 16
	// descriptorChecks is how long the process may be unable to open a file, and so to accept a connection: 2 s.
	descriptorChecks = 4
	// pausedChecks in a row must each meet a pause of the process: 2 s or more.
	pausedChecks = 4
	// slowWrite is the age from which a write of the metadata log counts as slow, and slowWriteChecks is how long it is remembered.
	slowWrite       = 100 * time.Millisecond
	slowWriteChecks = 10
	// stallChecks is how long a blocked call or a pause is remembered: 12 s, a little longer than a late ping.
	stallChecks = 24
)

// diskSample is what one check has found.
type diskSample struct {
	vfs.Activity
	committing    time.Duration // age of the group commit or the write of the metadata log in progress
	metadata      time.Duration // age of the latter alone
	noDescriptors bool
	late          bool // the check itself began late
	paused        bool // the process did not run for a moment, which makes every call look slow
}

// diskHealth counts for how many checks in a row each symptom has lasted.
type diskHealth struct {
	hung, committing, noDescriptors, paused int
	slowWrites                              uint // a bit for each recent check
	stalled                                 int  // checks until the last blocked call or pause is forgotten
}

func (h *diskHealth) observe(s diskSample) cluster.Condition {
	count := func(checks int, lasts bool) int {
		if !lasts {
			return 0
		}
		return checks + 1
	}
	h.committing = min(h.committing+1, int(s.committing/diskCheck))
	// Writes end in the page cache, so they show progress only while no client waits for a sync.
	progress := s.Synced || s.Wrote && h.committing == 0
	h.hung = count(h.hung, (s.Blocked || h.committing > 0) && !progress)
	h.noDescriptors = count(h.noDescriptors, s.noDescriptors)
	h.paused = count(h.paused, s.paused)
	h.slowWrites = h.slowWrites << 1 & (1<<slowWriteChecks - 1)
	if s.metadata >= slowWrite {
		h.slowWrites |= 1
	}
	h.stalled = max(h.stalled-1, 0)
	if s.Blocked || s.metadata >= slowWrite || s.paused || s.late {
		h.stalled = stallChecks
	}
	switch {
	case h.paused >= pausedChecks:
		return cluster.Condition{Unwell: "its process is paused again and again"}
	case h.hung >= hungChecks || h.committing >= commitChecks:
		return cluster.Condition{Unwell: "its data directory does not respond"}
	case h.noDescriptors >= descriptorChecks:
		return cluster.Condition{Unwell: "it has run out of file descriptors"}
	}
	slow := h.hung > hungChecks/2 || h.noDescriptors > 0 || h.paused > 0
	return cluster.Condition{Slow: slow, SlowWrites: bits.OnesCount(h.slowWrites), Stalled: h.stalled > 0}
}

// watchDisk reports the state of the data directory to the cluster until ctx ends. It does no I/O, which might hang.
func (b *Broker) watchDisk(ctx context.Context) error {
	var noDescriptors atomic.Bool
	due := make(chan bool, 1) // true asks for a sync; a probe that hangs skips the next ones
	var probing sync.WaitGroup
	probing.Go(func() {
		for sync := range due {
			err := b.probeDisk(sync)
			noDescriptors.Store(errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE))
		}
	})
	defer probing.Wait()
	defer close(due)
	var health diskHealth
	for at := range deadline.Ticks(ctx, diskCheck) {
		writing := b.meta.Writing()
		sample := diskSample{Activity: b.disk.Poll(), committing: max(b.logs.Syncing(), writing), metadata: writing}
		sample.late = time.Since(at) >= diskCheck/2
		sample.paused, sample.noDescriptors = meetsPause(ctx), noDescriptors.Load()
		condition := health.observe(sample)
		if b.logs.Failed() != nil {
			condition = cluster.Condition{Unwell: "its data directory has failed", Failed: true}
		}
		b.cluster.SetCondition(condition)
		select {
		case due <- health.hung > 0:
		default:
		}
	}
	return nil
}

// meetsPause watches the process for a moment, and reports whether that took much longer.
func meetsPause(ctx context.Context) bool {
	const moment = 100 * time.Millisecond
	began := time.Now()
	return deadline.Sleep(ctx, moment) == nil && time.Since(began) >= 3*moment
}

// probeDisk opens a file, and with sync also writes one durably. It stops the node if the data directory has been replaced.
func (b *Broker) probeDisk(sync bool) error {
	lock, err := b.disk.OpenFile(filepath.Join(b.options.DataDir, lockFile), os.O_RDONLY)
	if errors.Is(err, vfs.ErrReplaced) {
		b.abort()
	}
	if err != nil {
		return err
	}
	if err := lock.Close(); err != nil || !sync {
		return err
	}
	name := filepath.Join(b.options.DataDir, "probe"+vfs.TempSuffix)
	f, err := b.disk.OpenFile(name, os.O_CREATE|os.O_RDWR|os.O_TRUNC)
	if err != nil {
		return err
	}
	_, err = f.WriteAt([]byte{0}, 0)
	return errors.Join(err, f.Sync(), f.Close(), b.disk.Remove(name))
}
