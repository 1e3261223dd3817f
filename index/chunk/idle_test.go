package chunk

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

func TestIdleChunkIsClosedAndGoesOn(t *testing.T) {
	o := testOptions(t, t.TempDir())
	s, l := open(t, o), &modelLog{}
	defer closeSet(t, s)
	for l.end = 25; l.end <= 100; l.end += 25 {
		l.catchUp(t, s)
		if s.CloseIdle(time.Now()) {
			t.Fatal("a chunk that was just written is idle")
		}
		s.CloseIdle(time.Now().Add(time.Hour))
		if open := s.Stats().Open; open != 0 {
			t.Fatalf("%d chunks are open after an idle hour", open)
		}
		l.check(t, s) // opens it read-only; the next batch opens it for writing
	}
}

// Whether the chunk is merged depends on how far Bleve's own merges have got. The files that a merge has replaced must be gone.
func TestLargeIdleChunkIsMostlyOneSegmentFile(t *testing.T) {
	o := testOptions(t, t.TempDir())
	o.RollDocs, o.RollBytes, o.MaxDocs = 4*largeDocs, 1<<30, 4*largeDocs
	s, l := open(t, o), &modelLog{}
	defer closeSet(t, s)
	for l.end < 3*largeDocs/2 {
		l.end += largeDocs / 10
		l.catchUp(t, s)
		if err := s.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	searching, err := s.row[0].handle.reader() // Bleve keeps the segments of its snapshot
	if err != nil {
		t.Fatal(err)
	}
	defer searching.Close()
	s.CloseIdle(time.Now().Add(time.Hour))
	files, err := filepath.Glob(filepath.Join(s.row[0].dir, indexName, "*"+segmentSuffix))
	var all, largest int64
	for _, file := range files {
		all, largest = all+fileSize(file), max(largest, fileSize(file))
	}
	if err != nil || all == 0 || 3*largest < 2*all {
		t.Errorf("the largest of %d segments has %d of %d bytes: %v", len(files), largest, all, err)
	}
	l.check(t, s)
}

func TestUnsealedChunksShareTheirLimit(t *testing.T) {
	const limit = 2
	pool := NewLimitedPool(Limits{Unsealed: limit})
	defer pool.Close()
	l := &modelLog{end: 50}
	var sets []*Set
	for range 3 * limit {
		o := testOptions(t, t.TempDir())
		o.Pool = pool
		s := open(t, o)
		defer closeSet(t, s)
		l.catchUp(t, s)
		sets = append(sets, s)
	}
	for _, s := range sets {
		l.check(t, s)
		open := 0
		for _, s := range sets {
			open += s.Stats().Open
		}
		if open > limit {
			t.Fatalf("%d chunks are open, want at most %d", open, limit)
		}
	}
}

// TestLearnedFieldsSurviveClosing: a chunk whose records use ids as keys must not learn more each time it opens.
func TestLearnedFieldsSurviveClosing(t *testing.T) {
	o := testOptions(t, t.TempDir())
	o.Config, o.MaxDocs = mapping.DefaultConfig(), 10_000
	s := open(t, o)
	defer closeSet(t, s)
	for from := int64(0); from < 1000; from += 200 {
		b := Batch{From: from, To: from + 200}
		for offset := from; offset < b.To; offset++ {
			b.Records = append(b.Records, mapping.Record{Offset: offset, Value: fmt.Appendf(nil, `{"id%d":1}`, offset)})
		}
		mustIndex(t, s, b)
		s.CloseIdle(time.Now().Add(time.Hour))
	}
	if learned := s.Learned(mapping.NewMapping(o.Config)); len(learned) != o.Config.MaxFields {
		t.Errorf("the chunk has learned %d fields, want %d", len(learned), o.Config.MaxFields)
	}
}

func TestMergesAndCopiesWaitForDiskSpace(t *testing.T) {
	var free atomic.Int64
	disk := budget.New(budget.Options{}).NewDisk("disk", func() (vfs.Usage, error) {
		return vfs.Usage{Total: 100 << 20, Free: free.Load()}, nil
	})
	o := testOptions(t, t.TempDir())
	o.Pool = NewLimitedPool(Limits{Disk: disk})
	defer o.Pool.Close()
	s, l := open(t, o), &modelLog{}
	defer closeSet(t, s)
	for l.end < 250 { // a file for each batch
		l.end += 25
		l.catchUp(t, s)
		if err := s.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Seal(t.Context()); !errors.Is(err, budget.ErrDiskReserve) {
		t.Errorf("Seal on a full disk: %v", err)
	}
	if err := s.Copy(t.Context(), &Offer{Bytes: 1}, nil); !errors.Is(err, budget.ErrDiskReserve) {
		t.Errorf("Copy on a full disk: %v", err)
	}
	l.start = 30
	if err := s.DeleteBefore(t.Context(), l.start); err != nil {
		t.Errorf("DeleteBefore on a full disk: %v", err)
	}
	free.Store(50 << 20)
	sealAll(t, s)
	l.check(t, s)
}

func TestSearchesDoNotKeepALargeChunkOpenForWriting(t *testing.T) {
	var elapsed atomic.Int64
	o, began := testOptions(t, t.TempDir()), time.Now()
	o.RollDocs, o.RollBytes, o.MaxDocs = 4*largeDocs, 1<<30, 4*largeDocs
	o.Now = func() time.Time { return began.Add(time.Duration(elapsed.Load())) }
	s, l := open(t, o), &modelLog{end: 3 * largeDocs / 2}
	defer closeSet(t, s)
	l.catchUp(t, s)
	for _, want := range []bool{false, true, false} { // in the end it is open for the searches
		elapsed.Add(int64(parkAfter / 2))
		l.check(t, s)
		if closed := s.CloseIdle(o.Now()); closed != want {
			t.Errorf("after %v: closed %t", time.Duration(elapsed.Load()), closed)
		}
	}
}
