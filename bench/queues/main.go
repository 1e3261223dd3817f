// Command queues drains the same backlog with share groups of several sizes, in turn from one Chronik node and from one
// Kafka broker. It prints their rates and CPU, and what a busy queue does to Chronik's offset commits. Run it with
// `make bench-queues`.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/bench/host"
	"github.com/chronik-stream/chronik/bench/load"
)

func main() { host.Main("queues", run) }

// busyConsumers is the size of the groups that warm up the brokers, and that run beside the offset commits.
const busyConsumers = 16

func run(ctx context.Context, args []string, stdout, stderr io.Writer) (err error) {
	flags := flag.NewFlagSet("queues", flag.ContinueOnError)
	flags.SetOutput(stderr)
	binary := flags.String("bin", "bin/chronik", "the broker")
	withKafka := flags.Bool("kafka", true, "compare with Apache Kafka")
	sizes := flags.String("consumers", "1,16,64", "the sizes of the groups")
	var p plan
	flags.Int64Var(&p.records, "records", 1_000_000, "records in each run")
	flags.IntVar(&p.pairs, "pairs", 5, "runs of each kind")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if p.pairs < 1 || p.records < 50_000 {
		return errors.New("--pairs must be at least 1, and --records at least 50000, because consumers fetch ahead")
	}
	dir, err := os.MkdirTemp("", "chronik-bench-queues-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	brokers := []*broker{chronik(*binary)}
	if *withKafka {
		brokers = append(brokers, kafka())
	}
	for _, b := range brokers {
		if err := b.start(ctx, dir); err != nil {
			return fmt.Errorf("%s: %w", b.name, err)
		}
		defer func() { err = errors.Join(err, b.process.Kill()) }()
		if err := b.fill(ctx, p.backlog()); err != nil {
			return fmt.Errorf("%s: %w", b.name, err)
		}
	}
	if *withKafka { // for the JVM's compiler
		if _, err := p.compare(ctx, brokers, "warm-up", busyConsumers, stderr); err != nil {
			return err
		}
	}

	fmt.Fprintf(stdout, "Medians of %d runs, each of %d records of %d bytes in %d partitions.\n\n", p.pairs, p.records, recordBytes, partitions)
	fmt.Fprintln(stdout, "| Consumers | Broker | Records per second | Broker CPU per record, µs | Failed acknowledgments |\n| --: | --- | --: | --: | --: |")
	for i, size := range strings.Split(*sizes, ",") {
		consumers, err := strconv.Atoi(size)
		if err != nil || consumers < 1 {
			return fmt.Errorf("--consumers: %q is not a positive number", size)
		}
		samples, err := p.compare(ctx, brokers, fmt.Sprint("workers-", i), consumers, stderr)
		if err != nil {
			return err
		}
		printRows(stdout, consumers, brokers, samples)
	}
	quiet, busy, err := p.commits(ctx, brokers[0])
	if err != nil {
		return fmt.Errorf("offset commits: %w", err)
	}
	fmt.Fprintln(stdout, "\n| Chronik's offset commits | Commits | p50, ms | p99, ms |\n| --- | --: | --: | --: |")
	for i, h := range []*load.Hist{quiet, busy} {
		name := []string{"Without a queue", fmt.Sprintf("Beside %d busy share consumers", busyConsumers)}[i]
		fmt.Fprintf(stdout, "| %s | %d | %.2f | %.2f |\n", name, h.Count(), 1000*h.Quantile(0.5).Seconds(), 1000*h.Quantile(0.99).Seconds())
	}
	_, err = fmt.Fprintf(stdout, "\n%s\n", host.Describe(*binary, dir, "the brokers and the consumers share the cores"))
	return err
}

func describeFailures(failed map[string]int) string {
	var parts []string
	for _, code := range slices.Sorted(maps.Keys(failed)) {
		parts = append(parts, fmt.Sprint(failed[code], " ", code))
	}
	return cmp.Or(strings.Join(parts, ", "), "0")
}

// printRows prints the medians of each broker, and those of the ratios within the pairs.
func printRows(out io.Writer, consumers int, brokers []*broker, samples [][]sample) {
	median := func(value func(pair int) float64) float64 {
		var values []float64
		for pair := range samples[0] {
			values = append(values, value(pair))
		}
		return host.Median(values)
	}
	for i, b := range brokers {
		own, failed := samples[i], map[string]int{}
		for _, s := range own {
			for code, n := range s.failed {
				failed[code] += n
			}
		}
		fmt.Fprintf(out, "| %d | %s | %.0f | %.3f | %s |\n", consumers, b.name,
			median(func(p int) float64 { return own[p].rate }), median(func(p int) float64 { return own[p].cpuMicros }), describeFailures(failed))
	}
	if len(brokers) == 2 {
		ours, theirs := samples[0], samples[1]
		fmt.Fprintf(out, "| %d | Chronik / Kafka | %.2f | %.2f | |\n", consumers,
			median(func(p int) float64 { return ours[p].rate / theirs[p].rate }), median(func(p int) float64 { return ours[p].cpuMicros / theirs[p].cpuMicros }))
	}
}

// plan divides the backlog into runs. The first and the last are not measured: in the first, consumers still connect,
// and in the last, some partitions are empty.
type plan struct {
	records int64 // in a run
	pairs   int
}

func (p plan) backlog() int64 { return p.records * int64(p.pairs+2) }

// compare drains the backlog of each broker with a new group. The brokers take turns, and alternate in going first.
func (p plan) compare(ctx context.Context, brokers []*broker, name string, consumers int, log io.Writer) ([][]sample, error) {
	groups, samples := make([]*group, len(brokers)), make([][]sample, len(brokers))
	for i, b := range brokers {
		groups[i] = &group{broker: b, name: name}
		defer groups[i].close()
		if err := groups[i].start(ctx, consumers); err != nil {
			return nil, fmt.Errorf("%s: %w", b.name, err)
		}
	}
	for _, g := range groups {
		if err := g.awaitAssignments(ctx); err != nil {
			return nil, fmt.Errorf("%s: %w", g.broker.name, err)
		}
	}
	for run := 1; run <= p.pairs+2; run++ {
		for turn := range groups {
			i := (run + turn) % len(groups)
			s, err := groups[i].drainTo(ctx, p.records*int64(run), func() {})
			if err != nil {
				return nil, fmt.Errorf("%s, %d consumers: %w", brokers[i].name, consumers, err)
			}
			fmt.Fprintf(log, "%s, %s, %d consumers, run %d: %+v\n", brokers[i].name, name, consumers, run, s)
			if run > 1 && run <= p.pairs+1 {
				samples[i] = append(samples[i], s)
			}
		}
	}
	return samples, nil
}

// commits measures offset commits, in turn while a share group drains a run and for as long without it.
func (p plan) commits(ctx context.Context, b *broker) (quiet, busy *load.Hist, _ error) {
	g := &group{broker: b, name: "beside-commits"}
	defer g.close()
	if err := g.start(ctx, busyConsumers); err != nil {
		return nil, nil, err
	}
	if err := g.awaitAssignments(ctx); err != nil {
		return nil, nil, err
	}
	measure := func(into *load.Hist, meanwhile func(end func()) error) error {
		c, err := load.StartCommitter(ctx, load.CommitOptions{Addr: b.spec.Kafka, Topic: topic, Groups: 10, Rate: 50, Limit: runTimeout})
		if err != nil {
			return err
		}
		c.Measure(true)
		err = meanwhile(func() { c.Measure(false) })
		latency, stopError := c.Stop()
		into.Merge(latency)
		return errors.Join(err, stopError)
	}
	quiet, busy = new(load.Hist), new(load.Hist)
	for run := 1; run <= p.pairs+1; run++ {
		var took time.Duration
		err := measure(busy, func(end func()) error {
			s, err := g.drainTo(ctx, p.records*int64(run), end)
			took = s.elapsed
			return err
		})
		if err == nil {
			err = measure(quiet, func(end func()) error {
				time.Sleep(took)
				end()
				return nil
			})
		}
		if err != nil {
			return nil, nil, err
		}
	}
	return quiet, busy, nil
}
