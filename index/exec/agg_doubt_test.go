package exec

import (
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec/brute"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// skewedRecords returns records whose fields have few or many values, evenly or unevenly distributed, and shifting over time.
func skewedRecords(rng *rand.Rand, count int) (records []*brute.Record) {
	field := func(spell func(n int) any) func(i int) any {
		values, skew, shift := pick(rng, 5, 60, 400), pick(rng, 1.0, 3, 8), pick(rng, 0, 0, 1)
		return func(i int) any { return spell(int(math.Pow(rng.Float64(), skew)*float64(values)) + shift*i/50) }
	}
	text := func(n int) any { return fmt.Sprint("v", n) }
	a, b := field(text), field(text)
	n := field(func(n int) any { return float64(n) })
	quoted := field(func(n int) any { return pick[any](rng, float64(n), float64(n), fmt.Sprint(n)) })
	for i := range count {
		doc := map[string]any{"a": a(i), "b": b(i), "n": n(i), "quoted": quoted(i), "many": []any{a(i), b(i)}, "ms": float64(rng.IntN(100))}
		delete(doc, pick(rng, "a", "b", "", "", "", ""))
		records = append(records, &brute.Record{Offset: int64(i), Timestamp: 1_700_000_000_000 + 100*int64(i), Doc: doc})
	}
	return records
}

func randomTerms(rng *rand.Rand, depth int) string {
	inner := []string{`"sum":{"sum":{"field":"ms"}}`}
	order := pick(rng, `{"_count":"desc"}`, `{"_count":"desc"}`, `{"_count":"desc"}`, `[{"_count":"desc"},{"sum":"asc"}]`,
		`{"_count":"asc"}`, `{"_key":"asc"}`, `{"_key":"desc"}`, `{"sum":"desc"}`)
	if !strings.Contains(order, "sum") && rng.IntN(2) == 0 {
		inner = nil
	}
	if depth > 0 && rng.IntN(2) == 0 {
		inner = append(inner, `"t":`+randomTerms(rng, depth-1))
	}
	terms := fmt.Sprintf(`{"terms":{"field":%q,"size":%d,"order":%s%s},"aggs":{%s}}`, pick(rng, "a", "b", "n", "quoted", "many"),
		pick(rng, 1, 3, 10), order, pick(rng, "", "", "", `,"min_doc_count":4`, `,"min_doc_count":0`, `,"exclude":["v1"]`), strings.Join(inner, ","))
	if rng.IntN(5) == 0 {
		parent := pick(rng, `"histogram":{"field":"ms","interval":50}`, `"auto_date_histogram":{"field":"_timestamp","buckets":2}`)
		return `{` + parent + `,"aggs":{"t":` + terms + `}}`
	}
	return terms
}

// However many buckets the chunks drop, a result is exact unless it has both a doubt and an error bound. The search for the
// candidates has exact figures, and its error bounds hold.
func TestDroppedTermsAgreeWithAllTerms(t *testing.T) {
	outcomes := map[string]int{}
	eachSeed(t, 6, func(t *testing.T, rng *rand.Rand) {
		w := &world{mapping: mapping.NewMapping(mapping.DefaultConfig())}
		for part := range slices.Chunk(skewedRecords(rng, 1200), pick(rng, 300, 1200)) {
			w.store(t, rng, part)
		}
		for range 60 {
			body := `{"size":0,` + pick(rng, "", `"query":{"range":{"ms":{"gte":20}}},`) + `"aggs":{"t":` + randomTerms(rng, 1) + `}}`
			s := parse(t, body)
			search := func(s *dsl.Search, how tuning, change func(*Limits)) *Partial {
				limits := DefaultLimits()
				change(&limits)
				found, err := w.round(t.Context(), s, how, limits)
				testutil.Must(t, err)
				return found
			}
			all := func(l *Limits) { l.AllTerms = true }
			want := aggsOf(t, s, search(s, plainTuning(), all))
			first := search(s, randomTuning(rng), func(l *Limits) { l.TermBytes = pick[int64](rng, 0, 1, 30, 100) * bucketCost })
			dropped, doubt := first.aggs[0].other > 0, first.Doubt(s)
			got := aggsOf(t, s, first)
			if doubt == nil {
				outcomes[fmt.Sprint("dropped: ", dropped)]++
				if !reflect.DeepEqual(got, want) {
					t.Fatalf("%s:\n%+v, want\n%+v", body, got, want)
				}
				continue
			}
			outcomes["doubt"]++
			if !hasErrorBound(got) && !reflect.DeepEqual(got, want) {
				t.Fatalf("%s is wrong, and does not say so:\n%+v, want\n%+v", body, got, want)
			}
			recounted := search(s, randomTuning(rng), func(l *Limits) { l.AllTerms, l.Candidates = true, doubt.Candidates })
			doubt.Bound(s, recounted)
			got = aggsOf(t, s, recounted)
			if !hasErrorBound(got) && !reflect.DeepEqual(got, want) {
				t.Fatalf("%s, counted again:\n%+v, want\n%+v", body, got, want)
			}
			whole := parse(t, strings.NewReplacer(`"size":1,`, `"size":9999,`, `"size":3,`, `"size":9999,`, `"size":10,`, `"size":9999,`).Replace(body))
			if !strings.Contains(body, `"min_doc_count":0`) { // so many empty buckets would exceed the limit
				checkFigures(t, body, got, aggsOf(t, whole, search(whole, plainTuning(), all)))
			}
		}
	})
	if len(outcomes) < 3 {
		t.Errorf("the searches had only these outcomes: %v", outcomes)
	}
}

func hasErrorBound(results []AggResult) bool {
	return slices.ContainsFunc(results, func(r AggResult) bool {
		return r.DocCountErrorUpperBound != 0 || slices.ContainsFunc(r.Buckets, func(b Bucket) bool { return hasErrorBound(b.Aggs) })
	})
}

// checkFigures compares the buckets of got with those of whole, which has every bucket.
func checkFigures(t *testing.T, body string, got, whole []AggResult) {
	for i, r := range got {
		if r.Value != whole[i].Value {
			t.Fatalf("%s: %s is %v, want %v", body, r.Name, r.Value, whole[i].Value)
		}
		shown := 0
		for _, want := range whole[i].Buckets {
			at := slices.IndexFunc(r.Buckets, func(b Bucket) bool { return fmt.Sprint(b.Key) == fmt.Sprint(want.Key) })
			if at >= 0 && r.Buckets[at].DocCount != want.DocCount {
				t.Fatalf("%s: %v has %d records, want %d", body, want.Key, r.Buckets[at].DocCount, want.DocCount)
			}
			if at >= 0 {
				shown++
				checkFigures(t, body, r.Buckets[at].Aggs, want.Aggs)
			} else if bound := r.DocCountErrorUpperBound; bound > 0 && !strings.Contains(body, "_key") && want.DocCount > max(bound, largestCount(r.Buckets)) {
				t.Fatalf("%s: %v has %d records, but is not among %+v", body, want.Key, want.DocCount, r)
			}
		}
		if shown != len(r.Buckets) {
			t.Fatalf("%s: %+v has buckets that do not exist", body, r)
		}
	}
}

func largestCount(buckets []Bucket) (docs int64) {
	for _, b := range buckets {
		docs = max(docs, b.DocCount)
	}
	return docs
}
