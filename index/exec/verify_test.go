package exec

import (
	"context"
	"slices"
	"testing"

	"github.com/chronik-stream/chronik/index/exec/brute"
	"github.com/chronik-stream/chronik/index/mapping"
)

// A phrase on a text without positions is decided only by reading the record, wherever it is in the tree.
func TestPhrasesWithoutPositions(t *testing.T) {
	m := testMapping(t, "msg:text,said:text(positions=true),level:keyword")
	records := []*brute.Record{
		{Offset: 0, Doc: brute.Doc{Msg: []string{"disk is full"}, Level: []string{"a"}}},
		{Offset: 1, Doc: brute.Doc{Msg: []string{"full disk is"}, Level: []string{"a"}}},
		{Offset: 2, Doc: brute.Doc{Msg: []string{"disk is", "full"}, Level: []string{"b"}}},
		{Offset: 3, Doc: brute.Doc{Msg: []string{"nothing"}, Level: []string{"b"}}},
	}
	c := openChunk(t, m, Info{Topic: "t", Base: 0, End: 4}, records, nil)
	for query, want := range map[string][]int64{
		`{"match_phrase":{"msg":"is full"}}`:                                                          {0},
		`{"match_phrase_prefix":{"msg":"disk i"}}`:                                                    {0, 1, 2},
		`{"bool":{"must_not":{"match_phrase":{"msg":"is full"}}}}`:                                    {1, 2, 3},
		`{"bool":{"must_not":{"bool":{"must_not":{"match_phrase":{"msg":"disk is full"}}}}}}`:         {0},
		`{"bool":{"should":[{"match_phrase":{"msg":"full disk"}},{"term":{"level":"b"}}]}}`:           {1, 2, 3},
		`{"bool":{"must":{"term":{"level":"a"}},"should":{"match_phrase":{"msg":"full disk"}}}}`:      {0, 1},
		`{"bool":{"must_not":[{"match_phrase":{"msg":"is full"}},{"term":{"level":"b"}}]}}`:           {1},
		`{"bool":{"must":{"range":{"level":{"gte":"b"}}},"must_not":{"match_phrase":{"msg":"x y"}}}}`: {2, 3},
	} {
		s := parse(t, `{"sort":["_offset"],"query":`+query+`}`)
		plan, found := search(t, s, m, c)
		if !plan.program.needsRecords {
			t.Errorf("%s: the index is believed", query)
		}
		var got []int64
		for _, h := range found.Hits {
			got = append(got, h.Offset)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: %v, not %v", query, got, want)
		}
	}
	plan, err := NewPlan(parse(t, `{"query":{"match_phrase":{"said":"is full"}}}`), "t", m, DefaultLimits())
	if err != nil || plan.program.needsRecords {
		t.Error("positions decide a phrase", err)
	}
}

// recordMatches tests a record by the query alone, as a decider does where the index cannot.
func recordMatches(p *Plan, r *brute.Record) bool {
	reader := newRecordReader(p.topic, p.mapping, fieldsOf([]node{p.program.query}), p.limits.Memory)
	reader.read(r.Partition, new(r.Schema()))
	return reader.matches(p.program.query)
}

// The record confirms every hit from the index, because both interpret the tree in the same way.
func TestRecordsConfirmTheIndex(t *testing.T) {
	m := testMapping(t, brute.Fields)
	c, records := logChunks(t, m, 1, 30)
	for _, query := range []string{
		`{"match":{"msg":"took 14"}}`, `{"terms":{"level":["warn","info"]}}`, `{"range":{"n":{"gt":10,"lte":60}}}`, `{"exists":{"field":"at"}}`,
		`{"ids":{"values":["0-3","0-4","1-5"]}}`, `{"regexp":{"level":"w.*"}}`, `{"fuzzy":{"level":"wran"}}`, `{"multi_match":{"query":"warn 14","fields":["level","msg"]}}`,
		`{"constant_score":{"filter":{"wildcard":{"msg":"2?"}},"boost":3}}`, `{"range":{"_timestamp":{"lt":1010000,"format":"epoch_millis"}}}`,
	} {
		plan, found := search(t, parse(t, `{"size":100,"query":`+query+`}`), m, c...)
		hits := map[int64]bool{}
		for _, h := range found.Hits {
			hits[h.Offset] = true
		}
		for _, r := range records {
			if recordMatches(plan, r) != hits[r.Offset] {
				t.Errorf("%s: the index says %t of %s, the record does not", query, hits[r.Offset], r.Schema().Value)
			}
		}
	}
}

// Only the records of two pages are read if they match (see nextRange), and otherwise as many as it takes.
func TestFewRecordsDecideAPage(t *testing.T) {
	m := testMapping(t, "msg:text")
	const docs, size = 1000, 10
	for step, mostAsked := range map[int]int{1: 2 * size, 70: 3 * docs / 2} { // between real hits
		var records []*brute.Record
		for i := range docs {
			msg := "control at hand, nothing remote"
			if i%step == 0 {
				msg = "the remote control is there"
			}
			records = append(records, &brute.Record{Offset: int64(i), Timestamp: int64(i), Doc: brute.Doc{Msg: []string{msg}}})
		}
		chunk := openChunk(t, m, Info{Topic: "t", End: docs, MaxTimestamp: docs - 1}, records, nil)
		for sort, place := range map[string]func(i int) int{
			`["_score","_offset"]`:    func(i int) int { return i * step },
			`["_offset"]`:             func(i int) int { return i * step },
			`[{"_timestamp":"desc"}]`: func(i int) int { return ((docs-1)/step - i) * step },
		} {
			asked := 0
			chunk.Record = func(_ context.Context, offset int64) (*mapping.Record, error) {
				asked++
				r := records[offset].Schema()
				return &r, nil
			}
			_, found := search(t, parse(t, `{"sort":`+sort+`,"query":{"match":{"msg":"remote-control"}}}`), m, chunk)
			if len(found.Hits) != size || asked > mostAsked || found.Total < size || int(found.Total) < (docs+step-1)/step && !found.AtLeast {
				t.Errorf("one in %d, by %s: %d hits, at least %t of %d, and %d records were read", step, sort, len(found.Hits), found.AtLeast, found.Total, asked)
			}
			for i, h := range found.Hits {
				if want := int64(place(i)); h.Offset != want {
					t.Errorf("one in %d, by %s: hit %d is %d, not %d", step, sort, i, h.Offset, want)
				}
			}
		}
	}
}
