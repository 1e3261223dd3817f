package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/bench/host"
	"github.com/chronik-stream/chronik/integration/corpus"
)

// options are the flags.
type options struct {
	Bin    string
	Dir    string
	Cache  string // the build directory for Tantivy
	JSON   string
	Only   []string
	Flush  string
	Rate   int // records per second in every stream
	Docs   int // documents in the topic for the latency measurement
	Large  int // records in the topic for measuring freshness during sealing
	Lines  int // log lines for the comparison with OpenSearch
	Window time.Duration

	Workload int    // log lines of the part logs
	Rounds   int    // how often that part runs each binary
	Beside   string // the binary that it compares Bin with; may be empty

	Layouts  layoutOptions
	Peers    peersOptions
	Store    storeOptions
	Features featureOptions
}

// part is a group of measurements that can run separately, on its own cluster.
type part struct {
	name    string
	measure func(context.Context, *bench) error
}

var parts = []part{
	{"layouts", measureLayouts},
	{"fresh", measureFreshness}, {"sealing", measureSealing}, {"cost", measureCost}, {"produce", measureProduce},
	{"latency", measureLatency}, {"relevance", measureRelevance}, {"storm", measureStorm}, {"peer", measurePeer},
	{"opensearch", measureOpenSearch}, {"logs", measureWorkload}, {"peers", measurePeers}, {"store", measureStore},
	{"features", measureFeatures},
}

func partNames() []string {
	var names []string
	for _, p := range parts {
		names = append(names, p.name)
	}
	return names
}

// bench is one run of the program.
type bench struct {
	options
	dir    string // of all data
	log    io.Writer
	set    corpus.Set
	report report
}

func main() { host.Main("search", run) }

func run(ctx context.Context, args []string, stdout, stderr io.Writer) (err error) {
	o, err := parse(args, stderr)
	if err != nil {
		return err
	}
	b := &bench{options: o, log: stderr}
	b.dir, err = os.MkdirTemp(o.Dir, "chronik-search-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(b.dir)) }()
	b.set.Origin = "generated log lines"
	if len(o.Only) == 0 || slices.ContainsFunc(o.Only, func(part string) bool {
		return !slices.Contains([]string{"layouts", "store", "peers", "logs", "features"}, part)
	}) {
		b.set, err = corpus.Packages(ctx)
		if err != nil {
			return err
		}
	}
	b.report = report{
		Machine: host.Describe(o.Bin, b.dir, "nodes and clients share the cores"), Corpus: b.set.Origin, Flush: o.Flush,
		Command: strings.Join(append([]string{"go run ./bench/search"}, args...), " "),
	}
	for _, p := range parts {
		if len(o.Only) > 0 && !slices.Contains(o.Only, p.name) {
			continue
		}
		began := time.Now()
		if partErr := p.measure(ctx, b); partErr != nil { // continue with the other parts
			err = errors.Join(err, fmt.Errorf("%s: %w", p.name, partErr))
		}
		fmt.Fprintf(stderr, "%s took %v\n", p.name, time.Since(began).Round(time.Second))
		if ctx.Err() != nil {
			break
		}
	}
	err = errors.Join(err, b.report.writeMarkdown(stdout))
	if o.JSON != "" {
		err = errors.Join(err, b.report.writeJSON(o.JSON))
	}
	return err
}

func parse(args []string, stderr io.Writer) (options, error) {
	var o options
	var only string
	f := flag.NewFlagSet("search", flag.ContinueOnError)
	f.SetOutput(stderr)
	f.StringVar(&o.Bin, "bin", "bin/chronik", "the broker")
	f.StringVar(&o.Dir, "dir", os.TempDir(), "where data directories are made")
	f.StringVar(&o.Cache, "cache", ".cache", "where what was built of Tantivy stays for the next run")
	f.StringVar(&o.JSON, "json", "", "write the report to this `file` too")
	f.StringVar(&only, "only", "", "measure these alone, of "+strings.Join(partNames(), ","))
	f.StringVar(&o.Flush, "flush", "sync", "`mode` of every topic: sync, interval or os")
	f.IntVar(&o.Rate, "rate", 2000, "records a second of a stream")
	f.IntVar(&o.Docs, "docs", 600_000, "documents that the latencies are measured on; half of them cost is measured with")
	f.IntVar(&o.Large, "large", 5_000_000, "records of the topic whose index is sealed while new ones are looked for")
	f.IntVar(&o.Lines, "lines", 3_000_000, "log lines that Chronik and OpenSearch are compared on")
	f.IntVar(&o.Workload, "workload", 200_000, "log lines of the part logs")
	f.IntVar(&o.Rounds, "rounds", 5, "how often the parts layouts, logs, peers, store and features measure; they report the median")
	f.StringVar(&o.Beside, "beside", "", "another Chronik `binary`, with which the parts logs, peers, store and features alternate")
	o.Layouts.define(f)
	o.Peers.define(f)
	o.Store.define(f)
	o.Features.define(f)
	f.DurationVar(&o.Window, "window", 20*time.Second, "how long a stream is measured")
	if err := f.Parse(args); err != nil {
		return o, err
	}
	o.Only = strings.FieldsFunc(only, func(r rune) bool { return r == ',' || r == ' ' })
	for _, name := range o.Only {
		if !slices.Contains(partNames(), name) {
			return o, fmt.Errorf("--only: %q is none of %s", name, strings.Join(partNames(), ", "))
		}
	}
	if o.Store.Dir != "" && len(o.Only) == 0 {
		o.Only = []string{"store"}
	}
	if o.Store.Dir == "" && slices.Contains(o.Only, "store") {
		return o, errors.New("the part store needs --store, a directory for its data")
	}
	if f.NArg() > 0 {
		return o, fmt.Errorf("%q is not a flag", f.Args())
	}
	if o.Rate < perRequest || o.Docs < 1000 || o.Window < time.Second {
		return o, fmt.Errorf("--rate must be at least %d, --docs 1000 and --window 1s", perRequest)
	}
	if o.Lines < 10_000 || o.Workload < 10_000 || o.Layouts.Lines < 10_000 || o.Peers.Lines < 10_000 || o.Features.Lines < 1000 || o.Rounds < 1 {
		return o, errors.New("--lines, --workload, --layouts-lines and --peers-lines must be at least 10000, --features-lines 1000, and --rounds 1")
	}
	return o, o.Store.validate()
}
