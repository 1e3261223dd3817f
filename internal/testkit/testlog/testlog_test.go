package main

import (
	"os"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

const sample = `package sample

import "testing"

func TestPasses(t *testing.T) { t.Log("quiet") }
func TestLong(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
}
func TestNeverRuns(t *testing.T) { t.Run("inner", func(t *testing.T) { t.Skip("needs a server") }) }
func TestFails(t *testing.T)     { t.Error("wrong answer") }
func TestHangs(t *testing.T)     { t.Log("last words"); select {} }
`

// TestWithGoTest uses the real `go test`, whose output the tool depends on.
func TestWithGoTest(t *testing.T) {
	t.Chdir(t.TempDir())
	write := func(name, text string) { testutil.Must(t, os.WriteFile(name, []byte(text), 0o600)) }
	write("go.mod", "module sample\ngo 1.27\n")
	write("sample_test.go", sample)
	results := t.TempDir()
	expect := func(what string, err error, out *strings.Builder, fails bool, want string) {
		t.Helper()
		if (err != nil) != fails || !strings.Contains(out.String(), want) || strings.Contains(out.String(), "quiet") {
			t.Errorf("%s: got %v and\n%s\nwant failure %v and %q", what, err, out, fails, want)
		}
	}
	run := func(flags string, fails bool, want string) {
		t.Helper()
		var out strings.Builder
		expect(flags, record(&out, results, strings.Fields("go test -vet=off "+flags)), &out, fails, want)
	}
	check := func(list string, fails bool, want string) {
		t.Helper()
		var out strings.Builder
		write("list", list)
		expect(list, report(&out, results, "list"), &out, fails, want)
	}
	const allowed = "# a comment\nsample.TestNeverRuns/.* No server\n"

	check("", true, "")
	run("-short -skip Fails|Hangs", false, "ok  \tsample")
	check(allowed, true, "sample.TestLong is not on the list")
	run("-run Long", false, "ok  \tsample")
	check(allowed, false, "No server\n    sample.TestNeverRuns/inner")
	check("", true, "needs a server")
	check(allowed+"sample.TestLong Too long\n", true, "no skipped test matches")
	check("sample.TestNeverRuns/.*\n", true, "")

	run("-run Passes|Fails", true, "wrong answer")
	run("-run Passes|Fails", true, "Failed: sample\n    TestFails\n")
	run("-run Hangs -timeout 1s", true, "last words")
	run("-run Hangs -timeout 1s", true, "Failed: sample\n    TestHangs\n")
	write("broken.go", "package sample\nvar x = y\n")
	run("", true, "undefined: y")
}
