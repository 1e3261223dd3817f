package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/bench/host"
)

// featureOptions are the flags of the part features.
type featureOptions struct {
	Lines      int
	Dir        string
	Match      *regexp.Regexp
	OpenSearch bool
	Cluster    bool
	OneSize    bool
}

func (o *featureOptions) define(f *flag.FlagSet) {
	o.Match = regexp.MustCompile("")
	f.IntVar(&o.Lines, "features-lines", 100_000, "log lines of the part features, which then measures ten times as many")
	f.BoolVar(&o.OneSize, "features-one-size", false, "measure only those lines, and not ten times as many")
	f.StringVar(&o.Dir, "features-dir", "", "keep the loaded data of that part in this `directory` for the next run")
	f.TextVar(o.Match, "features-match", o.Match, "measure only the rows whose names match this `regexp`, and their references")
	f.BoolVar(&o.Cluster, "features-cluster", true, "also measure its searches on three nodes with twelve partitions")
	f.BoolVar(&o.OpenSearch, "features-opensearch", true, "compare that part with OpenSearch")
}

// feature is a row of the table: something that users call.
type feature struct {
	name      string
	covers    []string // the routes, commands and types that it stands for
	reference string   // the name of another row, or openSearch
	most      float64  // the target, as a multiple of the reference
	search    bool     // it is also measured on a cluster
	flat      bool     // its job is the same at any size
	writes    bool     // it runs after all others, which its indexing would disturb

	prepare func(*featureClient) error // before each run, and not measured; may be nil
	run     func(*featureClient) error
}

const (
	openSearch = "OpenSearch"
	// listing is the reference of a route that OpenSearch lacks. It looks at each topic once.
	listing = "GET /_cat/indices"

	searchTarget = 0.5
	otherTarget  = 3
)

func allFeatures() []feature {
	all := slices.Concat(searchFeatures(), readFeatures(), commandFeatures())
	all = append(all, routeFeatures(all)...)
	writes := slices.DeleteFunc(slices.Clone(all), func(f feature) bool { return !f.writes })
	return append(slices.DeleteFunc(all, func(f feature) bool { return f.writes }), writes...)
}

// chosen returns the rows that match, and their references.
func (o *featureOptions) chosen() []feature {
	all, wanted := allFeatures(), map[string]bool{}
	for _, f := range all {
		if o.Match.MatchString(f.name) {
			wanted[f.name], wanted[f.reference], wanted[listing] = true, true, true
		}
	}
	return slices.DeleteFunc(all, func(f feature) bool { return !wanted[f.name] })
}

func measureFeatures(ctx context.Context, b *bench) (err error) {
	if len(b.Only) == 0 {
		return nil
	}
	features := b.Features.chosen()
	results := make([]featureResult, len(features))
	sizes := []int{b.Features.Lines, 10 * b.Features.Lines}
	if b.Features.OneSize {
		sizes = sizes[:1]
	}
	for _, lines := range sizes {
		err = errors.Join(err, b.measureFeaturesAt(ctx, lines, features, results))
	}
	b.report.Features = judgeFeatures(features, results)
	return err
}

// measureFeaturesAt adds the costs at one size to results. A row that fails on this binary does not end the others.
func (b *bench) measureFeaturesAt(ctx context.Context, lines int, features []feature, results []featureResult) (err error) {
	clients, err := b.featureClients(ctx, lines)
	defer func() {
		for _, c := range clients {
			err = errors.Join(err, c.close())
		}
	}()
	if err != nil {
		return err
	}
	for i, f := range features {
		takers := slices.DeleteFunc(slices.Clone(clients), func(c *featureClient) bool { return !c.takes(f) })
		costs, r := b.sampleInTurns(f, takers), &results[i]
		r.Small, r.Ours = r.Ours, costs[0]
		for at, c := range takers[1:] {
			switch {
			case c.foreign:
				r.OpenSearch = costs[1+at]
			case c.nodes > 1:
				r.Cluster = costs[1+at]
			default:
				r.Beside = costs[1+at]
			}
		}
		fmt.Fprintf(b.log, "%d lines: %s: %s\n", lines, f.name, costs)
		if failure := errors.Join(r.Ours.err, r.Cluster.err); failure != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", f.name, failure))
		}
	}
	return errors.Join(err, ctx.Err())
}

const (
	leastSample = 10 * time.Millisecond  // a cheap row is repeated for so long
	warmUp      = 600 * time.Millisecond // of each row on a JVM
	rowPatience = 3 * time.Second        // after which a server gets no further round of a row
	// A run may take this long for each million lines.
	runTimeout = 2 * time.Minute
)

// sampleInTurns returns the median cost of a row on each server.
func (b *bench) sampleInTurns(f feature, clients []*featureClient) []featureCost {
	costs := make([]featureCost, len(clients))
	cpu, wall, spent := make([][]float64, len(clients)), make([][]float64, len(clients)), make([]time.Duration, len(clients))
	for round := range b.Rounds {
		for i, c := range clients {
			if costs[i].err != nil || spent[i] > rowPatience {
				continue
			}
			if round == 0 && c.foreign {
				_ = c.sample(f, warmUp) // the next one has the same error
			}
			began := time.Now()
			costs[i] = c.sample(f, leastSample)
			cpu[i], wall[i] = append(cpu[i], costs[i].CPU), append(wall[i], costs[i].Time)
			spent[i] += time.Since(began)
		}
	}
	for i := range costs {
		if costs[i].err == nil {
			costs[i] = featureCost{CPU: host.Median(cpu[i]), Time: host.Median(wall[i])}
		}
	}
	return costs
}

// sample repeats a row for at least a while, and returns the mean cost of a run.
func (c *featureClient) sample(f feature, length time.Duration) featureCost {
	var cpu, wall time.Duration
	runs := 0.0
	for start := time.Now(); runs == 0 || time.Since(start) < length; runs++ {
		c.number++
		if f.prepare != nil {
			if err := f.prepare(c); err != nil {
				return featureCost{err: err}
			}
		}
		began := time.Now()
		c.commands = 0
		used, err := c.cpuOf(func() error { return c.within(runTimeout*time.Duration(max(1, c.lines/1e6)), f.run) })
		if err != nil {
			return featureCost{err: err}
		}
		cpu += used + c.commands
		wall += time.Since(began)
	}
	return featureCost{CPU: milliseconds(cpu) / runs, Time: milliseconds(wall) / runs}
}
