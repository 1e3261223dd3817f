package inverted_test

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"
	index "github.com/blevesearch/bleve_index_api"
	segment "github.com/blevesearch/scorch_segment_api/v2"
	zap "github.com/blevesearch/zapx/v17"
	gocmp "github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/invert"
	"github.com/chronik-stream/chronik/index/inverted"
	"github.com/chronik-stream/chronik/index/schema"
)

// pair is the same documents as a segment of Bleve's, which is the reference, and as one of ours.
type pair struct {
	bleve segment.Segment
	ours  *inverted.Memory
}

// written makes both of some values.
func written(t rapid.TB, first int, values []map[string]any) pair {
	t.Helper()
	config, err := schema.ParseConfig(map[string]string{schema.KeyFields: "tag:keyword,n:long,text:text,said:text(positions=true)"})
	if err != nil {
		t.Fatal(err)
	}
	builder := schema.NewMapping(config).NewBuilder()
	var docs []index.Document
	for i, value := range values {
		raw, err := json.Marshal(value)
		if err != nil {
			t.Fatal(err)
		}
		doc, _ := builder.Build(&schema.Record{Offset: int64(first + i), Timestamp: int64(i) * 1000, Value: raw})
		doc.AddIDField()
		doc.VisitFields(func(f index.Field) { f.Analyze() })
		docs = append(docs, doc)
	}
	bleve, _, err := new(zap.ZapPlugin).New(docs)
	if err != nil {
		t.Fatal(err)
	}
	ours, err := invert.Segment(docs)
	if err != nil {
		t.Fatal(err)
	}
	return pair{bleve, ours}
}

// texts are the fields whose terms are counted.
var texts = []string{"text", "said"}

// theirs returns everything that Bleve reads from the segments in turn, without the deleted documents.
func theirs(t rapid.TB, segments []pair, deleted []*roaring.Bitmap) string {
	t.Helper()
	terms := map[string][]string{}
	var values []string
	first := uint64(0)
	for i, both := range segments {
		s := both.bleve
		for _, field := range s.Fields() {
			if field == inverted.IDField {
				continue // a Snapshot has it by other means
			}
			dict, err := s.Dictionary(field)
			if err != nil {
				t.Fatal(err)
			}
			all := dict.AutomatonIterator(nil, nil, nil)
			for term, err := all.Next(); term != nil; term, err = all.Next() {
				if err != nil {
					t.Fatal(err)
				}
				list, err := dict.PostingsList([]byte(term.Term), deleted[i], nil)
				if err != nil {
					t.Fatal(err)
				}
				key := field + "=" + term.Term
				postings := list.Iterator(true, true, false, nil)
				for p, err := postings.Next(); p != nil; p, err = postings.Next() {
					if err != nil {
						t.Fatal(err)
					}
					text := fmt.Sprint(first + p.Number())
					if slices.Contains(texts, field) {
						text += fmt.Sprintf(" x%d/%.4f", p.Frequency(), p.Norm())
					}
					terms[key] = append(terms[key], text)
				}
			}
		}
		for doc := range s.Count() {
			_, err := s.(segment.DocValueVisitable).VisitDocValues(doc, []string{"tag", "n", "_timestamp"}, func(field string, term []byte) {
				values = append(values, fmt.Sprintf("%d.%s=%s", first+doc, field, term))
			}, nil)
			if err != nil {
				t.Fatal(err)
			}
		}
		first += s.Count()
	}
	return shown(terms, values)
}

func shown(terms map[string][]string, values []string) string {
	var out []string
	for term, docs := range terms {
		if len(docs) > 0 {
			out = append(out, term+": "+strings.Join(docs, ", "))
		}
	}
	slices.Sort(out)
	slices.Sort(values)
	return strings.Join(out, "\n") + "\n" + strings.Join(values, "\n")
}

// ours is the same, as this package reads it.
func ours(t rapid.TB, s *inverted.Snapshot, names []string) string {
	t.Helper()
	terms := map[string][]string{}
	for _, field := range names {
		counts := map[string]uint64{}
		if err := s.EachTerm(field, func(term []byte, docs uint64) error { counts[string(term)] += docs; return nil }); err != nil {
			t.Fatal(err)
		}
		for term, count := range counts {
			p, err := s.Postings(field, []byte(term))
			if err != nil {
				t.Fatal(err)
			}
			key := field + "=" + term
			for n, err := p.Next(); n > 0 || err != nil; n, err = p.Next() {
				if err != nil {
					t.Fatal(err)
				}
				for i := range n {
					text := fmt.Sprint(p.Docs[i])
					if slices.Contains(texts, field) {
						text += fmt.Sprintf(" x%d/%.4f", p.Freq(i), 1/math.Sqrt(float64(p.Length(i)))) // as Bleve shows lengths
					}
					terms[key] = append(terms[key], text)
				}
			}
			if uint64(len(terms[key])) != p.Count || s.Whole() && count != p.Count {
				t.Fatalf("%s: %d documents, but Count is %d, and the dictionary has %d", key, len(terms[key]), p.Count, count)
			}
		}
	}
	var values []string
	for _, field := range []string{"tag", "n", "_timestamp"} {
		c := s.Column(field)
		for doc := range s.Docs() {
			found, err := c.Terms(doc)
			if err != nil {
				t.Fatal(err)
			}
			for _, term := range found {
				if term == nil {
					t.Fatalf("document %d: no value, where there is an empty one", doc)
				}
				values = append(values, fmt.Sprintf("%d.%s=%s", doc, field, term))
			}
		}
	}
	return shown(terms, values)
}

// snapshot is segments as one index.
func snapshot(t rapid.TB, segments []pair, deleted []*roaring.Bitmap) (s *inverted.Snapshot, fields []string) {
	t.Helper()
	s = inverted.NewSnapshot()
	for i, one := range segments {
		if err := s.Add(one.ours.Segment, deleted[i]); err != nil {
			t.Fatal(err)
		}
		fields = append(fields, one.ours.Fields()...)
	}
	slices.Sort(fields)
	return s, slices.DeleteFunc(slices.Compact(fields), func(name string) bool { return name == inverted.IDField })
}

// Bleve is the reference. This package must read the same from the same documents.
func TestReadsWhatBleveReads(t *testing.T) {
	word := rapid.SampledFrom([]string{"disk", "full", "Café", "a b a", "disk disk full", "x", ""})
	rapid.Check(t, func(t *rapid.T) {
		values := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) map[string]any {
			return map[string]any{
				"tag": rapid.SliceOfN(word, 0, 3).Draw(t, "tag"), "n": rapid.SliceOfN(rapid.IntRange(-9, 300), 0, 2).Draw(t, "n"),
				"text": word.Draw(t, "text"), "said": word.Draw(t, "said"),
			}
		}), 2, 12).Draw(t, "values")
		half := len(values) / 2
		segments := []pair{written(t, 0, values[:half]), written(t, half, values[half:])}
		drops := []*roaring.Bitmap{roaring.BitmapOf(rapid.SliceOfN(rapid.Uint32Range(0, uint32(half-1)), 0, 2).Draw(t, "deleted")...), nil}
		s, fields := snapshot(t, segments, drops)
		if diff := gocmp.Diff(theirs(t, segments, drops), ours(t, s, fields)); diff != "" {
			t.Fatal(diff)
		}
	})
}

// long is enough documents for lists of several blocks, with frequencies of many sizes.
func long(t rapid.TB, first int) pair {
	var values []map[string]any
	for i := range 6000 {
		v := map[string]any{"text": fmt.Sprintf("all %d", i%1500), "said": "all of them " + strings.Repeat("again ", i%3+i%100/99*200)}
		if i < 1000 || i > 3500 {
			v["tag"], v["n"] = fmt.Sprint(i%3), i%700
		}
		if i%2 == 0 {
			v["text"] = fmt.Sprintf("all even %d", i%1500)
		}
		values = append(values, v)
	}
	return written(t, first, values)
}

func TestReadsLongSegments(t *testing.T) {
	segments, deleted := []pair{long(t, 0)}, []*roaring.Bitmap{nil}
	s, fields := snapshot(t, segments, deleted)
	want, got := strings.Split(theirs(t, segments, deleted), "\n"), strings.Split(ours(t, s, fields), "\n")
	if len(want) != len(got) {
		t.Errorf("%d terms and values, not %d", len(got), len(want))
	}
	for i := range min(len(want), len(got)) {
		if want[i] != got[i] {
			t.Fatal(gocmp.Diff(want[i], got[i]))
		}
	}
}

// Walk takes a shorter way through the dictionary than Terms, for entries of every form.
func TestWalkFindsWhatTermsFinds(t *testing.T) {
	part := rapid.SampledFrom([]string{
		"GET /api/v1/products/", "7", "42", "0af", "deadbeef", "0123456789abcdef0", " completed with status ", "é",
		strings.Repeat("long ", 9),
	})
	rapid.Check(t, func(t *rapid.T) {
		values := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) map[string]any {
			return map[string]any{"tag": strings.Join(rapid.SliceOfN(part, 1, 5).Draw(t, "parts"), "")}
		}), 50, 200).Draw(t, "values")
		s, _ := snapshot(t, []pair{written(t, 0, values)}, []*roaring.Bitmap{nil})
		column := s.Column("tag")
		for doc, value := range values {
			ordinal, _ := column.Ordinal(uint64(doc))
			for _, block := range []bool{false, true} {
				var got string
				err := column.Walk(ordinal, block, func(at uint64, term []byte) {
					if at == ordinal {
						got = string(term)
					}
				})
				if err != nil || got != value["tag"] {
					t.Fatalf("document %d: %q, %v, want %q", doc, got, err, value["tag"])
				}
			}
		}
	})
}

// Skip never skips a document at or after its target, and each document keeps its own frequency.
func TestSkip(t *testing.T) {
	s, _ := snapshot(t, []pair{long(t, 0), long(t, 6000)}, []*roaring.Bitmap{nil, roaring.BitmapOf(5, 4000)})
	type posting struct{ doc, freq, length uint32 }
	open := func(t rapid.TB, term string) *inverted.Postings {
		p, err := s.Postings("said", []byte(term))
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	read := func(t rapid.TB, p *inverted.Postings) (found []posting) {
		n, err := p.Next()
		if err != nil {
			t.Fatal(err)
		}
		for i := range n {
			found = append(found, posting{p.Docs[i], p.Freq(i), p.Length(i)})
		}
		return found
	}
	for _, term := range []string{"all", "again", "nowhere"} {
		var want []posting
		for p := open(t, term); ; {
			block := read(t, p)
			if len(block) == 0 {
				break
			}
			want = append(want, block...)
		}
		rapid.Check(t, func(t *rapid.T) {
			p, rest := open(t, term), want
			for target := uint32(0); len(rest) > 0; {
				target += uint32(rapid.SampledFrom([]int{1, 3, 100, 2000, 7000}).Draw(t, "step"))
				if err := p.Skip(uint64(target)); err != nil {
					t.Fatal(err)
				}
				block := read(t, p)
				for len(rest) > 0 && (len(block) == 0 || rest[0].doc < block[0].doc) {
					if rest[0].doc >= target {
						t.Fatalf("skipping to %d left out %d", target, rest[0].doc)
					}
					rest = rest[1:]
				}
				if len(block) == 0 {
					return
				}
				if !slices.Equal(block, rest[:len(block)]) {
					t.Fatalf("after skipping to %d there is %v, not %v", target, block, rest[:len(block)])
				}
				target = max(target, block[len(block)-1].doc)
				rest = rest[len(block):]
			}
		})
	}
}
