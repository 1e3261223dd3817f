package exec

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec/brute"
	"github.com/chronik-stream/chronik/index/mapping"
)

// world is the chunks of a topic and the records in them.
type world struct {
	brute.Model
	mapping *mapping.Mapping
	chunks  []*Chunk
}

// drawWorld generates three chunks of up to size records, which is at most 10.
func drawWorld(t *rapid.T, size int64) *world {
	d := brute.Drawer{T: t}
	w := &world{mapping: testMapping(t, brute.Fields)}
	w.Starts = map[int32]int64{0: int64(d.N(0, 4)), 1: 100}
	for _, at := range []struct {
		partition int32
		base      int64
	}{{0, 0}, {0, 10}, {1, 100}} {
		var records, gone []*brute.Record
		var deleted []int64
		for offset := at.base; offset < at.base+size; offset++ {
			if d.Chance(15) {
				continue // a gap
			}
			r := d.Record(at.partition, offset)
			records = append(records, r)
			if d.Chance(8) {
				deleted, gone = append(deleted, offset), append(gone, r)
				continue
			}
			w.Indexed = append(w.Indexed, r)
		}
		info := Info{Topic: "t", Partition: at.partition, Base: at.base, End: at.base + 10, LogStart: w.Starts[at.partition]}
		c := openChunk(t, w.mapping, info, records, deleted)
		if len(records) > len(deleted) { // or there is nothing left to count for
			w.Deleted = append(w.Deleted, gone...)
		}
		w.chunks = append(w.chunks, c)
	}
	return w
}

// show is the parts of a search that matter here.
func show(s *dsl.Search) string {
	return fmt.Sprintf("query %+v post %+v from %d size %d sort %+v offsets %v partitions %v", s.Query, s.PostFilter, s.From, s.Size, s.Sort, s.MaxOffset, s.Partitions)
}

func near(a, b float64) bool { return math.Abs(a-b) <= 1e-9*math.Max(1, math.Abs(b)) }

// TestAgreesWithBruteForce generates records, chunks and searches, and compares ids, totals, scores, order, sort values
// and aggregations with a scan of the records.
func TestAgreesWithBruteForce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := drawWorld(t, 10)
		d := brute.Drawer{T: t}
		for range 10 {
			s := d.Search()
			_, found, err := trySearch(s, w.mapping, w.chunks...)
			if err != nil {
				t.Fatalf("%v: %s", err, show(s))
			}
			want, forAggs := w.Hits(s)
			checkHits(t, s, found, want)
			w.checkAggs(t, s, found, forAggs)
		}
	})
}

func checkHits(t *rapid.T, s *dsl.Search, found *Partial, want []brute.Hit) {
	t.Helper()
	got := found.Hits
	size := s.From + s.Size
	if s.Size == 0 {
		size = 0
	}
	if !found.AtLeast && found.Total != int64(len(want)) || found.Total > int64(len(want)) {
		t.Fatalf("%d hits, not %d: %s", found.Total, len(want), show(s))
	}
	for i := range want { // round to our precision, so that equal scores compare equal
		at := slices.IndexFunc(got, func(h Hit) bool { return h.Partition == want[i].Partition && h.Offset == want[i].Offset })
		if at < 0 || math.IsNaN(got[at].Score) {
			continue
		}
		if !near(got[at].Score, want[i].Score) {
			t.Fatalf("%s scores %v, not %v: %s", want[i].ID(), got[at].Score, want[i].Score, show(s))
		}
		want[i].Score = got[at].Score
	}
	if found.AtLeast && (s.TrackTotalHits != nil || len(got) < size) {
		t.Fatalf("%d hits are not all though all are asked for: %s", found.Total, show(s))
	}
	got = got[:min(len(got), size)]
	if len(got) != min(size, len(want)) {
		t.Fatalf("%d hits shown of %d, size %d: %s", len(got), len(want), size, show(s))
	}
	sorts := s.Sort
	if len(sorts) == 0 {
		sorts = []dsl.Sort{{Field: "_score", Desc: true}}
	}
	slices.SortFunc(want, func(a, b brute.Hit) int { return brute.Compare(sorts, a, b) })
	for i, h := range got {
		same := h.Partition == want[i].Partition && h.Offset == want[i].Offset
		if !same && len(s.Sort) == 0 && near(h.Score, want[i].Score) {
			return // a tie, apart from rounding
		}
		if !same {
			t.Fatalf("hit %d is %d-%d, not %s: %s", i, h.Partition, h.Offset, want[i].ID(), show(s))
		}
	}
}
