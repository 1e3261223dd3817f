package segment_test

import (
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/index/exec/brute"
	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/index/segment/writer"
	"github.com/chronik-stream/chronik/internal/testkit/indextest"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// The law of this file: every operation of a Snapshot gives what a loop over its documents gives, in any order of operations.

func TestPostingsAgreeWithDocuments(t *testing.T) {
	eachIndex(t, func(t *testing.T, x *plainIndex) {
		for _, field := range slices.Concat(columnNames, slices.Repeat(textNames, 8)) {
			for range 3 {
				term := x.term(field)
				want, freqs := x.matching(field, func(s string) bool { return s == term })
				if count, err := x.Count(field, []byte(term)); err != nil || count != uint64(len(want)) {
					t.Fatalf("%s:%s is in %d documents, want %d: %v", field, term, count, len(want), err)
				}
				p, err := x.Postings(field, []byte(term))
				testutil.Must(t, err)
				x.walk(t, p, want, freqs)
			}
		}
	})
}

func TestRangesAgreeWithDocuments(t *testing.T) {
	eachIndex(t, func(t *testing.T, x *plainIndex) {
		for _, field := range slices.Repeat(columnNames, 4) {
			lo, end := x.term(field), x.term(field)
			want, _ := x.matching(field, func(s string) bool { return lo <= s && s < end })
			p, _, err := x.Between(field, []byte(lo), []byte(end))
			testutil.Must(t, err)
			x.walk(t, p, want, nil)
		}
	})
}

// walk reads p to its end, with random operations between the blocks. freqs is nil if they do not matter.
func (x *plainIndex) walk(t *testing.T, p *segment.Postings, want []uint32, freqs map[uint32]uint32) {
	t.Helper()
	if p.Exact && p.Count != uint64(len(want)) || p.Count == 0 && len(want) > 0 {
		t.Fatalf("%s: the count is %d, exact: %t, want %d", p.Field, p.Count, p.Exact, len(want))
	}
	for skips, at := x.IntN(3), uint32(0); ; {
		switch op := x.IntN(4); {
		case op < skips:
			at += uint32(brute.Length(x.Rand, len(x.docs)/4))
			testutil.Must(t, p.Skip(uint64(at)))
			skipped, _ := slices.BinarySearch(want, at)
			want = want[skipped:]
		case op == 3 && skips > 0 && freqs != nil:
			want = x.skipWhile(t, p, want, freqs)
		}
		n, err := p.Next()
		for err == nil && n > 0 && p.Docs[n-1] < at {
			n, err = p.Next()
		}
		first, _ := slices.BinarySearch(p.Docs[:n], at)
		got := p.Docs[first:n]
		if want := want[:min(len(want), max(len(got), 1))]; err != nil || !slices.Equal(got, want) {
			t.Fatalf("%s from %d on has %v, want %v: %v", p.Field, at, got, want, err)
		}
		if n == 0 {
			if kept, _ := p.Keep(x.some(at)); kept > 0 {
				t.Fatalf("%s keeps %d documents after its last one", p.Field, kept)
			}
			return
		}
		x.checkBlock(t, p, first, n, freqs)
		x.checkKeep(t, p, want)
		at, want = p.Docs[n-1]+1, want[len(got):]
	}
}

func (x *plainIndex) length(field string, doc uint32) uint32 {
	if !slices.Contains(textNames, field) {
		return 0
	}
	return uint32(len(x.docs[doc].terms[field]))
}

func (x *plainIndex) checkBlock(t *testing.T, p *segment.Postings, first, n int, freqs map[uint32]uint32) {
	t.Helper()
	var counts segment.Counts
	p.ReadCounts(n, &counts)
	for i := first; i < n && freqs != nil; i++ {
		freq, length, bound := freqs[p.Docs[i]], x.length(p.Field, p.Docs[i]), p.Bound()
		got := [...]uint32{p.Freq(i), counts.Freqs[i], p.Length(i), counts.Lengths[i]}
		if got != [...]uint32{freq, freq, length, length} || freq > bound.Freq || max(length, 1) < bound.Length || freq > 1 && !p.Repeats {
			t.Fatalf("%s of document %d: %v within %+v, want frequency %d and length %d", p.Field, p.Docs[i], got, bound, freq, length)
		}
	}
}

// checkKeep asks about documents from the first of want on, which is in the current block.
func (x *plainIndex) checkKeep(t *testing.T, p *segment.Postings, want []uint32) {
	t.Helper()
	asked := x.some(want[0])
	got := slices.Clone(asked)
	kept, decided := p.Keep(got)
	matching := slices.DeleteFunc(asked[:decided], func(doc uint32) bool {
		_, found := slices.BinarySearch(want, doc)
		return !found
	})
	if !slices.Equal(got[:kept], matching) {
		t.Fatalf("%s keeps %v, want %v", p.Field, got[:kept], matching)
	}
}

// skipWhile skips documents with a low frequency or a long text, and returns the rest of want.
func (x *plainIndex) skipWhile(t *testing.T, p *segment.Postings, want []uint32, freqs map[uint32]uint32) []uint32 {
	t.Helper()
	most, shortest := x.Uint32N(3), x.Uint32N(6)
	unwanted := func(b segment.Bound) bool { return b.Freq <= most && b.Length >= shortest }
	skipped, err := p.SkipWhile(unwanted)
	if err != nil || skipped > uint64(len(want)) {
		t.Fatalf("%s skips %d of %d documents: %v", p.Field, skipped, len(want), err)
	}
	for _, doc := range want[:skipped] {
		if !unwanted(segment.Bound{Freq: freqs[doc], Length: max(1, x.length(p.Field, doc))}) {
			t.Fatalf("%s skips document %d", p.Field, doc)
		}
	}
	return want[skipped:]
}

func TestMarksAgreeWithDocuments(t *testing.T) {
	eachIndex(t, func(t *testing.T, x *plainIndex) {
		check := func(field string, wanted func(string) bool, add func(*segment.Marker)) {
			marks := make(segment.Bits, x.Docs()/64+1)
			m := x.NewMarker(marks)
			add(m)
			_, err := m.Finish()
			want, _ := x.matching(field, wanted)
			if err != nil || marks.Count() != uint64(len(want)) || slices.ContainsFunc(want, func(doc uint32) bool { return !marks.Has(doc) }) {
				t.Fatalf("%s: %d documents are marked, want %d, or others: %v", field, marks.Count(), len(want), err)
			}
		}
		for _, field := range slices.Repeat(slices.Concat(columnNames, textNames), 3) {
			terms := []string{x.term(field), x.term(field), x.term(field)}
			check(field, func(s string) bool { return slices.Contains(terms, s) }, func(m *segment.Marker) {
				for _, term := range terms {
					_, err := m.Add(field, []byte(term))
					testutil.Must(t, err)
				}
			})
			lo, part, separators := terms[0][:x.IntN(len(terms[0]))], terms[1][x.IntN(len(terms[1])):], " /"[:x.IntN(3)]
			part = part[:1+x.IntN(len(part))]
			wanted := func(s string) bool {
				return s >= lo && strings.Contains(s, part) && !strings.ContainsAny(s, separators)
			}
			check(field, wanted, func(m *segment.Marker) {
				testutil.Must(t, m.AddAll(field, segment.Selection{
					Lo: []byte(lo), Text: segment.Contained{Bytes: []byte(part)}, Separators: separators,
					Accept: func(term []byte) (bool, error) { return wanted(string(term)), nil },
				}))
			})
		}
	})
}

func TestColumnsAgreeWithDocuments(t *testing.T) {
	eachIndex(t, func(t *testing.T, x *plainIndex) {
		for _, field := range columnNames {
			c := x.Column(field)
			for range 10 {
				docs := x.some(x.Uint32N(uint32(len(x.docs))))
				if len(docs) == 0 {
					continue
				}
				ordinals := make([]uint32, len(docs))
				c.OrdinalsOf(docs, ordinals)
				least, greatest, known := c.OrdinalBounds(docs)
				if known && (slices.Min(ordinals) < least || slices.Max(ordinals) > greatest) {
					t.Fatalf("%s: %v are not within %d and %d", field, ordinals, least, greatest)
				}
				for i, doc := range docs {
					checkValues(t, c, doc, ordinals[i], x.docs[doc].terms[field])
				}
			}
		}
	})
}

func checkValues(t *testing.T, c *segment.Column, doc, inBulk uint32, want []string) {
	t.Helper()
	terms, err := c.Terms(uint64(doc))
	if err != nil || !slices.EqualFunc(terms, want, func(a []byte, b string) bool { return string(a) == b }) {
		t.Fatalf("document %d has %q, want %q: %v", doc, terms, want, err)
	}
	ordinal, single := c.Ordinal(uint64(doc))
	if !single {
		ordinal = segment.NoOrdinal
	}
	if uint64(inBulk) != ordinal || single != (len(want) < 2) || (ordinal == 0) != (len(want) == 0) {
		t.Fatalf("document %d with %q has the ordinals %d and %d", doc, want, ordinal, inBulk)
	}
	if len(want) != 1 {
		return
	}
	got := ""
	testutil.Must(t, c.Walk(ordinal, doc%2 == 0, func(at uint64, term []byte) {
		if at == ordinal {
			got = string(term)
		}
	}))
	from, end, err := c.Between(ordinal, []byte(got), []byte(got+"\x00"))
	if err != nil || got != want[0] || from != ordinal || end != ordinal+1 {
		t.Fatalf("ordinal %d is %q, which is [%d, %d), want %q: %v", ordinal, got, from, end, want[0], err)
	}
}

func TestDictionariesAgreeWithDocuments(t *testing.T) {
	eachIndex(t, func(t *testing.T, x *plainIndex) {
		for _, field := range slices.Repeat(columnNames, 2) {
			lo, end := x.term(field), x.term(field)
			got, want, visits := map[string]uint64{}, map[string]uint64{}, uint64(0)
			for _, d := range x.docs {
				for _, term := range d.terms[field] {
					if lo <= term && term < end {
						want[term]++
					}
				}
			}
			testutil.Must(t, x.EachTerm(field, []byte(lo), []byte(end), func(term []byte, docs uint64) error {
				got[string(term)] += docs
				visits++
				return nil
			}))
			if count, err := x.CountTerms(field, []byte(lo), []byte(end)); err != nil || count != visits || !maps.Equal(got, want) {
				t.Fatalf("%s in [%s, %s): %d terms in %d of %d visits, want %d: %v", field, lo, end, len(got), visits, count, len(want), err)
			}
		}
	})
}

func TestIDsAgreeWithDocuments(t *testing.T) {
	eachIndex(t, func(t *testing.T, x *plainIndex) {
		live, least := make(segment.Bits, x.Docs()/64+1), int64(math.MaxInt64)
		x.MarkLive(live)
		for doc, d := range slices.Backward(x.docs) {
			least = min(least, d.id)
			if x.ID(uint64(doc)) != d.id || x.LeastID(uint64(doc)) != least || live.Has(uint32(doc)) == d.deleted {
				t.Fatalf("document %d has the id %d, the least from there on is %d, live: %t", doc, x.ID(uint64(doc)), x.LeastID(uint64(doc)), !d.deleted)
			}
		}
		if live.Count() != x.Live() {
			t.Fatalf("%d of %d live documents are marked", live.Count(), x.Live())
		}
		near := func() int64 { return x.docs[x.IntN(len(x.docs))].id + x.Int64N(3) - 1 }
		for range 20 {
			from, end := near(), near()
			var got, want []uint64
			var ids []int64
			var at []uint32
			for doc, d := range x.docs {
				if from <= d.id && d.id < end {
					want = append(want, uint64(doc))
				}
				if from <= d.id && d.id < end && !d.deleted {
					ids = append(ids, d.id)
				}
				if d.id == from && !d.deleted {
					at = append(at, uint32(doc))
				}
			}
			for _, span := range x.Spans(from, end) {
				for doc := span.From; doc < span.End; doc++ {
					got = append(got, doc)
				}
			}
			if !slices.Equal(got, want) || !slices.Equal(x.IDs(from, end), ids) {
				t.Fatalf("[%d, %d) has %d documents and %d ids, want %d and %d", from, end, len(got), len(x.IDs(from, end)), len(want), len(ids))
			}
			p, err := x.Postings(segment.IDField, []byte(segment.ID(from)))
			testutil.Must(t, err)
			x.walk(t, p, at, nil)
		}
	})
}

func TestEncodingOfASegmentNeedsAllItsBytes(t *testing.T) {
	x := &plainIndex{Rand: rand.New(rand.NewPCG(testutil.Seed(t), 0))}
	s := indextest.Segment(t, func(b *writer.Batch) { addDocs(b, x.generate(20)) }).Segment
	_, whole, err := indextest.Snapshot(t, []*segment.Segment{s}, nil).Outline(500)
	testutil.Must(t, err)
	for at := range whole {
		for _, data := range [][]byte{whole[:at], slices.Concat(whole[:at], whole[at+1:])} {
			if opened, err := segment.Open(data); err == nil && opened.Intact() {
				t.Fatalf("a segment is accepted without byte %d of %d", at, len(whole))
			}
		}
	}
}
