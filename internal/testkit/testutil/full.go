package testutil

import (
	"os"
	"testing"
)

// Full reports whether CHRONIK_FULL is set, which turns on the tests and sizes that are too slow for CI. The make targets that
// `make test-release` runs set it, after they have installed what their tests need.
func Full() bool { return os.Getenv("CHRONIK_FULL") != "" }

// SkipUnlessFull skips a test that the named make target runs. CI fails unless .ci/skips lists the test.
func SkipUnlessFull(t testing.TB, target string) {
	t.Helper()
	if !Full() {
		t.Skipf("run `make %s`", target)
	}
}
