package index

import (
	"bytes"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
)

func lines(from, n int) (records []mapping.Record) {
	for i := from; i < from+n; i++ {
		level := "info"
		if i%3 == 0 {
			level = "error"
		}
		records = append(records, mapping.Record{
			Timestamp: now.UnixMilli() + int64(i)*1000, Key: fmt.Append(nil, "k", i%5), Value: fmt.Appendf(nil, `{"level":%q,"msg":"request %d took long","n":%d}`, level, i, i),
		})
	}
	return records
}

func TestOneNodeAnswers(t *testing.T) {
	w := newWorld(t, 1)
	logs := w.topic("logs", "level:keyword,msg:text,n:long", []int32{1}, []int32{1})
	w.append(logs, 0, lines(0, 10)...)
	w.append(logs, 1, lines(10, 10)...)
	w.indexed()
	a := w.nodes[1].search(`{"query":{"term":{"level":"error"}},"sort":[{"n":"desc"}],"size":3,"fields":["n","@timestamp"],"highlight":{"fields":{"level":{}}}}`, "logs")
	if got := ids(a.Hits); got != "[logs/1-8 logs/1-5 logs/1-2]" || a.Total != 7 || a.AtLeast || a.Partial() {
		t.Errorf("%s, total %d, %+v", got, a.Total, a.Shards)
	}
	h := a.Hits[0]
	if got := fmt.Sprintf("%s %s %v %v %v", h.Key, h.Source, h.Sort, h.Fields, h.Highlight); got != `k3 {"level":"error","msg":"request 18 took long","n":18} [18 logs:1:8] map[@timestamp:[2026-01-15T12:00:18.000Z] n:[18]] map[level:[<em>error</em>]]` {
		t.Error(got)
	}
}

// TestUnmappedFields checks that unmapped fields are read from the record's value.
func TestUnmappedFields(t *testing.T) {
	w := newWorld(t, 1)
	logs := w.topic("logs", "user.id:long,ts:date", []int32{1})
	w.append(logs, 0, mapping.Record{Value: []byte(`{"user":{"id":"7","name":"n","tags":["a",{"b":1.50}],"gone":null},"users":true,"ts":0}`)}, mapping.Record{Value: []byte("text")})
	w.indexed()
	for fields, want := range map[string]string{
		`"user*"`: "[map[user.id:[7] user.name:[n] user.tags:[a] user.tags.b:[1.50] users:[true]] map[]]",
		`{"field":"user*","include_unmapped":true}`:          "[map[user.id:[7] user.name:[n] user.tags:[a] user.tags.b:[1.50] users:[true]] map[]]",
		`{"field":"user.name","include_unmapped":true},"ts"`: "[map[ts:[1970-01-01T00:00:00.000Z] user.name:[n]] map[]]",
		`{"field":"v*","include_unmapped":true}`:             "[map[] map[value:[text]]]",
	} {
		var got []map[string][]any
		for _, h := range w.nodes[1].search(`{"sort":["_offset"],"fields":[` + fields + `]}`).Hits {
			got = append(got, h.Fields)
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%s: %v, not %s", fields, got, want)
		}
	}
}

// TestRejectionsNameTheirLimit also checks that the metrics count each limit, and that client text is never taken for a
// limit's name.
func TestRejectionsNameTheirLimit(t *testing.T) {
	w := newWorld(t, 1)
	w.topic("logs", "n:long", []int32{1})
	s := w.nodes[1].searcher
	for _, body := range []string{`{"from":10000}`, `{"size":20000}`, `{"[search.nothing]":1}`,
		`{"sort":"n","search_after":["[search.mine]"]}`} {
		if _, err := s.Search(t.Context(), request(body)); err == nil {
			t.Errorf("%s is not refused", body)
		}
	}
	if a, err := s.Search(t.Context(), request(`{"timeout":"1h"}`)); err != nil || a.Search.Timeout != time.Minute {
		t.Errorf("a timeout above search.max.timeout is not lowered to it: %v", err)
	}
	if got := testutil.ToFloat64(s.metrics.rejected.WithLabelValues("search.max.result.window")); got != 2 {
		t.Errorf("search.max.result.window is counted %v times, not 2", got)
	}
	if n := testutil.CollectAndCount(s.metrics.rejected); n != 1 {
		t.Errorf("%d limits are counted", n)
	}
}

// TestPartOfATopic searches only some partitions: those in the URL, or the one that a key belongs to.
func TestPartOfATopic(t *testing.T) {
	w := newWorld(t, 1)
	logs := w.topic("logs", "n:long", []int32{1}, []int32{1}, []int32{1})
	for p := range int32(3) {
		w.append(logs, p, lines(0, 2)...)
	}
	w.indexed()
	for values, want := range map[string]string{
		"partition=1,2":  "[logs/1-0 logs/2-0 logs/1-1 logs/2-1]",
		"routing=foobar": fmt.Sprintf("[logs/%[1]d-0 logs/%[1]d-1]", partitionOf([]byte("foobar"), 3)),
	} {
		r := request(`{"sort":["_offset"]}`)
		r.Raw.Values, _ = url.ParseQuery(values)
		a, err := w.nodes[1].searcher.Search(t.Context(), r)
		if err != nil || ids(a.Hits) != want || len(a.Shards)*2 != len(a.Hits) {
			t.Errorf("%s: %v, %+v", values, err, a)
		}
	}
}

// TestDocument reads one record from whichever node has it.
func TestDocument(t *testing.T) {
	w := newWorld(t, 2)
	logs := w.topic("logs", "n:long", []int32{1}, []int32{2})
	w.append(logs, 1, lines(0, 3)...)
	w.indexed()
	for _, n := range w.nodes {
		there := dsl.ID{Partition: 1, Offset: 2}
		ids := []dsl.ID{{}, there, {Partition: 1, Offset: 3}, {Partition: 2}, {Partition: -1}, {Partition: 1, Offset: -1}, there}
		found, err := n.searcher.Documents(t.Context(), Principal{}, "logs", ids, dsl.Source{Includes: []string{"n"}}, nil)
		if h := found[there]; err != nil || len(found) != 1 || string(h.Source) != `{"n":2}` || string(h.Key) != "k2" {
			t.Errorf("node %d: %+v, %v", n.id, found, err)
		}
	}
}

// TestRecordsInManyMessages asks another node for a page that does not fit into one message.
func TestRecordsInManyMessages(t *testing.T) {
	w := newWorld(t, 2)
	logs := w.topic("logs", "n:long", []int32{2})
	value := fmt.Appendf(nil, `{"n":1,"x":%q}`, strings.Repeat("x", 700_000))
	for range 12 {
		w.append(logs, 0, mapping.Record{Timestamp: 1, Value: value})
	}
	w.indexed()
	a := w.nodes[1].search(`{"size":12,"sort":["_offset"]}`)
	if len(a.Hits) != 12 || a.Partial() {
		t.Fatalf("%d hits, %+v", len(a.Hits), a.Shards)
	}
	for i, h := range a.Hits {
		if h.Offset != int64(i) || !bytes.Equal(h.Source, value) {
			t.Errorf("hit %d is at %d with %d bytes", i, h.Offset, len(h.Source))
		}
	}
}

func TestAFieldIsNotRejectedWhileAnIndexIsMissing(t *testing.T) {
	w := newWorld(t, 1)
	n, topic := w.nodes[1], w.topic("logs", "_value:text,*", []int32{1})
	w.append(topic, 0, mapping.Record{Value: []byte(`{"a":1}`)})
	w.indexed()
	const sorted = `{"sort":["b"]}`
	if _, err := n.searcher.Search(t.Context(), request(sorted, "logs")); err == nil {
		t.Error("a complete index has no field b, yet the search was accepted")
	}
	grown := *topic // by a partition without an index, whose records may have b
	grown.Partitions = []Replicas{topic.Partitions[0], {Leader: 1, ISR: []int32{1}}}
	w.mu.Lock()
	w.topics = []*Topic{&grown}
	w.mu.Unlock()
	if found := n.search(sorted, "logs"); len(found.Hits) != 1 || found.Shards[1].Failure == "" {
		t.Errorf("hits %s, shards %+v", ids(found.Hits), found.Shards)
	}
}
