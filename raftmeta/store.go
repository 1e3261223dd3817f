package raftmeta

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"

	"github.com/hashicorp/raft"
)

// store is the Raft log and the stable values (term and vote) in one.
type store interface {
	raft.LogStore
	raft.StableStore
	Close() error
}

// storeFile lies in Options.Dir, beside the directory "snapshots".
const storeFile = "raft.db"

// openStore verifies and opens the bbolt file, whose lock keeps a second process out.
func openStore(dir string) (store, error) {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return nil, fmt.Errorf("create Raft directory: %w", err)
	}
	name := filepath.Join(dir, storeFile)
	if err := checkStore(name); err != nil {
		return nil, damaged(name, err)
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

// DamagedError names a corrupt file of the metadata log. The server cannot rejoin its group with that log; see Salvage
// for a single server.
type DamagedError struct {
	File string
	Err  error
}

func (e *DamagedError) Error() string { return fmt.Sprintf("%s is damaged: %v", e.File, e.Err) }
func (e *DamagedError) Unwrap() error { return e.Err }

// damaged wraps an error about a file's contents in a *DamagedError. It returns I/O errors unchanged.
func damaged(name string, err error) error {
	var system syscall.Errno
	if _, named := errors.AsType[*DamagedError](err); named || errors.As(err, &system) && system != syscall.EIO {
		return err
	}
	return &DamagedError{name, err}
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

// guardedStore ends the process on the first failed write or sync (replication.md 4.5). The Raft library would only
// step down and continue with a store whose contents are unknown: after a failed sync, the kernel may drop the dirty
// pages and report success for the next sync. If fatal returns, as it does in tests, every later write fails with the
// first error.
type guardedStore struct {
	store
	fatal  func(error)
	failed atomic.Pointer[error]
}

func (g *guardedStore) write(act string, do func() error) error {
	if err := g.failed.Load(); err != nil {
		return *err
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
func (g *guardedStore) read(err error) error {
	if _, corrupt := errors.AsType[*DamagedError](err); corrupt && g.failed.CompareAndSwap(nil, &err) {
		g.fatal(err)
	}
	return err
}

func (g *guardedStore) GetLog(index uint64, log *raft.Log) error {
	return g.read(g.store.GetLog(index, log))
}

func (g *guardedStore) StoreLog(log *raft.Log) error {
	return g.write("append", func() error { return g.store.StoreLog(log) })
}

func (g *guardedStore) StoreLogs(logs []*raft.Log) error {
	return g.write("append", func() error { return g.store.StoreLogs(logs) })
}

func (g *guardedStore) DeleteRange(min, max uint64) error {
	return g.write("delete range", func() error { return g.store.DeleteRange(min, max) })
}

func (g *guardedStore) Set(key, value []byte) error {
	return g.write("set", func() error { return g.store.Set(key, value) })
}

func (g *guardedStore) SetUint64(key []byte, value uint64) error {
	return g.write("set", func() error { return g.store.SetUint64(key, value) })
}
