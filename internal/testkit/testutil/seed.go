package testutil

import (
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// Seed is CHRONIK_SEED, or any number where it is not set. `make test` sets it, so that CI plays the same every time: what turns red
// there was the change. The seed is logged; where goroutines or processes take part, it repeats a run only as far as their scheduler does.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed := rand.Uint64()
	if text := os.Getenv("CHRONIK_SEED"); text != "" {
		var err error
		seed, err = strconv.ParseUint(text, 10, 64)
		if err != nil {
			t.Fatalf("CHRONIK_SEED: %v", err)
		}
	}
	t.Logf("CHRONIK_SEED=%d", seed)
	return seed
}
