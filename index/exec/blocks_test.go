package exec

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/index/mapping"
)

// blockRecords returns enough log lines for several blocks. Some are late, lack a field, or have several values or a
// value of another type in it.
func blockRecords(count int64) (records []mapping.Record) {
	chance := rand.New(rand.NewPCG(5, 6))
	pick := func(from ...string) string { return from[chance.IntN(len(from))] }
	for i := range count {
		ms := 1_700_000_000_000 + 700*i
		if chance.IntN(50) == 0 {
			ms -= chance.Int64N(3_600_000)
		}
		at := time.UnixMilli(ms).UTC().Format(`"2006-01-02T15:04:05.000Z"`)
		mixed := pick(fmt.Sprint(chance.IntN(900)), fmt.Sprint(chance.IntN(900), ".5"), fmt.Sprintf(`"%d"`, chance.IntN(900)),
			fmt.Sprintf(`"s%d"`, chance.IntN(900)), at, "true", "null", fmt.Sprintf(`[%d,"z"]`, chance.IntN(900)))
		value := fmt.Appendf(nil, `{"@timestamp":%s,"at":%s,"level":%s,"n":%d,"ms":%d,"tags":[%q,%q],"mixed":%s,"msg":"user u%d %s"}`,
			at, pick(at, at, at, "null"), pick(`"info"`, `"info"`, `"warn"`, `"error"`, "null"), chance.IntN(5000), chance.IntN(40),
			pick("a", "b", "c"), pick("a", "d"), mixed, i%700, pick("has paid", "paid has", "was lost"))
		records = append(records, mapping.Record{Offset: i, Timestamp: 1_700_000_000_000 + 1000*(i/10), Value: value})
	}
	return records
}

// TestBlocksAgreeWithSingleDocuments has chunks of several blocks, which TestAgreesWithBruteForce lacks. The reference is a
// chunk that indexes none of the fields. It has no ordinals, and its records are read one at a time.
func TestBlocksAgreeWithSingleDocuments(t *testing.T) {
	const (
		count   = 3000
		byTime  = `"date_histogram":{"field":"@timestamp","fixed_interval":"5m"}`
		byLevel = `"terms":{"field":"level","missing":"none"}`
		paid    = `{"match_phrase":{"msg":"has paid"}}`
		some    = `{"range":{"@timestamp":{"gte":1700000300000,"lt":1700001900000}}}`
	)
	nest := func(aggs ...string) (nested string) {
		for i := len(aggs) - 1; i >= 0; i-- {
			nested = `"aggs":{"a":{` + strings.TrimSuffix(aggs[i]+","+nested, ",") + `}}`
		}
		return nested
	}
	queries := []string{
		`{"match_all":{}}`, paid, `{"bool":{"filter":[` + some + `,{"prefix":{"msg":"u1"}}],"must_not":{"term":{"level":"warn"}}}}`,
		`{"bool":{"should":[{"term":{"level":"error"}},{"term":{"tags":"d"}}]}}`,
	}
	rests := []string{
		nest(byTime, byLevel), nest(byLevel, byTime, `"percentiles":{"field":"ms"}`), nest(`"terms":{"field":"tags"}`, `"stats":{"field":"n"}`),
		nest(`"date_histogram":{"field":"at","fixed_interval":"1s","min_doc_count":1}`),
		nest(`"date_histogram":{"field":"_timestamp","calendar_interval":"minute","hard_bounds":{"min":1700000100000,"max":1700000200000}}`),
		nest(`"date_histogram":{"field":"mixed","fixed_interval":"100ms","min_doc_count":1}`, `"value_count":{"field":"tags"}`),
		nest(`"histogram":{"field":"ms","interval":5}`, `"percentiles":{"field":"n"}`),
		nest(`"range":{"field":"ms","ranges":[{"to":30},{"from":10}]}`, `"cardinality":{"field":"n"}`),
		nest(`"filter":{"match_all":{}}`, `"terms":{"field":"level"}`), nest(`"filter":{"match_all":{}}`, `"terms":{"field":"_index"}`, byTime),
		nest(byLevel, `"filters":{"other_bucket":true,"filters":{"p":`+paid+`,"s":`+some+`}}`, `"terms":{"field":"tags"}`, `"filter":{"term":{"ms":3}}`),
		nest(`"auto_date_histogram":{"field":"@timestamp","buckets":5}`, byLevel), nest(`"terms":{"field":"absent","missing":"x"}`),
		nest(`"terms":{"field":"n"}`), nest(`"terms":{"field":"at","exclude":["x"]}`),
		nest(`"histogram":{"field":"n","interval":700,"offset":3}`), nest(`"range":{"field":"mixed","ranges":[{"to":100},{"from":300,"to":500.5}]}`),
		nest(`"date_range":{"field":"at","ranges":[{"to":1700000500000},{"from":1700000400000}]}`), nest(byLevel, `"cardinality":{"field":"ms"}`),
		nest(byLevel, `"auto_date_histogram":{"field":"at","buckets":2}`), nest(`"cardinality":{"field":"tags","missing":"x"}`),
		nest(byLevel, `"top_hits":{"size":2,"sort":[{"n":"desc"}]}`),
		`"post_filter":{"term":{"tags":"b"}},"sort":[{"@timestamp":"desc"}],` + nest(byTime),
		`"sort":[{"_timestamp":"desc"},{"n":"asc"}]`, `"sort":[{"at":"asc"}]`, `"sort":[{"n":"desc"}],"search_after":[4000]`,
		`"sort":["_index","_partition","_doc"],"search_after":["t",0,1500]`, `"sort":["_partition",{"at":"desc"}]`,
		`"post_filter":{"range":{"_offset":{"gt":1000,"lte":1630}}},"sort":["_doc"]`, `"max_offset":{"t":{"0":1500}},` + nest(byLevel),
		`"sort":[{"ms":"asc"},{"_doc":"desc"}]`, `"sort":[{"mixed":"desc"}]`, `"sort":[{"mixed":"asc"}]`, `"sort":[{"mixed.keyword":"asc"}]`,
	}
	records, info, deleted := blockRecords(count), Info{Topic: "t", End: count}, []int64{0, 1023, 1024, 2999}
	m := mapping.NewMapping(mapping.DefaultConfig())
	config, err := mapping.ParseConfig(map[string]string{mapping.KeyFields: "_value:text"})
	if err != nil {
		t.Fatal(err)
	}
	unindexed := mapping.NewMapping(config)
	for how, deleted := range map[storage][]int64{sealed: nil, inBatches: deleted} {
		blocks, single := openRecords(t, m, info, records, deleted, how), openRecords(t, unindexed, info, records, deleted, how)
		single.Mapping = unindexed
		m := m.With(blocks.Learned)
		for _, query := range queries {
			for _, rest := range rests {
				s := parse(t, `{"track_total_hits":true,"query":`+query+`,`+rest+`}`)
				if len(s.Sort) == 0 {
					s.Size = 0
				}
				_, want := search(t, s, m, single)
				_, got := search(t, s, m, blocks)
				if want.Total == 0 || !bytes.Equal(got.canonical(s), want.canonical(s)) {
					t.Errorf("storage %d, %s, %s: %d hits, want %d, or other results differ", how, query, rest, got.Total, want.Total)
				}
			}
		}
	}
}

// A digest depends on the order of its numbers, which is that of the documents however they are grouped. With scores,
// documents are read one at a time.
func TestBucketsGetDocumentsInOrder(t *testing.T) {
	m := mapping.NewMapping(mapping.DefaultConfig())
	c := openRecords(t, m, Info{Topic: "t", End: 3000}, blockRecords(3000), nil, inBatches)
	s := parse(t, `{"size":0,"query":{"match":{"msg":"paid"}},"aggs":{"a":{"histogram":{"field":"ms","interval":20},"aggs":{"a":{"percentiles":{"field":"n"}}}}}}`)
	_, blocks := search(t, s, m, c)
	s.TrackScores = true
	_, single := search(t, s, m, c)
	aggsOf := func(p *Partial) []byte { return (&Partial{aggs: p.aggs}).canonical(s) }
	if !bytes.Equal(aggsOf(blocks), aggsOf(single)) {
		t.Error("the digests differ")
	}
}

// Ids are looked for among whole values, of which those of one log statement are skipped.
func TestIDsAmongMessages(t *testing.T) {
	var records []mapping.Record
	for i := range int64(1500) {
		msg := []string{"request %d done", "request/%d", "request%04d", "requests %d", "request-%d"}[i%5]
		if i%5 == 2 && i%100 != 2 {
			msg = "request %d failed"
		}
		records = append(records, mapping.Record{Offset: i, Value: fmt.Appendf(nil, `{"msg":"`+msg+`"}`, i)})
	}
	m := mapping.NewMapping(mapping.DefaultConfig())
	c := openRecords(t, m, Info{Topic: "t", End: 1500}, records, nil, sparse)
	for text, want := range map[string]int64{"request*": 1500, "*st0*": 10, "req*02": 15} {
		s := parse(t, `{"size":0,"query":{"query_string":{"query":"`+text+`"}}}`)
		if _, found := search(t, s, m.With(c.Learned), c); found.Total != want {
			t.Errorf("%s has %d hits, want %d", text, found.Total, want)
		}
	}
}

// A phrase or a pattern without a field reads only the records whose values the index has neither whole nor as templates.
func TestValuesDecideWithoutRecords(t *testing.T) {
	long := strings.Repeat("filler ", 200)
	docs := []struct {
		value       string
		match, read bool
	}{
		{`{"msg":"error: Connection reset by peer"}`, true, false},
		{`{"msg":"connection was reset"}`, false, false},
		{`{"msg":"a connection","cause":"reset it"}`, false, false},
		{`{"list":["no connection","connection reset twice"]}`, true, false},
		{`{"list":["no connection","reset twice"]}`, false, false},
		{`{"msg":"reset connection","named":"the connection reset it"}`, true, false},
		{`{"msg":"reset connection","named":"reset the connection"}`, false, false},
		{`{"msg":"reset connection","":"the connection reset it"}`, true, true},
		{`{"msg":"` + long + `connection reset it"}`, true, false},
		{`{"msg":["` + long + `connection reset it","twice"]}`, true, true},
		{`{"msg":"` + long + `reset connection"}`, false, false},
		{`{"msg":"` + strings.Repeat(long, 20) + `reset connection"}`, false, true},
		{`a connection reset in plain text`, true, false},
	}
	var records []mapping.Record
	for i, doc := range docs {
		records = append(records, mapping.Record{Offset: int64(i), Key: []byte(`{"k":"a connection reset it"}`), Value: []byte(doc.value)})
	}
	m := testMapping(t, "*,_value:text,named:keyword")
	c := openRecords(t, m, Info{Topic: "t", End: int64(len(docs))}, records, nil, sealed)
	read := map[int64]bool{}
	c.Record = func(_ context.Context, offset int64) (*mapping.Record, error) {
		read[offset] = true
		return new(records[offset]), nil
	}
	for _, text := range []string{`\"connection reset\"`, `connection-reset`, `connection-res*`, `*onnection\\ reset\\ *`, `*nnection\\ res*`, `/.*nnection re.*/`} {
		clear(read)
		s := parse(t, `{"size":20,"track_total_hits":true,"sort":["_doc"],"query":{"query_string":{"query":"`+text+`"}}}`)
		_, found := search(t, s, m.With(c.Learned), c)
		matched := map[int64]bool{}
		for _, h := range found.Hits {
			matched[h.Offset] = true
		}
		for i, doc := range docs {
			if matched[int64(i)] != doc.match || read[int64(i)] != doc.read {
				t.Errorf("%s in %.60s: matched %t, read %t", text, doc.value, matched[int64(i)], read[int64(i)])
			}
		}
	}
}
