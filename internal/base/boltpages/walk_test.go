package boltpages

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

const writtenValues = 300

// written returns a file with branches, a value of several pages, an inline bucket and free pages.
func written(t *testing.T) (data []byte, meta Meta) {
	name := filepath.Join(t.TempDir(), "db")
	db, err := bbolt.Open(name, 0o600, &bbolt.Options{NoSync: true})
	testutil.Must(t, err)
	put := func(bucket, key string, size int) {
		testutil.Must(t, db.Update(func(tx *bbolt.Tx) error {
			b, err := tx.CreateBucketIfNotExists([]byte(bucket))
			if err != nil {
				return err
			}
			return b.Put([]byte(key), make([]byte, size))
		}))
	}
	put("inline", "small", 1)
	put("tree", "large", 3*os.Getpagesize())
	for i := range writtenValues - 2 {
		put("tree", fmt.Sprint("key-", i), 200)
	}
	testutil.Must(t, db.Close())
	data, err = os.ReadFile(name)
	testutil.Must(t, err)
	meta, valid := ReadMeta(bytes.NewReader(data), int64(os.Getpagesize()))
	if valid != 2 {
		t.Fatalf("%d meta pages are valid", valid)
	}
	return data, meta
}

func check(data []byte, meta Meta, visit Visitor) error {
	tree, err := Walk(bytes.NewReader(data), int64(len(data)), meta, visit)
	if err != nil {
		return err
	}
	return tree.CheckFreeList()
}

func TestWalkVisitsEachValueOnce(t *testing.T) {
	data, meta := written(t)
	byFlags := map[uint32]int{}
	testutil.Must(t, check(data, meta, func(flags uint32, _ []byte) error {
		byFlags[flags]++
		return nil
	}))
	if byFlags[0] != writtenValues || byFlags[BucketFlag] != 2 {
		t.Errorf("elements by flags: %v; want %d values and 2 buckets", byFlags, writtenValues)
	}
}

func TestReadMetaFallsBackToTheOlderPage(t *testing.T) {
	data, newest := written(t)
	data[int64(newest.transaction%2)*newest.PageSize+pageHeader+20] ^= 1
	if older, valid := ReadMeta(bytes.NewReader(data), newest.PageSize); valid != 1 || older.transaction != newest.transaction-1 {
		t.Errorf("%d valid pages, the newest of transaction %d; want 1 of %d", valid, older.transaction, newest.transaction-1)
	}
}

func TestCorruptPagesAreFound(t *testing.T) {
	intact, meta := written(t)
	root, freeList := int64(meta.root)*meta.PageSize, int64(meta.freeList)*meta.PageSize
	if le.Uint16(intact[freeList+10:]) == 0 {
		t.Fatal("no page is free")
	}
	bucket := func(data []byte, i int64) element {
		e, _ := readElement(data[root+pageHeader+i*pageElement:], leafPage)
		return e
	}
	for name, corrupt := range map[string]func(data []byte){
		"a page that is used and free": func(data []byte) { le.PutUint64(data[freeList+pageHeader:], meta.root) },
		"a free page beyond the end":   func(data []byte) { le.PutUint64(data[freeList+pageHeader:], meta.End) },
		"a page with another id":       func(data []byte) { le.PutUint64(data[root:], meta.root+1) },
		"a key outside its page":       func(data []byte) { le.PutUint32(data[root+pageHeader+4:], 1<<30) },
		"keys out of order":            func(data []byte) { bucket(data, 0).key[0] = 'z' },
		"a cycle":                      func(data []byte) { le.PutUint64(bucket(data, 1).value, meta.root) },
		"a reference to a meta page":   func(data []byte) { le.PutUint64(bucket(data, 1).value, 1) },
		"a reference beyond the end":   func(data []byte) { le.PutUint64(bucket(data, 1).value, meta.End) },
	} {
		data := bytes.Clone(intact)
		corrupt(data)
		if err := check(data, meta, nil); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := check(intact[:int64(meta.End-1)*meta.PageSize], meta, nil); !errors.Is(err, ErrCorrupt) {
		t.Errorf("a truncated file: %v", err)
	}
}

func TestScavengeNeedsNoMetaPage(t *testing.T) {
	data, meta := written(t)
	clear(data[:2*meta.PageSize])
	keys := map[string]bool{}
	Scavenge(bytes.NewReader(data), func(key, _ []byte) { keys[string(key)] = true })
	if len(keys) != writtenValues {
		t.Errorf("found %d of %d keys", len(keys), writtenValues)
	}
}
