package raftmeta

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/chronik-stream/chronik/internal/mutant"
	"github.com/chronik-stream/chronik/internal/vfs"
)

// boltStore is a store in the format of hashicorp/raft-boltdb, which releases up to 0.3 use, with two additions that they
// ignore:
//
//   - Each entry has its checksum in the field Extensions.
//   - Each transaction writes a summary: its id, the number of entries, and a checksum of term and vote. That shows
//     entries and values that are missing. raft-boltdb commits a transaction whenever it opens the file, so after a
//     rollback the summary has an older id and does not count.
//
// It returns a *DamagedError for whatever fails these checks.
type boltStore struct {
	db   *bbolt.DB
	name string
	txID atomic.Int64 // of the last commit

	// mu guards the fields below, and is held during a write. The summary is computed from them and not from the file, so
	// that corruption never gets a valid checksum.
	mu      sync.Mutex
	entries int64
	values  map[string][]byte
}

var (
	logsBucket, valuesBucket = []byte("logs"), []byte("conf")
	// summaryKey sorts before the library's keys, so a page that loses its last elements keeps the summary longest.
	summaryKey = []byte("Checksum")
	// errNoValue has the exact text that the library checks for.
	errNoValue = errors.New("not found")

	storeCRC    = crc32.MakeTable(crc32.Castagnoli)
	entryHandle = func() *codec.MsgpackHandle {
		h := new(codec.MsgpackHandle)
		h.TimeNotBuiltin = true
		return h
	}()
)

const (
	summaryBytes = 8 + 4 + 4 // transaction id, checksum of the content, checksum of these two
	// upgradeBytes is how many bytes of entries get their checksums in one transaction, which needs that much free
	// space.
	upgradeBytes = 1 << 20
)

// openBoltStore reads the whole file. Every write is synced. The free list is not written with each transaction but rebuilt
// here, and kept as a map, because a log that is cut at its head makes it large.
func openBoltStore(name string) (*boltStore, error) {
	options := *bbolt.DefaultOptions
	options.Timeout = time.Second
	options.NoFreelistSync = true
	options.FreelistType = bbolt.FreelistMapType
	s := &boltStore{name: name, values: map[string][]byte{}}
	err := s.guard(func() (err error) {
		s.db, err = bbolt.Open(name, 0o600, &options)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", name, err)
	}
	var unsummed []uint64
	summarized := false
	err = s.view(func(tx *bbolt.Tx) (err error) {
		unsummed, summarized, err = s.load(tx)
		return err
	})
	if err == nil && !summarized {
		err = s.update(func(*bbolt.Tx) error { return nil })
	}
	if err == nil {
		err = s.addChecksums(unsummed)
	}
	if err != nil {
		return nil, errors.Join(err, s.db.Close())
	}
	return s, nil
}

// load verifies everything, and returns the entries that have no checksum and whether the summary is current.
func (s *boltStore) load(tx *bbolt.Tx) (unsummed []uint64, summarized bool, err error) {
	const emptyFileTxID = 1
	s.txID.Store(int64(tx.ID()))
	logs, values := tx.Bucket(logsBucket), tx.Bucket(valuesBucket)
	if tx.ID() == emptyFileTxID {
		return nil, false, nil
	}
	if logs == nil || values == nil {
		return nil, false, s.corrupt("a bucket is missing")
	}
	err = logs.ForEach(func(key, value []byte) error {
		var entry raft.Log
		summed, err := s.decode(key, value, &entry)
		if !summed {
			unsummed = append(unsummed, entry.Index)
		}
		s.entries++
		return err
	})
	if err != nil {
		return nil, false, err
	}
	_ = values.ForEach(func(key, value []byte) error { // the function returns no error
		s.values[string(key)] = bytes.Clone(value)
		return nil
	})
	summary, found := s.values[string(summaryKey)]
	delete(s.values, string(summaryKey))
	switch {
	case !found && s.entries > int64(len(unsummed)) && len(s.values) == 0:
		return nil, false, s.corrupt("term and vote are missing")
	case !found:
		return unsummed, false, nil
	case len(summary) != summaryBytes || !bytes.Equal(summary, appendSum(bytes.Clone(summary[:summaryBytes-4]))):
		return nil, false, s.corrupt("its summary does not match its checksum")
	case int(binary.BigEndian.Uint64(summary)) < tx.ID():
		return unsummed, false, nil
	case !bytes.Equal(summary, s.summary(tx)) && !mutant.On(mutant.RaftSummaryUnchecked):
		return nil, false, s.corrupt("entries are missing, or term and vote do not match their checksum")
	}
	return unsummed, true, nil
}

func (s *boltStore) summary(tx *bbolt.Tx) []byte {
	content := binary.BigEndian.AppendUint64(nil, uint64(s.entries))
	for _, key := range slices.Sorted(maps.Keys(s.values)) {
		content = append(append(content, key...), s.values[key]...)
	}
	id := binary.BigEndian.AppendUint64(nil, uint64(tx.ID()))
	return appendSum(binary.BigEndian.AppendUint32(id, crc32.Checksum(content, storeCRC)))
}

func appendSum(b []byte) []byte { return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, storeCRC)) }

// addChecksums rewrites the entries of an earlier release. On a full disk the rest waits for the next start.
func (s *boltStore) addChecksums(indexes []uint64) error {
	for len(indexes) > 0 {
		var logs []*raft.Log
		for size := 0; size < upgradeBytes && len(indexes) > 0; indexes = indexes[1:] {
			entry := new(raft.Log)
			if err := s.GetLog(indexes[0], entry); err != nil {
				return err
			}
			logs, size = append(logs, entry), size+len(entry.Data)+entryOverhead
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

// guard converts bbolt's panics and memory faults on a corrupt or truncated file into a *DamagedError.
func (s *boltStore) guard(do func() error) error {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	err := contained(do)
	if errors.Is(err, errPanicked) {
		return &DamagedError{s.name, err}
	}
	return err
}

// view and update check that bbolt has not fallen back to the previous root because the newest has become corrupt.
func (s *boltStore) view(read func(*bbolt.Tx) error) error {
	last := s.txID.Load()
	return s.guard(func() error {
		return s.db.View(func(tx *bbolt.Tx) error {
			if int64(tx.ID()) < last {
				return s.corrupt("transaction %d is lost", last)
			}
			return read(tx)
		})
	})
}

func (s *boltStore) update(write func(*bbolt.Tx) error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	last, entries, values := s.txID.Load(), s.entries, maps.Clone(s.values)
	err := s.guard(func() error {
		return s.db.Update(func(tx *bbolt.Tx) error {
			if int64(tx.ID()) != last+1 {
				return s.corrupt("transaction %d is lost", last)
			}
			if err := s.ensureBuckets(tx); err != nil {
				return err
			}
			if err := write(tx); err != nil {
				return err
			}
			return tx.Bucket(valuesBucket).Put(summaryKey, s.summary(tx))
		})
	})
	if err != nil { // the file is unchanged, and the next summary must describe the file
		s.entries, s.values = entries, values
		return err
	}
	s.txID.Add(1)
	return nil
}

// ensureBuckets creates the buckets in the first transaction of a file. Later, a missing one makes bbolt panic.
func (s *boltStore) ensureBuckets(tx *bbolt.Tx) error {
	const firstTxID = 2
	if tx.ID() != firstTxID {
		return nil
	}
	_, logsErr := tx.CreateBucket(logsBucket)
	_, valuesErr := tx.CreateBucket(valuesBucket)
	return errors.Join(logsErr, valuesErr)
}

func entryKey(index uint64) []byte { return binary.BigEndian.AppendUint64(nil, index) }

// entrySum covers all that the library acts on. It is the same on all nodes, so it stays valid when release 0.3
// replicates it.
func entrySum(entry *raft.Log) []byte {
	head := append(binary.BigEndian.AppendUint64(entryKey(entry.Index), entry.Term), byte(entry.Type))
	return binary.BigEndian.AppendUint32(nil, crc32.Update(crc32.Checksum(head, storeCRC), storeCRC, entry.Data))
}

// decodeStored reads and verifies an entry, and reports whether it had a checksum.
func decodeStored(value []byte, entry *raft.Log) (summed bool, err error) {
	*entry = raft.Log{}
	err = contained(func() error { return codec.NewDecoderBytes(value, entryHandle).Decode(entry) })
	sum := entry.Extensions
	entry.Extensions = nil
	if err == nil && len(sum) > 0 && !bytes.Equal(sum, entrySum(entry)) && !mutant.On(mutant.RaftEntryUnchecked) {
		err = errors.New("it does not match its checksum")
	}
	return len(sum) > 0, err
}

func (s *boltStore) decode(key, value []byte, entry *raft.Log) (summed bool, err error) {
	summed, err = decodeStored(value, entry)
	if err == nil && (!bytes.Equal(key, entryKey(entry.Index)) || entry.Term == 0) {
		err = fmt.Errorf("it has index %d and term %d", entry.Index, entry.Term)
	}
	if err != nil {
		return summed, s.corrupt("the entry with key %.8x: %v", key, err)
	}
	return summed, nil
}

// GetLog implements raft.LogStore.
func (s *boltStore) GetLog(index uint64, entry *raft.Log) error {
	return s.view(func(tx *bbolt.Tx) error {
		key := entryKey(index)
		value := tx.Bucket(logsBucket).Get(key)
		if value == nil {
			return raft.ErrLogNotFound
		}
		_, err := s.decode(key, value, entry)
		return err
	})
}

// FirstIndex implements raft.LogStore.
func (s *boltStore) FirstIndex() (uint64, error) { return s.indexAt((*bbolt.Cursor).First) }

// LastIndex implements raft.LogStore.
func (s *boltStore) LastIndex() (uint64, error) { return s.indexAt((*bbolt.Cursor).Last) }

func (s *boltStore) indexAt(move func(*bbolt.Cursor) (key, value []byte)) (uint64, error) {
	var entry raft.Log
	err := s.view(func(tx *bbolt.Tx) (err error) {
		if key, value := move(tx.Bucket(logsBucket).Cursor()); key != nil {
			_, err = s.decode(key, value, &entry)
		}
		return err
	})
	return entry.Index, err
}

// StoreLog implements raft.LogStore.
func (s *boltStore) StoreLog(entry *raft.Log) error { return s.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (s *boltStore) StoreLogs(entries []*raft.Log) error {
	return s.update(func(tx *bbolt.Tx) error {
		logs := tx.Bucket(logsBucket)
		for _, entry := range entries {
			stored, key, value := *entry, entryKey(entry.Index), make([]byte, 0, len(entry.Data)+entryOverhead)
			stored.Extensions = entrySum(entry)
			if err := codec.NewEncoderBytes(&value, entryHandle).Encode(&stored); err != nil {
				return err
			}
			if logs.Get(key) == nil {
				s.entries++
			}
			if err := logs.Put(key, value); err != nil {
				return err
			}
		}
		return nil
	})
}

// DeleteRange implements raft.LogStore.
func (s *boltStore) DeleteRange(min, max uint64) error {
	return s.update(func(tx *bbolt.Tx) error {
		c := tx.Bucket(logsBucket).Cursor()
		for key, _ := c.Seek(entryKey(min)); key != nil && binary.BigEndian.Uint64(key) <= max; key, _ = c.Seek(key) {
			if err := c.Delete(); err != nil {
				return err
			}
			s.entries--
		}
		return nil
	})
}

// Set implements raft.StableStore.
func (s *boltStore) Set(key, value []byte) error {
	return s.update(func(tx *bbolt.Tx) error {
		s.values[string(key)] = bytes.Clone(value)
		return tx.Bucket(valuesBucket).Put(key, value)
	})
}

// Get implements raft.StableStore.
func (s *boltStore) Get(key []byte) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	value, ok := s.values[string(key)]
	if !ok {
		return nil, errNoValue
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
func (s *boltStore) Close() error { return s.db.Close() }
