package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	module  = "github.com/chronik-stream/chronik/"
	slowest = 20
)

// allowance is a line of the list: a regular expression for PACKAGE.TEST, and why CI may skip those tests.
type allowance struct {
	tests  *regexp.Regexp
	reason string
}

func (e event) name() string { return strings.TrimPrefix(e.Package, module) + "." + e.Test }

func report(out io.Writer, dir, listFile string) error {
	list, err := readList(listFile)
	if err != nil {
		return err
	}
	results, err := readResults(dir)
	if err != nil {
		return err
	}
	tests := slices.DeleteFunc(slices.Clone(results), func(e event) bool { return strings.Contains(e.Test, "/") })
	slices.SortStableFunc(tests, func(a, b event) int { return cmp.Compare(b.Elapsed, a.Elapsed) })
	fmt.Fprintln(out, "Slowest tests:")
	for _, e := range tests[:min(slowest, len(tests))] {
		fmt.Fprintf(out, "%6.0f s  %s\n", e.Elapsed, e.name())
	}
	if wrong := checkSkips(out, neverRun(results), list); wrong > 0 {
		return fmt.Errorf("%d skips disagree with %s: run those tests in CI, or correct the list", wrong, listFile)
	}
	return nil
}

// neverRun returns the tests that were only skipped, with their reasons.
func neverRun(results []event) map[string]string {
	skipped := map[string]string{}
	for _, e := range results {
		if e.Action == "skip" {
			skipped[e.name()] = e.Output
		}
	}
	for _, e := range results {
		if e.Action == "pass" {
			delete(skipped, e.name())
		}
	}
	return skipped
}

// checkSkips prints the skipped tests by reason. It counts those without an allowance, and allowances that no test needs.
func checkSkips(out io.Writer, skipped map[string]string, list []allowance) (wrong int) {
	names := slices.Sorted(maps.Keys(skipped))
	fmt.Fprintln(out, "Skipped tests:")
	for _, a := range list {
		fmt.Fprintf(out, "  %s\n", a.reason)
		before := len(names)
		names = slices.DeleteFunc(names, func(name string) bool {
			matches := a.tests.MatchString(name)
			if matches {
				fmt.Fprintf(out, "    %s\n", name)
			}
			return matches
		})
		if len(names) == before {
			fmt.Fprintf(out, "    FAIL: no skipped test matches %s\n", a.tests)
			wrong++
		}
	}
	for _, name := range names {
		fmt.Fprintf(out, "  FAIL: %s is not on the list: %s\n", name, skipped[name])
	}
	return wrong + len(names)
}

func readList(file string) (list []allowance, _ error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(text)) {
		pattern, reason, _ := strings.Cut(strings.TrimSpace(line), " ")
		if pattern == "" || pattern == "#" {
			continue
		}
		tests, err := regexp.Compile("^(" + pattern + ")$")
		if err != nil || reason == "" {
			return nil, fmt.Errorf("%s: want a regular expression and a reason: %s", file, line)
		}
		list = append(list, allowance{tests, strings.TrimSpace(reason)})
	}
	return list, nil
}

func readResults(dir string) (results []event, _ error) {
	files, _ := filepath.Glob(filepath.Join(dir, "*.json")) // the pattern is valid
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		for line := range bytes.Lines(text) {
			var e event
			if err := json.Unmarshal(line, &e); err != nil {
				return nil, fmt.Errorf("%s: %w", file, err)
			}
			results = append(results, e)
		}
	}
	if len(results) == 0 {
		return nil, fmt.Errorf("%s has no results", dir)
	}
	return results, nil
}
