//go:build mutant

package share

import (
	"testing"

	"github.com/chronik-stream/chronik/internal/base/mutant"
)

// TestMutants plays the model with each seeded bug until it finds a difference.
func TestMutants(t *testing.T) {
	defer mutant.Select("")
	for _, bug := range mutant.OfShares {
		mutant.Select(bug)
		var caught error
		seed := uint64(0)
		for ; caught == nil && seed < 100; seed++ {
			caught = play(t, seed, map[string]int{})
		}
		t.Logf("%s, %d seeds: %.150v", bug, seed, caught)
		if caught == nil {
			t.Errorf("%s is caught by no invariant", bug)
		}
	}
}
