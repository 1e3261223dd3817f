package writer

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/index/segment"
)

// Terms that share starts and ends, hex ids and zero bytes come back sorted and unchanged, also after a merge.
func TestLongTermsSurviveSortingAndSplicing(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var want []string
	var segments []*segment.Segment
	for range 3 {
		batch, ref := NewBatch(), Ref{}
		for i := range 1000 {
			term := []string{
				fmt.Sprintf("GET /orders/%d completed with status 200", rng.IntN(5000)),
				fmt.Sprintf("s%x%x", rng.Uint64(), rng.Uint64()),
				strings.Repeat("\x00", rng.IntN(90)),
				strings.Repeat("a", rng.IntN(90)) + "b" + strings.Repeat("a", rng.IntN(40)),
			}[i%4]
			batch.Begin(int64(len(want)))
			batch.Column(&ref, "f", segment.HasValues).AddString(term)
			want = append(want, term)
		}
		doc, err := batch.Document()
		batch.Release()
		if err != nil {
			t.Fatal(err)
		}
		segments = append(segments, doc.(*carrier).segment.Segment)
	}
	var file bytes.Buffer
	if _, _, err := Merge(segments, nil, &file, nil); err != nil {
		t.Fatal(err)
	}
	merged, err := segment.Open(file.Bytes())
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	terms := merged.Field("f").All()
	ok, err := terms.Next()
	for ; ok; ok, err = terms.Next() {
		got = append(got, string(terms.Term))
	}
	if sorted := slices.Compact(slices.Sorted(slices.Values(want))); err != nil || !slices.Equal(got, sorted) {
		t.Fatalf("%d terms, want %d in order; error %v", len(got), len(sorted), err)
	}
	for doc, term := range want {
		if places := merged.Field("f").Values(uint32(doc), nil); len(places) != 1 || got[places[0]-1] != term {
			t.Fatalf("document %d has ordinals %v, want that of %q", doc, places, term)
		}
	}
}
