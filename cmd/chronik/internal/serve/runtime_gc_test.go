package serve

import "testing"

func TestGarbageIsBoundedForALargeHeap(t *testing.T) {
	for liveMiB, want := range map[uint64]int{0: 400, 8: 400, 32: 150, 320: 60, 4096: 50} {
		if got := gcPercent(liveMiB << 20); got != want {
			t.Errorf("GOGC for %d MiB is %d, want %d", liveMiB, got, want)
		}
	}
}
