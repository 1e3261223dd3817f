package exec

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec/brute"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// The law of this file: whatever the size and the order of a log, and however its index is cut and merged, a search finds what a
// scan of the lines finds.

// TestLogsAgreeWithBruteForce has many short logs, with generated mappings, storages and tunings.
func TestLogsAgreeWithBruteForce(t *testing.T) {
	eachSeed(t, 12, func(t *testing.T, rng *rand.Rand) {
		records := brute.LogLines(rng, 1500+rng.IntN(3000), 500)
		exact := strings.NewReplacer(":date", ":date(nanos=true)", "message:text", "message:text(positions=true)", "seq:long", "seq:long(unsigned=true)")
		w := &world{mapping: testMapping(t, pick(rng, "_value:text,*", "_value:text,*", brute.LogFields, exact.Replace(brute.LogFields)))}
		w.Dynamic = w.mapping.Dynamic()
		w.store(t, rng, records)
		for range 80 {
			s := logSearch(t, rng, records)
			w.checkPages(t, s, w.scan(s), randomTuning(rng))
		}
	})
}

// TestLongLogAgreesWithBruteForce has the default mapping and tuning, and a chunk of a real size in each stage of its life.
func TestLongLogAgreesWithBruteForce(t *testing.T) {
	const lines = 100_000
	rng, searches := rand.New(rand.NewPCG(testutil.Seed(t), 0)), 50
	if testutil.Full() {
		searches = 500
	}
	records := brute.LogLines(rng, lines, 4*defaultTerms)
	var all []mapping.Record
	for _, r := range records {
		all = append(all, r.Schema())
	}
	m := mapping.NewMapping(mapping.DefaultConfig())
	b := buildChunk(t, m, Info{Topic: "t", End: lines}, brute.Split(rng, all, 10_000), false)
	stages := []*Chunk{b.open(t, nil, false)}
	for len(b.segments) > 3 {
		b.merge(t, rng.IntN(3), 3)
	}
	stages = append(stages, b.open(t, nil, false))
	b.seal(t)
	stages = append(stages, b.open(t, nil, false), b.open(t, nil, true))

	w, found := &world{Model: brute.Model{Indexed: records, Dynamic: true}, mapping: m.With(b.Learned)}, 0
	for range searches {
		s := logSearch(t, rng, records)
		want := w.scan(s)
		for _, c := range stages {
			w.chunks = []*Chunk{c}
			w.checkPages(t, s, want, defaultTuning())
		}
		found += int(min(want.total, 1))
	}
	if found < searches/2 {
		t.Errorf("only %d searches find anything", found)
	}
}

func logSearch(t *testing.T, rng *rand.Rand, records []*brute.Record) *dsl.Search {
	t.Helper()
	body, err := json.Marshal(brute.LogSearches{Rand: rng, Records: records, Wide: true}.Search())
	testutil.Must(t, err)
	return parse(t, string(body))
}

// checkPages checks a search, and then the next page of its hits or of its composite aggregation.
func (w *world) checkPages(t *testing.T, s *dsl.Search, want scanned, how tuning) {
	t.Helper()
	found := w.search(t, s, how)
	want.check(t, s, found)
	next := *s
	if aggs := aggsOf(t, s, found); len(aggs) > 0 && aggs[0].AfterKey != nil {
		page := s.Aggs[0].Agg.(dsl.CompositeAgg)
		for _, part := range aggs[0].AfterKey.([]NamedValue) {
			page.After = append(page.After, asValue(part.Value))
		}
		next.Aggs = slices.Clone(s.Aggs)
		next.Aggs[0].Agg = page
		w.scan(&next).check(t, &next, w.search(t, &next, how))
		return
	}
	if len(found.Hits) == 0 || len(s.Sort) == 0 || s.Collapse != "" {
		return
	}
	last := &found.Hits[len(found.Hits)-1]
	values, err := SortValues(s, last)
	testutil.Must(t, err)
	for _, v := range values {
		next.SearchAfter = append(next.SearchAfter, asValue(v))
	}
	next.AfterPlace = &dsl.Place{Topic: last.Topic, ID: dsl.ID{Partition: last.Partition, Offset: last.Offset}}
	want.hits = want.hits[len(found.Hits):]
	want.check(t, &next, w.search(t, &next, how))
}
