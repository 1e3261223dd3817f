package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/bench/bar"
)

// workloadClasses are the searches of the part logs. Each takes about a third of a second in all.
var workloadClasses = []queryClass{
	{"a trace id", 150, func(rng *rand.Rand) string { return newest("trace_id:" + traceID(rng.IntN(1000))) }},
	{"a word without a field, by score", 150, func(rng *rand.Rand) string {
		return queryString(pick(rng, strings.Fields("timeout gateway orders cache slow session error")))
	}},
	{"a word in message", 100, func(*rand.Rand) string { return newest("message:completed") }},
	{"a phrase", 60, func(*rand.Rand) string { return newest(`message:"connection reset by peer"`) }},
	{"`*declined*`", 3, func(*rand.Rand) string { return newest("*declined*") }},
	{"`*beef*`", 2, func(*rand.Rand) string { return newest("*beef*") }},
	{"`message:*declined*`", 4, func(*rand.Rand) string { return newest("message:*declined*") }},
	{"`message.keyword:*reset by*`", 3, func(*rand.Rand) string { return newest(`message.keyword:*reset\ by*`) }},
	{"counts by service over time", 40, func(*rand.Rand) string {
		return `"size":0,"aggs":{"a":{` + overTime + `,"aggs":{"s":{"terms":{"field":"service.keyword"}}}}}`
	}},
	{"the top paths", 30, func(*rand.Rand) string { return `"size":0,"aggs":{"a":{"terms":{"field":"path.keyword"}}}` }},
	{"the top messages", 1, func(*rand.Rand) string { return `"size":0,"aggs":{"a":{"terms":{"field":"message.keyword","size":3}}}` }},
	{"counting a phrase with a number", 2, func(*rand.Rand) string {
		return `"size":0,` + queryString(`"threshold is 250 ms"`)
	}},
	{"distinct span ids", 4, func(*rand.Rand) string {
		return `"size":0,"aggs":{"a":{"cardinality":{"field":"span_id.keyword"}}}`
	}},
}

func queryString(q string) string { return fmt.Sprintf(`"query":{"query_string":{"query":%q}}`, q) }

func newest(q string) string { return `"size":100,"sort":[{"@timestamp":"desc"}],` + queryString(q) }

// leastCost keeps a ratio finite if the searches of a very small workload take less than a tick of the CPU clock.
const leastCost = 0.01

// workloadRun is what one node used for the workload, and what it found.
type workloadRun struct {
	costs   []workloadCost
	results []string // by class
}

type workloadCost struct {
	name, unit string
	value      float64
}

// measureWorkload loads log lines into a new node and searches them, several times. With --beside, it alternates between
// the two binaries, which must return the same results, and reports the median of the pairs' ratios.
func measureWorkload(ctx context.Context, b *bench) error {
	binaries := []string{b.Bin}
	if b.Beside != "" {
		binaries = append(binaries, b.Beside)
	}
	lines, runs := tracedLines(b.Workload), make([][]workloadRun, len(binaries))
	for round := range b.Rounds {
		for i := range binaries {
			which := (round + i) % len(binaries) // so that neither always runs first
			run, err := b.runWorkload(ctx, binaries[which], lines)
			if err != nil {
				return fmt.Errorf("%s: %w", binaries[which], err)
			}
			runs[which] = append(runs[which], run)
			for class, want := range runs[0][0].results {
				if got := run.results[class]; got != want {
					return fmt.Errorf("%s has another result for %s:\n%.2000s\n%.2000s", binaries[which], workloadClasses[class].name, got, want)
				}
			}
		}
	}
	for i, c := range runs[0][0].costs {
		ours := func(round int) float64 { return runs[0][round].costs[i].value }
		if b.Beside == "" {
			b.report.add(c.name, b.median(ours), c.unit, 0, nil)
			continue
		}
		theirs := func(round int) float64 { return runs[1][round].costs[i].value }
		name := fmt.Sprintf("%s, to the other binary (%s and %s %s)", c.name, bar.Number(b.median(ours)), bar.Number(b.median(theirs)), c.unit)
		b.report.add(name, b.median(func(round int) float64 { return ours(round) / max(theirs(round), leastCost) }), "", 0, nil)
	}
	return nil
}

// median returns the median of the rounds.
func (b *bench) median(of func(round int) float64) float64 {
	values := make([]float64, b.Rounds)
	for round := range values {
		values[round] = of(round)
	}
	slices.Sort(values)
	return values[len(values)/2]
}

func (b *bench) runWorkload(ctx context.Context, binary string, lines [][]byte) (run workloadRun, err error) {
	other := *b
	other.Bin = binary
	l, s, err := other.newLogLab(ctx, 1)
	if err != nil {
		return run, err
	}
	defer func() { err = errors.Join(err, l.close()) }()
	ingest, err := s.cpuOf(func() error {
		for some := range slices.Chunk(lines, bulkLines/2) {
			var body []byte
			for _, line := range some {
				body = append(append(append(body, createAction...), line...), '\n')
			}
			if err := s.bulk(ctx, logsIndex, body); err != nil {
				return err
			}
		}
		return errors.Join(s.settle(ctx, len(lines)), s.awaitIdle(ctx))
	})
	if err != nil {
		return run, err
	}
	size, err := treeBytes(filepath.Join(s.dataDir, "index"))
	if err != nil {
		return run, err
	}
	run.costs = []workloadCost{
		{fmt.Sprintf("CPU to ingest and index %d log lines", len(lines)), "s", ingest.Seconds()},
		{"index for each line", "bytes", float64(size) / float64(len(lines))},
	}
	for _, class := range workloadClasses {
		result, err := s.result(ctx, class)
		if err != nil {
			return run, err
		}
		cpu, err := s.searchCPU(ctx, class, 0)
		if err != nil {
			return run, err
		}
		run.results = append(run.results, result)
		run.costs = append(run.costs, workloadCost{"CPU for " + class.name, "ms", milliseconds(cpu)})
	}
	return run, nil
}

// result returns the total, the sorted hits and the aggregations of one search of a class. Scores depend on the layout of the index.
func (s *logServer) result(ctx context.Context, c queryClass) (string, error) {
	text, err := s.searchLogs(ctx, `{"track_total_hits":true,`+c.body(rand.New(rand.NewPCG(4, 4)))+`}`)
	if err != nil {
		return "", err
	}
	var found struct {
		Hits struct {
			Total struct{ Value int }
			Hits  []struct {
				ID   string `json:"_id"`
				Sort []any
			}
		}
		Aggregations any
	}
	err = json.Unmarshal(text, &found)
	if len(found.Hits.Hits) > 0 && found.Hits.Hits[0].Sort == nil {
		found.Hits.Hits = nil
	}
	return errorBound.ReplaceAllString(fmt.Sprint(found), ""), err
}
