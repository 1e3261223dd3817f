package exec

import (
	"cmp"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestPartitionAt(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		items := rapid.SliceOfN(rapid.IntRange(0, 100), 1, 60).Draw(t, "items")
		n, want := rapid.IntRange(0, len(items)-1).Draw(t, "n"), slices.Sorted(slices.Values(items))
		partitionAt(items, n, cmp.Compare)
		slices.Sort(items[:n])
		slices.Sort(items[n+1:])
		if !slices.Equal(items, want) {
			t.Fatalf("at %d: %v, want %v", n, items, want)
		}
	})
}
