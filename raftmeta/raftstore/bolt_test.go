package raftstore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// openOldStore opens raft.db as releases up to 0.3 do.
func openOldStore(t *testing.T, dir string) Store {
	s, err := raftboltdb.New(raftboltdb.Options{Path: filepath.Join(dir, File), BoltOptions: &bbolt.Options{NoFreelistSync: true}})
	testutil.Must(t, err)
	return s
}

// toPlain writes what release 0.6 writes at a graceful shutdown.
func toPlain(tx *bbolt.Tx, c *content) error {
	values := tx.Bucket(valuesBucket)
	for key, value := range c.Values {
		if err := values.Put([]byte(key), value); err != nil {
			return err
		}
	}
	return values.Put(summaryKey, c.summary(tx))
}

func writeTerm(t *testing.T, s Store, term uint64) {
	last, err := s.LastIndex()
	testutil.Must(t, err)
	for index := last + 1; index <= last+3; index++ {
		testutil.Must(t, s.StoreLog(&raft.Log{Index: index, Term: term, Data: fmt.Append(nil, "entry ", index)}))
	}
	testutil.Must(t, errors.Join(s.SetUint64([]byte("CurrentTerm"), term), s.Set([]byte("LastVoteCand"), fmt.Append(nil, "node ", term))))
}

// contentOf describes all that the library reads from a store, and closes it.
func contentOf(s Store) (text string, err error) {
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

// TestStoreOpensEachEarlierForm also covers a file that release 0.3 has written after a rollback, whose summary is outdated.
func TestStoreOpensEachEarlierForm(t *testing.T) {
	dir := t.TempDir()
	open := func() Store {
		s, err := Open(dir)
		testutil.Must(t, err)
		return s
	}
	for term := uint64(1); term <= 4; term++ {
		var s Store
		if term%2 == 1 {
			s = openOldStore(t, dir)
		} else {
			s = open()
		}
		writeTerm(t, s, term)
		testutil.Must(t, s.DeleteRange(1, term))
		want, err := contentOf(s)
		testutil.Must(t, err)
		if got, err := contentOf(open()); err != nil || got != want {
			t.Fatalf("term %d: the store has %q, %v; want %q", term, got, err, want)
		}
		c, err := rewriteStore(filepath.Join(dir, File), toPlain)
		if err != nil || len(c.unsummed) > 0 {
			t.Fatalf("term %d: entries %v have no checksum: %v", term, c.unsummed, err)
		}
	}
}

// After a graceful shutdown, as after a crash, a transaction that did not write the seal is noticed.
func TestStoreNoticesALostWriteAfterClose(t *testing.T) {
	dir := t.TempDir()
	s, err := Open(dir)
	testutil.Must(t, err)
	writeTerm(t, s, 1)
	testutil.Must(t, s.Close())
	db, err := bbolt.Open(filepath.Join(dir, File), 0o600, boltOptions())
	testutil.Must(t, err)
	testutil.Must(t, errors.Join(db.Update(func(tx *bbolt.Tx) error { return tx.Bucket(logsBucket).Delete(entryKey(3)) }), db.Close()))
	if _, err := Open(dir); !errors.As(err, new(*DamagedError)) {
		t.Errorf("opening the store: %v", err)
	}
}

// TestStoreNoticesEveryFlip flips a bit in each nonzero byte and its neighbors, in both forms of the file. The store must be
// rejected or have its original content.
func TestStoreNoticesEveryFlip(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, File)
	s, err := Open(dir)
	testutil.Must(t, err)
	writeTerm(t, s, 5)
	sealed, err := os.ReadFile(name)
	testutil.Must(t, errors.Join(err, s.Close()))
	_, err = rewriteStore(name, toPlain)
	testutil.Must(t, err)
	plain, err := os.ReadFile(name)
	testutil.Must(t, err)
	describe := func() (string, error) { // as Open does, without its writes
		if err := checkStore(name); err != nil {
			return "", Damaged(name, err)
		}
		c, err := rewriteStore(name, nil)
		return fmt.Sprint(c.Entries, c.Values["CurrentTerm"], c.Values["LastVoteCand"]), err
	}
	want, err := describe()
	testutil.Must(t, err)
	for form, intact := range map[string][]byte{"sealed": sealed, "plain": plain} {
		for at := range len(intact) - 1 {
			if intact[at] == 0 && intact[at+1] == 0 {
				continue
			}
			intact[at] ^= 1 << (at % 3)
			testutil.Must(t, os.WriteFile(name, intact, 0o600))
			intact[at] ^= 1 << (at % 3)
			got, err := describe()
			if _, rejected := errors.AsType[*DamagedError](err); rejected {
				continue
			}
			if err != nil || got != want {
				t.Fatalf("%s, byte %d: the store has %q, %v", form, at, got, err)
			}
			expectEntries(t, name)
		}
	}
}

// expectEntries checks the entries of writeTerm(5), which have passed verification.
func expectEntries(t *testing.T, name string) {
	t.Helper()
	s, err := raftboltdb.New(raftboltdb.Options{Path: name, BoltOptions: &bbolt.Options{ReadOnly: true}})
	testutil.Must(t, err)
	defer s.Close()
	for index := uint64(1); index <= 3; index++ {
		var entry raft.Log
		if err := s.GetLog(index, &entry); err != nil || entry.Term != 5 || string(entry.Data) != fmt.Sprint("entry ", index) {
			t.Fatalf("entry %d is %+v: %v", index, entry, err)
		}
	}
}

// After a crash between any two transactions, the store has what it had acknowledged, as raft.InmemStore does.
func TestStoreAgainstModelWithCrashes(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		name := filepath.Join(t.TempDir(), File)
		s, err := openBoltStore(name)
		testutil.Must(t, err)
		defer func() { s.Close() }()
		model := raft.NewInmemStore()
		crash := func() {
			testutil.Must(t, s.log.Close())
			if rapid.Bool().Draw(r, "again, before the library has opened the file") {
				_, err := rewriteStore(name, toSealed)
				testutil.Must(t, err)
			}
			s, err = openBoltStore(name)
			testutil.Must(t, err)
		}
		index := rapid.Uint64Range(1, 12)
		for term := range uint64(rapid.IntRange(1, 8).Draw(r, "steps")) {
			first, last := index.Draw(r, "first"), index.Draw(r, "last")
			switch rapid.IntRange(0, 5).Draw(r, "step") {
			case 0, 1:
				entries := []*raft.Log{{Index: first, Term: term + 1}, {Index: first + 1, Term: term + 1}}
				testutil.Must(t, errors.Join(s.StoreLogs(entries), model.StoreLogs(entries)))
			case 2:
				testutil.Must(t, errors.Join(s.SetUint64([]byte("term"), term), model.SetUint64([]byte("term"), term)))
			case 3:
				testutil.Must(t, errors.Join(s.DeleteRange(first, last), model.DeleteRange(first, last)))
			case 4: // only the first half of a deletion
				testutil.Must(t, errors.Join(s.sealWithoutLocked(first, last), model.DeleteRange(first, last)))
				crash()
			case 5:
				testutil.Must(t, s.Close())
				s, err = openBoltStore(name)
				testutil.Must(t, err)
			}
			if rapid.Bool().Draw(r, "crash") {
				crash()
			}
			for index := range uint64(15) {
				var got, want raft.Log
				if err, wantErr := s.GetLog(index, &got), model.GetLog(index, &want); err != wantErr || got.Term != want.Term {
					r.Fatalf("entry %d has term %d (%v), want %d (%v)", index, got.Term, err, want.Term, wantErr)
				}
			}
			got, _ := s.GetUint64([]byte("term"))
			if want, _ := model.GetUint64([]byte("term")); got != want {
				r.Fatalf("the term is %d, want %d", got, want)
			}
		}
	})
}

// A transaction without a seal is what a lost write of the page with the newest entries leaves.
func TestStoreNoticesALostAppend(t *testing.T) {
	name := filepath.Join(t.TempDir(), File)
	s, err := openBoltStore(name)
	testutil.Must(t, err)
	writeTerm(t, s, 1)
	testutil.Must(t, errors.Join(s.log.StoreLogs(nil), s.log.Close()))
	if _, err := openBoltStore(name); !errors.As(err, new(*DamagedError)) {
		t.Errorf("opening the store: %v", err)
	}
}

// A write can fail on a full disk. The next one must not commit a seal that counts it.
func TestFailedWriteLeavesAValidSeal(t *testing.T) {
	name := filepath.Join(t.TempDir(), File)
	s, err := openBoltStore(name)
	testutil.Must(t, err)
	writeTerm(t, s, 1)
	if s.transactLocked(func() error { return s.log.Set(nil, []byte("bbolt rejects an empty key")) }) == nil {
		t.Fatal("the write did not fail")
	}
	writeTerm(t, s, 2)
	testutil.Must(t, s.log.Close())
	s, err = openBoltStore(name)
	testutil.Must(t, err)
	testutil.Must(t, s.Close())
}
