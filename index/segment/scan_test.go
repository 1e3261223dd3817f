package segment_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/index/segment/writer"
	"github.com/chronik-stream/chronik/internal/testkit/indextest"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// A scan finds the documents of a value, a range and a set, in columns of every width, with and without a key, in several zones.
func TestScanFindsWhatComparingFinds(t *testing.T) {
	const docs = 2*segment.ZoneDocs + 700
	chance := rand.New(rand.NewPCG(1, 2))
	columns := map[string][][]int{}
	for doc := range docs {
		pod := chance.IntN(300)
		for name, values := range map[string][]int{
			"pod": {pod}, "node": {pod % 7}, "constant": {1}, "time": {doc/3 + chance.IntN(9)}, "id": {chance.IntN(1 << 20)},
			"bit": {chance.IntN(2)}, "five bits": {chance.IntN(30)}, "rare": []int{doc % 5}[:doc%997/996],
			"tags": []int{chance.IntN(9), 9 + chance.IntN(200)}[:doc%3],
		} {
			columns[name] = append(columns[name], values)
		}
	}
	term := func(v int) []byte { return fmt.Appendf(nil, "%07d", v) }
	whole := indextest.Segment(t, func(batch *writer.Batch) {
		for doc := range docs {
			batch.Begin(int64(doc))
			for name, values := range columns {
				for _, v := range values[doc] {
					batch.Column(new(writer.Ref), name, segment.HasValues).Add(term(v))
				}
			}
		}
	})
	deleted := roaring.BitmapOf(0, 996, segment.ZoneDocs)
	s := indextest.Snapshot(t, []*segment.Segment{whole.Segment}, []*roaring.Bitmap{deleted})
	for name, values := range columns {
		for round := range 30 {
			low := append(values[chance.IntN(docs)], 1)[0]
			end, from := low+1+round%3*chance.IntN(200), uint32(round%2*chance.IntN(docs))
			var want, wantOdd, got, gotOdd []uint32
			marks := make([]uint64, docs/64+1)
			m := s.NewMarker(marks)
			odd := func(term []byte) (bool, error) { return term[len(term)-1]%2 == 1, nil }
			testutil.Must(t, m.AddAll(name, segment.Selection{Lo: term(low), End: term(end), Accept: odd}))
			_, err := m.Finish()
			testutil.Must(t, err)
			for doc := range uint32(docs) {
				has := func(step int) bool {
					return !deleted.Contains(doc) && slices.ContainsFunc(values[doc], func(v int) bool { return low <= v && v < end && (v+1)%step == 0 })
				}
				if has(1) && doc >= from {
					want = append(want, doc)
				}
				if has(2) {
					wantOdd = append(wantOdd, doc)
				}
				if marks[doc/64]>>(doc%64)&1 != 0 {
					gotOdd = append(gotOdd, doc)
				}
			}
			p, _, err := s.Between(name, term(low), term(end))
			testutil.Must(t, err)
			testutil.Must(t, p.Skip(uint64(from)))
			for n, err := p.Next(); n > 0 || err != nil; n, err = p.Next() {
				testutil.Must(t, err)
				if len(got) == 0 {
					checkKeep(t, p, want, deleted, docs)
				}
				got = append(got, p.Docs[:n]...)
			}
			if !slices.Equal(got, want) || !slices.Equal(gotOdd, wantOdd) {
				t.Fatalf("%s in [%d, %d) from %d: %d and %d documents, want %d and %d", name, low, end, from, len(got), len(gotOdd), len(want), len(wantOdd))
			}
		}
	}
}

// checkKeep asks p, which stands on its first block, about every third document from there on.
func checkKeep(t *testing.T, p *segment.Postings, want []uint32, deleted *roaring.Bitmap, end uint32) {
	t.Helper()
	var asked, matching []uint32
	for doc := p.Docs[0]; doc < end; doc += 3 {
		if _, matches := slices.BinarySearch(want, doc); matches {
			matching = append(matching, doc)
		}
		if !deleted.Contains(doc) {
			asked = append(asked, doc)
		}
	}
	switch kept, decided := p.Keep(asked); {
	case decided == 0 && p.Field == "tags":
	case decided != len(asked) || !slices.Equal(asked[:kept], matching):
		t.Fatalf("%s: kept %d and decided %d of %d documents, want %d kept", p.Field, kept, decided, len(asked), len(matching))
	}
}
