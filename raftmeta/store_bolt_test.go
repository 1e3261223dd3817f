package raftmeta

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// openOldStore opens raft.db as releases up to 0.3 do.
func openOldStore(t *testing.T, dir string) store {
	s, err := raftboltdb.New(raftboltdb.Options{Path: filepath.Join(dir, storeFile), BoltOptions: &bbolt.Options{NoFreelistSync: true}})
	testutil.Must(t, err)
	return s
}

func writeTerm(t *testing.T, s store, term uint64) {
	last, err := s.LastIndex()
	testutil.Must(t, err)
	for index := last + 1; index <= last+3; index++ {
		testutil.Must(t, s.StoreLog(&raft.Log{Index: index, Term: term, Data: fmt.Append(nil, "entry ", index)}))
	}
	testutil.Must(t, errors.Join(s.SetUint64([]byte("CurrentTerm"), term), s.Set([]byte("LastVoteCand"), fmt.Append(nil, "node ", term))))
}

// contentOf describes all that the library reads from a store, and closes it.
func contentOf(s store) (text string, err error) {
	first, firstErr := s.FirstIndex()
	last, lastErr := s.LastIndex()
	term, termErr := s.GetUint64([]byte("CurrentTerm"))
	vote, voteErr := s.Get([]byte("LastVoteCand"))
	text, err = fmt.Sprintln(term, string(vote)), errors.Join(firstErr, lastErr, termErr, voteErr)
	for index := first; index <= last && err == nil; index++ {
		var entry raft.Log
		err = s.GetLog(index, &entry)
		text += fmt.Sprintln(entry.Index, entry.Term, entry.Type, string(entry.Data))
	}
	return text, errors.Join(err, s.Close())
}

func TestStoreSurvivesRollbacks(t *testing.T) {
	dir, want := t.TempDir(), ""
	open := func(old bool) store {
		if old {
			return openOldStore(t, dir)
		}
		s, err := openStore(dir)
		testutil.Must(t, err)
		return s
	}
	for term := uint64(1); term <= 4; term++ {
		old := term%2 == 1
		s := open(old)
		writeTerm(t, s, term)
		testutil.Must(t, s.DeleteRange(1, term))
		var err error
		want, err = contentOf(s)
		testutil.Must(t, err)
		if got, err := contentOf(open(!old)); err != nil || got != want {
			t.Fatalf("term %d: the other release reads %q, %v; want %q", term, got, err, want)
		}
	}
	s := openOldStore(t, dir)
	defer s.Close()
	var entry raft.Log
	if err := s.GetLog(7, &entry); err != nil || entry.Term != 3 || len(entry.Extensions) == 0 {
		t.Errorf("an entry of the old release has no checksum: %+v, %v", entry, err)
	}
}

// TestStoreNoticesEveryFlip flips a bit in each nonzero byte and its neighbors. The store must be rejected or have its
// original content.
func TestStoreNoticesEveryFlip(t *testing.T) {
	dir := t.TempDir()
	s, err := openStore(dir)
	testutil.Must(t, err)
	writeTerm(t, s, 5)
	want, err := contentOf(s)
	testutil.Must(t, err)
	name := filepath.Join(dir, storeFile)
	intact, err := os.ReadFile(name)
	testutil.Must(t, err)
	for at := range len(intact) - 1 {
		if intact[at] == 0 && intact[at+1] == 0 {
			continue
		}
		intact[at] ^= 1 << (at % 3)
		testutil.Must(t, os.WriteFile(name, intact, 0o600))
		intact[at] ^= 1 << (at % 3)
		err := checkStore(name) // as openStore does, without its syncs
		if err != nil {
			continue
		}
		s, err := openBoltStore(name)
		if _, rejected := errors.AsType[*DamagedError](err); rejected {
			continue
		}
		testutil.Must(t, err)
		if got, err := contentOf(s); err != nil || got != want {
			t.Errorf("byte %d: the store has %q, %v", at, got, err)
		}
	}
}

// A write can fail on a full disk. The next one must not commit a summary that counts it.
func TestFailedWriteLeavesAValidSummary(t *testing.T) {
	name := filepath.Join(t.TempDir(), storeFile)
	s, err := openBoltStore(name)
	testutil.Must(t, err)
	writeTerm(t, s, 1)
	if s.Set(nil, []byte("bbolt rejects an empty key")) == nil {
		t.Fatal("the write did not fail")
	}
	writeTerm(t, s, 2)
	testutil.Must(t, s.Close())
	s, err = openBoltStore(name)
	testutil.Must(t, err)
	testutil.Must(t, s.Close())
}
