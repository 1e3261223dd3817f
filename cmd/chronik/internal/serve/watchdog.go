package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/base/platform"
)

// A hung process keeps its connections open. The kernel keeps accepting what clients send, and they wait for their own
// timeouts of 20 s or more, long after the cluster has elected another leader. The connections close only when the
// process exits, so with --watchdog a second, small process of this program kills it.
//
// The node writes a byte to the watcher's standard input several times per limit (see beats). The watcher counts its
// own wake-ups without a byte, not elapsed time, so the node gets a chance to continue after the whole machine has
// stalled. When the node exits, the watcher's standard input closes and the watcher exits too.

// beats is how many heartbeats a node sends within the watchdog's limit.
const beats = 10

// minWatchdog leaves a node on a busy machine 20 ms to write a byte.
const minWatchdog = 200 * time.Millisecond

// guarded runs a node under a watcher process, if the watchdog is enabled.
func (c *Command) guarded(logger *slog.Logger, run func() error) error {
	if c.Watchdog == 0 {
		return run()
	}
	ctx, cancel := context.WithCancel(context.Background()) // the watcher must also kill a node that hangs during shutdown
	var guard sync.WaitGroup
	guard.Go(func() { keepWatched(ctx, c.Watchdog, logger) })
	defer guard.Wait()
	defer cancel()
	return run()
}

// keepWatched keeps a watcher running until ctx ends, and restarts it if it dies.
func keepWatched(ctx context.Context, limit time.Duration, logger *slog.Logger) {
	for {
		err := beWatched(ctx, limit)
		if ctx.Err() != nil {
			return
		}
		logger.Warn("the watchdog has ended, starting another", "error", err)
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}

// beWatched starts a watcher and sends it heartbeats until it exits or ctx ends.
func beWatched(ctx context.Context, limit time.Duration) error {
	program, err := platform.Executable()
	if err != nil {
		return err
	}
	watcher := exec.CommandContext(ctx, program, "watch", "--limit", limit.String())
	watcher.Args[0] = os.Args[0]
	watcher.Stderr = os.Stderr
	alive, err := watcher.StdinPipe()
	if err != nil {
		return err
	}
	if err := watcher.Start(); err != nil {
		return err
	}
	beat := time.NewTicker(limit / beats)
	defer beat.Stop()
	for err == nil {
		<-beat.C
		_, err = alive.Write([]byte{1}) // fails when the watcher has ended, as it does with ctx
	}
	return errors.Join(err, watcher.Wait())
}

// Watch is the watcher. It kills the parent process if alive is silent for limit.
func Watch(alive io.Reader, stderr io.Writer, limit time.Duration) error {
	node, err := os.FindProcess(os.Getppid()) // the handle stays bound to this process even if its pid is reused
	if err != nil {
		return err
	}
	if !hasStalled(alive, limit) {
		return nil
	}
	fmt.Fprintf(stderr, "chronik: process %d has hung for %v; killing it so that its clients fail over\n", node.Pid, limit)
	return node.Kill()
}

// hasStalled returns true if alive is silent for limit, and false when alive is closed.
func hasStalled(alive io.Reader, limit time.Duration) bool {
	beat := make(chan struct{}, 1)
	go func() { // ends with alive, or with this process
		defer close(beat)
		for one := make([]byte, 1); ; {
			if _, err := alive.Read(one); err != nil {
				return
			}
			select {
			case beat <- struct{}{}:
			default:
			}
		}
	}()
	wake := time.NewTicker(limit / beats)
	defer wake.Stop()
	for silent := 0; silent < beats; silent++ {
		<-wake.C
		select {
		case _, ok := <-beat:
			if !ok {
				return false
			}
			silent = -1
		default:
		}
	}
	return true
}
