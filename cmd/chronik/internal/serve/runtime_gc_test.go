package serve

import "testing"

func TestGarbageIsBoundedForALargeHeap(t *testing.T) {
	for liveMiB, want := range map[uint64]int{0: 400, 40: 400, 160: 100, 320: 50, 4096: 50} {
		if got := gcPercent(liveMiB << 20); got != want {
			t.Errorf("GOGC for %d MiB is %d, want %d", liveMiB, got, want)
		}
	}
}
