package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/integration/corpus"
	"github.com/chronik-stream/chronik/integration/fleet"
)

// TestSmoke runs the parts against the real broker, with very short windows and small corpora. It omits the part
// produce, which repeats the work of fresh on two clusters and takes as long as all others.
func TestSmoke(t *testing.T) {
	bin, err := fleet.Build(t.Context(), filepath.Join("..", ".."), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	jsonFile := filepath.Join(t.TempDir(), "report.json")
	args := []string{"--bin", bin, "--dir", t.TempDir(), "--json", jsonFile, "--window", "1s", "--docs", "12000", "--rate", "200", "--large", "12000",
		"--workload", "10000", "--rounds", "1", "--beside", bin, "--peers-lines", "10000", "--peers-steady", "1s", "--peers-kind", "kubernetes",
		"--only", "fresh,sealing,cost,latency,relevance,storm,logs,peers"}
	if testing.Short() {
		args[len(args)-1] = "fresh"
	}
	var table, progress bytes.Buffer
	if err := run(t.Context(), args, &table, &progress); err != nil {
		t.Fatalf("%v\n%s\n%s", err, progress.String(), table.String())
	}
	text, err := os.ReadFile(jsonFile)
	if err != nil {
		t.Fatal(err)
	}
	var r report
	if err := json.Unmarshal(text, &r); err != nil {
		t.Fatal(err)
	}
	if len(r.Figures) == 0 || r.Corpus == "" || r.Machine.Cores == 0 {
		t.Errorf("the report is not whole: %s", text)
	}
	for _, f := range r.Figures {
		if !strings.Contains(table.String(), "| "+f.Name+" | ") {
			t.Errorf("%s is not in the table:\n%s", f.Name, table.String())
		}
	}
}

// The second run finds the lines of the first.
func TestStore(t *testing.T) {
	bin, err := fleet.Build(t.Context(), filepath.Join("..", ".."), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	args := []string{"--bin", bin, "--beside", bin, "--dir", t.TempDir(), "--store", t.TempDir(), "--store-lines", "4000",
		"--store-topics", "2", "--store-late", "1", "--rounds", "1", "--store-match"}
	for i, match := range []string{"a pod's name, all time", "logs panel, a day"} {
		var table, progress bytes.Buffer
		if err := run(t.Context(), append(args, match), &table, &progress); err != nil {
			t.Fatalf("%v\n%s", err, progress.String())
		}
		loaded := strings.Contains(table.String(), "CPU to ingest")
		if loaded != (i == 0) || !strings.Contains(table.String(), match+": CPU to the other binary") {
			t.Errorf("run %d:\n%s", i, table.String())
		}
	}
}

func TestFlags(t *testing.T) {
	for _, c := range []struct{ args, want string }{
		{"--only fresh,speed", "speed"}, {"--rate 1", "--rate"}, {"--window 1ms", "--window"}, {"extra", "extra"},
		{"--rounds 0", "--rounds"}, {"--only store", "--store"}, {"--store-late 101", "--store-late"},
	} {
		if _, err := parse(strings.Fields(c.args), io.Discard); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want a word on %s", c.args, err, c.want)
		}
	}
	if _, err := parse([]string{"--help"}, io.Discard); !errors.Is(err, flag.ErrHelp) {
		t.Errorf("--help: %v", err)
	}
}

func TestJudge(t *testing.T) {
	tags := [][]string{{"a", "b", "c"}, {"a", "b", "c"}, {"a", "b"}, {"c", "d"}, {"e"}}
	var packages []corpus.Package
	for _, list := range tags {
		packages = append(packages, corpus.Package{Tags: list})
	}
	j := newJudge(packages)
	second := 1 / math.Log2(3)
	ideal := 1 + 2.0/3*second + 0.25/2 // shared: all, two of three, one of four
	for _, c := range []struct {
		hits []int
		want float64
	}{
		{[]int{0, 1, 2, 3, 4}, 1}, // 0 itself is not counted
		{[]int{1, 2, 3}, 1},
		{[]int{4}, 0},
		{nil, 0},
		{[]int{2, 1}, (2.0/3 + second) / ideal},
	} {
		if got := j.ndcg(0, c.hits); math.Abs(got-c.want) > 1e-9 {
			t.Errorf("hits %v are worth %v, want %v", c.hits, got, c.want)
		}
	}
}
