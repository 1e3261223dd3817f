package exec

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/index/mapping"
)

// A search for a few hits skips blocks of postings and counts in bulk. A search for all hits can do neither.
func TestSkippingChangesNoResult(t *testing.T) {
	rng, words := rand.New(rand.NewPCG(1, 2)), strings.Fields("a a a b b c d e f g")
	records := make([]mapping.Record, 6000)
	for i := range records {
		text := []string{"x", "y"}
		if rng.IntN(20) == 0 {
			text = []string{"y", "x"}
		}
		for range 1 + rng.IntN(6) + 6*(i/700%3) { // some runs of records have no short text
			text = append(text, words[rng.IntN(len(words))])
		}
		value := fmt.Appendf(nil, `{"msg":%q}`, strings.Join(text, " "))
		records[i] = mapping.Record{Offset: int64(i), Timestamp: recordTime, Value: value}
	}
	made := mapping.NewMapping(mapping.DefaultConfig())
	for _, how := range []storage{sealed, interleaved} {
		c := openRecords(t, made, Info{Topic: "t", End: int64(len(records))}, records, []int64{3, 2500}, how)
		m := made.With(c.Learned)
		c.Mapping = m
		for _, query := range []string{`x`, `g`, `msg:a`, `msg:"x y"`, `msg:"a b"`, `msg:"y x a"`, `"x y"`, `msg:"g g"`} {
			ask := func(size int, total any) *Partial {
				body := fmt.Sprintf(`{"size":%d,"track_total_hits":%v,"query":{"query_string":{"query":%q}}}`, size, total, query)
				_, found := search(t, parse(t, body), m, c)
				return found
			}
			all := ask(len(records), true)
			for _, limit := range []int64{1, 300, 10_000} {
				few := ask(10, limit)
				if got, want := offsets(few), offsets(all)[:10]; !slices.Equal(got, want) {
					t.Errorf("%s, counting to %d: hits %v, want %v", query, limit, got, want)
				}
				if few.Total > all.Total || few.Total < min(limit, all.Total) {
					t.Errorf("%s, counting to %d: %d of %d are counted", query, limit, few.Total, all.Total)
				}
			}
		}
	}
}
