package raftstore

// raft.db has a seal, unless a release up to 0.6 has left it in the plain form: term and vote are then in the bucket conf, beside a
// summary. This file verifies both forms and converts the plain one. It uses bbolt itself, because raft-boltdb can neither list
// entries nor name a transaction.

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"runtime/debug"
	"slices"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/chronik-stream/chronik/internal/base/mutant"
)

var (
	logsBucket, valuesBucket = []byte("logs"), []byte("conf")
	// summaryKey sorts before the library's keys, so a page that loses its last elements keeps the summary longest.
	summaryKey = []byte("Checksum")
	// sealedSummary takes the place of the summary, so that a lost seal shows.
	sealedSummary = []byte("sealed")

	entryHandle = newEntryHandle()
)

// newEntryHandle encodes entries as raft-boltdb does.
func newEntryHandle() *codec.MsgpackHandle {
	h := new(codec.MsgpackHandle)
	h.TimeNotBuiltin = true
	return h
}

// boltOptions syncs every write. The free list is not written with each transaction but rebuilt at the start, and kept as a map,
// because a log that is cut at its head makes it large.
func boltOptions() *bbolt.Options {
	options := *bbolt.DefaultOptions
	options.Timeout = time.Second
	options.NoFreelistSync = true
	options.FreelistType = bbolt.FreelistMapType
	return &options
}

// guarded converts bbolt's panics and memory faults on a corrupt or truncated file into a *DamagedError.
func guarded(name string, do func() error) error {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	err := Contained(do)
	if errors.Is(err, errPanicked) {
		return &DamagedError{name, err}
	}
	return err
}

// content is what a verified file holds.
type content struct {
	seal
	unsummed []uint64 // the entries without a checksum
	deleted  [][]byte // the keys of entries that an interrupted deletion has left
}

// rewriteStore verifies a file, and then calls change in a transaction, unless it is nil.
func rewriteStore(name string, change func(*bbolt.Tx, *content) error) (c content, _ error) {
	err := guarded(name, func() (err error) {
		db, err := bbolt.Open(name, 0o600, boltOptions())
		if err != nil {
			return fmt.Errorf("open %s: %w", name, err)
		}
		defer func() { err = errors.Join(err, db.Close()) }()
		if err := db.View(c.read); err != nil {
			return &DamagedError{name, err}
		}
		if change == nil {
			return nil
		}
		return db.Update(func(tx *bbolt.Tx) error {
			if err := c.clear(tx); err != nil {
				return err
			}
			return change(tx, &c)
		})
	})
	return c, err
}

func (c *content) read(tx *bbolt.Tx) error {
	const emptyFileTxID = 1
	c.Values = map[string][]byte{}
	if tx.ID() == emptyFileTxID {
		return nil
	}
	logs, values := tx.Bucket(logsBucket), tx.Bucket(valuesBucket)
	if logs == nil || values == nil {
		return errors.New("a bucket is missing")
	}
	var stored indexSet
	sealed := false
	err := logs.ForEach(func(key, value []byte) error {
		var entry raft.Log
		summed, err := decodeStored(key, value, &entry)
		switch {
		case err != nil:
			return fmt.Errorf("the entry with key %.8x: %w", key, err)
		case entry.Index == sealIndex:
			sealed = true
			c.seal, err = sealOf(&entry)
			return err
		case !summed:
			c.unsummed = append(c.unsummed, entry.Index)
		}
		stored = stored.with(entry.Index)
		return nil
	})
	if err != nil {
		return err
	}
	if sealed {
		return c.checkSeal(tx, stored)
	}
	c.Entries = stored
	_ = values.ForEach(func(key, value []byte) error { // the function returns no error
		c.Values[string(key)] = bytes.Clone(value)
		return nil
	})
	return c.checkSummary(tx)
}

func (c *content) checkSeal(tx *bbolt.Tx, stored indexSet) error {
	for _, r := range stored {
		for index := r[0]; index <= r[1]; index++ {
			if !c.Entries.has(index) {
				c.deleted = append(c.deleted, entryKey(index))
			}
		}
	}
	c.unsummed = slices.DeleteFunc(c.unsummed, func(index uint64) bool { return !c.Entries.has(index) })
	switch {
	case mutant.On(mutant.RaftSummaryUnchecked):
	case !c.covers(uint64(tx.ID())):
		return fmt.Errorf("it is at transaction %d, and its seal at %d", tx.ID(), c.TxID)
	case stored.count()-uint64(len(c.deleted)) != c.Entries.count():
		return fmt.Errorf("it has the entries %v, and its seal names %v", stored, c.Entries)
	}
	return nil
}

// checkSummary accepts a file without a current summary, because release 0.3 writes none and leaves that of a later release.
func (c *content) checkSummary(tx *bbolt.Tx) error {
	const summaryBytes = 8 + 4 + 4 // transaction id, checksum of the content, checksum of these two
	summary, found := c.Values[string(summaryKey)]
	delete(c.Values, string(summaryKey))
	switch {
	case !found && c.Entries.count() > uint64(len(c.unsummed)) && len(c.Values) == 0:
		return errors.New("term and vote are missing")
	case !found:
	case bytes.Equal(summary, sealedSummary):
		return errors.New("its seal is missing")
	case len(summary) != summaryBytes || !bytes.Equal(summary, appendSum(bytes.Clone(summary[:summaryBytes-4]))):
		return errors.New("its summary does not match its checksum")
	case int(binary.BigEndian.Uint64(summary)) < tx.ID():
	case !bytes.Equal(summary, c.summary(tx)) && !mutant.On(mutant.RaftSummaryUnchecked):
		return errors.New("entries are missing, or term and vote do not match their checksum")
	}
	return nil
}

func (c *content) summary(tx *bbolt.Tx) []byte {
	summed := binary.BigEndian.AppendUint64(nil, c.Entries.count())
	for _, key := range slices.Sorted(maps.Keys(c.Values)) {
		summed = append(append(summed, key...), c.Values[key]...)
	}
	id := binary.BigEndian.AppendUint64(nil, uint64(tx.ID()))
	return appendSum(binary.BigEndian.AppendUint32(id, crc32.Checksum(summed, storeCRC)))
}

func appendSum(b []byte) []byte { return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, storeCRC)) }

// clear leaves only the entries that count, and an empty bucket conf.
func (c *content) clear(tx *bbolt.Tx) error {
	logs, err := tx.CreateBucketIfNotExists(logsBucket)
	if err != nil {
		return err
	}
	for _, key := range append(c.deleted, entryKey(sealIndex)) {
		if err := logs.Delete(key); err != nil {
			return err
		}
	}
	if tx.Bucket(valuesBucket) != nil {
		if err := tx.DeleteBucket(valuesBucket); err != nil {
			return err
		}
	}
	_, err = tx.CreateBucket(valuesBucket)
	return err
}

// toSealed prepares a file for raft-boltdb, which commits a transaction when it opens one.
func toSealed(tx *bbolt.Tx, c *content) error {
	c.TxID = uint64(tx.ID())
	c.Open = true
	var value []byte
	if err := codec.NewEncoderBytes(&value, entryHandle).Encode(c.entry()); err != nil {
		return err
	}
	return errors.Join(tx.Bucket(logsBucket).Put(entryKey(sealIndex), value), tx.Bucket(valuesBucket).Put(summaryKey, sealedSummary))
}

// decodeStored reads and verifies an entry, and reports whether it had a checksum.
func decodeStored(key, value []byte, entry *raft.Log) (summed bool, _ error) {
	if len(key) != 8 {
		return false, errors.New("that is no index")
	}
	if err := Contained(func() error { return codec.NewDecoderBytes(value, entryHandle).Decode(entry) }); err != nil {
		return false, err
	}
	return verifyEntry(binary.BigEndian.Uint64(key), entry)
}
