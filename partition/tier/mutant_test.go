//go:build mutant

package tier

import (
	"testing"

	"github.com/chronik-stream/chronik/internal/base/mutant"
)

// TestMutants runs the simulator with each seeded bug until an invariant fails.
func TestMutants(t *testing.T) {
	defer mutant.Select("")
	for _, bug := range mutant.OfTiers {
		mutant.Select(bug)
		var caught error
		seed := uint64(0)
		for ; caught == nil && seed < 1000; seed++ {
			_, caught = play(t, seed)
		}
		t.Logf("%s, %d seeds: %.150v", bug, seed, caught)
		if caught == nil {
			t.Errorf("%s is caught by no invariant", bug)
		}
	}
}
