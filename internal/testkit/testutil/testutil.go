// Package testutil holds the helpers that the tests of many packages need. No product code imports it.
package testutil

import "time"

// T is the part of testing.TB and rapid.TB that the helpers use.
type T interface {
	Helper()
	Fatalf(format string, args ...any)
}

// Must fails the test if err is not nil.
func Must(t T, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%v", err)
	}
}

// Eventually polls cond until it holds. If it does not within the time, the test fails with the message.
func Eventually(t T, within time.Duration, message string, cond func() bool) {
	t.Helper()
	for end := time.Now().Add(within); !cond(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("after %v: %s", within, message)
		}
	}
}
