package exec

import (
	"fmt"
	"math"
	"math/rand/v2"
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

	maxExpansions int // 0: the default. Beyond it, records decide the end of a phrase prefix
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
	return fmt.Sprintf("query %#v post %+v from %d size %d sort %+v after %v collapse %q offsets %v partitions %v",
		s.Query, s.PostFilter, s.From, s.Size, s.Sort, s.SearchAfter, s.Collapse, s.MaxOffset, s.Partitions)
}

func near(a, b float64) bool { return math.Abs(a-b) <= 1e-9*math.Max(1, math.Abs(b)) }

// TestAgreesWithBruteForce generates records, chunks, a tuning and searches, and compares ids, totals, scores, order and
// aggregations with a scan of the records.
func TestAgreesWithBruteForce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := drawWorld(t, 10)
		d, rng := brute.Drawer{T: t}, drawRand(t)
		w.maxExpansions = d.N(0, 1)
		for range 10 {
			s := d.Search()
			w.scan(s).check(t, s, w.search(t, s, randomTuning(rng)))
		}
	})
}

// TestRunsAgreeWithBruteForce repeats a few generated records in runs, until the columns and lists have several blocks.
func TestRunsAgreeWithBruteForce(t *testing.T) {
	eachSeed(t, 12, func(t *testing.T, rng *rand.Rand) {
		w := &world{mapping: testMapping(t, brute.Fields)}
		kinds := rapid.Custom(func(t *rapid.T) *brute.Record { return brute.Drawer{T: t}.Record(0, 0) })
		different := rapid.SliceOfN(kinds, 12, 12).Example(rng.Int())
		var records []*brute.Record
		for offset, kind := range brute.Runs(rng, 2500, len(different), 1200) {
			r := *different[kind]
			r.Offset = int64(offset)
			records = append(records, &r)
		}
		w.store(t, rng, records)
		searches := rapid.Custom(func(t *rapid.T) *dsl.Search { return brute.Drawer{T: t}.Search() })
		for range 60 {
			s := searches.Example(rng.Int())
			if !anyAgg(s.Aggs, isEstimate) {
				w.scan(s).check(t, s, w.search(t, s, randomTuning(rng)))
			}
		}
	})
}

// isEstimate reports whether the result for many values depends on their order, and on where chunks end.
func isEstimate(agg dsl.Agg) bool {
	_, is := agg.(dsl.PercentilesAgg)
	return is
}

// scanned is what the model finds.
type scanned struct {
	total int64
	hits  []brute.Hit // all of them, in order
	aggs  string

	// roughScores means that the search has an optional phrase which only records can decide, and reads only those of its hits.
	// A hit then scores for the words of that phrase even if they are apart.
	roughScores bool
}

func (w *world) scan(s *dsl.Search) scanned {
	hits, forAggs := w.Hits(s)
	want := scanned{total: int64(len(hits)), hits: hits, aggs: w.AggsOf(s.Aggs, forAggs, "")}
	if plan, err := NewPlan(s, "t", w.mapping, DefaultLimits()); err == nil { // the search itself reports an error
		want.roughScores = plan.program.needsRecords && !plan.program.all && hasOptions(plan.program.query)
	}
	if s.Size == 0 {
		return want
	}
	sorts := s.Sort
	if len(sorts) == 0 {
		sorts = []dsl.Sort{{Field: "_score", Desc: true}}
	}
	slices.SortFunc(hits, func(a, b brute.Hit) int { return brute.Compare(sorts, a, b) })
	if s.Collapse != "" {
		want.hits = brute.Collapse(hits, s.Collapse)
	}
	return want
}

func (want scanned) check(t rapid.TB, s *dsl.Search, found *Partial) {
	t.Helper()
	checkTotal(t, s, found, want.total)
	size := 0
	if s.Size > 0 {
		size = min(s.From+s.Size, len(want.hits))
	}
	if len(found.Hits) != size {
		t.Fatalf("%d hits are shown, want %d: %s", len(found.Hits), size, show(s))
	}
	for i, h := range found.Hits {
		at := slices.IndexFunc(want.hits, func(w brute.Hit) bool { return w.Partition == h.Partition && w.Offset == h.Offset })
		if at < 0 {
			t.Fatalf("%d-%d is no hit: %s", h.Partition, h.Offset, show(s))
		}
		if !math.IsNaN(h.Score) && !want.roughScores && !near(h.Score, want.hits[at].Score) {
			t.Fatalf("%s scores %v, want %v: %s", want.hits[at].ID(), h.Score, want.hits[at].Score, show(s))
		}
		mayMove := len(s.Sort) == 0 && (want.roughScores || near(h.Score, want.hits[i].Score)) // rounding may decide a tie
		if at != i && !mayMove {
			t.Fatalf("hit %d is %s, want %s: %s", i, want.hits[at].ID(), want.hits[i].ID(), show(s))
		}
	}
	checkAggs(t, s, found, want.aggs)
}

// checkTotal allows a lower bound only where the request does.
func checkTotal(t rapid.TB, s *dsl.Search, found *Partial, want int64) {
	t.Helper()
	least := int64(len(found.Hits))
	switch limit := s.TrackTotalHits; {
	case !found.AtLeast || limit != nil && *limit == dsl.TrackAll:
		least = want
	case limit != nil:
		least = min(want, int64(*limit))
	}
	if found.Total < least || found.Total > want {
		t.Fatalf("the total is %d, a lower bound: %t, want %d: %s", found.Total, found.AtLeast, want, show(s))
	}
	if limit := s.TrackTotalHits; limit != nil && *limit != dsl.TrackAll {
		least = min(least, int64(*limit))
	}
	shown, atLeast, counted := found.Tracked(s)
	if counted && (shown < least || shown > want || shown < want && !atLeast) {
		t.Fatalf("the client gets the total %d, a lower bound: %t, want %d: %s", shown, atLeast, want, show(s))
	}
}
