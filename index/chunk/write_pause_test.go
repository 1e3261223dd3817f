package chunk

import (
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// addDocs indexes one batch and waits until Bleve is idle.
func addDocs(t *testing.T, s *Set, docs int64) {
	b := Batch{From: s.Next(), To: s.Next() + docs}
	for offset := b.From; offset < b.To; offset++ {
		b.Records = append(b.Records, mapping.Record{Offset: offset, Value: []byte(`{"msg":"paid"}`)})
	}
	mustIndex(t, s, b)
	synctest.Wait()
}

func TestSmallBatchesShareAWrite(t *testing.T) {
	for name, c := range map[string]struct {
		act   func(*testing.T, *Set)
		takes time.Duration
	}{
		"the pause ends": {func(*testing.T, *Set) { time.Sleep(time.Second) }, time.Second},
		"a large batch":  {func(t *testing.T, s *Set) { addDocs(t, s, enoughToWrite) }, 0},
		"StartWrite":     {func(_ *testing.T, s *Set) { s.StartWrite(s.Next()) }, 0},
		"Flush":          {func(t *testing.T, s *Set) { testutil.Must(t, s.Flush(t.Context())) }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := testOptions(t, t.TempDir())
				o.MaxDocs, o.PersistEvery = 10_000, time.Second
				s, began := open(t, o), time.Now()
				addDocs(t, s, 1)
				addDocs(t, s, 1) // a new chunk writes its first batches at once
				before := s.Unwritten(s.Next())
				for range 10 {
					addDocs(t, s, 5)
				}
				if held := s.Unwritten(s.Next()) - before; held != 50 {
					t.Fatalf("%d of 50 documents wait for the next write", held)
				}
				c.act(t, s)
				synctest.Wait()
				if left := s.Unwritten(s.Next()); left != 0 {
					t.Errorf("%d documents are still unwritten", left)
				}
				closeSet(t, s)
				if time.Since(began) != c.takes {
					t.Errorf("writing and closing took %v, want %v", time.Since(began), c.takes)
				}
			})
		})
	}
}

func TestMergedSegmentsAreRemovedUnderSteadyLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := testOptions(t, t.TempDir())
		o.MaxDocs, o.PersistEvery = 10_000, time.Second
		s, most := open(t, o), 0
		for range 200 {
			addDocs(t, s, 5)
			time.Sleep(310 * time.Millisecond)
			segments, err := filepath.Glob(filepath.Join(o.Dir, "*", indexName, "*"+segmentSuffix))
			testutil.Must(t, err)
			most = max(most, len(segments))
		}
		if most == 0 || most > 30 {
			t.Errorf("the index had up to %d segment files", most)
		}
	})
}

// The node uses this figure to stop indexing for lack of disk space, and to sync every batch for lack of memory.
func TestWrittenSegmentsDoNotCountAsMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := testOptions(t, t.TempDir())
		o.MaxDocs, o.PersistEvery = 100_000, time.Second
		s := open(t, o)
		idle := func() int64 {
			time.Sleep(time.Minute)
			synctest.Wait()
			return s.Stats().MemoryBytes
		}
		addDocs(t, s, 1)
		addDocs(t, s, 1)
		small := idle()
		for range 10 {
			addDocs(t, s, 2000)
		}
		if large := idle(); large > small+4096 {
			t.Errorf("an idle index takes %d bytes with 2 documents, and %d with 20,002", small, large)
		}
	})
}
