// Testlog finds the tests that CI never runs. `go test` reports "ok" for a package whose tests were all skipped.
//
//	testlog run go test ARGS...          runs the tests, prints what `go test` would, and ends with the names of what failed
//	testlog record DIR go test ARGS...   does the same, and keeps the results in DIR
//	testlog report DIR LIST              prints the slowest tests and the skipped ones, and fails if LIST disagrees
//
// A test counts as skipped if one run skipped it and no run passed it. So a test may skip with -short or under the race detector,
// as long as another stage runs it.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
)

func main() {
	var err error
	switch args := os.Args[1:]; {
	case len(args) > 2 && args[0] == "run":
		err = runTests(os.Stdout, io.Discard, args[1:])
	case len(args) > 3 && args[0] == "record":
		err = record(os.Stdout, args[1], args[2:])
	case len(args) == 3 && args[0] == "report":
		err = report(os.Stdout, args[1], args[2])
	default:
		err = errors.New("usage: testlog run go test ARGS..., testlog record DIR go test ARGS..., or testlog report DIR LIST")
	}
	if _, failed := errors.AsType[*exec.ExitError](err); err != nil && !failed {
		fmt.Fprintln(os.Stderr, "testlog:", err)
	}
	if err != nil {
		os.Exit(1)
	}
}
