//go:build mutant

package plan

import (
	"strings"
	"testing"
)

// TestMutants checks that the simulation catches each seeded bug through the rule that the bug breaks.
func TestMutants(t *testing.T) {
	defer func() { activeBug = "" }()
	for bug, want := range map[bug]string{
		readyMeansInSync:      "is not in sync",
		brokenPodsWait:        "no convergence",
		rollIgnoresOthers:     "is not ready",
		ordinalIsBrokerID:     "is drained, and should stay",
		deleteByOrdinal:       "the volume of node",
		resizeRestartsAtOnce:  "restarted without a need",
		caStepsUnobserved:     "rejects one with",
		alwaysFinalize:        "blocks the namespace",
		nodePortNotAdvertised: "advertises host:9094",
	} {
		activeBug = bug
		caught := false
		for seed := uint64(0); seed < seeds && !caught; seed++ {
			if err := play(seed, nil); err != nil && strings.Contains(err.Error(), want) {
				t.Logf("%s: seed %d: %v", bug, seed, err)
				caught = true
			}
		}
		if !caught {
			t.Errorf("%s is not caught with %q", bug, want)
		}
	}
}
