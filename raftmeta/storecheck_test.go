package raftmeta

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/chronik-stream/chronik/raftmeta/raftstore"
)

// damageCase is one way to corrupt a raft.db.
type damageCase struct {
	name string
	do   func(data []byte) []byte
}

// damagesOf lists the corruptions for each page of a file: zeros and flipped bits in its header, elements and data, and
// truncations.
func damagesOf(data []byte, page int) (list []damageCase) {
	for at := 0; at < len(data); at += page {
		list = append(list, damageCase{fmt.Sprintf("zeros at page %d", at/page), func(b []byte) []byte { clear(b[at : at+page]); return b }},
			damageCase{fmt.Sprintf("cut at page %d", at/page), func(b []byte) []byte { return b[:at+page/2] }})
		for _, in := range []int{0, 9, 10, 12, 16, 20, 24, 28, 33, 36, 40, 70, page / 2, page - 3} {
			list = append(list, damageCase{fmt.Sprintf("bit flipped at %d of page %d", in, at/page), func(b []byte) []byte { b[at+in] ^= 0x20; return b }})
		}
	}
	return list
}

// writtenStore returns the directory and table of a node that has committed a few hundred entries.
func writtenStore(t *testing.T) (dir string, im *Image, last uint64) {
	t.Helper()
	dir = t.TempDir()
	n := openReady(t, aloneOptions(t, dir))
	topic := makeTopic(t, n)
	for i := range 150 {
		mustPropose(t, n, commitOf(fmt.Sprint("group-", i), topic.ID, int64(i)))
	}
	im = n.Image()
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	return dir, im, im.Index()
}

func writeStore(t *testing.T, data []byte) (dir string) {
	t.Helper()
	dir = t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, raftstore.File), data, 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

// TestCorruptStoreIsNotTrusted corrupts each page of raft.db in each way. The store must be rejected with an error that
// names the file, or every entry must be readable without a panic.
func TestCorruptStoreIsNotTrusted(t *testing.T) {
	dir, _, _ := writtenStore(t)
	data, err := os.ReadFile(filepath.Join(dir, raftstore.File))
	if err != nil {
		t.Fatal(err)
	}
	refused := 0
	for _, c := range damagesOf(data, os.Getpagesize()) {
		dir := writeStore(t, c.do(append([]byte(nil), data...)))
		s, err := raftstore.Open(dir)
		var damaged *raftstore.DamagedError
		switch {
		case err == nil:
			readAll(t, c.name, s)
			if err := s.Close(); err != nil {
				t.Errorf("%s: close: %v", c.name, err)
			}
		case errors.As(err, &damaged) && damaged.File == filepath.Join(dir, raftstore.File):
			refused++
		default:
			t.Errorf("%s: %v", c.name, err)
		}
	}
	if refused < 20 {
		t.Errorf("only %d damaged files were refused", refused)
	}
}

func readAll(t *testing.T, name string, s raftstore.Store) {
	t.Helper()
	first, err := s.FirstIndex()
	last, lastErr := s.LastIndex()
	if err := errors.Join(err, lastErr); err != nil {
		t.Errorf("%s: %v", name, err)
	}
	for i := first; i <= last && last-first < 1000; i++ {
		_ = s.GetLog(i, new(raft.Log)) // an entry may be corrupt, which is detected when it is applied
	}
}

// TestSalvage checks that a single server always starts, with the readable part of its corrupt log. If only the two root
// pages are lost, that is the whole log.
func TestSalvage(t *testing.T) {
	dir, want, _ := writtenStore(t)
	data, err := os.ReadFile(filepath.Join(dir, raftstore.File))
	if err != nil {
		t.Fatal(err)
	}
	page := os.Getpagesize()
	rootless := append([]byte(nil), data...)
	clear(rootless[:2*page])
	dir = writeStore(t, rootless)
	if _, err := Open(aloneOptions(t, dir)); err == nil {
		t.Fatal("a store without a root was opened")
	}
	if _, err := Salvage(dir, "1-test", nil); err != nil {
		t.Fatal(err)
	}
	n := openReady(t, aloneOptions(t, dir))
	topic, known := n.Image().Topic("", "a")
	if kept := committedGroups(n.Image()); !known || topic.Partitions[0].LeaderEpoch < epochMargin || kept != committedGroups(want) {
		t.Errorf("topic %+v, %d of %d groups have their offset", topic, kept, committedGroups(want))
	}
	broker, _ := n.Image().Broker(1)
	mustPropose(t, n, &ActivateBroker{broker.ID, broker.Epoch})
	mustPropose(t, n, &CreateTopic{ID: testID(2), Name: "b", Assignments: [][]int32{{1}}})

	for at := 2 * page; at < len(data); at += page {
		damaged := append([]byte(nil), data...)
		clear(damaged[at : at+page])
		im, err := Salvage(writeStore(t, damaged), "1-test", nil)
		if err != nil {
			t.Fatalf("without page %d: %v", at/page, err)
		}
		t.Logf("without page %d: %d groups have their offset", at/page, committedGroups(im))
	}
}

// committedGroups counts the groups of writtenStore that have their offset.
func committedGroups(im *Image) (n int) {
	for i := range 150 {
		if o, ok := im.Offset("", fmt.Sprint("group-", i), testID(1), 0); ok && o.Offset == int64(i) {
			n++
		}
	}
	return n
}
