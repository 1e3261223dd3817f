// Package raftstore keeps the files of a Raft server: its log, term and vote in raft.db, and its snapshots. It adds checksums to
// hashicorp's stores, so that whatever it returns is what was written, and a lost write is noticed. It knows nothing of the metadata.
package raftstore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
)

// Store is the Raft log and the stable values (term and vote) in one.
type Store interface {
	raft.LogStore
	raft.StableStore
	Close() error
}

const (
	// File is the name of the bbolt file, which lies beside SnapshotsDir.
	File = "raft.db"
	// EntryOverhead is what the store adds to an entry, in bytes.
	EntryOverhead = 128
)

// Open verifies and opens the bbolt file, whose lock keeps a second process out.
func Open(dir string) (Store, error) {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return nil, fmt.Errorf("create Raft directory: %w", err)
	}
	name := filepath.Join(dir, File)
	if err := checkStore(name); err != nil {
		return nil, Damaged(name, err)
	}
	s, err := openBoltStore(name)
	if err != nil {
		return nil, err
	}
	for _, name := range []string{dir, filepath.Dir(dir)} { // sync the names of both the file and the directory
		if err := syncDir(name); err != nil {
			return nil, errors.Join(err, s.Close())
		}
	}
	return s, nil
}

// HasState reports whether dir holds a metadata log. Such a directory is never bootstrapped again.
func HasState(dir string) (bool, error) {
	info, err := os.Stat(filepath.Join(dir, File))
	if errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0 && !info.IsDir() { // term and vote are gone, too
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("look for Raft state: %w", err)
	}
	name := filepath.Join(dir, File)
	if err := checkStore(name); err != nil {
		return false, Damaged(name, err)
	}
	found, err := rewriteStore(name, nil)
	if err != nil {
		return false, err
	}
	snapshots, err := OpenSnapshots(dir, nil)
	if err != nil {
		return false, err
	}
	kept, err := snapshots.List()
	if err != nil {
		return false, fmt.Errorf("look for Raft state: %w", err)
	}
	hasTerm := slices.ContainsFunc(found.Values["CurrentTerm"], func(b byte) bool { return b != 0 })
	return hasTerm || len(found.Entries) > 0 || len(kept) > 0, nil
}

// DamagedError names a corrupt file of the metadata log. The server cannot rejoin its group with that log; see raftmeta.Salvage
// for a single server.
type DamagedError struct {
	File string
	Err  error
}

func (e *DamagedError) Error() string { return fmt.Sprintf("%s is damaged: %v", e.File, e.Err) }
func (e *DamagedError) Unwrap() error { return e.Err }

// Damaged wraps an error about a file's contents in a *DamagedError. It returns I/O errors unchanged.
func Damaged(name string, err error) error {
	var system syscall.Errno
	if _, named := errors.AsType[*DamagedError](err); named || errors.As(err, &system) && system != syscall.EIO {
		return err
	}
	return &DamagedError{name, err}
}

// errPanicked is the error for a library's panic on a corrupt file.
var errPanicked = errors.New("its content does not fit together")

// Contained runs do and converts a panic to an error. The libraries panic on a missing log entry, an unreadable
// configuration or a corrupt store.
func Contained(do func() error) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("%w: %v", errPanicked, cause)
		}
	}()
	return do()
}

func syncDir(name string) error {
	d, err := os.Open(name)
	if err != nil {
		return fmt.Errorf("sync directory: %w", err)
	}
	if err := errors.Join(d.Sync(), d.Close()); err != nil {
		return fmt.Errorf("sync directory %s: %w", name, err)
	}
	return nil
}

// Guarded ends the process on the first failed write or sync (replication.md 4.5). The Raft library would only
// step down and continue with a store whose contents are unknown: after a failed sync, the kernel may drop the dirty
// pages and report success for the next sync. If fatal returns, as it does in tests, every later write fails with the
// first error.
type Guarded struct {
	Store
	fatal   func(error)
	failed  atomic.Pointer[error]
	writing atomic.Pointer[time.Time] // when the oldest write in progress began
}

// Guard wraps a store. fatal should end the process.
func Guard(inner Store, fatal func(error)) *Guarded { return &Guarded{Store: inner, fatal: fatal} }

func (g *Guarded) write(act string, do func() error) error {
	if err := g.failed.Load(); err != nil {
		return *err
	}
	if g.writing.CompareAndSwap(nil, new(time.Now())) { // a compaction may overlap with an append
		defer g.writing.Store(nil)
	}
	err := do()
	if err == nil {
		return nil
	}
	err = fmt.Errorf("raft store: %s: %w", act, err)
	g.failed.Store(&err)
	g.fatal(err)
	return err
}

// read ends the process on corruption. The library would log it and retry forever, or panic without naming the file.
func (g *Guarded) read(err error) error {
	if _, corrupt := errors.AsType[*DamagedError](err); corrupt && g.failed.CompareAndSwap(nil, &err) {
		g.fatal(err)
	}
	return err
}

func (g *Guarded) GetLog(index uint64, log *raft.Log) error {
	return g.read(g.Store.GetLog(index, log))
}

func (g *Guarded) StoreLog(log *raft.Log) error {
	return g.write("append", func() error { return g.Store.StoreLog(log) })
}

func (g *Guarded) StoreLogs(logs []*raft.Log) error {
	return g.write("append", func() error { return g.Store.StoreLogs(logs) })
}

func (g *Guarded) DeleteRange(min, max uint64) error {
	return g.write("delete range", func() error { return g.Store.DeleteRange(min, max) })
}

func (g *Guarded) Set(key, value []byte) error {
	return g.write("set", func() error { return g.Store.Set(key, value) })
}

func (g *Guarded) SetUint64(key []byte, value uint64) error {
	return g.write("set", func() error { return g.Store.SetUint64(key, value) })
}

// Writing returns how long the current write has been running, or 0 if none is.
func (g *Guarded) Writing() time.Duration {
	if since := g.writing.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}
