// Command mirror copies a backlog from Apache Kafka into one Chronik node, in turn with a mirror topic and with
// MirrorMaker 2, and prints the time, CPU and memory of both. Run it with `make bench-mirror`.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/chronik-stream/chronik/bench/host"
	"github.com/chronik-stream/chronik/integration/fleet"
)

func main() { host.Main("mirror", run) }

func run(ctx context.Context, args []string, stdout, stderr io.Writer) (err error) {
	flags := flag.NewFlagSet("mirror", flag.ContinueOnError)
	flags.SetOutput(stderr)
	binary := flags.String("bin", "bin/chronik", "the broker")
	records := flags.Int64("records", 1_000_000, "records in the backlog")
	pairs := flags.Int("pairs", 5, "runs of each kind")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *pairs < 1 || *records < 1 {
		return errors.New("--pairs and --records must be at least 1")
	}
	dir, err := os.MkdirTemp("", "chronik-bench-mirror-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	kafka := fleet.Spec{Program: []string{"integration/reference.sh"}, DataDir: filepath.Join(dir, "kafka")}
	process, err := kafka.Start(ctx, filepath.Join(dir, "kafka.log"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, process.Kill()) }()

	l := lab{binary: *binary, dir: dir, kafka: kafka.Kafka}
	small, large := backlog{"small", *records}, backlog{"large", 10 * *records}
	if err := errors.Join(l.fill(ctx, large), l.fill(ctx, small)); err != nil {
		return err
	}
	kinds := []struct {
		name    string
		backlog backlog
		start   copier
		samples []sample
	}{{"Mirror topic", small, l.addMirror, nil}, {"MirrorMaker 2", small, l.startMirrorMaker, nil}, {"Mirror topic, ten times the backlog", large, l.addMirror, nil}}
	for range *pairs {
		for i, k := range kinds {
			s, err := l.measure(ctx, k.backlog, k.start)
			if err != nil {
				return fmt.Errorf("%s: %w", k.name, err)
			}
			fmt.Fprintf(stderr, "%s: %+v\n", k.name, s)
			kinds[i].samples = append(k.samples, s)
		}
	}
	fmt.Fprintf(stdout, "Medians of %d runs, with %d records of %d bytes in %d partitions.\n\n", *pairs, *records, recordBytes, partitions)
	fmt.Fprintf(stdout, "| | %s | %s | %s | Mirror topic / MirrorMaker 2 |\n| --- | --: | --: | --: | --: |\n", kinds[0].name, kinds[1].name, kinds[2].name)
	for _, r := range rows {
		fmt.Fprintf(stdout, "| %s |", r.name)
		for _, k := range kinds {
			fmt.Fprintf(stdout, " %.2f |", median(*pairs, func(i int) float64 { return r.of(k.samples[i]) }))
		}
		fmt.Fprintf(stdout, " %.3f |\n", median(*pairs, func(i int) float64 { return r.of(kinds[0].samples[i]) / r.of(kinds[1].samples[i]) }))
	}
	_, err = fmt.Fprintf(stdout, "\n%s\n", host.Describe(*binary, dir, "Kafka shares the cores"))
	return err
}

var rows = []struct {
	name string
	of   func(sample) float64
}{
	{"Time from the start, s", func(s sample) float64 { return s.last.elapsed.Seconds() }},
	{"Time from the first record, s", func(s sample) float64 { return (s.last.elapsed - s.first.elapsed).Seconds() }},
	{"CPU from the start, s", func(s sample) float64 { return s.last.cpu().Seconds() }},
	{"… of the node", func(s sample) float64 { return s.last.nodeCPU.Seconds() }},
	{"… of MirrorMaker", func(s sample) float64 { return s.last.toolCPU.Seconds() }},
	{"CPU from the first record, s", func(s sample) float64 { return (s.last.cpu() - s.first.cpu()).Seconds() }},
	{"Peak memory, MB", func(s sample) float64 { return float64(s.nodeBytes+s.toolBytes) / 1e6 }},
	{"… of the node", func(s sample) float64 { return float64(s.nodeBytes) / 1e6 }},
	{"… of MirrorMaker", func(s sample) float64 { return float64(s.toolBytes) / 1e6 }},
}

func median(n int, value func(int) float64) float64 {
	values := make([]float64, n)
	for i := range values {
		values[i] = value(i)
	}
	return host.Median(values)
}
