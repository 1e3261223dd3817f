package exec

import (
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec/brute"
	"github.com/chronik-stream/chronik/index/mapping"
)

// drawTimeline generates three chunks, each long enough to be searched in ranges. Timestamps may be all equal, out of
// order or missing.
func drawTimeline(t *rapid.T) *world {
	step := rapid.SampledFrom([]int64{0, 1, 700, 60_000, 3_600_000}).Draw(t, "step")
	disorder := rapid.SampledFrom([]int64{1, 5, 300}).Draw(t, "disorder")
	untimed := rapid.SampledFrom([]int{0, 0, 5}).Draw(t, "untimed")
	rng := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
	w := &world{mapping: testMapping(t, brute.Fields)}
	const length = 200
	for _, at := range []struct {
		partition int32
		base      int64
	}{{0, 0}, {0, length}, {1, 5000}} {
		var records []*brute.Record
		var deleted []int64
		for i := range int64(length) {
			r := &brute.Record{Partition: at.partition, Offset: at.base + i, Timestamp: 1e12 + step*(at.base%1000+i+rng.Int64N(disorder))}
			if rng.IntN(100) < untimed {
				r.Timestamp = mapping.NoTimestamp
			}
			r.Doc = brute.Doc{Level: []string{[]string{"rare", "common"}[min(rng.IntN(20), 1)]}}
			records = append(records, r)
			if rng.IntN(20) == 0 {
				deleted = append(deleted, r.Offset)
			} else {
				w.Indexed = append(w.Indexed, r)
			}
		}
		info := Info{Topic: "t", Partition: at.partition, Base: at.base, End: at.base + length}
		w.chunks = append(w.chunks, openChunk(t, w.mapping, info, records, deleted))
	}
	return w
}

// The first hits by time or offset are the same whether all of every chunk is searched or only ranges, in whatever
// order the chunks are visited, and on later pages too.
func TestFirstHitsOfLongChunks(t *testing.T) {
	level := func(name string) dsl.Query { return dsl.Term{Field: "level", Value: brute.Str(name)} }
	queries := []dsl.Query{nil, level("common"), level("rare"), dsl.Bool{MustNot: []dsl.Query{level("rare")}}, dsl.Bool{Should: []dsl.Query{level("rare"), level("common")}}}
	rapid.Check(t, func(t *rapid.T) {
		w, d := drawTimeline(t), brute.Drawer{T: t}
		for range 10 {
			by := dsl.Sort{Field: d.Of([]string{"_timestamp", "_timestamp", "_offset"}), Desc: d.Chance(70), MissingFirst: d.Chance(20)}
			s := &dsl.Search{Now: brute.Now, Query: queries[d.N(0, len(queries)-1)], Size: d.N(1, 5), Sort: []dsl.Sort{by, {Field: "_offset", Desc: d.Chance(50)}}}
			if s.Query == nil {
				s.Query = dsl.MatchAll{}
			}
			if d.Chance(40) {
				count := rapid.SampledFrom([]int{0, 3, 100, dsl.TrackAll}).Draw(t, "count")
				s.TrackTotalHits = &count
			}
			if d.Chance(20) {
				s.MaxOffset = []dsl.PartitionOffset{{Partition: 0, Offset: int64(d.N(0, 400))}}
			}
			want, _ := w.Hits(s)
			slices.SortFunc(want, func(a, b brute.Hit) int { return brute.Compare(s.Sort, a, b) })
			total := len(want)
			if total > 0 && d.Chance(40) {
				at := d.N(0, total-1)
				s.SearchAfter, want = w.valuesOf(t, s, want[at]), want[at+1:]
			}
			w.chunks = rapid.Permutation(w.chunks).Draw(t, "visited")
			checkFirst(t, s, w.search(t, s, randomTuning(drawRand(t))), want, total)
		}
	})
}

// valuesOf returns the search_after for the page after h.
func (w *world) valuesOf(t *rapid.T, s *dsl.Search, h brute.Hit) (values []dsl.Value) {
	one := *s
	one.Query = dsl.IDs{Values: []string{dsl.ID{Partition: h.Partition, Offset: h.Offset}.String()}}
	_, found := search(t, &one, w.mapping, w.chunks...)
	sorted, err := SortValues(s, &found.Hits[0])
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range sorted {
		values = append(values, asValue(v))
	}
	return values
}

func checkFirst(t *rapid.T, s *dsl.Search, found *Partial, want []brute.Hit, total int) {
	t.Helper()
	var expected []int64
	for _, h := range want[:min(len(want), s.Size)] {
		expected = append(expected, h.Offset)
	}
	if !slices.Equal(offsets(found), expected) {
		t.Fatalf("%v, not %v: %s after %v", offsets(found), expected, show(s), s.SearchAfter)
	}
	if found.AtLeast && len(found.Hits) < s.Size && s.SearchAfter == nil {
		t.Fatalf("%d hits are not all though there are no more: %s", found.Total, show(s))
	}
	counted := 0 // so many at least
	if s.TrackTotalHits != nil {
		counted = min(total, *s.TrackTotalHits)
		if *s.TrackTotalHits == dsl.TrackAll {
			counted = total
		}
	}
	if n := int(found.Total); n > total || n < counted || !found.AtLeast && n != total {
		t.Fatalf("%d hits, more %t, are not %d: %s", n, found.AtLeast, total, show(s))
	}
}

// A page of the newest records does not read the rest of a chunk, and reads almost nothing of it if other chunks have
// filled the page.
func TestNewestFirstReadsLittleOfAChunk(t *testing.T) {
	m := testMapping(t, brute.Fields)
	chunks, _ := logChunks(t, m, 2, 3000)
	for body, most := range map[string]int64{
		`{"size":5,"sort":[{"_timestamp":"desc"}]}`:                                       20,
		`{"size":5,"sort":["_timestamp"]}`:                                                20,
		`{"size":5,"sort":[{"_offset":"desc"}]}`:                                          20,
		`{"size":5,"sort":[{"_timestamp":"desc"}],"query":{"match":{"level":"error"}}}`:   20,
		`{"size":5,"sort":[{"_offset":"desc"}],"query":{"match":{"msg":"request took"}}}`: 20,
	} {
		s := parse(t, body)
		plan, err := NewPlan(s, "t", m, DefaultLimits())
		if err != nil {
			t.Fatal(err)
		}
		for _, order := range [][]int{{0, 1}, {1, 0}} {
			first, err := plan.Run(t.Context(), chunks[order[0]], nil, nil)
			if err != nil {
				t.Fatal(err)
			}
			second, err := plan.Run(t.Context(), chunks[order[1]], nil, first.Last())
			if err != nil {
				t.Fatal(err)
			}
			if first.Total > most || !first.AtLeast || second.Total > most {
				t.Errorf("%s: %d records were looked at, and then %d", body, first.Total, second.Total)
			}
		}
	}
}

// Hits by score are counted exactly up to track_total_hits, or 10,000. Beyond that, hits that cannot reach the top are
// skipped.
func TestTotalsOfSearchesByScore(t *testing.T) {
	m := testMapping(t, brute.Fields)
	chunks, _ := logChunks(t, m, 1, 3000)
	total := func(options string) (int64, bool) {
		_, found := search(t, parse(t, `{"size":3,"query":{"match":{"msg":"request took 14"}}`+options+`}`), m, chunks...)
		return found.Total, found.AtLeast
	}
	all, more := total(`,"track_total_hits":true`)
	if more || all < 2000 {
		t.Fatalf("%d, more %t", all, more)
	}
	if n, more := total(""); n != all || more {
		t.Errorf("by default %d, more %t, not %d", n, more, all)
	}
	if n, more := total(`,"track_total_hits":500`); n <= 500 || n >= all || !more {
		t.Errorf("up to 500: %d, more %t", n, more)
	}
}
