package indextest

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/index/segment/writer"
)

// T is a test of Go or of rapid.
type T interface {
	Helper()
	Fatal(args ...any)
}

func must(t T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Segment returns the segment of the documents that fill adds, at least one.
func Segment(t T, fill func(*writer.Batch)) *segment.Memory {
	t.Helper()
	batch := writer.NewBatch()
	defer batch.Release()
	fill(batch)
	s, err := batch.Segment()
	must(t, err)
	return s
}

// Merge merges segments without the documents in drops, which may be nil.
func Merge(t T, segments []*segment.Segment, drops []*roaring.Bitmap) *segment.Segment {
	t.Helper()
	var out bytes.Buffer
	_, _, err := writer.Merge(segments, drops, &out, nil)
	must(t, err)
	s, err := segment.Open(out.Bytes())
	must(t, err)
	return s
}

// Snapshot returns segments as one index, without the documents in deleted, which may be nil.
func Snapshot(t T, segments []*segment.Segment, deleted []*roaring.Bitmap) *segment.Snapshot {
	t.Helper()
	s := segment.NewSnapshot()
	if deleted == nil {
		deleted = make([]*roaring.Bitmap, len(segments))
	}
	for i, one := range segments {
		docs, err := one.BitsOf(deleted[i])
		must(t, err)
		must(t, s.Add(one, docs))
	}
	return s
}

// Posting is how Content shows that a document has a term. freq and length are 0 unless the field is a text.
func Posting(id int64, field, term string, freq, length uint32, places []segment.Place) string {
	return fmt.Sprintf("%d has %s=%q x%d/%d %v", id, field, term, freq, length, places)
}

// Value is how Content shows a document's value in a column.
func Value(id int64, field string, term []byte) string {
	return fmt.Sprintf("%d holds %s=%q", id, field, term)
}

// Content returns all that can be read from the Snapshot of segments, as sorted lines.
func Content(t T, segments []*segment.Segment, deleted []*roaring.Bitmap) (lines []string) {
	t.Helper()
	s, fields := Snapshot(t, segments, deleted), map[string]segment.Flags{}
	for _, one := range segments {
		for _, f := range one.Fields() {
			if segment.TextOf(f.Name) == f.Name && !segment.IsTemplates(f.Name) { // the text field has the words of the others
				fields[f.Name] |= f.Flags
			}
		}
	}
	live := make([]uint64, s.Docs()/64+1)
	s.MarkLive(live)
	for field, flags := range fields {
		counts := map[string]uint64{}
		must(t, s.EachTerm(field, nil, nil, func(term []byte, docs uint64) error {
			counts[string(term)] += docs
			return nil
		}))
		for term, count := range counts {
			found := postings(t, s, field, term, flags)
			if s.Whole() && flags&segment.HasValues != 0 && count != uint64(len(found)) {
				t.Fatal(field, term, "has", len(found), "documents, and", count, "in the dictionary")
			}
			lines = append(lines, found...)
		}
		column := s.Column(field)
		for doc := range s.Docs() {
			terms, err := column.Terms(doc)
			must(t, err)
			for _, term := range terms {
				if term == nil {
					t.Fatal("document", doc, "has no value, where there is an empty one")
				}
				if live[doc/64]>>(doc%64)&1 != 0 {
					lines = append(lines, Value(s.ID(doc), field, term))
				}
			}
		}
	}
	slices.Sort(lines)
	return lines
}

func postings(t T, s *segment.Snapshot, field, term string, flags segment.Flags) (lines []string) {
	t.Helper()
	p, err := s.Postings(field, []byte(term))
	must(t, err)
	found := make([]uint64, s.Docs()/64+1)
	for n, err := p.Next(); n > 0 || err != nil; n, err = p.Next() {
		must(t, err)
		for i := range n {
			places, err := p.AppendPlaces(nil, i)
			must(t, err)
			found[p.Docs[i]/64] |= 1 << (p.Docs[i] % 64)
			freq := uint32(0)
			if flags&segment.HasLengths != 0 {
				freq = p.Freq(i)
			}
			lines = append(lines, Posting(s.ID(uint64(p.Docs[i])), field, term, freq, p.Length(i), places))
		}
	}
	count, err := s.Count(field, []byte(term))
	must(t, err)
	if uint64(len(lines)) != count || p.Count < count || p.Exact && p.Count != count {
		t.Fatal(field, term, "has", len(lines), "documents, but its Count is", count, "and that of its Postings", p.Count)
	}
	marks := make([]uint64, s.Docs()/64+1)
	m := s.NewMarker(marks)
	_, err = m.Add(field, []byte(term))
	must(t, err)
	_, err = m.Finish()
	must(t, err)
	if !slices.Equal(marks, found) {
		t.Fatal("a Marker finds other documents for", field, term)
	}
	return lines
}

// Diff returns the first line in which two results of Content differ, or "".
func Diff(want, got []string) string {
	at := 0
	for at < min(len(want), len(got)) && want[at] == got[at] {
		at++
	}
	if at == max(len(want), len(got)) {
		return ""
	}
	next := func(lines []string) string { return strings.Join(lines[at:min(at+3, len(lines))], "; ") }
	return fmt.Sprintf("line %d is\n%s\nwant\n%s", at, next(got), next(want))
}
