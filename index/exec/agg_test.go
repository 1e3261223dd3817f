package exec

import (
	"context"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/index/exec/brute"
)

// aggregate returns the results of a body's aggregations, as text.
func aggregate(t *testing.T, body string, chunks ...*Chunk) string {
	t.Helper()
	s := parse(t, body)
	_, found := search(t, s, testMapping(t, brute.Fields), chunks...)
	results, err := Aggregations(t.Context(), s, DefaultLimits(), found)
	if err != nil {
		t.Fatal(err)
	}
	return showFull(results)
}

// showFull formats everything that a client sees of results.
func showFull(results []AggResult) string {
	var out strings.Builder
	for _, r := range results {
		if r.Absent {
			continue
		}
		fmt.Fprintf(&out, "%s#%s", r.Type, r.Name)
		for _, b := range r.Buckets {
			fmt.Fprintf(&out, " [%v %q %d", b.Key, b.KeyText, b.DocCount)
			if b.ShowErr {
				fmt.Fprintf(&out, " err %d", b.ErrorMax)
			}
			if b.From != nil {
				fmt.Fprintf(&out, " from %v %s", b.From.Value, b.From.Text)
			}
			if len(b.Aggs) > 0 {
				out.WriteString(" " + showFull(b.Aggs))
			}
			out.WriteString("]")
		}
		switch {
		case strings.HasSuffix(r.Type, "terms"):
			fmt.Fprintf(&out, " error %d other %d", r.DocCountErrorUpperBound, r.SumOtherDocCount)
		case r.Top != nil:
			fmt.Fprintf(&out, " %d %v", r.Top.Total, offsets(&Partial{Hits: r.Top.Hits}))
		case r.Stats != nil && r.Stats.Extended:
			fmt.Fprintf(&out, " %d %v %v", r.Stats.Count, r.Stats.Figure("variance"), r.Stats.Figure("std_upper"))
		case r.Type == "missing":
			fmt.Fprintf(&out, " %d", r.DocCount)
		case r.Keys != nil:
			fmt.Fprintf(&out, " %v %v", r.Value.Value, r.Keys)
		case r.Interval != "":
			fmt.Fprintf(&out, " %s", r.Interval)
		case r.Buckets == nil:
			fmt.Fprintf(&out, " %v %s", r.Value.Value, r.Value.Text)
		}
	}
	return out.String()
}

func TestAggregationsAsShown(t *testing.T) {
	m := testMapping(t, brute.Fields)
	berlin := time.Date(2026, 3, 29, 0, 30, 0, 0, time.UTC).UnixMilli() // an hour before the clocks change
	records := []*brute.Record{
		{Offset: 0, Timestamp: berlin, Doc: brute.Doc{Level: []string{"warn"}, N: []int64{5}, OK: []bool{true}, At: []int64{berlin}, IP: []string{"10.0.0.1"}}},
		{Offset: 1, Timestamp: berlin + 3_600_000, Doc: brute.Doc{Level: []string{"warn"}, N: []int64{25}, OK: []bool{false}}},
		{Offset: 2, Timestamp: berlin + 86_400_000, Doc: brute.Doc{Level: []string{"error"}, N: []int64{100}, OK: []bool{true}}},
	}
	c := openChunk(t, m, Info{Topic: "t", Base: 0, End: 3}, records, nil)
	for body, want := range map[string]string{
		`{"a":{"terms":{"field":"level"}}}`:                                                         `sterms#a [warn "" 2] [error "" 1] error 0 other 0`,
		`{"a":{"terms":{"field":"level","size":1}}}`:                                                `sterms#a [warn "" 2] error 0 other 1`,
		`{"a":{"terms":{"field":"ok"}}}`:                                                            `lterms#a [1 "true" 2] [0 "false" 1] error 0 other 0`,
		`{"a":{"terms":{"field":"at"}}}`:                                                            `lterms#a [1774744200000 "2026-03-29T00:30:00.000Z" 1] error 0 other 0`,
		`{"a":{"terms":{"field":"ip"}}}`:                                                            `sterms#a [10.0.0.1 "" 1] error 0 other 0`,
		`{"a":{"terms":{"field":"none","missing":7}}}`:                                              `sterms#a [7 "" 3] error 0 other 0`,
		`{"a":{"terms":{"field":"level","order":{"m":"desc"}},"aggs":{"m":{"max":{"field":"n"}}}}}`: `sterms#a [error "" 1 max#m 100 ] [warn "" 2 max#m 25 ] error 0 other 0`,
		`{"a":{"terms":{"field":"level","order":{"f>s.avg":"asc"}},"aggs":{"f":{"filter":{"term":{"ok":true}},"aggs":{"s":{"stats":{"field":"n"}}}}}}}`: `sterms#a [warn "" 2 filter#f 0 ] [error "" 1 filter#f 0 ] error 0 other 0`,
		`{"a":{"max":{"field":"at"}}}`:   `max#a 1.7747442e+12 2026-03-29T00:30:00.000Z`,
		`{"a":{"min":{"field":"none"}}}`: `min#a NaN `,
		`{"a":{"date_histogram":{"field":"@timestamp","calendar_interval":"day","time_zone":"Europe/Berlin","format":"yyyy-MM-dd HH:mm XXX"}}}`: `date_histogram#a [1774738800000 "2026-03-29 00:00 +01:00" 2] [1774821600000 "2026-03-30 00:00 +02:00" 1]`,
		`{"a":{"date_histogram":{"field":"@timestamp","fixed_interval":"12h","extended_bounds":{"min":1774699200000}}}}`:                        `date_histogram#a [1774699200000 "2026-03-28T12:00:00.000Z" 0] [1774742400000 "2026-03-29T00:00:00.000Z" 2] [1774785600000 "2026-03-29T12:00:00.000Z" 0] [1774828800000 "2026-03-30T00:00:00.000Z" 1]`,
		`{"a":{"date_histogram":{"field":"@timestamp","calendar_interval":"month","order":{"_key":"desc"}}}}`:                                   `date_histogram#a [1772323200000 "2026-03-01T00:00:00.000Z" 3]`,
		`{"a":{"histogram":{"field":"n","interval":50,"keyed":true}}}`:                                                                          `histogram#a [0 "0.0" 2] [50 "50.0" 0] [100 "100.0" 1]`,
		`{"a":{"range":{"field":"n","ranges":[{"from":25},{"to":25,"key":"low"}]}}}`:                                                            `range#a [low "low" 1] [25.0-* "25.0-*" 2 from 25 ]`,
		`{"a":{"date_range":{"field":"@timestamp","format":"yyyy-MM","ranges":[{"from":"2026-03","to":"2026-04"}]}}}`:                           `date_range#a [2026-03-2026-04 "2026-03-2026-04" 3 from 1.7723232e+12 2026-03]`,
		`{"a":{"filters":{"filters":[{"term":{"level":"warn"}}],"other_bucket":true}}}`:                                                         `filters#a [<nil> "" 2] [<nil> "" 1]`,
		`{"a":{"cardinality":{"field":"level"}}}`:                                                                                               `cardinality#a 2 `,
	} {
		if got := aggregate(t, `{"size":0,"aggs":`+body+`}`, c); got != want {
			t.Errorf("%s:\n%s, not\n%s", body, got, want)
		}
	}
}

func TestPercentilesOrderBuckets(t *testing.T) {
	c := openChunk(t, testMapping(t, brute.Fields), Info{Topic: "t", Base: 0, End: 60}, logLines(0, 0, 60), nil)
	s := parse(t, `{"size":0,"aggs":{"a":{"terms":{"field":"level","order":{"p.50":"desc"}},"aggs":{"p":{"percentiles":{"field":"n","percents":[50]}}}}}}`)
	plan, err := NewPlan(s, "t", testMapping(t, brute.Fields), DefaultLimits())
	if err != nil {
		t.Fatal(err)
	}
	found, err := plan.Run(context.Background(), c, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	results, err := Aggregations(t.Context(), s, DefaultLimits(), found)
	if err != nil {
		t.Fatal(err)
	}
	last := math.Inf(1)
	for _, b := range results[0].Buckets {
		p := b.Aggs[0].Percentiles[0].Value
		if p > last {
			t.Errorf("%v comes behind %v", p, last)
		}
		last = p
	}
	if len(results[0].Buckets) != 3 {
		t.Error(results[0].Buckets)
	}
}
