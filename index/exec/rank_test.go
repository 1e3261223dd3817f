package exec

import (
	"encoding/json"
	"fmt"
	"reflect"
	"testing"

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
	results, err := Aggregations(s, DefaultLimits(), found)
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
	}
	eachStorage(t, 1500, func(m *mapping.Mapping, indexed, plain *Chunk) {
		for _, sort := range sorts {
			for _, body := range []string{
				`{"size":0,"aggs":{"a":{"terms":{"field":"level"},"aggs":{"a":{"top_hits":{"size":3,"sort":%s}}}}}}`,
				`{"size":5,"collapse":{"field":"level"},"sort":%s}`, `{"size":5,"collapse":{"field":"ms"},"sort":%s}`,
				`{"size":5,"collapse":{"field":"_partition"},"sort":%s}`,
			} {
				s := parse(t, fmt.Sprintf(body, sort))
				_, want := search(t, s, m, plain)
				_, got := search(t, s, m, indexed)
				if string(got.Append(nil, s)) != string(want.Append(nil, s)) {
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
