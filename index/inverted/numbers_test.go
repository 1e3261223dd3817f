package inverted_test

import (
	"testing"

	"github.com/RoaringBitmap/roaring/v2"
	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/inverted"
	"github.com/chronik-stream/chronik/index/schema"
)

func TestNumbersAreTheColumn(t *testing.T) {
	for _, factor := range []int{1, 1 << 40} {
		var values []map[string]any
		for i := range 3000 {
			v := map[string]any{}
			if i%7 != 0 {
				v["n"] = (i%50 - 20) * factor
			}
			values = append(values, v)
		}
		s, _ := snapshot(t, []pair{written(t, 0, values)}, []*roaring.Bitmap{nil})
		n, err := inverted.NewBudget(1<<20).Numbers(s, "n", s.Docs(), schema.LongOf)
		if err != nil || n == nil {
			t.Fatal(n, err)
		}
		for i := range values {
			got, ok := n.At(uint64(i))
			if want, some := values[i]["n"]; ok != some || ok && got != int64(want.(int)) {
				t.Fatalf("document %d has %d, %v, not %v", i, got, ok, want)
			}
		}
		rapid.Check(t, func(t *rapid.T) {
			first := rapid.Uint64Range(0, 2999).Draw(t, "first")
			low := int64(rapid.IntRange(-30, 30).Draw(t, "low") * factor)
			high := low + int64(rapid.IntRange(1, 30).Draw(t, "width")*factor)
			want := uint64(0)
			for doc := first; doc < 3000; doc++ {
				if v, ok := n.At(doc); !ok || v < low || v >= high {
					break
				}
				want++
			}
			if got := n.Between(first, low, high); got != want {
				t.Fatalf("%d documents from %d on are in [%d, %d), not %d", want, first, low, high, got)
			}
			next, docs := first, uint64(0)
			for doc := uint64(3000); doc > 0; doc-- {
				if v, ok := n.At(doc - 1); ok && v >= low && v <= high {
					docs++
					if doc > first {
						next = doc - 1
					}
				}
			}
			got, ok := n.Next(first, low, high)
			v, there := n.At(next)
			if want := there && v >= low && v <= high; ok != want || ok && got != next || n.AtMost(low, high) < docs {
				t.Fatalf("after %d comes %d, %v in [%d, %d], not %d, %v; at most %d of %d", first, got, ok, low, high, next, want, n.AtMost(low, high), docs)
			}
		})
	}
}
