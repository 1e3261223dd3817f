package invert_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/blevesearch/bleve/v2/index/scorch"
	index "github.com/blevesearch/bleve_index_api"
	segment "github.com/blevesearch/scorch_segment_api/v2"
	zap "github.com/blevesearch/zapx/v17"
	gocmp "github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/invert"
	"github.com/chronik-stream/chronik/index/inverted"
	"github.com/chronik-stream/chronik/index/schema"
)

// documents makes analyzed documents of the values, with every kind of field.
func documents(t rapid.TB, values []map[string]any) []index.Document {
	t.Helper()
	config, err := schema.ParseConfig(map[string]string{
		schema.KeyFields: "tag:keyword,n:long,ok:boolean,text:text,said:text(positions=true)",
	})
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
		doc, _ := builder.Build(&schema.Record{Offset: int64(i) * 7, Timestamp: int64(i), Value: raw})
		doc.AddIDField()
		doc.VisitFields(func(f index.Field) { f.Analyze() })
		docs = append(docs, doc)
	}
	slices.SortFunc(docs, func(a, b index.Document) int { return cmp.Compare(a.ID(), b.ID()) })
	return docs
}

// both makes the segment of docs with this package and with Bleve's builder.
func both(t rapid.TB, docs []index.Document) (ours, theirs segment.Segment) {
	t.Helper()
	ours, err := invert.Segment(docs)
	if err != nil {
		t.Fatal(err)
	}
	theirs, _, err = new(zap.ZapPlugin).New(docs)
	if err != nil {
		t.Fatal(err)
	}
	return ours, theirs
}

// Bleve compares with exactly this error to distinguish a canceled merge from a failed one.
func TestMergeThatIsEnded(t *testing.T) {
	var values []map[string]any
	for i := range 2000 {
		values = append(values, map[string]any{"tag": fmt.Sprint("tag", i)})
	}
	s, err := invert.Segment(documents(t, values))
	if err != nil {
		t.Fatal(err)
	}
	closed := make(chan struct{})
	close(closed)
	path := filepath.Join(t.TempDir(), "merged")
	_, _, err = invert.Plugin{}.Merge([]segment.Segment{s}, make([]*roaring.Bitmap, 1), path, closed, nil)
	if err != segment.ErrClosed {
		t.Errorf("%v", err)
	}
	if _, err := os.Stat(path); !os.IsNotExist(err) {
		t.Errorf("a part of a file is left: %v", err)
	}
}

// texts are the fields whose terms are counted.
var texts = []string{"text", "said", "_value"}

// content is all that can be read from s, as Bleve reads it.
func content(t rapid.TB, s segment.Segment) string {
	t.Helper()
	var out strings.Builder
	fmt.Fprintf(&out, "%d documents\n", s.Count())
	for doc := range s.Count() {
		id, err := s.DocID(doc)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&out, "%d is %s:", doc, id)
		value := func(field string, term []byte) { fmt.Fprintf(&out, " %s=%q", field, term) }
		if _, err := s.(segment.DocValueVisitable).VisitDocValues(doc, s.Fields(), value, nil); err != nil {
			t.Fatal(err)
		}
		out.WriteByte('\n')
	}
	for _, field := range s.Fields() {
		dict, err := s.Dictionary(field)
		if err != nil {
			t.Fatal(err)
		}
		if dict.Cardinality() == 0 {
			continue // Bleve still lists the field
		}
		fmt.Fprintf(&out, "%s has %d terms\n", field, dict.Cardinality())
		terms := dict.AutomatonIterator(nil, nil, nil)
		for term, err := terms.Next(); term != nil || err != nil; term, err = terms.Next() {
			if err != nil {
				t.Fatal(err)
			}
			fmt.Fprintf(&out, "  %q", term.Term) // Bleve miscounts here, after a term with one document
			writePostings(t, &out, dict, term.Term, slices.Contains(texts, field))
		}
	}
	return out.String()
}

func writePostings(t rapid.TB, out *strings.Builder, dict segment.TermDictionary, term string, counted bool) {
	t.Helper()
	list, err := dict.PostingsList([]byte(term), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprintf(out, " %d:", list.Count())
	postings := list.Iterator(true, true, true, nil)
	for p, err := postings.Next(); p != nil || err != nil; p, err = postings.Next() {
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(out, " %d", p.Number())
		if counted { // Bleve counts some of the others, too
			fmt.Fprintf(out, " x%d/%v", p.Frequency(), float32(p.Norm()))
		}
		for _, at := range p.Locations() {
			fmt.Fprintf(out, " @%s:%v:%d(%d-%d)", at.Field(), at.ArrayPositions(), at.Pos(), at.Start(), at.End())
		}
	}
	out.WriteByte('\n')
}

// merged returns the content of two segments after a merge, without the dropped documents of the first.
func merged(t rapid.TB, plugin scorch.SegmentPlugin, path string, a, b segment.Segment, dropped []uint32) string {
	t.Helper()
	drops := []*roaring.Bitmap{roaring.BitmapOf(dropped...), nil}
	if _, _, err := plugin.Merge([]segment.Segment{a, b}, drops, path, nil, nil); err != nil {
		t.Fatal(err)
	}
	s, err := plugin.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	defer os.Remove(path) // Bleve would overwrite it, and leave the tail of a longer file
	return content(t, s)
}

var word = rapid.SampledFrom([]string{"disk", "full", "Café", "", "a b a", "disk disk full", "x", "0b"})

// value is a record with some of the fields.
var value = rapid.Custom(func(t *rapid.T) map[string]any {
	v := map[string]any{}
	for _, field := range []struct {
		name string
		make func() any
	}{
		{"tag", func() any { return rapid.SliceOfN(word, 0, 4).Draw(t, "tag") }},
		{"n", func() any { return rapid.SliceOfN(rapid.IntRange(-300, 300), 0, 3).Draw(t, "n") }},
		{"ok", func() any { return rapid.Bool().Draw(t, "ok") }},
		{"text", func() any { return word.Draw(t, "text") }},
		{"said", func() any { return rapid.SliceOfN(word, 0, 3).Draw(t, "said") }},
	} {
		if rapid.Bool().Draw(t, field.name) {
			v[field.name] = field.make()
		}
	}
	if rapid.IntRange(0, 9).Draw(t, "dated") == 9 { // only segments without one store the time once
		v["@timestamp"] = "2026-01-31T12:00:00Z"
	}
	return v
})

// Merging segments gives the same result as building one from all their documents, however their ids interleave.
func TestMergedIsTheSegmentOfAll(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		docs := documents(t, rapid.SliceOfN(value, 2, 40).Draw(t, "values"))
		parts := make([][]index.Document, rapid.IntRange(1, 6).Draw(t, "parts"))
		drops := make([]*roaring.Bitmap, len(parts))
		for i := range drops {
			drops[i] = roaring.New()
		}
		var left []index.Document
		for _, doc := range docs {
			at := rapid.IntRange(0, len(parts)-1).Draw(t, "part")
			if rapid.IntRange(0, 5).Draw(t, "dropped") == 0 {
				drops[at].Add(uint32(len(parts[at])))
			} else {
				left = append(left, doc)
			}
			parts[at] = append(parts[at], doc)
		}
		var segments []*inverted.Segment
		var dropped []*roaring.Bitmap
		for i, part := range parts {
			if len(part) == 0 {
				continue
			}
			s, err := invert.Segment(part)
			if err != nil {
				t.Fatal(err)
			}
			segments, dropped = append(segments, s.Segment), append(dropped, drops[i])
		}
		if len(left) == 0 {
			return
		}
		var out bytes.Buffer
		if _, _, err := invert.Merge(segments, dropped, &out, nil); err != nil {
			t.Fatal(err)
		}
		got, err := inverted.NewMemory(out.Bytes())
		if err != nil {
			t.Fatal(err)
		}
		want, err := invert.Segment(left)
		if err != nil {
			t.Fatal(err)
		}
		if diff := gocmp.Diff(content(t, want), content(t, got)); diff != "" {
			t.Fatal(diff)
		}
	})
}

// Bleve's builder is the reference. Everything that is read from a segment, or from a merge of it, must be the same.
func TestSegmentIsTheOneThatBleveBuilds(t *testing.T) {
	path := filepath.Join(t.TempDir(), "merged.zap")
	rapid.Check(t, func(t *rapid.T) {
		docs := documents(t, rapid.SliceOfN(value, 2, 12).Draw(t, "values"))
		ours, theirs := both(t, docs)
		if diff := gocmp.Diff(content(t, theirs), content(t, ours)); diff != "" {
			t.Fatal(diff)
		}
		half := len(docs) / 2
		ours1, theirs1 := both(t, docs[:half])
		ours2, theirs2 := both(t, docs[half:])
		dropped := rapid.SliceOfN(rapid.Uint32Range(0, uint32(half-1)), 0, 2).Draw(t, "dropped")
		want, got := merged(t, new(zap.ZapPlugin), path, theirs1, theirs2, dropped), merged(t, invert.Plugin{}, path, ours1, ours2, dropped)
		if diff := gocmp.Diff(want, got); diff != "" {
			t.Fatal("merged:", diff)
		}
	})
}

// Lists and values are cut at 1,024 documents, and bitmaps have another form from 4,096 on.
func TestLargeSegmentIsTheOneThatBleveBuilds(t *testing.T) {
	var values []map[string]any
	for i := range 5000 {
		v := map[string]any{"text": fmt.Sprintf("all %d", i%1500), "said": "all of them"}
		if i < 1000 || i > 3500 { // a chunk of 1,024 documents has none
			v["tag"] = fmt.Sprint(i % 3)
		}
		values = append(values, v)
	}
	ours, theirs := both(t, documents(t, values))
	if want, got := content(t, theirs), content(t, ours); want != got {
		t.Error(gocmp.Diff(strings.Split(want, "\n"), strings.Split(got, "\n")))
	}
}

// BenchmarkSegment compares the cost of a batch of 1,000 JSON log lines with Bleve's builder.
func BenchmarkSegment(b *testing.B) {
	var values []map[string]any
	for i := range 1000 {
		values = append(values, map[string]any{
			"tag": fmt.Sprintf("u-%08d", i*31337%100000000), "n": i * 7919 % 90000, "ok": i%2 == 0,
			"text": fmt.Sprintf("request %08x took longer than expected while talking to upstream payment-gateway", i*2654435761&0xffffffff),
		})
	}
	docs := documents(b, values)
	b.Run("invert", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if _, err := invert.Segment(docs); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("bleve", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if _, _, err := new(zap.ZapPlugin).New(docs); err != nil {
				b.Fatal(err)
			}
		}
	})
}
