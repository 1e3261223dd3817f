// Command tenants measures what one tenant notices while another pushes a small node to its limits. `make build && go run ./bench/tenants`
// runs it. It needs root, to mount the node's disk and to create a cgroup.
//
// The node has 512 MiB of memory, 1,024 file descriptors and an ext4 file system of 1 GiB. Neither tenant has a limit or
// a quota, except by --limits. The quiet tenant commits offsets, searches, and produces with acks=all in two ways: with a
// stock producer, which has Kafka's default linger.ms, and directly, with one request for each record. The greedy tenant
// goes through the phases in greedy.go. Its client runs in a process with the lowest priority, because it stands for
// one on another machine. At the end the node is killed, and must restart with all of the direct producer's records.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/chronik-stream/chronik/bench/host"
	"github.com/chronik-stream/chronik/bench/load"
)

type options struct {
	bin, dir string
	limits   string
	window   time.Duration
}

func main() { host.Main("tenants", run) }

func run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	var o options
	var phaseName string
	var at addresses
	f := flag.NewFlagSet("tenants", flag.ContinueOnError)
	f.SetOutput(stderr)
	f.StringVar(&o.bin, "bin", "bin/chronik", "the broker")
	f.StringVar(&o.dir, "dir", os.TempDir(), "where the disk image is created")
	f.DurationVar(&o.window, "window", time.Minute, "length of each phase that does not end by itself")
	f.StringVar(&o.limits, "limits", "", "of the greedy tenant, such as 'request_ms=100 produce_bytes=20MB'")
	f.StringVar(&phaseName, "greedy", "", "internal: be the greedy tenant in this phase")
	f.StringVar(&at.kafka, "kafka", "", "internal: the node's Kafka address")
	f.StringVar(&at.http, "http", "", "internal: the node's HTTP address")
	if err := f.Parse(args); err != nil {
		return err
	}
	if phaseName != "" {
		return greedy{at, stderr}.run(ctx, phaseName, o.window)
	}
	return measure(ctx, o, stdout, stderr)
}

func measure(ctx context.Context, o options, stdout, stderr io.Writer) (err error) {
	n, err := newNode(ctx, o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.close()) }()
	q, err := newQuiet(ctx, n.addresses)
	if err != nil {
		return err
	}
	defer q.close()

	// A stall of the machine in the baseline would hide every slowdown, so the better half is used.
	half := func() { time.Sleep(o.window / 2) }
	alone, again := q.during(ctx, half), q.during(ctx, half)
	failed := append(alone.errors, again.errors...)
	if again.stock.Quantile(0.99) < alone.stock.Quantile(0.99) {
		alone = again
	}
	table := fmt.Sprintf("%s\n\n", host.Describe(o.bin, n.disk, "node and clients share the cores")) +
		"| the greedy tenant | seconds | errors | stock producer p99 | direct producer p50 | p99 | commit p99 | search p99 |\n" +
		"| --- | --: | --: | --: | --: | --: | --: | --: |\n" + row("is idle", alone, alone)
	for _, p := range phases {
		fmt.Fprintln(stderr, "the greedy tenant", p.name)
		seen := q.during(ctx, func() { err = runGreedy(ctx, n.addresses, p.name, o.window, stderr) })
		if err != nil {
			return fmt.Errorf("the greedy tenant %s: %w\n%s", p.name, err, n.process.LogTail(20))
		}
		table, failed = table+row(p.name, seen, alone), append(failed, seen.errors...)
	}
	memory, err := host.ReadMemory(n.process.PID())
	if err != nil {
		return err
	}
	fmt.Fprintf(stdout, "%s\nPeak resident memory: %d MiB.\n", table, memory.Peak>>20)
	if err := errors.Join(n.restart(ctx), q.verify(ctx)); err != nil {
		return fmt.Errorf("after kill -9: %w", err)
	}
	fmt.Fprintf(stdout, "After kill -9, the node restarted with all %d records of the direct producer.\n", q.acknowledged)
	return errors.Join(failed[:min(len(failed), 10)]...)
}

func runGreedy(ctx context.Context, at addresses, phase string, window time.Duration, stderr io.Writer) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	return runIdle(ctx, stderr, self, "--greedy", phase, "--kafka", at.kafka, "--http", at.http, "--window", window.String())
}

func row(name string, seen, alone *observed) string {
	ms := func(d time.Duration) string { return fmt.Sprintf("%.2f ms", d.Seconds()*1000) }
	compared := func(seen, alone *load.Hist) string {
		ratio := float64(seen.Quantile(0.99)) / float64(alone.Quantile(0.99))
		return fmt.Sprintf("%s (%.2fx)", ms(seen.Quantile(0.99)), ratio)
	}
	return fmt.Sprintf("| %s | %.0f | %d | %s | %s | %s | %s | %s |\n", name, seen.took.Seconds(), len(seen.errors),
		compared(&seen.stock, &alone.stock), ms(seen.direct.Quantile(0.5)), compared(&seen.direct, &alone.direct),
		compared(&seen.commit, &alone.commit), compared(&seen.search, &alone.search))
}
