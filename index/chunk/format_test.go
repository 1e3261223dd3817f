package chunk

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/blevesearch/bleve/v2/index/scorch"
	zap "github.com/blevesearch/zapx/v17"

	"github.com/chronik-stream/chronik/index/invert"
	"github.com/chronik-stream/chronik/index/inverted"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// An index with segments in Bleve's own format, as release 0.1 wrote them, serves searches while it is rebuilt.
func TestOlderSegmentsAnswerUntilTheyAreBuiltAgain(t *testing.T) {
	dir, l := t.TempDir(), &modelLog{end: 350, border: 100}
	today := newest
	newest = format{zap: zap.Version}
	scorch.RegisterSegmentPlugin(new(zap.ZapPlugin), true)
	older := open(t, testOptions(t, dir))
	l.catchUp(t, older)
	err := older.Seal(t.Context())
	closeSet(t, older)
	newest = today
	scorch.RegisterSegmentPlugin(invert.Plugin{}, true)
	if err != nil {
		t.Fatal(err)
	}

	s := open(t, testOptions(t, dir))
	defer closeSet(t, s)
	outdated := func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return slices.ContainsFunc(s.row, func(c *chunk) bool { return c.old != nil || c.format != newest })
	}
	l.check(t, s)
	l.end = 400
	l.catchUp(t, s)
	if !outdated() {
		t.Fatal("nothing is left of the older format, which was to answer")
	}
	for turns := 0; outdated(); turns++ {
		if turns == 10 {
			t.Fatalf("after %d turns the older format is still there: %v", turns, s.Stale())
		}
		if stale := s.Stale(); len(stale) > 0 {
			if err := s.Rebuild(t.Context(), stale[0]); err != nil {
				t.Fatal(err)
			}
		}
		l.check(t, s)
		l.catchUp(t, s)
		if err := s.Seal(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	l.check(t, s)
}

// Release 0.3 can read every segment that is written or merged before the cluster is upgraded, and the upgrade rebuilds
// nothing.
func TestSegmentsAreCompatibleUntilTheUpgrade(t *testing.T) {
	var upgraded atomic.Bool
	o, l := testOptions(t, t.TempDir()), &modelLog{end: 350, border: 100}
	o.Compatible = func() bool { return !upgraded.Load() }
	s := open(t, o)
	defer closeSet(t, s)
	versions := func() map[uint32]bool {
		l.catchUp(t, s)
		sealAll(t, s)
		testutil.Must(t, s.Flush(t.Context()))
		l.check(t, s)
		paths, err := filepath.Glob(filepath.Join(o.Dir, "*", indexName, "*"+segmentSuffix))
		testutil.Must(t, err)
		found := map[uint32]bool{}
		for _, path := range paths {
			if s, err := os.ReadFile(path); err == nil && len(s) > 8 { // Bleve may be merging
				found[binary.LittleEndian.Uint32(s[len(s)-8:])] = true
			}
		}
		return found
	}
	if found := versions(); !found[inverted.FooterVersion] || found[inverted.SharingVersion] {
		t.Errorf("before the upgrade, the segments have the versions %v", found)
	}
	layout := s.Layout()
	upgraded.Store(true)
	l.end = 600
	if found := versions(); !found[inverted.FooterVersion] || !found[inverted.SharingVersion] {
		t.Errorf("after the upgrade, the segments have the versions %v", found)
	}
	if stale := s.Stale(); len(stale) > 0 || s.Layout() != layout {
		t.Errorf("the upgrade changed the layout, or made %v stale", stale)
	}
}

// A large batch is written in pieces, each of them atomically.
func TestLargeBatch(t *testing.T) {
	s := open(t, testOptions(t, t.TempDir()))
	defer closeSet(t, s)
	l := &modelLog{end: 3*pieceRecords + 10, dense: true}
	b := Batch{To: l.end}
	for offset := range l.end {
		b.Records = append(b.Records, l.record(offset))
	}
	mustIndex(t, s, b)
	l.check(t, s)
	if n := s.Stats().Batches; n != 4 {
		t.Errorf("%d pieces, not 4", n)
	}
	if c := s.Checkpoint(); c.Next != l.end {
		t.Errorf("the index is at %d, not %d", c.Next, l.end)
	}
}
