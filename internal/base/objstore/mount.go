package objstore

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

const (
	// maxCalls bounds the threads that a hung file system can block.
	maxCalls = 128
	// lastWait is how long a call may take to return after its context has ended. Only a hung call outlives its caller.
	lastWait = 2 * time.Second
)

// mount is the file system of a directory. Over NFS, a call can hang for as long as the server is down. An unmount
// leaves an empty directory that accepts writes like the real one.
type mount struct {
	point    string // where it was mounted when the store was opened
	device   func(path string) (uint64, error)
	patience time.Duration
	calls    chan struct{} // has a token for each that is running
}

func mountOf(root string, device func(path string) (uint64, error)) *mount {
	m := &mount{point: root, device: device, patience: patience, calls: make(chan struct{}, maxCalls)}
	for !m.isMounted() {
		m.point = filepath.Dir(m.point)
	}
	return m
}

func deviceOf(path string) (uint64, error) {
	info, err := os.Stat(path + "/.") // which makes an automounter mount it
	if err != nil {
		return 0, err
	}
	return uint64(info.Sys().(*syscall.Stat_t).Dev), nil // an int32 on macOS
}

func (m *mount) isMounted() bool {
	parent := filepath.Dir(m.point)
	if parent == m.point {
		return true
	}
	own, err := m.device(m.point)
	above, _ := m.device(parent) // it cannot fail if the other does not
	return err == nil && own != above
}

// call is like run, for a call that looks up a path.
func (m *mount) call(ctx context.Context, do func(ctx context.Context, progress func()) error) error {
	return m.run(ctx, func(ctx context.Context, progress func()) error {
		if !m.isMounted() {
			return fmt.Errorf("%s, which holds the object store, is no longer mounted: mount it again", m.point)
		}
		return do(ctx, progress)
	})
}

// run abandons a call that makes no progress, or whose context has ended.
func (m *mount) run(ctx context.Context, do func(ctx context.Context, progress func()) error) error {
	ctx, progress, stop := watch(ctx, m.patience)
	defer stop()
	select {
	case m.calls <- struct{}{}:
	case <-ctx.Done():
		return m.abandoned(ctx)
	}
	done := make(chan error, 1)
	go func() {
		defer func() { <-m.calls }()
		done <- do(ctx, progress)
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return err
	case <-time.After(min(lastWait, m.patience)):
		return m.abandoned(ctx)
	}
}

func (m *mount) abandoned(ctx context.Context) error {
	return fmt.Errorf("the file system of the object store, at %s: %w", m.point, context.Cause(ctx))
}
