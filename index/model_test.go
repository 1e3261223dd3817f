package index

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec"
	"github.com/chronik-stream/chronik/index/exec/brute"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// modelled is a topic with a model of its expected search results.
type modelled struct {
	*Topic
	brute.Model
	next map[int32]int64
}

func (w *world) modelled(name string, nodes ...[]int32) *modelled {
	return &modelled{Topic: w.topic(name, brute.Fields, nodes...), next: map[int32]int64{}}
}

// fill adds n generated records to each partition.
func (w *world) fill(m *modelled, n int) {
	random := rapid.Custom(func(t *rapid.T) []*brute.Record {
		var all []*brute.Record
		for p := range int32(len(m.Partitions)) {
			for i := range int64(n) {
				all = append(all, brute.Drawer{T: t}.Record(p, m.next[p]+i))
			}
		}
		return all
	}).Example(n + int(m.next[0]))
	byPartition := map[int32][]mapping.Record{}
	for _, r := range random {
		byPartition[r.Partition] = append(byPartition[r.Partition], r.Schema())
	}
	m.Indexed = append(m.Indexed, random...)
	for p, records := range byPartition {
		w.append(m.Topic, p, records...)
		m.next[p] += int64(n)
	}
}

// searches cover everything that affects a distributed search: scores, early termination, pages, phrases that need the
// records, and aggregations.
var searches = []string{
	`{"query":{"match":{"msg":"disk full"}},"size":20}`,
	`{"query":{"bool":{"must":[{"match":{"said":"ab disk"}}],"must_not":[{"term":{"level":"warn"}}]}},"size":7,"from":2}`,
	`{"query":{"match_all":{}},"sort":[{"_timestamp":"desc"}],"size":5}`,
	`{"query":{"term":{"level":"error"}},"sort":[{"_timestamp":"asc"},{"n":"desc"}],"size":9,"track_total_hits":true}`,
	`{"query":{"exists":{"field":"n"}},"sort":[{"n":"desc"},{"_key":"asc"}],"size":50}`,
	`{"query":{"match_all":{}},"sort":[{"_offset":"desc"}],"size":6}`,
	`{"query":{"match_phrase":{"msg":"disk full"}},"sort":["_offset"],"size":4,"track_total_hits":true}`,
	`{"query":{"match_phrase":{"_value":"a ab"}},"size":0,"track_total_hits":true}`,
	`{"query":{"match_phrase":{"said":"a ab"}},"size":30}`,
	`{"query":{"range":{"n":{"gte":1}}},"size":0,"track_total_hits":true,"aggs":{"levels":{"terms":{"field":"level","size":20},"aggs":{"most":{"max":{"field":"n"}}}},"keys":{"terms":{"field":"_key","size":20}}}}`,
	`{"query":{"wildcard":{"level":"*r*"}},"post_filter":{"exists":{"field":"d"}},"sort":["d"],"size":12,"track_total_hits":3}`,
}

// TestAnyNodeAnswersAsAScanDoes compares each node's results with a scan of the records.
func TestAnyNodeAnswersAsAScanDoes(t *testing.T) {
	for name, replicas := range map[string][][]int32{
		"one node": {{1}, {1}, {1}}, "three nodes": {{1}, {2}, {3}}, "two replicas each": {{1, 2}, {2, 3}, {3, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newSizedWorld(t, int(slices.Max(slices.Concat(replicas...))), tinySizes())
			m := w.modelled("t", replicas...)
			for range 2 {
				w.fill(m, 40)
				w.indexed()
				for _, n := range w.nodes {
					n.searcher.peers.poll(t.Context(), uuid.ID{}, n.searcher.others(w.topics))
					for _, body := range searches {
						m.check(t, n, body)
					}
				}
			}
		})
	}
}

func (m *modelled) check(t *testing.T, n *node, body string) {
	t.Helper()
	a := n.search(body, m.Name)
	hits, forAggs := m.Hits(a.Search)
	if a.Partial() {
		t.Fatalf("node %d: %s: %+v", n.id, body, a.Shards)
	}
	if a.Total > int64(len(hits)) || !a.AtLeast && a.Total != int64(len(hits)) {
		t.Errorf("node %d: %s: total %d, at least %t, not %d", n.id, body, a.Total, a.AtLeast, len(hits))
	}
	sorts := a.Search.Sort
	if len(sorts) == 0 {
		sorts = []dsl.Sort{{Field: "_score", Desc: true}}
		for i := range hits { // round to our precision, so that equal scores compare equal
			hits[i].Score = float64(float32(hits[i].Score))
		}
	}
	slices.SortFunc(hits, func(a, b brute.Hit) int { return brute.Compare(sorts, a, b) })
	page := hits[min(a.Search.From, len(hits)):]
	var want, got []string
	for _, h := range page[:min(a.Search.Size, len(page))] {
		value := h.Schema()
		want = append(want, fmt.Sprintf("%s %s", h.ID(), value.Value))
	}
	for _, h := range a.Hits {
		got = append(got, fmt.Sprintf("%d-%d %s", h.Partition, h.Offset, h.Source))
	}
	if !slices.Equal(got, want) {
		t.Errorf("node %d: %s:\ngot    %s\nwanted %s", n.id, body, strings.Join(got, "\n       "), strings.Join(want, "\n       "))
	}
	if got, want := showAggs(a.Aggs, ""), m.AggsOf(a.Search.Aggs, forAggs, ""); got != want {
		t.Errorf("node %d: %s:\ngot\n%s\nwanted\n%s", n.id, body, got, want)
	}
}

// showAggs writes terms and figures as the model does.
func showAggs(results []exec.AggResult, indent string) (out string) {
	for _, r := range results {
		if r.Type != "sterms" {
			out += fmt.Sprintf("%s%s %s\n", indent, r.Name, brute.Figure(r.Value.Value))
			continue
		}
		out += fmt.Sprintf("%s%s other %d\n", indent, r.Name, r.SumOtherDocCount)
		for _, b := range r.Buckets {
			out += fmt.Sprintf("%s %q %d\n%s", indent, b.Key, b.DocCount, showAggs(b.Aggs, indent+"  "))
		}
	}
	return out
}
