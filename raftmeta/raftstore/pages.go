package raftstore

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"

	"github.com/hashicorp/raft"

	"github.com/chronik-stream/chronik/internal/base/boltpages"
)

// checkStore returns an error if bbolt must not open the file. One that is missing or empty is new. It checks only the
// pages; boltStore verifies their contents.
func checkStore(name string) (err error) {
	f, err := os.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	info, err := f.Stat()
	if err != nil || info.Size() == 0 {
		return err
	}
	if info.IsDir() {
		return &fs.PathError{Op: "read", Path: name, Err: syscall.EISDIR}
	}
	_, err = readStorePages(f, info.Size())
	return err
}

// readStorePages checks all pages that the newest root reaches, in a raft.db that no transaction is changing.
//
// Both versions of the root must be valid: each is written within one sector, so a crash does not tear it, and bbolt
// would silently undo the last transaction, which may be a vote or an acknowledged entry. The file may come from a
// machine with another page size.
func readStorePages(f io.ReaderAt, size int64) (*boltpages.Tree, error) {
	for _, pageSize := range []int64{int64(os.Getpagesize()), 4 << 10, 16 << 10, 64 << 10} {
		if meta, valid := boltpages.ReadMeta(f, pageSize); valid == 2 {
			return boltpages.Walk(f, size, meta, nil)
		}
	}
	return nil, fmt.Errorf("%w: one of the first two, which name the root", boltpages.ErrCorrupt)
}

// Scavenge collects the readable log entries from every page of a file, including free pages. bbolt never overwrites a page
// in place, so a corrupt page may have an intact older version. If two entries have the same index, the later term wins.
func Scavenge(name string, readable func(*raft.Log) bool) (map[uint64]*raft.Log, error) {
	found := map[uint64]*raft.Log{}
	f, err := os.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return found, nil
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	boltpages.Scavenge(f, func(key, value []byte) {
		entry := new(raft.Log)
		if _, err := decodeStored(key, value, entry); err != nil || entry.Index == sealIndex || !readable(entry) {
			return
		}
		if found[entry.Index] == nil || found[entry.Index].Term <= entry.Term {
			found[entry.Index] = entry
		}
	})
	return found, nil
}
