package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// event is a line of `go test -json`. Those that end a test are kept, and a skip has its reason in Output.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
}

func record(out io.Writer, dir string, command []string) error {
	results, err := os.CreateTemp(dir, "*.json")
	if err != nil {
		return err
	}
	defer results.Close()
	return runTests(out, results, command)
}

func runTests(out, results io.Writer, command []string) error {
	cmd := exec.Command(command[0], slices.Insert(command[1:], 1, "-json")...)
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	return errors.Join(follow(out, results, events), cmd.Wait())
}

// follow prints the last line of a package that passes. Of one that fails it prints the output of each test that failed or did not
// end, and then the package's own. It ends with the names of those tests and packages.
func follow(out, results io.Writer, events io.Reader) (failure error) {
	printed := map[string]map[string][]string{} // by package and test
	var failed strings.Builder
	for lines := bufio.NewReader(events); ; {
		line, err := lines.ReadBytes('\n')
		if err != nil && len(line) == 0 {
			fmt.Fprint(out, failed.String())
			return failure
		}
		var e event
		if json.Unmarshal(line, &e) != nil {
			e = event{Action: "build-output", Output: string(line)}
		}
		if printed[e.Package] == nil {
			printed[e.Package] = map[string][]string{}
		}
		tests := printed[e.Package]
		switch own := tests[e.Test]; {
		case e.Action == "build-output":
			fmt.Fprint(out, e.Output)
		case e.Action == "output" && !strings.HasPrefix(e.Output, "=== "):
			tests[e.Test] = append(own, e.Output)
		case e.Action == "fail" && e.Test == "":
			fmt.Fprintln(&failed, "Failed:", e.Package)
			for _, test := range slices.Sorted(maps.Keys(tests)) {
				if test != "" {
					fmt.Fprintln(&failed, "   ", test)
					fmt.Fprint(out, strings.Join(tests[test], ""))
				}
			}
			fmt.Fprint(out, strings.Join(own, ""))
		case e.Action == "pass" && e.Test == "" && len(own) > 0:
			fmt.Fprint(out, own[len(own)-1])
		case (e.Action == "pass" || e.Action == "skip") && e.Test != "":
			if e.Action == "skip" && len(own) > 1 { // the last line is "--- SKIP"
				e.Output = strings.TrimSpace(own[len(own)-2])
			}
			failure = errors.Join(failure, json.NewEncoder(results).Encode(e))
			delete(tests, e.Test)
		}
	}
}
