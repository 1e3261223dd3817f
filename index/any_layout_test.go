package index

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/index/exec"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/message"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// tinySizes send nearly every message in pieces, and make every part drop terms.
func tinySizes() sizes {
	s := sizes{maxBytes: 2 << 10, limits: exec.DefaultLimits()}
	s.limits.TermBytes = 1
	return s
}

// visits returns records with a unique id, evenly and unevenly distributed values, hundreds of fields, and one value of the given size.
func visits(rng *rand.Rand, count, largest int) (records []mapping.Record) {
	for i := range count {
		doc := map[string]any{
			"id": i, "path": fmt.Sprint("/p/", int(math.Pow(rng.Float64(), 4)*500)), "user": rng.IntN(300), "ms": rng.IntN(1000),
			"message": []string{"payment failed for order ", "payment done for order "}[i/100%2] + fmt.Sprint(i), fmt.Sprint("field", i%200): true,
		}
		if i == count/2 {
			doc["body"] = strings.Repeat("x ", largest/2)
		}
		value, _ := json.Marshal(doc) // its values all have a JSON form
		records = append(records, mapping.Record{Timestamp: now.UnixMilli() - int64(count-i)*1000, Value: value})
	}
	return records
}

var visitSearches = []string{
	`{"size":0,"aggs":{"a":{"terms":{"field":"path"}}}}`,
	`{"size":0,"aggs":{"a":{"terms":{"field":"user","size":5,"shard_size":5}}}}`,
	`{"size":0,"aggs":{"a":{"terms":{"field":"path","order":{"ms":"desc"}},"aggs":{"ms":{"avg":{"field":"ms"}}}}}}`,
	`{"size":0,"aggs":{"a":{"terms":{"field":"path","order":{"_count":"asc"}}},"b":{"rare_terms":{"field":"user"}}}}`,
	`{"size":0,"aggs":{"a":{"terms":{"field":"user","order":{"_key":"desc"},"min_doc_count":7}}}}`,
	`{"size":0,"aggs":{"a":{"terms":{"field":"user","size":3},"aggs":{"b":{"terms":{"field":"path","size":2}}}}}}`,
	`{"size":0,"aggs":{"a":{"date_histogram":{"field":"@timestamp","fixed_interval":"5m"},"aggs":{"b":{"terms":{"field":"user"}},"c":{"cardinality":{"field":"user"}}}}}}`,
	`{"size":0,"aggs":{"a":{"multi_terms":{"terms":[{"field":"path"},{"field":"user"}]}},"b":{"categorize_text":{"field":"message"}}}}`,
	`{"size":0,"aggs":{"a":{"composite":{"size":50,"sources":[{"p":{"terms":{"field":"path"}}}]}}}}`,
	`{"size":200,"track_total_hits":true,"query":{"match_phrase":{"message":"payment failed"}},"sort":[{"ms":"desc"},"id"]}`,
	`{"size":5,"track_total_hits":true,"query":{"exists":{"field":"body"}},"sort":["id"]}`,
	`{"size":5,"track_total_hits":true,"query":{"query_string":{"query":"field19\\*:true"}},"sort":["id"]}`,
}

// spread stores records in a topic, in runs or one by one.
func (w *world) spread(rng *rand.Rand, records []mapping.Record, partitions, replicas int) {
	layout := make([][]int32, partitions)
	for p := range layout {
		for _, node := range rng.Perm(len(w.nodes))[:replicas] {
			layout[p] = append(layout[p], int32(node+1))
		}
	}
	topic, parts := w.topic("visits", "*", layout...), make([][]mapping.Record, partitions)
	for run := range slices.Chunk(records, []int{1, 100}[rng.IntN(2)]) {
		p := rng.IntN(partitions)
		parts[p] = append(parts[p], run...)
	}
	for p, part := range parts {
		for batch := range slices.Chunk(part, 500) {
			w.append(topic, int32(p), batch...)
		}
	}
	w.indexed()
}

// outline is what must not depend on the layout.
func outline(a *Answer) string {
	text := fmt.Sprintf("partial %t, total %d, unknown %v\n", a.Partial(), a.Total, a.Unknown)
	for _, h := range a.Hits {
		text += fmt.Sprintf("%d bytes: %.200s\n", len(h.Source), h.Source)
	}
	return text + outlineAggs(a.Aggs)
}

func outlineAggs(results []exec.AggResult) (text string) {
	for _, r := range results {
		text += fmt.Sprintf("%s: %v, other %d, error %d\n", r.Name, r.Value, r.SumOtherDocCount, r.DocCountErrorUpperBound)
		for _, b := range r.Buckets {
			text += fmt.Sprintf("%v %d {%s}\n", b.Key, b.DocCount, outlineAggs(b.Aggs))
		}
	}
	return text
}

// An answer depends neither on how the records are spread over nodes and partitions, nor on the sizes of messages and partial results.
func TestAnswersDoNotDependOnTheLayout(t *testing.T) {
	rng := rand.New(rand.NewPCG(testutil.Seed(t), 0))
	records := visits(rng, 1500, 20_000)
	plain := newWorld(t, 1)
	plain.spread(rng, records, 1, 1)
	for range 4 {
		nodes, partitions, s := 2+rng.IntN(2), 2+rng.IntN(11), tinySizes()
		s.maxBytes <<= rng.IntN(3)
		s.limits.TermBytes += 20_000 * rng.Int64N(2)
		t.Run(fmt.Sprintf("%d nodes, %d partitions", nodes, partitions), func(t *testing.T) {
			w := newSizedWorld(t, nodes, s)
			w.spread(rng, records, partitions, 1+rng.IntN(2))
			for _, body := range visitSearches {
				want := plain.nodes[1].search(body)
				if got := outline(w.nodes[1+rng.Int32N(int32(nodes))].search(body)); got != outline(want) || want.Partial() || want.Total == 0 {
					t.Errorf("%s:\n%s\nwant\n%s", body, got, outline(want))
				}
			}
		})
	}
}

// If all terms are too many, the most frequent ones have exact figures and an error bound, and other orders fail.
func TestTooManyTermsAreApproximateOrRefused(t *testing.T) {
	s := sizes{message.MaxBytes, exec.DefaultLimits()}
	s.limits.TermBytes, s.limits.MaxBuckets = 1, 10 // 250 may be counted
	w := newSizedWorld(t, 2, s)
	topic := w.topic("ids", "id:long,n:long", []int32{2}, []int32{2}, []int32{2})
	for p := range 3 {
		var records []mapping.Record
		for i := range 200 {
			records = append(records, mapping.Record{Value: fmt.Appendf(nil, `{"id":%d,"n":1}`, 1000*p+i)})
		}
		for id, times := range map[int]int{9000: []int{5, 1, 1}[p], 9001: 2} { // 9000 is dropped where it is rare
			records = append(records, slices.Repeat([]mapping.Record{{Value: fmt.Appendf(nil, `{"id":%d,"n":1}`, id)}}, times)...)
		}
		w.append(topic, int32(p), records...)
	}
	w.indexed()
	const aggs = `{"size":0,"aggs":{"a":{"terms":{"field":"id","size":2,"order":%s},"aggs":{"n":{"sum":{"field":"n"}}}}}}`
	a := w.nodes[1].search(fmt.Sprintf(aggs, `{"_count":"desc"}`))
	counts := map[any]int64{}
	for _, b := range a.Aggs[0].Buckets {
		counts[b.Key] = b.DocCount
		if b.Aggs[0].Value.Value != float64(b.DocCount) || b.ErrorMax != 0 {
			t.Errorf("%+v is not exact", b)
		}
	}
	if r := a.Aggs[0]; a.Partial() || counts[int64(9000)] != 7 || counts[int64(9001)] != 6 || r.SumOtherDocCount != 600 {
		t.Errorf("partial %t: %s", a.Partial(), outline(a))
	}
	if r := w.nodes[1].search(`{"size":0,"aggs":{"a":{"terms":{"field":"id","size":3}}}}`).Aggs[0]; r.DocCountErrorUpperBound <= 0 {
		t.Errorf("the third of equally rare terms has no error bound: %+v", r)
	}
	_, err := w.nodes[1].searcher.Search(t.Context(), request(fmt.Sprintf(aggs, `{"n":"desc"}`)))
	if err == nil || !strings.Contains(err.Error(), "search.max.buckets") {
		t.Errorf("ordered by a metric: %v", err)
	}
}
