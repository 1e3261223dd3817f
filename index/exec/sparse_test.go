package exec

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
)

// remoteSegment is the origin of a sparse chunk.
type remoteSegment struct {
	outline segment.Outline
	data    []byte
	loaded  int // bytes, by the last reader
	err     error
}

var remoteSegments = map[*Chunk]*remoteSegment{}

func makeSparse(t cleanTB, c *Chunk) {
	r := new(remoteSegment)
	if c.Snapshot.Segments() > 0 {
		var err error
		r.outline, r.data, err = c.Snapshot.Outline(500)
		if err != nil {
			t.Fatal(err)
		}
	}
	remoteSegments[c] = r
	t.Cleanup(func() { delete(remoteSegments, c) })
	c.Snapshot = r.snapshot()
}

// snapshot fills the holes with garbage, so that a read without a Load shows.
func (r *remoteSegment) snapshot() *segment.Snapshot {
	if r.data == nil {
		return segment.NewSnapshot()
	}
	data, present := bytes.Repeat([]byte{0xA5}, len(r.data)), make([]bool, len(r.data))
	copy(data[len(data)-len(r.outline.Tail):], r.outline.Tail)
	s, err := segment.OpenSparse(data, &r.outline)
	if err != nil {
		panic(err)
	}
	r.loaded = 0
	snapshot, err := s.Snapshot(func(from, end int) error {
		for i := from; i < end && r.err == nil; i++ {
			if !present[i] {
				data[i], present[i] = r.data[i], true
				r.loaded++
			}
		}
		return r.err
	}, nil)
	if err != nil {
		panic(err)
	}
	return snapshot
}

// cold forgets what a sparse chunk has loaded.
func cold(c *Chunk) *Chunk {
	if r := remoteSegments[c]; r != nil {
		c.Snapshot = r.snapshot()
	}
	return c
}

// TestSparseAgreesWithWhole has dictionaries of many blocks and long lists, which TestAgreesWithBruteForce lacks.
func TestSparseAgreesWithWhole(t *testing.T) {
	const count = 5000
	chance := rand.New(rand.NewPCG(3, 4))
	var records []mapping.Record
	for i := range int64(count) {
		value := fmt.Appendf(nil, `{"n":%d,"level":%q,"msg":"user u%d has %s order %d","tags":["t%d","t%d"],"trace":"%016x"}`,
			i, []string{"info", "warn"}[i%2], i%700, []string{"paid", "lost"}[i%3/2], i, i%5, i%11, chance.Uint64())
		if i%10 == 0 {
			value = fmt.Appendf(nil, `{"rare":%d.5}`, i)
		}
		records = append(records, mapping.Record{Offset: i, Timestamp: 1e12 + 1000*i, Key: fmt.Append(nil, "k", i%90), Value: value})
	}
	queries := []string{
		`{"match_all":{}}`, `{"match":{"msg":"u42"}}`, `{"match":{"msg":"a zzz order"}}`, `{"match_phrase":{"msg":"has paid"}}`,
		`{"match_phrase":{"_value":"u7 has"}}`, `{"prefix":{"msg":"u1"}}`, `{"wildcard":{"trace":"*ab*"}}`, `{"regexp":{"msg":"u.2"}}`,
		`{"fuzzy":{"msg":"piad"}}`, `{"range":{"n":{"gte":1234,"lt":2345}}}`, `{"range":{"rare":{"gt":100}}}`,
		`{"range":{"_timestamp":{"gte":1000000500000}}}`, `{"range":{"tags":{"gte":"t7"}}}`, `{"exists":{"field":"rare"}}`,
		`{"terms":{"_key":["k1","k89","none"]}}`, `{"ids":{"values":["0-17","0-4999"]}}`,
		`{"bool":{"must_not":{"term":{"level":"warn"}}}}`, `{"query_string":{"query":"` + string(records[77].Value[len(records[77].Value)-18:][:16]) + `"}}`,
	}
	rests := []string{
		`"size":10`, `"sort":[{"n":"desc"}]`, `"sort":[{"_timestamp":"desc"}],"track_total_hits":true`,
		`"size":0,"aggs":{"a":{"terms":{"field":"tags"}},"b":{"stats":{"field":"n"}},"c":{"cardinality":{"field":"trace"}},` +
			`"d":{"date_histogram":{"field":"_timestamp","fixed_interval":"10m"}}}`,
	}
	for fields, deleted := range map[string][]int64{
		"default": nil,
		"level:keyword,msg:text,n:long,tags:keyword,trace:keyword":   {43, 742, 4999},
		"msg:text(positions=true),n:long,tags:keyword,trace:keyword": {43, 742, 4999},
	} {
		m, info := mapping.NewMapping(mapping.DefaultConfig()), Info{Topic: "t", End: count}
		if fields != "default" {
			m = testMapping(t, fields)
		}
		whole, remote := openRecords(t, m, info, records, deleted, sealed), openRecords(t, m, info, records, deleted, sparse)
		m = m.With(whole.Learned)
		whole.Mapping, remote.Mapping = m, m
		for _, query := range queries {
			for _, rest := range rests {
				s := parse(t, `{"query":`+query+`,`+rest+`}`)
				_, want := search(t, s, m, whole)
				_, got := search(t, s, m, remote)
				if !reflect.DeepEqual(got.canonical(s), want.canonical(s)) {
					t.Errorf("%q, %s, %s: %d hits, want %d, or other results differ", fields, query, rest, got.Total, want.Total)
				}
			}
		}
		// A variable loads its column. The first messages are templates as a whole, so a word of theirs also loads that of the templates.
		origin, rare := remoteSegments[remote], (*dsl.Search)(nil)
		for word, share := range map[string]int{"4242": 12, "u42": 8} {
			rare = parse(t, `{"query":{"match":{"msg":"`+word+`"}}}`)
			if _, found := search(t, rare, m, remote); found.Total == 0 || origin.loaded > len(origin.data)/share {
				t.Errorf("%d hits for %s take %d of %d bytes", found.Total, word, origin.loaded, len(origin.data))
			}
		}
		origin.err = errors.New("the store is down")
		if _, _, err := trySearch(rare, m, remote); err != origin.err {
			t.Errorf("%q: a failed load gives %v", fields, err)
		}
	}
}
