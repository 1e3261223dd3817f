package sim

import (
	"os"
	"strconv"
	"testing"
)

// TestSeeds runs a tenth of CHRONIK_SIM_SEEDS, because it uses real logs and is slower than partition/sim.
func TestSeeds(t *testing.T) {
	seeds := 50
	if text := os.Getenv("CHRONIK_SIM_SEEDS"); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil {
			t.Fatal(err)
		}
		seeds = max(seeds, n/10)
	}
	var s Stats
	for seed := range uint64(seeds) {
		if err := Play(seed, &s); err != nil {
			t.Fatalf("seed %d: %v\nto repeat it: CHRONIK_SIM_SEEDS=%d go test ./partition/txn/sim -run TestSeeds", seed, err, 10*(seed+1))
		}
	}
	t.Logf("%d seeds: %+v", seeds, s)
	if min(s.Commits/10, s.Aborts, s.TimedOut, s.Fenced, s.Elections, s.Moves, s.Restarts, s.Truncations, s.Reads/100) < seeds {
		t.Error("the runs go through too little")
	}
}

func TestASeedPlaysTheSame(t *testing.T) {
	for seed := range uint64(5) {
		var first, second Stats
		if Play(seed, &first) != nil || Play(seed, &second) != nil || first != second {
			t.Errorf("seed %d: %+v, then %+v", seed, first, second)
		}
	}
}
