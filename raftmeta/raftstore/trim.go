package raftstore

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"github.com/chronik-stream/chronik/internal/base/platform"
)

// raft.db is trimmed when it has grown by trimSlack times the limit of the backlog.
const trimSlack = 2

// trimmedStore returns the free pages of raft.db to a disk that is short of space. bbolt never shrinks its file, and
// large entries fragment it to ten times their size, so one burst of them would hold that space permanently.
type trimmedStore struct {
	store Store // not embedded: every method must take mu
	name  string
	limit func() int64 // returns the limit of the backlog
	log   *slog.Logger

	// mu is held exclusively while trimming. A transaction may read or write pages that the newest root does not reach.
	mu        sync.RWMutex
	trimmedTo int64 // what the file took after the last trim
}

// Trim wraps the store of a directory, so that it frees unused pages. limit returns the most bytes that the log should hold.
func Trim(inner Store, dir string, limit func() int64, log *slog.Logger) Store {
	return &trimmedStore{store: inner, name: filepath.Join(dir, File), limit: limit, log: log}
}

// StoreLogs trims too, because bbolt spreads even small writes over all of its free pages.
func (s *trimmedStore) StoreLogs(logs []*raft.Log) error {
	s.mu.RLock()
	err, trimmedTo := s.store.StoreLogs(logs), s.trimmedTo
	s.mu.RUnlock()
	if err == nil {
		s.trimAbove(trimmedTo)
	}
	return err
}

// DeleteRange is how the library compacts the log after a snapshot.
func (s *trimmedStore) DeleteRange(min, max uint64) error {
	s.mu.RLock()
	err := s.store.DeleteRange(min, max)
	s.mu.RUnlock()
	if err == nil {
		s.trimAbove(0)
	}
	return err
}

// trimAbove trims a file that takes more than bytes, plus the slack. A failure leaves the log intact.
func (s *trimmedStore) trimAbove(bytes int64) {
	if s.allocated() <= bytes+trimSlack*s.limit() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := punchFreePages(s.name); err != nil && !errors.Is(err, errors.ErrUnsupported) {
		s.log.Warn("failed to release the unused disk space of the metadata log", "file", s.name, "err", err)
	}
	s.trimmedTo = s.allocated()
}

// allocated returns the disk space that the file takes, or 0 if that is unknown.
func (s *trimmedStore) allocated() int64 {
	const blockBytes = 512
	var stat unix.Stat_t
	if unix.Stat(s.name, &stat) != nil {
		return 0
	}
	return stat.Blocks * blockBytes
}

// punchFreePages deallocates the pages that the newest root does not reach. That root is durable, and bbolt reads no
// other page before it has written it, so a crash at any point leaves a valid file.
func punchFreePages(name string) (err error) {
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	p, err := readStorePages(f, info.Size())
	if err != nil || p.HasFreeList() { // this release writes none, but bbolt's tools do
		return err
	}
	for id := uint64(2); id < p.End; id++ {
		first := id
		for id < p.End && !p.Uses(id) {
			id++
		}
		if id > first {
			if err := platform.PunchHole(f, int64(first)*p.PageSize, int64(id-first)*p.PageSize); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *trimmedStore) FirstIndex() (uint64, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.store.FirstIndex()
}

func (s *trimmedStore) LastIndex() (uint64, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.store.LastIndex()
}

func (s *trimmedStore) GetLog(index uint64, log *raft.Log) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.store.GetLog(index, log)
}

func (s *trimmedStore) StoreLog(log *raft.Log) error { return s.StoreLogs([]*raft.Log{log}) }

func (s *trimmedStore) Get(key []byte) ([]byte, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.store.Get(key)
}

func (s *trimmedStore) Set(key, value []byte) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.store.Set(key, value)
}

func (s *trimmedStore) GetUint64(key []byte) (uint64, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.store.GetUint64(key)
}

func (s *trimmedStore) SetUint64(key []byte, value uint64) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.store.SetUint64(key, value)
}

func (s *trimmedStore) Close() error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.store.Close()
}
