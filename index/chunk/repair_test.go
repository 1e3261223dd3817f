package chunk

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/index/mapping"
)

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	deadline := time.After(10 * time.Second)
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for !ok() {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("not in 10 s: %s", what)
		}
	}
}

// builtRow is a directory with the sealed chunks [0,100), [100,200) and [200,300), and an unsealed one from 300 on.
func builtRow(t *testing.T) (string, *modelLog) {
	t.Helper()
	l := &modelLog{end: 350, border: 100}
	fixture.Do(func() {
		s := open(t, testOptions(t, fixtureDir))
		l.catchUp(t, s)
		sealAll(t, s)
		closeSet(t, s)
	})
	return copyDir(t, fixtureDir), l
}

// The first test that needs the set builds it.
var (
	fixture    sync.Once
	fixtureDir = filepath.Join(os.TempDir(), fmt.Sprintf("chunk-test-%d", os.Getpid()))
)

func TestOpenRepairsTheRow(t *testing.T) {
	cases := map[string]struct {
		harm func(dir string) error
		want []Range // pending
		next int64
	}{
		"gap":           {func(dir string) error { return os.RemoveAll(filepath.Join(dir, nameOf(100, 2))) }, []Range{{100, 200}}, 350},
		"two gaps":      {func(dir string) error { return errorsOf(os.RemoveAll, dir, nameOf(100, 2), nameOf(200, 3)) }, []Range{{100, 300}}, 350},
		"no tail":       {func(dir string) error { return os.RemoveAll(filepath.Join(dir, nameOf(300, 4))) }, nil, 300},
		"nothing":       {func(dir string) error { return os.RemoveAll(dir) }, nil, 0},
		"no manifest 1": {func(dir string) error { return os.Remove(filepath.Join(dir, nameOf(0, 1), manifestName)) }, []Range{{0, 100}}, 350},
		"no manifest 4": {func(dir string) error { return os.Remove(filepath.Join(dir, nameOf(300, 4), manifestName)) }, nil, 300},
		"cut creation":  {func(dir string) error { return os.Mkdir(filepath.Join(dir, nameOf(350, 9)), 0o700) }, nil, 350},
		"cut removal":   {func(dir string) error { return os.Mkdir(filepath.Join(dir, removedPrefix+nameOf(0, 8)), 0o700) }, nil, 350},
		"strangers":     {func(dir string) error { return os.Mkdir(filepath.Join(dir, "lost+found"), 0o700) }, nil, 350},
		"copy under another name": {func(dir string) error {
			return os.CopyFS(filepath.Join(dir, nameOf(150, 9)), os.DirFS(filepath.Join(dir, nameOf(100, 2))))
		}, nil, 350},
		"copy of a newer n": {func(dir string) error {
			return os.CopyFS(filepath.Join(dir, nameOf(100, 9)), os.DirFS(filepath.Join(dir, nameOf(100, 2))))
		}, nil, 350},
	}
	dir, l := builtRow(t)
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			copied := copyDir(t, dir)
			if err := c.harm(copied); err != nil {
				t.Fatal(err)
			}
			s := open(t, testOptions(t, copied))
			pending := s.Pending()
			if len(pending) != len(c.want) || len(pending) > 0 && pending[0] != c.want[0] {
				t.Errorf("pending %v, want %v", pending, c.want)
			}
			if next := s.Next(); next != c.next {
				t.Errorf("next = %d, want %d", next, c.next)
			}
			l.catchUp(t, s)
			l.check(t, s)
		})
	}
}

func errorsOf(f func(string) error, dir string, names ...string) error {
	for _, name := range names {
		if err := f(filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return nil
}

func TestOverlapIsQuarantined(t *testing.T) {
	dir, l := builtRow(t)
	other := t.TempDir()
	o := testOptions(t, other)
	o.Start = 150
	s := open(t, o)
	from150 := &modelLog{start: 150, end: 250, border: 100}
	from150.catchUp(t, s)
	sealAll(t, s)
	closeSet(t, s)
	if err := os.Rename(filepath.Join(other, nameOf(150, 1)), filepath.Join(dir, nameOf(150, 9))); err != nil {
		t.Fatal(err)
	}
	s = open(t, testOptions(t, dir))
	if q := s.Stats().Quarantined["overlap"]; q != 1 {
		t.Errorf("%d quarantined", q)
	}
	l.catchUp(t, s)
	l.check(t, s)
}

func TestIndexOfAnotherTopicIsRemoved(t *testing.T) {
	dir, l := builtRow(t)
	o := testOptions(t, dir)
	o.TopicID, o.Start = "topic-2", 20
	s := open(t, o)
	if s.Next() != 20 || s.Start() != 20 {
		t.Errorf("index over [%d, %d), want it empty at 20", s.Start(), s.Next())
	}
	l.start = 20
	l.catchUp(t, s)
	l.check(t, s)
	if left := files(t, dir); len(left) == 0 {
		t.Error("nothing was indexed")
	}
	if _, err := os.Stat(filepath.Join(dir, nameOf(0, 1))); !os.IsNotExist(err) {
		t.Error("the old index is still there")
	}
}

// A topic that is no longer written to also gets its new mapping.
func TestChangedMappingWithoutNewRecords(t *testing.T) {
	l := &modelLog{end: 20, border: 100}
	s := open(t, testOptions(t, t.TempDir()))
	l.catchUp(t, s)
	config, err := mapping.ParseConfig(map[string]string{mapping.KeyFields: "level:keyword"})
	if err != nil {
		t.Fatal(err)
	}
	s.SetConfig(config)
	if s.Unsealed() != 1 {
		t.Errorf("%d chunks to seal, want the one that is being written", s.Unsealed())
	}
	sealAll(t, s)
	if stale := s.Stale(); !slices.Equal(stale, []Range{{0, 20}}) || s.Next() != 20 {
		t.Errorf("stale %v, next %d", stale, s.Next())
	}
	l.check(t, s)
}

func TestChangedMappingRollsAndRebuilds(t *testing.T) {
	dir, l := builtRow(t)
	o := testOptions(t, dir)
	s := open(t, o)
	config, err := mapping.ParseConfig(map[string]string{mapping.KeyFields: "level:keyword,msg:text"})
	if err != nil {
		t.Fatal(err)
	}
	s.SetConfig(config)
	if got := s.Stale(); len(got) != 4 || got[0] != (Range{300, openEnd}) {
		t.Errorf("stale %v before there is a batch", got)
	}
	l.end = 380
	l.catchUp(t, s)
	sealAll(t, s)
	stale := s.Stale()
	if want := []Range{{300, 350}, {200, 300}, {100, 200}, {0, 100}}; !slices.Equal(stale, want) {
		t.Fatalf("stale %v, want %v", stale, want)
	}
	for _, r := range stale {
		if err := s.Rebuild(t.Context(), r); err != nil {
			t.Fatal(err)
		}
	}
	if len(s.Missing()) != 0 || !slices.Equal(s.Pending(), stale) {
		t.Errorf("missing %v, pending %v", s.Missing(), s.Pending())
	}
	mustIndex(t, s, l.batch(300, 350))
	l.check(t, s)
	closeSet(t, s)
	o.Config = config
	s = open(t, o) // in the middle of it
	if pending := s.Pending(); len(pending) != 4 || pending[0] != (Range{325, 350}) {
		t.Errorf("pending after reopen: %v", pending)
	}
	l.catchUp(t, s)
	l.check(t, s)
	sealAll(t, s)
	l.check(t, s)
	if st := s.Stats(); len(s.Stale()) != 0 || st.Removed != 4 {
		t.Errorf("stale %v, removed %d", s.Stale(), st.Removed)
	}
}

// An unsealed chunk also serves searches until it is rebuilt.
func TestRebuildHidesNothing(t *testing.T) {
	dir, l := builtRow(t)
	s := open(t, testOptions(t, dir))
	before := s.Stats()
	if err := s.Rebuild(t.Context(), Range{0, openEnd}); err != nil {
		t.Fatal(err)
	}
	if st := s.Stats(); st.Docs != before.Docs || st.IndexBytes < before.IndexBytes || s.Outdated() != 300 {
		t.Errorf("%d of %d documents, %d of %d bytes, %d offsets to index again", st.Docs, before.Docs, st.IndexBytes, before.IndexBytes, s.Outdated())
	}
	l.check(t, s)
	l.end = 380
	l.catchUp(t, s)
	sealAll(t, s)
	if got := s.Stale(); !slices.Equal(got, []Range{{300, 350}}) {
		t.Fatalf("stale %v", got)
	}
	if err := s.Rebuild(t.Context(), Range{300, 350}); err != nil {
		t.Fatal(err)
	}
	l.check(t, s)
	l.catchUp(t, s)
	sealAll(t, s)
	l.check(t, s)
	if st := s.Stats(); len(s.Stale()) != 0 || st.Removed != 4 {
		t.Errorf("stale %v, removed %d", s.Stale(), st.Removed)
	}
}

func TestChangedMappingRebuildsOnlyChunksWithTheField(t *testing.T) {
	configOf := func(fields string) mapping.Config {
		config, err := mapping.ParseConfig(map[string]string{mapping.KeyFields: fields, mapping.KeyMaxFields: "3"})
		if err != nil {
			t.Fatal(err)
		}
		return config
	}
	const before = "*,_value:text,named:long"
	o := testOptions(t, t.TempDir())
	o.Config, o.RollDocs = configOf(before), 1
	s := open(t, o)
	values := []string{`{"a":1}`, `{"a":1,"added":2}`, `{"a":1,"b":1,"c":1,"added":2}`, `{"named":1}`, `{"named":"one"}`, `{"a":1}`}
	for i, value := range values {
		at := int64(i)
		mustIndex(t, s, Batch{From: at, To: at + 1, Records: []mapping.Record{{Offset: at, Value: []byte(value)}}, Border: i < len(values)-1})
	}
	sealAll(t, s)
	check := func(fields string, want ...int64) {
		t.Helper()
		var stale, outdated []int64
		for _, r := range s.Stale() {
			stale = append(stale, r.From)
		}
		v, err := s.Acquire(0, openEnd)
		if err != nil {
			t.Fatal(err)
		}
		defer v.Release()
		for _, p := range v.Parts {
			if p.Mapping.String() != mapping.NewMapping(configOf(fields)).String() {
				outdated = append(outdated, p.Base)
			}
		}
		if !slices.Equal(stale, want) || !slices.Equal(outdated, want) || s.Degraded() != (len(want) > 0) {
			t.Errorf("%s: chunks %v are stale and %v have another mapping, want %v", fields, stale, outdated, want)
		}
	}
	for fields, want := range map[string][]int64{
		before + ",added:long":        {2, 1}, // chunk 2 had no room to learn it
		before + ",@timestamp:date":   nil,
		before + ",@timestamp:long":   {5, 4, 3, 2, 1, 0},
		"*,_value:text,named:keyword": {4, 3},
		"*,named:long":                {5, 4, 3, 2, 1, 0},
		"_value:text,named:long":      {5, 4, 3, 2, 1, 0},
	} {
		s.SetConfig(configOf(fields))
		check(fields, want...)
	}
	const after = before + ",added:long"
	s.SetConfig(configOf(after))
	mustIndex(t, s, Batch{From: 6, To: 7, Records: []mapping.Record{{Offset: 6, Value: []byte(`{"added":3}`)}}})
	sealAll(t, s)
	check(after, 2, 1)
	closeSet(t, s)
	o.Config = configOf(after)
	s = open(t, o)
	check(after, 2, 1)
	if offer, err := s.Offer(t.Context(), 0); err != nil || !bytes.Contains(offer, []byte("added")) {
		t.Errorf("another replica is offered %s, %v", offer, err)
	}
}
