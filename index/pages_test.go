package index

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/chronik-stream/chronik/index/mapping"
)

// TestPagesShowEveryRecordOnce covers every sort order, with equal values, equal scores and missing values across
// partitions, topics and nodes, by search_after and by from.
func TestPagesShowEveryRecordOnce(t *testing.T) {
	w := newWorld(t, 2)
	a := w.topic("a", "n:long,level:keyword", []int32{1, 2}, []int32{2}, []int32{1})
	b := w.topic("b", "n:keyword,level:keyword", []int32{2})
	const each = 12
	for i := range each {
		value := fmt.Appendf(nil, `{"n":%d,"level":"x"}`, i%2)
		if i%5 == 0 {
			value = []byte(`{"level":"x"}`)
		}
		for p := range int32(3) {
			w.append(a, p, mapping.Record{Timestamp: int64(i / 6), Value: value})
		}
		w.append(b, 0, mapping.Record{Timestamp: 1, Value: value})
	}
	w.indexed()
	for _, sort := range []string{
		`["n"]`, `[{"n":"desc"}]`, `["_score"]`, `["_timestamp","level"]`, `["_doc"]`, `[{"_offset":"desc"}]`, `["_partition"]`, `["_index","_id"]`, `["_shard_doc"]`,
		`[{"n":{"missing":"_first"}}]`, `[{"nowhere":{"unmapped_type":"long"}}]`, `["level",{"_id":"desc"}]`,
	} {
		query := `{"query":{"term":{"level":"x"}},"sort":` + sort
		whole := w.nodes[1].search(query + `,"size":100}`)
		if len(whole.Hits) != 4*each {
			t.Fatalf("%s: %d records", sort, len(whole.Hits))
		}
		var after, from []Hit
		last := ""
		for {
			page := w.nodes[int32(1+len(after)%2)].search(query + last + `,"size":5}`)
			if len(page.Hits) == 0 || len(after) > 4*each {
				break
			}
			after = append(after, page.Hits...)
			values, err := json.Marshal(page.Hits[len(page.Hits)-1].Sort)
			if err != nil {
				t.Fatal(err)
			}
			last = `,"search_after":` + string(values)
		}
		for n := 0; n < 4*each; n += 7 {
			from = append(from, w.nodes[2].search(fmt.Sprintf(`%s,"size":7,"from":%d}`, query, n)).Hits...)
		}
		if ids(after) != ids(whole.Hits) || ids(from) != ids(whole.Hits) {
			t.Errorf("%s:\nin one page    %s\nby search_after %s\nby from         %s", sort, ids(whole.Hits), ids(after), ids(from))
		}
	}
}

// TestKindsOfAField checks that a field may have different kinds in different topics, and that a search has to fit only
// one.
func TestKindsOfAField(t *testing.T) {
	w := newWorld(t, 1)
	numbers, words := w.topic("numbers", "f:long", []int32{1}), w.topic("words", "f:keyword", []int32{1})
	w.append(numbers, 0, mapping.Record{Value: []byte(`{"f":5}`)}, mapping.Record{Value: []byte(`{"f":7}`)})
	w.append(words, 0, mapping.Record{Value: []byte(`{"f":"5"}`)}, mapping.Record{Value: []byte(`{"f":"five"}`)})
	w.indexed()
	for body, want := range map[string]string{
		`{"query":{"term":{"f":"5"}},"sort":["_index"]}`:       "[numbers/0-0 words/0-0]",
		`{"query":{"term":{"f":"five"}}}`:                      "[words/0-1]",
		`{"query":{"prefix":{"f":"fi"}}}`:                      "[words/0-1]",
		`{"query":{"range":{"f":{"gt":6}}},"sort":["_index"]}`: "[numbers/0-1 words/0-1]",
		`{"sort":["f"]}`: "[numbers/0-0 numbers/0-1 words/0-0 words/0-1]",
		`{"query":{"term":{"_index":"words"}},"sort":[{"f":"desc"}]}`:      "[words/0-1 words/0-0]",
		`{"query":{"query_string":{"query":"f:five"}},"sort":["_offset"]}`: "[words/0-1]",
	} {
		if a := w.nodes[1].search(body); ids(a.Hits) != want || a.Partial() {
			t.Errorf("%s: %s, not %s; %+v", body, ids(a.Hits), want, a.Shards)
		}
	}
	if a := w.nodes[1].search(`{"size":0,"aggs":{"sum":{"sum":{"field":"f"}},"f":{"terms":{"field":"f"}}}}`); a.Aggs[0].Value.Value != 12 || len(a.Aggs[1].Buckets) != 3 { // 5 and "5" are one term
		t.Errorf("aggregations: %+v", a.Aggs)
	}
	if _, err := w.nodes[1].searcher.Search(t.Context(), request(`{"query":{"term":{"f":"five"}}}`, "numbers")); err == nil {
		t.Error("a word is taken for a number where no topic has words")
	}
}

// TestFieldsOfJSONAreFound checks that unmapped fields are searchable on every node as soon as there are records.
func TestFieldsOfJSONAreFound(t *testing.T) {
	w := newWorld(t, 2)
	logs := w.topic("logs", "_value:text,*", []int32{1}, []int32{2})
	long := "the payment gateway did not answer in time, so that request 4711 of customer 12 was given up after 3 attempts"
	w.append(logs, 1, mapping.Record{Value: []byte(`{"level":"error","msg":"payment timeout","ms":5003,"user":{"id":"u-7"},"ok":false}`)},
		mapping.Record{Value: []byte(`{"level":"Warn","msg":"` + long + `","ms":12,"why":"error"}`)}, mapping.Record{Value: []byte("level error")})
	w.indexed()
	for query, want := range map[string]string{
		"level:error": "[logs/1-0]", "level:warn": "[logs/1-1]", "msg:timeout": "[logs/1-0]", "msg:(gateway AND customer)": "[logs/1-1]", `msg:"given up"`: "[logs/1-1]",
		`msg:"up given"`: "[]", "msg:cust*": "[logs/1-1]", "msg:error": "[]", "ms:[500 TO *]": "[logs/1-0]", "ms:>100 AND user.id:u-7": "[logs/1-0]", "ok:false": "[logs/1-0]",
		"_exists_:why": "[logs/1-1]", "level.keyword:Warn": "[logs/1-1]", "level.keyword:warn": "[]", `msg.keyword:"` + long + `"`: "[logs/1-1]", "msg:paiment~1 AND NOT level:error": "[logs/1-1]",
	} {
		for _, n := range w.nodes {
			body := fmt.Sprintf(`{"query":{"query_string":{"query":%q}},"sort":["_offset"],"track_total_hits":true}`, query)
			if a := n.search(body); ids(a.Hits) != want || a.Total != int64(len(a.Hits)) || a.Partial() {
				t.Errorf("node %d: %s: %s, total %d, not %s", n.id, query, ids(a.Hits), a.Total, want)
			}
		}
	}
	a := w.nodes[1].search(`{"size":0,"aggs":{"l":{"terms":{"field":"level.keyword"}},"ms":{"sum":{"field":"ms"}}}}`)
	if len(a.Aggs[0].Buckets) != 2 || a.Aggs[1].Value.Value != 5015 {
		t.Errorf("aggregations: %+v", a.Aggs)
	}
	if a := w.nodes[2].search(`{"query":{"query_string":{"query":"levl:error"}},"sort":["msgs"],"aggs":{"x":{"terms":{"field":"lvl"}}}}`, "nowhere*"); len(a.Unknown) > 0 {
		t.Errorf("without topics nobody knows what is unknown: %v", a.Unknown)
	}
	if a := w.nodes[2].search(`{"query":{"query_string":{"query":"levl:error OR ms:1"}},"aggs":{"x":{"terms":{"field":"lvl"}}}}`); !slices.Equal(a.Unknown, []string{"levl", "lvl"}) {
		t.Errorf("unknown fields: %v", a.Unknown)
	}
}

// TestTopHitsHaveTheirRecords covers records from all nodes, and a record that is in several buckets.
func TestTopHitsHaveTheirRecords(t *testing.T) {
	w := newWorld(t, 2)
	logs := w.topic("logs", "_value:text,*", []int32{1}, []int32{2})
	w.append(logs, 0, mapping.Record{Value: []byte(`{"tag":"a","ms":1}`)}, mapping.Record{Value: []byte(`{"tag":["a","b"],"ms":5}`)})
	w.append(logs, 1, mapping.Record{Value: []byte(`{"tag":"a","ms":9}`)})
	w.indexed()
	a := w.nodes[1].search(`{"size":0,"aggs":{"t":{"terms":{"field":"tag"},"aggs":{"h":{"top_hits":{"size":2,"sort":{"ms":"desc"},"_source":"ms"}}}}}}`)
	got := ""
	for _, b := range a.Aggs[0].Buckets {
		for _, h := range a.TopHits[b.Aggs[0].Top] {
			got += fmt.Sprintf("%s %s %v; ", b.Key, h.Source, h.Sort)
		}
	}
	if want := `a {"ms":9} [9]; a {"ms":5} [5]; b {"ms":5} [5]; `; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
