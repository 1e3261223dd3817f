package raftstore

import (
	"bytes"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

const largestTestEntry = 100 << 10

// entryAt has no zero byte, so a page that was deallocated while in use shows.
func entryAt(index uint64) *raft.Log {
	r := rand.New(rand.NewPCG(1, index))
	return &raft.Log{Index: index, Term: 1, Data: bytes.Repeat([]byte{byte(index) | 1}, 1+r.IntN(largestTestEntry>>r.IntN(8)))}
}

func TestTrimmingKeepsEveryEntry(t *testing.T) {
	const limit, kept, entries = 16 << 10, 8, 400
	dir := t.TempDir()
	inner, err := Open(dir)
	testutil.Must(t, err)
	s := Trim(inner, dir, func() int64 { return limit }, slog.New(slog.DiscardHandler)).(*trimmedStore)
	testutil.Must(t, s.SetUint64([]byte("term"), 7))
	intact := func(s Store, index uint64) bool {
		var got raft.Log
		return s.GetLog(index, &got) == nil && bytes.Equal(got.Data, entryAt(index).Data)
	}

	var newest atomic.Uint64
	var reader sync.WaitGroup
	reader.Go(func() {
		for index := uint64(0); index < entries && t.Context().Err() == nil; index = newest.Load() {
			if index > 0 && !intact(s, index) && newest.Load() < index+kept-1 {
				t.Errorf("a reader does not find entry %d", index)
			}
		}
	})
	t.Cleanup(reader.Wait)
	for index := uint64(1); index <= entries; index++ {
		testutil.Must(t, s.StoreLog(entryAt(index)))
		newest.Store(index)
		if index%50 != 0 {
			continue
		}
		testutil.Must(t, s.DeleteRange(0, index-kept))
		live := int64(0)
		for i := index - kept + 1; i <= index; i++ {
			live += int64(len(entryAt(i).Data) + os.Getpagesize())
		}
		if most := live + (trimSlack+2)*limit; s.allocated() > most {
			t.Errorf("after entry %d the file takes %d bytes, want at most %d", index, s.allocated(), most)
		}
	}
	reader.Wait()
	testutil.Must(t, s.Close())

	reopened, err := Open(dir)
	testutil.Must(t, err)
	defer reopened.Close()
	for index := uint64(entries - kept + 1); index <= entries; index++ {
		if !intact(reopened, index) {
			t.Errorf("entry %d is lost", index)
		}
	}
	if term, err := reopened.GetUint64([]byte("term")); term != 7 {
		t.Errorf("the term is %d: %v", term, err)
	}
}

// bbolt's tools write a list of the free pages, which the tree does not reach.
func TestAFileWithAFreeListIsNotTrimmed(t *testing.T) {
	name := filepath.Join(t.TempDir(), File)
	s, err := raftboltdb.NewBoltStore(name)
	testutil.Must(t, err)
	testutil.Must(t, s.StoreLogs([]*raft.Log{entryAt(1), entryAt(2)}))
	testutil.Must(t, s.DeleteRange(1, 1))
	testutil.Must(t, s.Close())
	before, err := os.ReadFile(name)
	testutil.Must(t, err)
	testutil.Must(t, punchFreePages(name))
	if after, err := os.ReadFile(name); !bytes.Equal(before, after) {
		t.Errorf("the file has changed: %v", err)
	}
}
