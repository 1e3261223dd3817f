package exec

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec/brute"
)

// checkAggs compares a result with that of the model's AggsOf.
func checkAggs(t rapid.TB, s *dsl.Search, found *Partial, want string) {
	t.Helper()
	if len(s.Aggs) == 0 {
		return
	}
	results, err := Aggregations(context.Background(), s, DefaultLimits(), found)
	if err != nil {
		t.Fatal(err)
	}
	if got := showResults(results, ""); got != want {
		a, b := strings.Split(got, "\n"), strings.Split(want, "\n")
		at := 0
		for a[at] == b[at] {
			at++
		}
		t.Fatalf("%s, %+v:\nafter %q\ngot   %q\nwanted %q", show(s), s.Aggs, a[max(0, at-4):at], a[at:min(len(a), at+3)], b[at:min(len(b), at+3)])
	}
}

var hasBuckets = regexp.MustCompile("filters|terms|histogram|range|composite")

func showResults(results []AggResult, indent string) string {
	var out strings.Builder
	for _, r := range results {
		fmt.Fprintf(&out, "%s%s", indent, r.Name)
		switch {
		case r.Stats != nil:
			fmt.Fprintf(&out, " %d %s %s %s %s", r.Stats.Count, brute.Figure(r.Stats.Min.Value), brute.Figure(r.Stats.Max.Value), brute.Figure(r.Stats.Avg.Value), brute.Figure(r.Stats.Sum.Value))
		case r.Percentiles != nil:
			for _, p := range r.Percentiles {
				fmt.Fprintf(&out, " %s", brute.Figure(p.Value))
			}
		case r.Top != nil:
			fmt.Fprintf(&out, " %d", r.Top.Total)
			for _, h := range r.Top.Hits {
				fmt.Fprintf(&out, " %d-%d", h.Partition, h.Offset)
			}
		case r.Type == "filter":
			fmt.Fprintf(&out, " %d\n%s", r.DocCount, showResults(r.Aggs, indent+"  "))
			continue
		case hasBuckets.MatchString(r.Type):
			fmt.Fprintf(&out, " other %d\n", r.SumOtherDocCount)
			for _, b := range r.Buckets {
				fmt.Fprintf(&out, "%s %v %d\n%s", indent, keyText(b.Key), b.DocCount, showResults(b.Aggs, indent+"  "))
			}
			continue
		default:
			fmt.Fprintf(&out, " %s", brute.Figure(r.Value.Value))
		}
		out.WriteByte('\n')
	}
	return out.String()
}

func keyText(key any) string {
	switch key := key.(type) {
	case float64:
		return brute.Figure(key)
	case string:
		return fmt.Sprintf("%q", key)
	case []NamedValue:
		text := ""
		for _, part := range key {
			text += keyText(part.Value) + ";"
		}
		return text
	}
	return fmt.Sprint(key)
}
