package raftstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// boltStore is hashicorp/raft-boltdb with checksums. Each entry has one in its field Extensions, and each write carries a seal,
// so an append or a vote remains one transaction. It returns a *DamagedError for whatever fails these checks.
type boltStore struct {
	log  *raftboltdb.BoltStore
	name string

	// current is the last seal that was committed. The next is derived from it and not from the file, so that corruption
	// never gets a valid checksum.
	current atomic.Pointer[seal]

	mu   sync.Mutex // guards txID, and is held during a write
	txID uint64     // of the last commit; the library does not tell, so they are counted
}

// upgradeBytes is how many bytes of entries get their checksums in one transaction, which needs that much free space.
const upgradeBytes = 1 << 20

// openBoltStore verifies the whole file.
func openBoltStore(name string) (*boltStore, error) {
	found, err := rewriteStore(name, toSealed)
	if err != nil {
		return nil, err
	}
	s := &boltStore{name: name, txID: found.TxID + 1}
	s.current.Store(&found.seal)
	err = guarded(name, func() (err error) {
		s.log, err = raftboltdb.New(raftboltdb.Options{Path: name, BoltOptions: boltOptions()})
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", name, err)
	}
	if err := s.addChecksums(found.unsummed); err != nil {
		return nil, errors.Join(err, s.log.Close())
	}
	return s, nil
}

// addChecksums rewrites the entries of release 0.3 or earlier. On a full disk the rest waits for the next start.
func (s *boltStore) addChecksums(indexes []uint64) error {
	for len(indexes) > 0 {
		var logs []*raft.Log
		for size := 0; size < upgradeBytes && len(indexes) > 0; indexes = indexes[1:] {
			entry := new(raft.Log)
			if err := s.GetLog(indexes[0], entry); err != nil {
				return err
			}
			logs = append(logs, entry)
			size += len(entry.Data) + EntryOverhead
		}
		err := s.StoreLogs(logs)
		if vfs.NoSpace(err) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *boltStore) corrupt(format string, args ...any) error {
	return &DamagedError{s.name, fmt.Errorf(format, args...)}
}

// read returns an entry that the file must have.
func (s *boltStore) read(index uint64, entry *raft.Log) error {
	*entry = raft.Log{}
	err := guarded(s.name, func() error { return s.log.GetLog(index, entry) })
	if err == nil {
		_, err = verifyEntry(index, entry)
	}
	if err != nil && !errors.Is(err, bolterrors.ErrDatabaseNotOpen) {
		return s.corrupt("the entry with key %016x: %v", index, err)
	}
	return err
}

// GetLog implements raft.LogStore.
func (s *boltStore) GetLog(index uint64, entry *raft.Log) error {
	if !s.current.Load().Entries.has(index) {
		return raft.ErrLogNotFound
	}
	if s.read(index, entry) == nil {
		return nil
	}
	s.mu.Lock() // it may just have been deleted
	defer s.mu.Unlock()
	if !s.current.Load().Entries.has(index) {
		return raft.ErrLogNotFound
	}
	return s.read(index, entry)
}

// FirstIndex implements raft.LogStore.
func (s *boltStore) FirstIndex() (uint64, error) {
	if entries := s.current.Load().Entries; len(entries) > 0 {
		return entries[0][0], nil
	}
	return 0, nil
}

// LastIndex implements raft.LogStore.
func (s *boltStore) LastIndex() (uint64, error) {
	if entries := s.current.Load().Entries; len(entries) > 0 {
		return entries[len(entries)-1][1], nil
	}
	return 0, nil
}

// commitLocked writes entries together with the next seal, which change derives from the current one. It first reads that back,
// because bbolt silently returns to the previous root if the newest has become corrupt.
func (s *boltStore) commitLocked(entries []*raft.Log, change func(*seal)) error {
	next := *s.current.Load()
	var stored raft.Log
	if err := s.read(sealIndex, &stored); err != nil {
		return err
	}
	if !bytes.Equal(stored.Data, next.entry().Data) {
		return s.corrupt("transaction %d is lost", next.TxID)
	}
	next.TxID = s.txID + 1
	next.Open = false
	change(&next)
	if err := s.transactLocked(func() error { return s.log.StoreLogs(append(entries, next.entry())) }); err != nil {
		return err
	}
	s.current.Store(&next)
	return nil
}

// transactLocked calls the library for one transaction.
func (s *boltStore) transactLocked(write func() error) error {
	err := guarded(s.name, write)
	if err == nil {
		s.txID++
	}
	return err
}

// StoreLog implements raft.LogStore.
func (s *boltStore) StoreLog(entry *raft.Log) error { return s.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (s *boltStore) StoreLogs(entries []*raft.Log) error {
	summed := make([]*raft.Log, len(entries), len(entries)+1)
	for i, entry := range entries {
		summed[i] = withChecksum(entry)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.commitLocked(summed, func(next *seal) {
		for _, entry := range entries {
			next.Entries = next.Entries.with(entry.Index)
		}
	})
}

// DeleteRange implements raft.LogStore. The seal decides, and the second transaction only frees the space. If that is
// interrupted, the next start finishes it.
func (s *boltStore) DeleteRange(first, last uint64) error {
	last = min(last, sealIndex-1)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.sealWithoutLocked(first, last); err != nil {
		return err
	}
	return s.transactLocked(func() error { return s.log.DeleteRange(first, last) })
}

func (s *boltStore) sealWithoutLocked(first, last uint64) error {
	return s.commitLocked(nil, func(next *seal) {
		next.Entries = next.Entries.without(first, last)
		next.Open = true
	})
}

// Set implements raft.StableStore.
func (s *boltStore) Set(key, value []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.commitLocked(nil, func(next *seal) {
		next.Values = maps.Clone(next.Values)
		next.Values[string(key)] = bytes.Clone(value)
	})
}

// Get implements raft.StableStore.
func (s *boltStore) Get(key []byte) ([]byte, error) {
	value, ok := s.current.Load().Values[string(key)]
	if !ok {
		return nil, raftboltdb.ErrKeyNotFound
	}
	return bytes.Clone(value), nil
}

// SetUint64 implements raft.StableStore.
func (s *boltStore) SetUint64(key []byte, value uint64) error {
	return s.Set(key, binary.BigEndian.AppendUint64(nil, value))
}

// GetUint64 implements raft.StableStore.
func (s *boltStore) GetUint64(key []byte) (uint64, error) {
	value, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	if len(value) != 8 {
		return 0, s.corrupt("%s has %d bytes", key, len(value))
	}
	return binary.BigEndian.Uint64(value), nil
}

// Close releases the file and its lock.
func (s *boltStore) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.Close()
}
