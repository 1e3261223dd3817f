package main

import (
	"context"
	"errors"
	"io"
	"log"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
)

func sliceOf(commit string, hours, stalls float64, unexplained int) slice {
	s := slice{commit: commit, clusters: 1, hours: hours, stalls: stalls, unexplained: unexplained}
	for kind := range s.costs {
		s.costs[kind] = slices.Repeat([]float64{2}, 8) // 29 a week: 58 s
	}
	return s
}

func TestWhatSlicesAllow(t *testing.T) {
	together := sliceOf("a", 12, 0, 0)
	together.clusters = 4
	for want, ledger := range map[string][]slice{
		"took 5.0 hours by the clock": {sliceOf("a", 2, 0, 0), together},
		"ran for 8.0 cluster hours":   {sliceOf("a", 5, 0, 0), sliceOf("b", 100, 0, 0), sliceOf("a", 3, 0, 0)},
		"would cost about 58 s":       {sliceOf("a", 11, 0, 0)},
		"ran for 1.0 cluster hours":   {sliceOf("a", 100, 0, 0), sliceOf("a", 5, 0, 1), sliceOf("a", 1, 0, 0)},
		"it has no hours":             {sliceOf("a", 100, 0, 1)},
		"the machine would add 600 s": {sliceOf("a", 168, 600, 0)},
		`"kill" 0 times`:              {{commit: "a", clusters: 1, hours: 100}},
	} {
		path := filepath.Join(t.TempDir(), "soak.tsv")
		if err := writeLedger(path, ledger); err != nil {
			t.Fatal(err)
		}
		read, err := readLedger(path)
		if got := weekOf(read, "a").String(); err != nil || !reflect.DeepEqual(read, ledger) || !strings.Contains(got, want) {
			t.Errorf("%v is read as %v (%v) and says %q, want %q", ledger, read, err, got, want)
		}
	}
}

func TestClustersShareASlice(t *testing.T) {
	var kept slice
	sum := tally{commit: "a", keep: func(s slice) error { kept = s; return nil }, parts: make([]slice, 2)}
	if err := errors.Join(sum.update(0, sliceOf("", 1, 1, 0)), sum.update(1, sliceOf("", 2, 2, 0)), sum.update(0, sliceOf("", 3, 4, 0))); err != nil {
		t.Fatal(err)
	}
	if kept.clusters != 2 || kept.hours != 5 || kept.stalls != 6 || len(kept.costs[0]) != 16 {
		t.Errorf("the sum is %v", kept)
	}
	if err := sum.update(0, sliceOf("", 3, 4, 1)); err != nil || weekOf([]slice{kept}, "a").hours != 0 {
		t.Errorf("after one cluster has failed, hours still count: %v (%v)", kept, err)
	}
}

func TestHoursBeginAfterTheFaultsOfAllClusters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &lab{log: log.New(t.Output(), "", 0), watch: watch{last: map[string]time.Time{}}}
		succeeded, awaitOthers := l.watch.add("commit"), barrier(2)
		go func() { // another cluster starves this one until its own faults end
			time.Sleep(3 * time.Second)
			_ = awaitOthers(t.Context())
			succeeded()
		}()
		var s slice
		s.costs[len(faults)-1] = []float64{4, 5}
		err := l.endFaults(t.Context(), awaitOthers, &s)
		if got := s.costs[len(faults)-1]; err != nil || got[0] != 4 || got[1] != 8 || s.hours != 0 {
			t.Errorf("%+v: %v", s, err)
		}
	})
}

func TestThePageSaysWhatTheLedgerDoes(t *testing.T) {
	var said strings.Builder
	if err := run(t.Context(), []string{"--minutes", "0", "--ledger", "../../docs/internals/soak.tsv"}, &said, io.Discard); err != nil {
		t.Fatal(err)
	}
	if page, err := os.ReadFile("../../docs/internals/soak.md"); err != nil || !strings.Contains(string(page), said.String()) {
		t.Errorf("docs/internals/soak.md (%v) has to say:\n%s", err, &said)
	}
}

func TestThePageFollowsTheLedger(t *testing.T) {
	dir := t.TempDir()
	path, page, ledger := filepath.Join(dir, "soak.tsv"), filepath.Join(dir, pageName), []slice{sliceOf("a", 100, 0, 0), sliceOf("b", 3, 0, 0)}
	if err := publish(path, ledger); err != nil {
		t.Fatalf("without a page: %v", err)
	}
	quoting := func(text string) string { return "# Title\n```text\n" + text + "\n```\nMore.\n```text\nother\n```\n" }
	for before, want := range map[string]string{quoting("two\nlines"): quoting(weekOf(ledger, "b").String()), "no block": "no block"} {
		if err := os.WriteFile(page, []byte(before), 0o600); err != nil {
			t.Fatal(err)
		}
		err := publish(path, ledger)
		if got, _ := os.ReadFile(page); string(got) != want || (err != nil) != (before == want) {
			t.Errorf("%q has become %q (%v), want %q", before, got, err, want)
		}
	}
}

func TestThePageUsesTheRoundedFigures(t *testing.T) {
	dir := t.TempDir()
	page := filepath.Join(dir, pageName)
	if err := os.WriteFile(page, []byte("```text\n```\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	err := publish(filepath.Join(dir, "soak.tsv"), []slice{sliceOf("a", 2.8999999, 0, 0)}) // a sum of minutes
	if got, _ := os.ReadFile(page); err != nil || !strings.Contains(string(got), "2.9 cluster hours") {
		t.Errorf("the page says %q (%v), want 2.9 cluster hours", got, err)
	}
}

func TestStallsExplainTheirOwnTimeOnly(t *testing.T) {
	of := func(probe string, from, to int64) gap { return gap{probe, time.Unix(from, 0), time.Unix(to, 0)} }
	gaps := []gap{of("commit", 10, 15), of("search", 10, 12), of("search", 12, 14), of(machine, 0, 13)}
	if cost(gaps) != 5 || explained(gaps) || !explained(gaps[1:]) {
		t.Errorf("%v s; explained: %v, and without the first %v", cost(gaps), explained(gaps), explained(gaps[1:]))
	}
}

// TestLab checks that the probes notice the death of all nodes, that the next slice reuses the data, that the nodes
// export the metrics for aging, and that a slice is saved before it ends.
func TestLab(t *testing.T) {
	dir := t.TempDir()
	binary, err := fleet.Build(t.Context(), "../..", dir)
	if err != nil {
		t.Fatal(err)
	}
	inLab := func(do func(*lab)) {
		l, err := openLab(t.Context(), binary, dir, log.New(t.Output(), "", 0))
		if err != nil {
			t.Fatal(err)
		}
		defer l.close()
		do(l)
	}
	inLab(func(l *lab) {
		const all = len(faults) - 1
		var s slice
		if err := l.strike(t.Context(), all, nil, &s); err != nil || s.costs[all][0] < restartAfter.Seconds() {
			t.Fatalf("%v: %v", s, err)
		}
	})
	inLab(func(l *lab) {
		r, err := read(t.Context(), l.fleet)
		for _, w := range wheels {
			if _, ok := r.of[0][w.metric]; !ok {
				t.Errorf("no %s: %v", w.metric, err)
			}
		}
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		var s, kept slice
		err = l.soak(ctx, shortest, &s, barrier(1), func() error { kept = s; interrupt(); return nil })
		if !errors.Is(err, context.Canceled) || len(kept.costs[0]) != 1 || kept.unexplained != 0 {
			t.Errorf("a slice that ends after its first fault keeps %v: %v", kept, err)
		}
	})
}

func TestAgeing(t *testing.T) {
	judge := func(turns, leak float64) error {
		var readings []reading
		for minute := range 10 {
			hours, node := float64(minute)/60, map[string]float64{}
			for _, w := range wheels {
				node[w.metric] = turns * hours * w.weekly / nodes
			}
			for _, s := range stocks {
				node[s.metric] = (0.5 + leak*hours) * s.most
			}
			readings = append(readings, reading{time.Unix(60*int64(minute), 0), [nodes]map[string]float64{node, node, node}})
		}
		return judgeAgeing(readings, log.New(io.Discard, "", 0))
	}
	if good, slow, leaky := judge(1.1, 0.1), judge(0.9, 0), judge(1.1, 0.5); good != nil || slow == nil || leaky == nil {
		t.Errorf("good: %v; slow wheels: %v; a leak: %v", good, slow, leaky)
	}
}
