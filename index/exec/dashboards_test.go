package exec

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/internal/timetext"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// Each result is the same however the records are indexed.
func TestDashboardQueries(t *testing.T) {
	values := []string{
		`{"@timestamp":"2026-01-01T00:00:10Z","level":"info","host":"a","ms":1,"msg":"disk is nearly full"}`,
		`{"@timestamp":"2026-01-01T00:00:20Z","level":"warn","host":"b","ms":3,"msg":"full disk"}`,
		`{"@timestamp":"2026-01-01T00:01:00Z","level":"info","host":"a","ms":10,"msg":"disk full"}`,
		`{"@timestamp":"2026-01-01T00:03:00Z","level":"error","ms":"10","msg":"disk disk"}`,
	}
	aggs := func(body string) string { return `{"size":0,"aggs":{` + body + `}}` }
	minutes := func(inner string) string {
		return `"a":{"date_histogram":{"field":"@timestamp","fixed_interval":"1m","format":"yyyy-MM-dd HH:mm"},"aggs":{"s":{"sum":{"field":"ms"}}` + inner + `}}`
	}
	series := func(values ...string) (all string) {
		for i, v := range values {
			all += fmt.Sprintf(` [%d "2026-01-01 00:%02d" %d sum#s %d %s]`, 1767225600000+60000*i, i, []int{2, 1, 0, 1}[i], []int{4, 10, 0, 10}[i], v)
		}
		return "date_histogram#a" + all
	}
	want := map[string]string{
		`{"size":0,"query":{"range":{"@timestamp":{"gte":"2026-01-01T00:03:00Z"}}},"aggs":{"a":{"terms":{"field":"level","min_doc_count":0}}}}`: `sterms#a [error "" 1] [info "" 0] [warn "" 0] error 0 other 0`,

		aggs(`"a":{"terms":{"field":"level","include":"(in|wa).*","exclude":["warn"]}}`): `sterms#a [info "" 2] error 0 other 0`,
		aggs(`"a":{"terms":{"field":"ms"}}`):                                             `lterms#a [10 "" 2] [1 "" 1] [3 "" 1] error 0 other 0`,
		aggs(`"a":{"terms":{"field":"host","missing":"-"}}`):                             `sterms#a [a "" 2] [- "" 1] [b "" 1] error 0 other 0`,
		aggs(`"a":{"missing":{"field":"host"}}`):                                         `missing#a 1`,
		aggs(`"a":{"extended_stats":{"field":"ms","sigma":0}}`):                          `extended_stats#a 4 16.5 6`,
		aggs(`"a":{"top_hits":{"size":2,"sort":[{"@timestamp":"desc"}]}}`):               `top_hits#a 4 [3 2]`,
		aggs(`"a":{"terms":{"field":"host"},"aggs":{"t":{"top_metrics":{"metrics":{"field":"ms"},"sort":{"ms":"desc"}}}}}`): `sterms#a ` +
			`[a "" 2 top_metrics#t 2 [2]] [b "" 1 top_metrics#t 1 [1]] error 0 other 0`,
		aggs(`"a":{"composite":{"size":2,"sources":[{"h":{"terms":{"field":"host","missing_bucket":true}}},{"m":{"histogram":{"field":"ms","interval":5,"order":"desc"}}}]}}`): `composite#a ` +
			`[[{h <nil>} {m 10}] "" 1] [[{h a} {m 10}] "" 1]`,
		aggs(`"a":{"composite":{"sources":[{"h":{"terms":{"field":"host"}}},{"m":{"histogram":{"field":"ms","interval":5,"order":"desc"}}}],"after":{"h":"a","m":10}}}`): `composite#a ` +
			`[[{h a} {m 0}] "" 1] [[{h b} {m 0}] "" 1]`,
		aggs(`"a":{"auto_date_histogram":{"field":"@timestamp","buckets":4,"format":"yyyy-MM-dd HH:mm"}}`): `auto_date_histogram#a [1767225600000 "2026-01-01 00:00" 2] ` +
			`[1767225660000 "2026-01-01 00:01" 1] [1767225720000 "2026-01-01 00:02" 0] [1767225780000 "2026-01-01 00:03" 1] 1m`,
		aggs(`"a":{"auto_date_histogram":{"field":"@timestamp","buckets":1,"format":"yyyy-MM-dd HH:mm"}}`): `auto_date_histogram#a [1767225600000 "2026-01-01 00:00" 4] 5m`,

		aggs(minutes(`,"p":{"derivative":{"buckets_path":"s"}}`)):                             series("", "derivative#p 6 ", "derivative#p NaN ", "derivative#p NaN "),
		aggs(minutes(`,"p":{"derivative":{"buckets_path":"s","gap_policy":"insert_zeros"}}`)): series("", "derivative#p 6 ", "derivative#p -10 ", "derivative#p 10 "),
		aggs(minutes(`,"p":{"cumulative_sum":{"buckets_path":"_count"}}`)):                    series("simple_value#p 2 ", "simple_value#p 3 ", "simple_value#p 3 ", "simple_value#p 4 "),
		aggs(minutes(`,"p":{"serial_diff":{"buckets_path":"s","lag":2}}`)):                    series("", "", "", "simple_value#p 0 "),
		aggs(`"m":{"max_bucket":{"buckets_path":"a>s"}},` + minutes("")):                      "bucket_metric_value#m 10 [2026-01-01 00:01 2026-01-01 00:03]" + series("", "", "", ""),
		aggs(`"m":{"avg_bucket":{"buckets_path":"a._count"}},` + minutes("")):                 "simple_value#m 1 " + series("", "", "", ""),

		aggs(`"a":{"histogram":{"field":"ms","interval":4},"aggs":{"t":{"terms":{"field":"host","min_doc_count":0}}}}`): `histogram#a ` +
			`[0 "" 2 sterms#t [a "" 1] [b "" 1] error 0 other 0] [4 "" 0 sterms#t error 0 other 0] ` +
			`[8 "" 2 sterms#t [a "" 1] [b "" 0] error 0 other 0]`,

		`{"collapse":{"field":"level"},"sort":[{"@timestamp":"desc"}]}`: "[3 2 1]",
		`{"collapse":{"field":"host"},"sort":["ms"],"size":2}`:          "[0 1]",

		`msg:"disk full"~1`: "[2]", `msg:"disk full"~2`: "[0 1 2]", `msg:"disk disk"~5`: "[3]",
		`{"query":{"match_bool_prefix":{"msg":{"query":"disk ne","operator":"and"}}}}`:  "[0]",
		`{"query":{"match_bool_prefix":{"msg":{"query":"disk ne ","operator":"and"}}}}`: "[]",
		`{"query":{"dis_max":{"queries":[{"term":{"host":"b"}},{"term":{"ms":1}}]}}}`:   "[0 1]",
	}
	for _, l := range layouts[:5] {
		m, chunks := l.open(t, values)
		for body, want := range want {
			if got := outcomeOf(t, body, m, chunks); got != want {
				t.Errorf("%s: %s:\n%s, want\n%s", l.name, body, got, want)
			}
		}
	}
}

// A term that is frequent overall but rare in each chunk still comes first, and pages of many groups have no gaps.
func TestManyTermsInSeveralChunks(t *testing.T) {
	var values []string
	for i := range 3600 {
		key := fmt.Sprint("k", i/3)
		if i%1200 < 2 {
			key = "steady"
		}
		values = append(values, fmt.Sprintf(`{"k":%q,"n":%d}`, key, i))
	}
	m, chunks := layout{size: 1200}.open(t, values)
	for body, want := range map[string]string{
		`{"size":0,"aggs":{"a":{"terms":{"field":"k","size":1}}}}`:                                                  `sterms#a [steady "" 6] error 0 other 3594`,
		`{"size":0,"aggs":{"a":{"composite":{"size":1,"sources":[{"n":{"terms":{"field":"n","order":"desc"}}}]}}}}`: `composite#a [[{n 3599}] "" 1]`,
		`{"size":0,"query":{"match_none":{}},"aggs":{"a":{"terms":{"field":"n","size":1,"min_doc_count":0}}}}`:      `lterms#a [0 "" 0] error 0 other 0`,
		`{"size":3,"collapse":{"field":"k"},"sort":[{"n":"desc"}]}`:                                                 "[3599 3596 3593]",
	} {
		if got := outcomeOf(t, body, m, chunks); got != want {
			t.Errorf("%s: %s, want %s", body, got, want)
		}
	}
}

// The dictionary of a sealed chunk has more terms than the chunk can return.
func TestMostFrequentOfVeryManyTerms(t *testing.T) {
	var records []mapping.Record
	add := func(key any, times int) {
		for range times {
			records = append(records, mapping.Record{Offset: int64(len(records)), Value: fmt.Appendf(nil, `{"k":"k%v"}`, key)})
		}
	}
	for i := range defaultTerms + 1 {
		add(i, 1+int(oneIf(i%10 == 0)))
	}
	add("most", 300)
	add("second", 3)
	m := testMapping(t, "k:keyword")
	chunks := []*Chunk{openRecords(t, m, Info{Topic: "t", End: int64(len(records))}, records, nil, sealed)}
	for options, want := range map[string]string{
		`"size":3`:                     `[kmost "" 300] [ksecond "" 3] [k0 "" 2] error 0 other %d`,
		`"size":3,"shard_size":3`:      `[kmost "" 300] [ksecond "" 3] [k0 "" 2] error 0 other %d`,
		`"size":3,"exclude":["kmost"]`: `[ksecond "" 3] [k0 "" 2] [k10 "" 2] error 0 other %d`,
	} {
		want = "sterms#a " + fmt.Sprintf(want, len(records)-305-2*int(oneIf(strings.Contains(options, "exclude"))))
		if got := outcomeOf(t, `{"size":0,"aggs":{"a":{"terms":{"field":"k",`+options+`}}}}`, m, chunks); got != want {
			t.Errorf("%s: %s, want %s", options, got, want)
		}
	}
}

func TestTrimmedTermsStateTheirError(t *testing.T) {
	s := parse(t, `{"size":0,"aggs":{"a":{"terms":{"field":"k"}}}}`)
	all := newState(s.Aggs[0].Agg)
	for i := range 2 * defaultTerms {
		all.buckets[fmt.Sprint("\x01", strings.Repeat("k", 100), i)] = &bucket{docs: int64(1 + i%3)}
	}
	testutil.Must(t, (&Partial{aggs: []*state{all}}).Trim(t.Context(), s, DefaultLimits()))
	if bytes := statesBytes([]*state{all}); bytes > defaultTermBytes || all.missed != 3 || all.other == 0 {
		t.Errorf("%d buckets take %d bytes, with an error of %d and %d other records", len(all.buckets), bytes, all.missed, all.other)
	}
}

func TestCompositeKeysMustSurviveTheirFormat(t *testing.T) {
	const oneOClock = 1_767_229_200_000 // of 2026-01-01, UTC
	key := sortKey{field: mapping.Field{Kind: mapping.Long}}
	for _, name := range []string{"", "+05:30", "Europe/Berlin"} {
		zone, _ := timetext.Zone(name)
		for format, precise := range map[string]bool{"yyyy-MM-dd": false, "yyyy-MM-dd HH:mm": true, "epoch_second": true} {
			a := dsl.CompositeAgg{Sources: []dsl.CompositeSource{{Agg: dsl.DateHistogramAgg{Format: format, TimeZone: zone}}}}
			if _, err := compositeKey(a, string(key.appendWhole(nil, oneOClock, key.kind()))); (err == nil) != precise {
				t.Errorf("%s in %q: %v", format, name, err)
			}
		}
	}
}

func TestOrderByTopMetrics(t *testing.T) {
	values := []string{`{"g":"a","n":1,"h":"z"}`, `{"g":"b","n":"9","h":"m"}`, `{"g":"c","n":5,"h":"y"}`}
	const top = `"m":{"top_metrics":{"metrics":[{"field":"h"},{"field":"h.keyword"},{"field":"n"}],"sort":{"_offset":"desc"}}}`
	const inner = `"aggs":{"_key":{"top_hits":{}},` + top + `,"f":{"filter":{"match_all":{}},"aggs":{` + top + `}}}`
	for _, l := range layouts[:3] {
		m, chunks := l.open(t, values)
		for agg, want := range map[string]string{
			`"terms":{"field":"g","size":1,"order":{"m.n":"desc"}}`:        `sterms#a [b `,
			`"terms":{"field":"g","size":1,"order":{"f>m.n":"desc"}}`:      `sterms#a [b `,
			`"terms":{"field":"g","order":{"m.h":"asc"}}`:                  "rejected: [a] cannot be ordered by [h] of [m]",
			`"terms":{"field":"g","order":{"f>m[h.keyword]":"asc"}}`:       "rejected: [a] cannot be ordered by [h.keyword] of [m]",
			`"histogram":{"field":"n","interval":5,"order":{"m.h":"asc"}}`: "rejected: [a] cannot be ordered by [h] of [m]",
		} {
			if got := outcomeOf(t, `{"size":0,"aggs":{"a":{`+agg+`,`+inner+`}}}`, m, chunks); !strings.HasPrefix(got, want) {
				t.Errorf("%s: %s:\n%s, want\n%s", l.name, agg, got, want)
			}
		}
	}
}
