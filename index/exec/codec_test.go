package exec

import (
	"bytes"
	"context"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec/brute"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// wireSearch has one aggregation of each shape.
const wireSearch = `{"size":3,"aggs":{
	"levels":{"terms":{"field":"level"},"aggs":{"n":{"stats":{"field":"n"}},"distinct":{"cardinality":{"field":"n","precision_threshold":4}}}},
	"spread":{"percentiles":{"field":"n"}},
	"days":{"date_histogram":{"field":"@timestamp","fixed_interval":"10s"}},
	"steps":{"histogram":{"field":"n","interval":25}},
	"sides":{"filters":{"filters":{"a":{"match_all":{}}},"other_bucket":true}},
	"low":{"range":{"field":"n","ranges":[{"to":10}]}}}}`

// canonical returns an encoding of p that equal results share.
func (p *Partial) canonical(s *dsl.Search) []byte {
	data, _ := p.encode(context.Background(), s, strings.Compare) // the context does not end
	return data
}

func merged(s *dsl.Search, parts ...*Partial) *Partial {
	all, _ := Merge(context.Background(), s, parts...) // the context does not end
	return all
}

// Every result survives encoding and decoding, and has only one encoding.
func TestPartialsTravel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w, d := drawWorld(t, 5), brute.Drawer{T: t}
		s := d.Search()
		plan, err := NewPlan(s, "t", w.mapping, DefaultLimits())
		if err != nil {
			t.Fatal(err)
		}
		part, err := plan.Run(t.Context(), w.chunks[0], nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		sent, err := part.Encode(t.Context(), s)
		if err != nil {
			t.Fatal(err)
		}
		got, err := DecodePartial(t.Context(), s, DefaultLimits(), sent)
		if err != nil {
			t.Fatal(err)
		}
		if want, again := part.canonical(s), got.canonical(s); !bytes.Equal(want, again) {
			t.Fatalf("%s:\n%x\n%x", show(s), want, again)
		}
		for cut := range min(len(sent), 200) {
			if _, err := DecodePartial(t.Context(), s, DefaultLimits(), sent[:cut]); err == nil {
				t.Fatalf("%d of %d bytes are taken for a whole", cut, len(sent))
			}
		}
	})
}

// Merging, encoding and decoding many buckets all stop when their context ends, whichever aggregation has them.
func TestWorkOnManyBucketsStops(t *testing.T) {
	const records = 3 * checkEvery
	m := testMapping(t, brute.Fields)
	c := openChunk(t, m, Info{Topic: "t", End: records}, logLines(0, 0, records), nil)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	const many = `{"histogram":{"field":"_offset","interval":1}}`
	for _, agg := range []string{many, `{"rare_terms":{"field":"_offset"}}`, `{"filter":{"match_all":{}},"aggs":{"b":` + many + `}}`} {
		s, err := dsl.ParseSearch([]byte(`{"size":3,"aggs":{"a":`+agg+`}}`), dsl.DefaultLimits(), brute.Now)
		testutil.Must(t, err)
		plan, err := NewPlan(s, "t", m, DefaultLimits())
		testutil.Must(t, err)
		part := func() *Partial {
			p, err := plan.Run(t.Context(), c, NewStatistics(), nil)
			testutil.Must(t, err)
			return p
		}
		if p, err := Merge(ended, s, part(), part()); err != context.Canceled || len(p.Hits) != 3 || countBuckets(p.aggs) > 0 {
			t.Errorf("%s: merged %d hits and %d buckets: %v", agg, len(p.Hits), countBuckets(p.aggs), err)
		}
		if _, err := part().Encode(ended, s); err != context.Canceled {
			t.Errorf("%s: encoded: %v", agg, err)
		}
		if _, err := DecodePartial(ended, s, DefaultLimits(), part().canonical(s)); err != context.Canceled {
			t.Errorf("%s: decoded: %v", agg, err)
		}
	}
}

// The merged result is the same for any order and grouping of parts.
func TestMergingIsAssociative(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w, d := drawWorld(t, 5), brute.Drawer{T: t}
		s := d.Search()
		s.Aggs = d.Aggs(2)
		s.Query = d.Query(2, false)
		s.PostFilter = nil
		plan, err := NewPlan(s, "t", w.mapping, DefaultLimits())
		if err != nil {
			t.Fatal(err)
		}
		part := func(i int) *Partial {
			p, err := plan.Run(t.Context(), w.chunks[i], NewStatistics(), nil)
			if err != nil {
				t.Fatal(err)
			}
			return p
		}
		merge := func(parts ...*Partial) *Partial { return merged(s, parts...) }
		result := func(p *Partial) string {
			aggs, err := Aggregations(t.Context(), s, DefaultLimits(), p)
			if err != nil {
				t.Fatal(err)
			}
			return fmt.Sprint(p.Total, offsets(p), showResults(aggs, ""))
		}
		flat := result(merge(part(0), part(1), part(2)))
		if left := result(merge(part(2), merge(part(1), part(0)))); left != flat {
			t.Fatalf("%s: %s\n%s", show(s), flat, left)
		}
	})
}

// FuzzDecodePartial checks that any input from a peer is either rejected or can be merged and shown.
func FuzzDecodePartial(f *testing.F) {
	s, err := dsl.ParseSearch([]byte(wireSearch), dsl.DefaultLimits(), brute.Now)
	if err != nil {
		f.Fatal(err)
	}
	m := testMapping(f, brute.Fields)
	c := openChunk(f, m, Info{Topic: "t", Base: 0, End: 12}, logLines(0, 0, 12), nil)
	plan, err := NewPlan(s, "t", m, DefaultLimits())
	if err != nil {
		f.Fatal(err)
	}
	part, err := plan.Run(f.Context(), c, nil, nil)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(part.canonical(s))
	f.Add(plan.Nothing().canonical(s))
	f.Add([]byte{version, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f})
	testutil.Fuzz(f, func(t *testing.T, data []byte) {
		p, err := DecodePartial(t.Context(), s, DefaultLimits(), data)
		if err != nil {
			return
		}
		for i := range p.Hits {
			_, _ = SortValues(s, &p.Hits[i]) // an error is fine
		}
		again, err := DecodePartial(t.Context(), s, DefaultLimits(), p.canonical(s))
		if err != nil {
			t.Fatalf("what was read cannot be written: %v", err)
		}
		p = merged(s, p, again, plan.Nothing())
		if p.Trim(t.Context(), s, DefaultLimits()) == nil {
			p.Doubt(s)
			_, _ = Aggregations(t.Context(), s, DefaultLimits(), p)
		}
	})
}

func FuzzDecodeStatistics(f *testing.F) {
	s := NewStatistics()
	s.fields["msg"] = mapping.FieldCount{Docs: 3, Terms: 40}
	s.terms[fieldTerm{"msg", "disk"}] = 2
	f.Add(s.Append(nil))
	f.Add([]byte{version, 0xff, 0xff, 0x03})
	testutil.Fuzz(f, func(t *testing.T, data []byte) {
		s, err := DecodeStatistics(data)
		if err != nil {
			return
		}
		again, err := DecodeStatistics(s.Append(nil))
		if err != nil || !reflect.DeepEqual(s, again) {
			t.Fatalf("%v: %v", s, err)
		}
	})
}
