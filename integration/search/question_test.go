package search

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec/brute"
)

// question is a search and its expected result, from a scan of the log.
type question struct {
	body    []byte
	search  *dsl.Search
	hits    []brute.Hit // all of them, in order
	forAggs []*brute.Record
	aggs    string // without percentiles
}

// question generates the ith search. It cycles through the clause and aggregation types, so that each is covered.
func (d *drawer) question(i int) object {
	names := append(leaves, "bool", "constant_score")
	body := object{"size": 1 + d.IntN(30), "from": d.IntN(3), "track_total_hits": true}
	d.decided = i%2 == 0
	if d.decided {
		body["aggs"] = object{"a": d.aggregation(aggregationNames[i/2%len(aggregationNames)], 1)}
	}
	body["query"] = d.clause(names[i%len(names)], 2)
	if d.chance(20) {
		body["post_filter"] = d.any(1)
	}
	if d.chance(50) || narrows(body) {
		keys := []string{"_timestamp", "_offset", "_key", "section", "size", "latency_ms", "status", "ts", "seconds"}
		body["sort"] = []object{{d.of(keys): d.of([]string{"asc", "desc"})}, {d.of(keys): d.of([]string{"asc", "desc"})}}
	}
	return body
}

// narrows reports whether ids or times let a search skip index chunks. Term frequencies then come from the remaining
// chunks, so the scores differ from those over the whole log.
func narrows(body object) bool {
	text, err := json.Marshal(body)
	return err != nil || bytes.Contains(text, []byte(`"ids":`)) || bytes.Contains(text, []byte(`"_timestamp":{`))
}

// scanned returns a question with the result that model m finds.
func scanned(t *testing.T, m *brute.Model, body object) *question {
	t.Helper()
	text, err := json.Marshal(body)
	if err != nil {
		t.Fatal(err)
	}
	q := &question{body: text}
	q.search, err = dsl.ParseSearch(text, dsl.DefaultLimits(), brute.Now)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	q.search.Query = overFields(q.search.Query)
	if q.search.PostFilter != nil {
		q.search.PostFilter = overFields(q.search.PostFilter)
	}
	aggsOverFields(q.search.Aggs)
	q.hits, q.forAggs = m.Hits(q.search)
	slices.SortFunc(q.hits, func(a, b brute.Hit) int { return brute.Compare(q.sorts(), a, b) })
	if len(q.search.Aggs) > 0 && q.search.Aggs[0].Agg.Type() != "percentiles" {
		q.aggs = m.AggsOf(q.search.Aggs, q.forAggs, "")
	}
	return q
}

func (q *question) sorts() []dsl.Sort {
	if len(q.search.Sort) > 0 {
		return q.search.Sort
	}
	return []dsl.Sort{{Field: "_score", Desc: true}}
}

// overFields names the default field for words without a field name.
func overFields(q dsl.Query) dsl.Query {
	return dsl.ExpandFields(q, func(pattern string) []string {
		if pattern != dsl.AllFields {
			panic(pattern)
		}
		return []string{"_value"}
	})
}

func aggsOverFields(aggs []dsl.NamedAgg) {
	for i := range aggs {
		switch a := aggs[i].Agg.(type) {
		case dsl.FilterAgg:
			aggs[i].Agg = dsl.FilterAgg{Query: overFields(a.Query)}
		case dsl.FiltersAgg:
			for j := range a.Filters {
				a.Filters[j].Query = overFields(a.Filters[j].Query)
			}
		}
		aggsOverFields(aggs[i].Aggs)
	}
}

// check compares a response with the scan.
func (q *question) check(t *testing.T, a *answer) {
	t.Helper()
	if a.TimedOut || a.Shards.Failed > 0 || a.Chronik.Partial || a.Shards.Total != partitions {
		t.Errorf("the answer is not whole: %+v", a.Shards)
	}
	total := a.Hits.Total
	// The total may be inexact only for phrases on text fields without positions, which are confirmed against the
	// records.
	open := total.Relation == "gte" && strings.Contains(fmt.Sprintf("%#v", q.search), "dsl.MatchPhrase") && total.Value <= len(q.hits)
	if !open && (total.Relation != "eq" || total.Value != len(q.hits)) {
		t.Errorf("total %s %d, not %d", total.Relation, total.Value, len(q.hits))
	}
	q.checkPage(t, a)
	if len(q.search.Aggs) == 0 {
		return
	}
	named := q.search.Aggs[0]
	if p, is := named.Agg.(dsl.PercentilesAgg); is {
		a.Aggregations[named.Name].checkPercentiles(t, p, q.forAggs)
	} else if got := a.Aggregations[named.Name].show(t, named, ""); got != q.aggs {
		t.Errorf("got\n%s\nwanted\n%s", got, q.aggs)
	}
}

// checkPage compares the ids in order. When sorting by score, two hits whose scores differ only by rounding may be
// swapped.
func (q *question) checkPage(t *testing.T, a *answer) {
	t.Helper()
	page := q.hits[min(q.search.From, len(q.hits)):]
	page = page[:min(q.search.Size, len(page))]
	if len(a.Hits.Hits) != len(page) {
		t.Errorf("%d hits are shown, not %d", len(a.Hits.Hits), len(page))
		return
	}
	scores := map[string]float64{}
	if len(q.search.Sort) == 0 {
		for _, h := range q.hits {
			scores[h.ID()] = h.Score
		}
	}
	for i, h := range a.Hits.Hits {
		if h.ID == page[i].ID() {
			continue
		}
		score, found := scores[h.ID]
		if !found || !near(score, page[i].Score) {
			t.Errorf("hit %d is %s, not %s", i, h.ID, page[i].ID())
			return
		}
	}
	for i, h := range a.Hits.Hits {
		if len(q.search.Sort) == 0 && !near(h.Score, page[i].Score) {
			t.Errorf("%s scores %v, not %v", h.ID, h.Score, page[i].Score)
			return
		}
	}
}

func near(a, b float64) bool { return math.Abs(a-b) <= 1e-5*math.Max(1, math.Abs(b)) }
