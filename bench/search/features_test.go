package main

import (
	"bytes"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/integration/fleet"
)

// A new command, route, query or aggregation needs a row in `make bench-features`, or a reason why it has none.
func TestEveryFeatureHasARow(t *testing.T) {
	bin, err := fleet.Build(t.Context(), filepath.Join("..", ".."), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	manual, err := exec.CommandContext(t.Context(), bin, "man").Output()
	commands := regexp.MustCompile(`(?m)^\.SS \\&(chronik .*)$`).FindAllStringSubmatch(strings.ReplaceAll(string(manual), `\-`, "-"), -1)
	if err != nil || len(commands) == 0 {
		t.Fatalf("the manual lists no commands: %v", err)
	}
	wanted := slices.DeleteFunc(allRoutes(), hasNoRow)
	excused := regexp.MustCompile(`,\s+`).Split(commandsWithoutData+", "+commandsElsewhere, -1)
	for _, command := range commands {
		if !slices.ContainsFunc(excused, func(name string) bool { return strings.HasPrefix(command[1]+" ", "chronik "+name+" ") }) {
			wanted = append(wanted, command[1])
		}
	}
	for _, kind := range dsl.QueryTypes() {
		wanted = append(wanted, "query "+kind)
	}
	for _, kind := range dsl.AggregationTypes() {
		wanted = append(wanted, "aggregation "+kind)
	}
	rows := allFeatures()
	for _, name := range wanted {
		if !slices.ContainsFunc(rows, func(f feature) bool { return slices.Contains(f.covers, name) }) {
			t.Errorf("%s has no row; add an example to bench/search/features_*.go", name)
		}
	}
	for _, row := range rows {
		if row.reference != openSearch && !slices.ContainsFunc(rows, func(f feature) bool { return f.name == row.reference }) {
			t.Errorf("the reference of %s, %s, is no row", row.name, row.reference)
		}
	}
}

// Each row works, on few lines and without OpenSearch.
func TestFeatures(t *testing.T) {
	bin, err := fleet.Build(t.Context(), filepath.Join("..", ".."), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	args := []string{
		"--bin", bin, "--dir", t.TempDir(), "--only", "features", "--rounds", "1",
		"--features-lines", "3000", "--features-one-size", "--features-opensearch=false",
	}
	var table, progress bytes.Buffer
	if err := run(t.Context(), args, &table, &progress); err != nil {
		t.Fatal(err)
	}
	for _, f := range allFeatures() {
		if !strings.Contains(table.String(), "| "+f.name+" | ") {
			t.Errorf("%s is not in the table", f.name)
		}
	}
}
