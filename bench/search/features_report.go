package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/chronik-stream/chronik/bench/bar"
)

// featureCost is one run of a row, in milliseconds. It is zero if it was not measured.
type featureCost struct {
	CPU  float64 `json:"cpu_ms"` // of the server, and of the command if there is one
	Time float64 `json:"time_ms"`

	err error
}

func (c featureCost) String() string {
	switch {
	case c.err != nil:
		return "failed"
	case c.CPU == 0:
		return ""
	}
	return bar.Number(c.CPU)
}

// featureResult is a row of the table. Except for Small, the costs are those of the larger size.
type featureResult struct {
	Name       string      `json:"name"`
	Small      featureCost `json:"small"`
	Ours       featureCost `json:"ours"`
	Cluster    featureCost `json:"cluster"`
	Beside     featureCost `json:"beside"`
	OpenSearch featureCost `json:"opensearch"`

	Reference    string  `json:"reference"`
	ReferenceCPU float64 `json:"reference_cpu_ms"`
	Excess       float64 `json:"excess"` // its cost or its growth as a multiple of the target, whichever is worse; 0 if it is negligible
}

const (
	// negligible is the cost in milliseconds below which a row meets any target.
	negligible = 2
	// Ten times the data may cost this many times as much, which leaves room for caches and noise.
	linearGrowth, flatGrowth = 15, 3
)

func judgeFeatures(features []feature, results []featureResult) []featureResult {
	cost := map[string]float64{}
	for i, f := range features {
		cost[f.name] = results[i].Ours.CPU
	}
	for i, f := range features {
		r := &results[i]
		r.Name, r.Reference, r.ReferenceCPU = f.name, f.reference, cost[f.reference]
		if f.reference == openSearch {
			r.ReferenceCPU = r.OpenSearch.CPU
		}
		if f.reference == openSearch && r.OpenSearch.err != nil && f.most == otherTarget {
			r.Reference, r.ReferenceCPU = listing, cost[listing]
		}
		if r.Ours.CPU < negligible {
			continue
		}
		if r.ReferenceCPU > 0 {
			r.Excess = r.Ours.CPU / r.ReferenceCPU / f.most
		}
		growth := float64(linearGrowth)
		if f.flat {
			growth = flatGrowth
		}
		if r.Small.CPU > 0 {
			r.Excess = max(r.Excess, r.Ours.CPU/r.Small.CPU/growth)
		}
	}
	return results
}

// writeFeatures writes the table, the worst row first.
func writeFeatures(w io.Writer, results []featureResult) {
	if len(results) == 0 {
		return
	}
	fmt.Fprint(w, "| row | CPU at a tenth, ms | CPU, ms | time, ms | three nodes | the other binary | reference | its CPU | ratio | |\n",
		"| --- | --: | --: | --: | --: | --: | --- | --: | --: | --- |\n")
	for _, r := range slices.SortedStableFunc(slices.Values(results), func(a, b featureResult) int { return cmp.Compare(b.Excess, a.Excess) }) {
		ratio, verdict := "", "met"
		if r.ReferenceCPU > 0 {
			ratio = bar.Number(r.Ours.CPU / r.ReferenceCPU)
		}
		switch {
		case r.Ours.err != nil:
			verdict = "failed"
		case r.Excess > 1:
			verdict = fmt.Sprintf("missed, %s times", bar.Number(r.Excess))
		case ratio == "" && r.Ours.CPU >= negligible:
			verdict = "no reference"
		}
		fmt.Fprintf(w, "| %s | %s | %s | %s | %s | %s | %s | %s | %s | %s |\n",
			r.Name, r.Small, r.Ours, bar.Number(r.Ours.Time), r.Cluster, r.Beside, r.Reference, featureCost{CPU: r.ReferenceCPU}, ratio, verdict)
	}
}
