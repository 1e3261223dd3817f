package chunk

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// otherLayouts are changes of chunk.json that make it the work of another release.
var otherLayouts = map[string]*strings.Replacer{
	"older documents": strings.NewReplacer(documentsOf(0), documentsOf(-1)),
	"older segments":  strings.NewReplacer(segmentsOf(0), `"zap":17`),
	"newer segments":  strings.NewReplacer(segmentsOf(0), segmentsOf(1)),
	"newer documents": strings.NewReplacer(documentsOf(0), documentsOf(1), `"kind":"long"`, `"kind":"unheard_of"`),
}

func documentsOf(later int) string   { return fmt.Sprintf("layout=%d ", ownLayout.Documents+later) }
func segmentsOf(later uint32) string { return fmt.Sprintf(`"segments":%d`, ownLayout.Segments+later) }

// relabel changes the manifests in dir, and makes the segments unreadable.
func relabel(t *testing.T, dir string, change *strings.Replacer) {
	t.Helper()
	manifests, err := filepath.Glob(filepath.Join(dir, "*", manifestName))
	testutil.Must(t, err)
	for _, path := range manifests {
		data, err := os.ReadFile(path)
		testutil.Must(t, err)
		var e envelope
		testutil.Must(t, json.Unmarshal(data, &e))
		e.Chunk = []byte(change.Replace(string(e.Chunk)))
		e.CRC32 = crc32.ChecksumIEEE(e.Chunk)
		data, err = json.Marshal(e)
		testutil.Must(t, err)
		testutil.Must(t, os.WriteFile(path, data, 0o600))
	}
	for _, path := range segmentsIn(t, dir) {
		testutil.Must(t, os.WriteFile(path, []byte("another format"), 0o600))
	}
}

func segmentsIn(t *testing.T, dir string) []string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "*", indexName, "*"+segmentSuffix))
	testutil.Must(t, err)
	return paths
}

// checkGaps checks that every record is indexed or in a gap, and that each gap's times are known and cover its records.
func (l *modelLog) checkGaps(t *testing.T, s *Set) {
	t.Helper()
	v, err := s.Acquire(0, openEnd)
	testutil.Must(t, err)
	defer v.Release()
	indexed := offsetsOf(t, v)
	for _, offset := range l.offsets(l.start, l.end) {
		at := slices.IndexFunc(v.Missing, func(g Gap) bool { return g.From <= offset && offset < g.End })
		if _, found := slices.BinarySearch(indexed, offset); found == (at >= 0) {
			t.Fatalf("offset %d: indexed %t, with the gaps %v", offset, found, v.Missing)
		}
		if at < 0 {
			continue
		}
		ms := l.record(offset).Timestamp
		for _, span := range []mapping.TimeSpan{v.Missing[at].Timestamps, v.Missing[at].EventTimes} {
			if !span.Known || ms < span.Min || ms > span.Max || span.Max-span.Min >= l.border {
				t.Fatalf("offset %d with the time %d is in the gap %+v", offset, ms, v.Missing[at])
			}
		}
	}
}

// Chunks of another layout become gaps with the same offsets and times, whichever release wrote them, wherever a new
// index would begin, and whenever the node crashes.
func TestOtherLayoutIsRebuilt(t *testing.T) {
	for name, change := range otherLayouts {
		t.Run(name, func(t *testing.T) {
			dir, l := builtRow(t)
			relabel(t, dir, change)
			opened := func(dir string, atStep func(string)) *Set {
				o := testOptions(t, dir)
				o.Start = l.end // as with search.start=latest
				o.AtStep = atStep
				s := open(t, o)
				l.checkGaps(t, s)
				if ck, q := s.Checkpoint(), s.Stats().Quarantined; ck.Next != l.end || ck.Epoch != 0 || len(q) > 0 {
					t.Errorf("the index is at %+v, and has quarantined %v", ck, q)
				}
				if epochs := s.Epochs(); !slices.Equal(epochs, []EpochStart{{0, 0}}) {
					t.Errorf("the epochs are %v", epochs)
				}
				return s
			}
			crashes := 0
			s := opened(dir, func(step string) {
				if step == "layout: empty one made" {
					crashes++
					closeSet(t, opened(copyDir(t, dir), nil))
				}
			})
			want := []Range{{300, 350}, {200, 300}, {100, 200}, {0, 100}}
			if got := s.Pending(); !slices.Equal(got, want) || crashes != len(want) {
				t.Fatalf("%v is pending after %d steps, want %v", got, crashes, want)
			}
			eventually(t, "the old segments are removed", func() bool { return len(segmentsIn(t, dir)) == 0 })

			mustIndex(t, s, l.batch(300, 350))
			closeSet(t, s)
			closeSet(t, opened(copyDir(t, dir), nil))
			relabel(t, dir, change) // yet another release meets the partial rebuild
			s = opened(dir, nil)
			l.catchUp(t, s)
			sealAll(t, s)
			l.check(t, s)
		})
	}
}

func TestCorruptChunkLeavesItsTimes(t *testing.T) {
	dir, l := builtRow(t)
	s := open(t, testOptions(t, dir))
	testutil.Must(t, flip(filepath.Join(s.chunks(false)[1].dir, indexName, boltName), 0.5))
	testutil.Must(t, s.Scrub(t.Context(), 0))
	if got := s.Missing(); !slices.Equal(got, []Range{{100, 200}}) {
		t.Fatalf("%v is missing", got)
	}
	l.checkGaps(t, s)
}

// A gap claims no bounds that may lack one of its records.
func TestGapHasOnlyReliableTimes(t *testing.T) {
	span, r := mapping.TimeSpan{Known: true, Min: 1, Max: 2}, Range{0, 9}
	abridged := extent{MinTimestamp: 1, MaxTimestamp: 2, EventTimes: span, Omitted: r, Omission: mapping.Omission{Paths: []string{"a"}}}
	for name, c := range map[string]struct {
		change       func(*extent)
		staleSchemas bool
		want         Gap
	}{
		"whole":             {func(*extent) {}, false, Gap{r, span, span}},
		"abridged record":   {func(e *extent) { *e = abridged }, false, Gap{r, span, span}},
		"omitted record":    {func(e *extent) { e.Omitted = r }, false, Gap{Range: r}},
		"untimed record":    {func(e *extent) { e.Untimed = true }, false, Gap{Range: r, EventTimes: span}},
		"parsed otherwise":  {func(e *extent) { e.TimeForm = "other" }, false, Gap{Range: r, Timestamps: span}},
		"decoded otherwise": {func(*extent) {}, true, Gap{Range: r, Timestamps: span}},
	} {
		e := extent{MinTimestamp: 1, MaxTimestamp: 2, EventTimes: span}
		c.change(&e)
		if got := e.gap(r, mapping.DefaultConfig(), c.staleSchemas); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}
