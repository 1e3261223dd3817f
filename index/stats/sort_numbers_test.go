package stats

import (
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestSortNumbers(t *testing.T) {
	number := rapid.OneOf(rapid.Float64(), rapid.Float64Range(100, 101), rapid.Just(math.Inf(-1)), rapid.Just(7.0))
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.SampledFrom([]int{0, 63, 64, 300, radixNumbers, radixNumbers + 1}).Draw(t, "n")
		got := rapid.SliceOfN(number, n, n).Draw(t, "numbers")
		want := slices.Sorted(slices.Values(got))
		sortNumbers(got)
		if !slices.Equal(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	})
}
