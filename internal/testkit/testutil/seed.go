package testutil

import (
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// Seed returns CHRONIK_SEED, or a random number if that is not set. `make test` sets it, so that CI is repeatable and a
// failure is caused by the change. The seed is logged. A test with goroutines or processes also depends on their
// scheduling.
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
