//go:build mutant

package sim

import (
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/internal/base/mutant"
)

// TestMutants runs the simulator with each seeded bug until an invariant fails (I49).
func TestMutants(t *testing.T) {
	defer mutant.Select("")
	for _, bug := range mutant.OfTransactions {
		mutant.Select(bug)
		var caught error
		seed := uint64(0)
		for ; caught == nil && seed < 400; seed++ {
			caught = Play(seed, &Stats{})
		}
		t.Logf("%s, %d seeds: %v", bug, seed, caught)
		if caught == nil || !strings.HasPrefix(caught.Error(), "I") {
			t.Errorf("%s is caught by no invariant", bug)
		}
	}
}
