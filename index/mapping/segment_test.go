package mapping

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"
	index "github.com/blevesearch/bleve_index_api"
	segmentapi "github.com/blevesearch/scorch_segment_api/v2"
	zap "github.com/blevesearch/zapx/v17"
	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/index/segment/writer"
	"github.com/chronik-stream/chronik/internal/testkit/indextest"
)

func must(t rapid.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// written indexes records as a chunk does, and adds their fields to counts.
func written(t rapid.TB, b *Builder, records []Record, counts map[string]FieldCount) *segment.Segment {
	return indextest.Segment(t, func(batch *writer.Batch) {
		for i := range records {
			_, err := b.AddTo(batch, &records[i], nil)
			must(t, err)
		}
		CountBatch(batch, counts)
	}).Segment
}

// bleveContent is indextest.Content for the segment that Bleve builds of the documents of records. It adds their fields to
// counts, and leaves out the records that are deleted.
func bleveContent(t rapid.TB, b *Builder, records []Record, deleted *roaring.Bitmap, counts map[string]FieldCount) (lines []string) {
	var docs []index.Document
	options := map[string]index.FieldIndexingOptions{}
	for i := range records {
		doc, _ := b.Build(&records[i])
		doc.VisitFields(func(f index.Field) {
			f.Analyze()
			options[f.Name()] = f.Options()
			if sum := counts[f.Name()]; !f.Options().SkipFreqNorm() {
				counts[f.Name()] = FieldCount{sum.Docs + 1, sum.Terms + int64(f.AnalyzedLength())}
			}
		})
		doc.AddIDField()
		doc.Fields[len(doc.Fields)-1].Analyze()
		docs = append(docs, doc)
	}
	s, _, err := new(zap.ZapPlugin).New(docs)
	must(t, err)
	for field, o := range options {
		dict, err := s.Dictionary(field)
		must(t, err)
		terms := dict.AutomatonIterator(nil, nil, nil)
		for term, err := terms.Next(); term != nil || err != nil; term, err = terms.Next() {
			must(t, err)
			list, err := dict.PostingsList([]byte(term.Term), deleted, nil)
			must(t, err)
			postings := list.Iterator(true, true, true, nil)
			for p, err := postings.Next(); p != nil || err != nil; p, err = postings.Next() {
				must(t, err)
				lines = append(lines, blevePosting(records[p.Number()].Offset, field, term.Term, o, p))
			}
		}
	}
	for doc, r := range records {
		value := func(field string, term []byte) { lines = append(lines, indextest.Value(r.Offset, field, term)) }
		if !deleted.Contains(uint32(doc)) {
			_, err := s.(segmentapi.DocValueVisitable).VisitDocValues(uint64(doc), slices.Collect(maps.Keys(options)), value, nil)
			must(t, err)
		}
	}
	return lines
}

func blevePosting(id int64, field, term string, o index.FieldIndexingOptions, p segmentapi.Posting) string {
	if o.IncludeDocValues() || o.SkipFreqNorm() {
		return indextest.Posting(id, field, term, 0, 0, nil)
	}
	var places []segment.Place
	for _, at := range p.Locations() {
		place := segment.Place{Position: at.Pos(), Start: at.Start(), End: at.End()}
		if values := at.ArrayPositions(); len(values) > 0 {
			place.Value = values[0]
		}
		places = append(places, place)
	}
	return indextest.Posting(id, field, term, uint32(p.Frequency()), uint32(math.Round(1/(p.Norm()*p.Norm()))), places)
}

// checkAgainstBleve compares all that can be read from two segments of records, and from their merge, with Bleve's own
// segments. deleted has documents of the first, but not all of them.
func checkAgainstBleve(t rapid.TB, m *Mapping, first, second []Record, deleted *roaring.Bitmap) {
	ours, theirs := m.NewBuilder(), m.NewBuilder()
	counted, counts := map[string]FieldCount{}, map[string]FieldCount{}
	segments := []*segment.Segment{written(t, ours, first, counted), written(t, ours, second, counted)}
	want := append(bleveContent(t, theirs, first, deleted, counts), bleveContent(t, theirs, second, roaring.New(), counts)...)
	slices.Sort(want)
	drops := []*roaring.Bitmap{deleted, nil}
	if diff := indextest.Diff(want, indextest.Content(t, segments, drops)); diff != "" {
		t.Fatal(diff)
	}
	if diff := indextest.Diff(want, indextest.Content(t, []*segment.Segment{indextest.Merge(t, segments, drops)}, nil)); diff != "" {
		t.Fatal("merged:", diff)
	}
	if !maps.Equal(counted, counts) {
		t.Fatalf("counted %v, want %v", counted, counts)
	}
}

const everyKind = "_value:text,n:long,tag:keyword,ok:boolean,text:text,en:text(analyzer=en),said:text(positions=true),*"

func TestSegmentIsTheOneThatBleveBuilds(t *testing.T) {
	m := newMapping(t, map[string]string{KeyFields: everyKind, KeyHeaders: "true", KeyMaxFields: "3"})
	pieces := []string{"a", "B", "7", "_", ".", ",", "'", ":", ";", " ", "-", "é", "日", strings.Repeat("x", 130), "2026-01-31", "a b a"}
	text := rapid.Custom(func(t *rapid.T) string {
		return `"` + strings.Join(rapid.SliceOfN(rapid.SampledFrom(pieces), 0, 8).Draw(t, "text"), "") + `"`
	})
	scalar := rapid.OneOf(rapid.SampledFrom([]string{"1", "-300", "1.50", "true", "[4,4,5]", `["x","x"]`}), text)
	value := rapid.OneOf(scalar, rapid.Map(rapid.SliceOfN(scalar, 0, 3), func(all []string) string { return "[" + strings.Join(all, ",") + "]" }))
	key := rapid.SampledFrom([]string{"n", "tag", "ok", "text", "en", "said", "said", "a", "b", "c", "d", "@timestamp", `broken"`})
	rapid.Check(t, func(t *rapid.T) {
		var records []Record
		for offset := range int64(rapid.IntRange(2, 12).Draw(t, "records")) {
			var members []string
			for range rapid.IntRange(0, 5).Draw(t, "members") {
				members = append(members, `"`+key.Draw(t, "key")+`":`+value.Draw(t, "value"))
			}
			r := Record{Offset: 2 * offset, Timestamp: offset - 1, Key: []byte("k"), Value: []byte("{" + strings.Join(members, ",") + "}")}
			if offset == 1 {
				r.Headers = []Header{{Name: []byte("h"), Value: []byte("v")}}
			}
			records = append(records, r)
		}
		half := len(records) / 2
		deleted := roaring.BitmapOf(rapid.SliceOfN(rapid.Uint32Range(0, uint32(half-1)), 0, 2).Draw(t, "deleted")...)
		checkAgainstBleve(t, m, records[:half], records[half:], deleted)
	})
}

// The lists have several blocks, with frequencies of many sizes, and some are bitmaps.
func TestLargeSegmentIsTheOneThatBleveBuilds(t *testing.T) {
	var records []Record
	for i := range 6000 {
		value := fmt.Sprintf(`{"text":"all %s%d","said":"all of them %s"`,
			strings.Repeat("odd ", i%2), i%1500, strings.Repeat("again ", i%3+i%100/99*200))
		if i < 1000 || i > 3500 {
			value += fmt.Sprintf(`,"tag":"%d","n":%d`, i%3, i%700)
		}
		records = append(records, Record{Offset: int64(i), Timestamp: int64(i), Value: []byte(value + "}")})
	}
	m := newMapping(t, map[string]string{KeyFields: "tag:keyword,n:long,text:text,said:text(positions=true)"})
	checkAgainstBleve(t, m, records[:5500], records[5500:], roaring.BitmapOf(5, 199, 4000))
}
