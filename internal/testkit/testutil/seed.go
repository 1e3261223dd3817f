package testutil

import (
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"
)

// Seed returns CHRONIK_SEED, or a random number if that is not set. `make test` sets it, so that CI is repeatable and a
// failure is caused by the change. A failure ends with the command that repeats the test. A test with goroutines or
// processes also depends on their scheduling.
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
	t.Logf("CHRONIK_SEED=%d", seed) // at once, because a test that panics or times out runs no cleanup
	directory, _ := os.Getwd()      // go test starts in the package; an empty name only spoils the hint
	t.Cleanup(func() {
		if t.Failed() {
			test, _, _ := strings.Cut(t.Name(), "/")
			t.Logf("to repeat it, with the same other variables: CHRONIK_SEED=%d go test -C %q -count=1 -run '^%s$'", seed, directory, test)
		}
	})
	return seed
}
