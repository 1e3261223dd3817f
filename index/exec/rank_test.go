package exec

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
)

// eachStorage calls check with a chunk of each storage, and with one of the same records that indexes none of their fields.
// That one has no ordinals, so a search builds the key of each of its documents.
func eachStorage(t *testing.T, count int64, check func(m *mapping.Mapping, indexed, plain *Chunk)) {
	records, info := blockRecords(count), Info{Topic: "t", End: count}
	m, unindexed := mapping.NewMapping(mapping.DefaultConfig()), testMapping(t, "_value:text")
	for how, deleted := range map[storage][]int64{sealed: nil, interleaved: {0, 7, count - 1}} {
		indexed, plain := openRecords(t, m, info, records, deleted, how), openRecords(t, unindexed, info, records, deleted, how)
		plain.Mapping = unindexed
		check(m.With(indexed.Learned), indexed, plain)
	}
}

func aggsOf(t *testing.T, s *dsl.Search, found *Partial) []AggResult {
	t.Helper()
	results, err := Aggregations(t.Context(), s, DefaultLimits(), found)
	if err != nil {
		t.Fatal(err)
	}
	return results
}

// Ranks leave out only the documents that their keys would.
func TestRanksChangeNoResult(t *testing.T) {
	sorts := []string{
		`[{"@timestamp":"desc"}]`, `["at"]`, `[{"ms":"desc"}]`, `["ms",{"n":"desc"}]`, `[{"level":{"missing":"_first"}}]`, `["mixed"]`,
		`[{"mixed.keyword":"desc"}]`, `[{"tags":"desc"}]`, `[{"_doc":"desc"}]`, `["_score"]`, `["_score","ms"]`,
		`["level",{"at":"desc"}]`, `[{"level":{"missing":"_first"}},"mixed"]`, `["level","ms",{"_doc":"desc"}]`, `["level","_partition","n"]`,
	}
	eachStorage(t, 1500, func(m *mapping.Mapping, indexed, plain *Chunk) {
		for _, sort := range sorts {
			for _, body := range []string{
				`{"size":0,"aggs":{"a":{"terms":{"field":"level"},"aggs":{"a":{"top_hits":{"size":3,"sort":%s}}}}}}`,
				`{"size":5,"collapse":{"field":"level"},"sort":%s}`, `{"size":5,"collapse":{"field":"ms"},"sort":%s}`,
				`{"size":5,"collapse":{"field":"_partition"},"sort":%s}`, `{"size":7,"sort":%s}`,
				`{"size":60,"track_total_hits":true,"query":{"term":{"tags":"a"}},"post_filter":{"range":{"n":{"gt":99}}},"sort":%s}`,
			} {
				s := parse(t, fmt.Sprintf(body, sort))
				_, want := search(t, s, m, plain)
				_, got := search(t, s, m, indexed)
				if string(got.canonical(s)) != string(want.canonical(s)) {
					t.Errorf(body+": hits %v, want %v, or other results differ", sort, offsets(got), offsets(want))
				}
			}
		}
		for _, field := range []string{"@timestamp", "at", "n", "mixed"} {
			for _, query := range []string{`{"match_all":{}}`, `{"term":{"level":"warn"}}`} {
				s := parse(t, fmt.Sprintf(`{"size":0,"query":%s,"aggs":{"a":{"min":{"field":%q}},"b":{"max":{"field":%[2]q}},`+
					`"c":{"value_count":{"field":%[2]q}},"d":{"stats":{"field":%[2]q}},"e":{"cardinality":{"field":%[2]q}}}}`, query, field))
				_, want := search(t, s, m, plain)
				_, got := search(t, s, m, indexed)
				for i, named := range s.Aggs {
					if got, want := got.aggs[i].figure(named.Agg, "sum"), want.aggs[i].figure(named.Agg, "sum"); got != want {
						t.Errorf("%v of %s: %v, want %v", named.Agg, query, got, want)
					}
				}
			}
		}
	})
}

// A chunk with more terms than it returns shows the same buckets whether or not it ranks the terms first.
// It also has more hits than wait for their rivals at once.
func TestRanksOfManyDocumentsChangeNoResult(t *testing.T) {
	const (
		count   = 3 * defaultTerms
		metrics = `"sum":{"sum":{"field":"amount"}},"stats":{"stats":{"field":"amount"}},"some":{"filter":{"term":{"kind":2}}}`
	)
	chance := rand.New(rand.NewPCG(7, 8))
	var records []mapping.Record
	for i := range int64(count) {
		user := int(math.Pow(chance.Float64(), 3) * 4 * defaultTerms)
		amount := []string{"null", "[3,3]", `"7"`, fmt.Sprint(chance.IntN(1e6))}[min(3, chance.IntN(20))]
		value := fmt.Appendf(nil, `{"user":%s,"amount":%s,"kind":%d}`, []string{"null", fmt.Sprint(user)}[min(1, i%50)], amount, i%3)
		records = append(records, mapping.Record{Offset: i, Timestamp: i, Value: value})
	}
	m := mapping.NewMapping(mapping.DefaultConfig())
	for how, deleted := range map[storage][]int64{sealed: nil, interleaved: {0, 7, count - 1}} {
		c := openRecords(t, m, Info{Topic: "t", End: count}, records, deleted, how)
		// A post filter keeps an aggregation to one pass, and search_after makes a search build keys for its hits.
		for _, order := range []string{`{"_count":"desc"}`, `[{"_count":"desc"},{"stats.min":"asc"},{"_key":"desc"}]`} {
			for _, inner := range []string{metrics, ""} {
				if inner == "" && strings.Contains(order, "stats") {
					continue
				}
				terms := func(postFilter string) AggResult {
					s := parse(t, `{"size":0,`+postFilter+`"aggs":{"a":{"terms":{"field":"user","size":20,"order":`+order+`},"aggs":{`+inner+`}}}}`)
					_, found := search(t, s, m.With(c.Learned), c)
					if found.aggs[0].other == 0 {
						t.Errorf("order %s with %s drops no term", order, inner)
					}
					return aggsOf(t, s, found)[0]
				}
				got, want := terms(""), terms(`"post_filter":{"term":{"kind":1}},`)
				if want.DocCountErrorUpperBound != 0 || describe(got) != describe(want) {
					t.Errorf("order %s with %s:\n%s, want\n%s", order, inner, describe(got), describe(want))
				}
			}
		}
		for _, sort := range []string{`["kind",{"_timestamp":"desc"}],"search_after":[-1,0]`, `[{"amount":"desc"},"user"],"search_after":[2e6,0]`} {
			ranked, _, _ := strings.Cut(sort, `,"search_after"`)
			_, got := search(t, parse(t, `{"size":50,"sort":`+ranked+`}`), m.With(c.Learned), c)
			_, want := search(t, parse(t, `{"size":50,"sort":`+sort+`}`), m.With(c.Learned), c)
			if len(want.Hits) != 50 || !reflect.DeepEqual(offsets(got), offsets(want)) {
				t.Errorf("%s: hits %v, want %v", ranked, offsets(got), offsets(want))
			}
		}
	}
}

// The terms of a date_nanos share the bucket of their millisecond, so none may be dropped for its own count.
func TestTermsOfNanosecondsAreCountedByBucket(t *testing.T) {
	const repeated, crowded = 2000, defaultTerms // milliseconds with two equal values; different values in one more
	var records []mapping.Record
	add := func(ms, nanos int) {
		at := time.UnixMilli(int64(ms)).Add(time.Duration(nanos)).UTC().Format(time.RFC3339Nano)
		records = append(records, mapping.Record{Offset: int64(len(records)), Value: fmt.Appendf(nil, `{"v":%q}`, at)})
	}
	for i := range 2 * repeated {
		add(i/2, 0)
	}
	for i := range crowded {
		add(repeated, i)
	}
	m := testMapping(t, "v:date(nanos=true)")
	s := parse(t, `{"size":0,"aggs":{"a":{"terms":{"field":"v","size":1}}}}`)
	_, found := search(t, s, m, openRecords(t, m, Info{Topic: "t", End: int64(len(records))}, records, nil, sealed))
	if got := aggsOf(t, s, found)[0]; got.Buckets[0].DocCount != crowded || got.DocCountErrorUpperBound != 0 {
		t.Error(describe(got))
	}
}

func describe(terms AggResult) string {
	text := fmt.Sprint(terms.SumOtherDocCount, terms.DocCountErrorUpperBound)
	for _, b := range terms.Buckets {
		text += fmt.Sprint(" ", b.Key, ":", b.DocCount)
		for _, inner := range b.Aggs {
			text += fmt.Sprint(" ", inner.Value.Value, inner.DocCount)
		}
	}
	return text
}

// The pages of a composite aggregation, each of which reads only some terms, are together the one page that has all buckets.
func TestCompositePagesHaveEveryBucketOnce(t *testing.T) {
	const level = `{"terms":{"field":"level","missing_bucket":true}}`
	eachStorage(t, 1500, func(m *mapping.Mapping, indexed, plain *Chunk) {
		for _, sources := range [][]string{
			{`{"terms":{"field":"n"}}`}, {`{"terms":{"field":"at","order":"desc","missing_bucket":true}}`}, {`{"terms":{"field":"mixed"}}`},
			{`{"terms":{"field":"mixed.keyword","order":"desc"}}`}, {level, `{"terms":{"field":"n"}}`}, {`{"terms":{"field":"tags"}}`, level, `{"terms":{"field":"ms"}}`},
			{`{"histogram":{"field":"mixed","interval":5}}`, level}, {`{"date_histogram":{"field":"@timestamp","fixed_interval":"20s","order":"desc"}}`, level},
			{`{"date_histogram":{"field":"mixed","fixed_interval":"1s"}}`}, {`{"terms":{"field":"ms"}}`, level},
		} {
			for _, query := range []string{`{"match_all":{}}`, `{"term":{"tags":"b"}}`} {
				page := func(c *Chunk, size int, after map[string]any) (buckets []string, last map[string]any) {
					composite := map[string]any{"size": size, "sources": []any{}}
					for i, source := range sources {
						composite["sources"] = append(composite["sources"].([]any), map[string]any{fmt.Sprint(i): json.RawMessage(source)})
					}
					if after != nil {
						composite["after"] = after
					}
					text, _ := json.Marshal(composite)
					s := parse(t, fmt.Sprintf(`{"size":0,"query":%s,"aggs":{"a":{"composite":%s,"aggs":{"f":{"filter":{"term":{"level":"warn"}}}}}}}`, query, text))
					_, found := search(t, s, m, c)
					for _, b := range aggsOf(t, s, found)[0].Buckets {
						buckets, last = append(buckets, fmt.Sprint(b.Key, b.DocCount, b.Aggs[0].DocCount, found.Total)), map[string]any{}
						for _, part := range b.Key.([]NamedValue) {
							last[part.Name] = part.Value
						}
					}
					return buckets, last
				}
				want, _ := page(plain, 5000, nil)
				var got []string
				for some, after := page(indexed, 1+len(want)/7, nil); len(some) > 0 && len(got) <= len(want); some, after = page(indexed, 1+len(want)/7, after) {
					got = append(got, some...)
				}
				if len(want) == 0 || !reflect.DeepEqual(got, want) {
					t.Errorf("%s of %s: %d buckets, want %d:\n%.300s\n%.300s", sources, query, len(got), len(want), fmt.Sprint(got), fmt.Sprint(want))
				}
			}
		}
	})
}
