package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"
)

// A JVM needs many seconds to start and to compile its code. So beside Kafka, one pair of processes gives all samples of
// a row, which are rounds of turns.

// tlsPrices are ratios to Kafka's CPU for each byte, with TLS on both sides.
var tlsPrices = []price{
	{id: "P1", name: "TLS, produce in 16 KiB batches", load: fillCase, tls: true, most: 0.5, window: 500 * time.Millisecond},
	{id: "C1", name: "TLS, fetch", load: fillCase, fetch: true, tls: true, most: 0.5, window: 500 * time.Millisecond},
}

// sameCipher is what Chronik and the load agree on. Java would prefer AES-256, which costs more.
const sameCipher = "ssl.cipher.suites=TLS_AES_128_GCM_SHA256"

// boundedLogs keeps the warm-up from filling the disk. The topic that is fetched is smaller than that.
var boundedLogs = []string{
	"log.segment.bytes=134217728", "log.retention.bytes=134217728", "log.retention.check.interval.ms=1000",
}

// besideKafka returns a table with a row for each of the tlsPrices.
func besideKafka(ctx context.Context, o options, log io.Writer) (string, error) {
	if err := fetchKafka(ctx, log); err != nil {
		return "", err
	}
	kafka := kafkas()[1] // with as many threads as cores, it needs less CPU than with its defaults
	table := "\n" + ratioHeader(kafka.name, "rounds")
	for _, p := range tlsPrices {
		if !p.chosen(o) {
			continue
		}
		ours, theirs, err := p.rounds(ctx, o, kafka.with([]string{sameCipher}))
		if err != nil {
			return "", fmt.Errorf("%s, %s, beside Kafka: %w", p.id, p.name, err)
		}
		ratios := make([]float64, len(ours))
		for i := range ratios {
			ratios[i] = ours[i] / theirs[i]
		}
		fmt.Fprintf(log, "%s, %s, s per GB: Chronik %.3f, Kafka %.3f\n", p.id, p.name, ours, theirs)
		ourMean, _, _ := interval(ours)
		theirMean, _, _ := interval(theirs)
		table += p.row(fmt.Sprintf("%s: %.2f to %.2f s per GB", p.name, ourMean, theirMean), ratios)
	}
	return table, nil
}

// rounds returns the CPU of both brokers in each round, in ns per byte.
func (p price) rounds(ctx context.Context, o options, kafka product) (ours, theirs []float64, err error) {
	rounds := 2 * o.Pairs
	o.Warmup = maxCompile + 2*time.Duration(rounds)*p.window // the load must last that long
	var sides [2]side
	for i, product := range []product{chronik(o.Bin), kafka} {
		sides[i], err = p.open(ctx, o, product.with(boundedLogs), true)
		if err != nil {
			return nil, nil, err
		}
		defer func() { err = errors.Join(err, sides[i].stop()) }()
	}
	if err := sides[1].warm(ctx); err != nil {
		return nil, nil, err
	}
	if _, err := takeTurns(ctx, sides, warmTurns); err != nil {
		return nil, nil, err
	}
	for range rounds {
		costs, err := takeTurns(ctx, sides, int(p.window/turnLength))
		if err != nil {
			return nil, nil, err
		}
		ours, theirs = append(ours, costs[0]), append(theirs, costs[1])
	}
	return ours, theirs, nil
}

// maxCompile bounds the warm-up. Measuring a JVM that is still compiling would favor Chronik.
const maxCompile = 2 * time.Minute

// warm runs the load until the JVM's compiler has been almost idle for two seconds. The CPU per byte does not show that:
// it stays level, at many times its final value, for as long as the compiler is busy.
func (s side) warm(ctx context.Context) error {
	const step = time.Second
	s.load.Resume()
	defer s.load.Pause()
	for began, idle := time.Now(), 0; idle < 2; idle++ {
		if time.Since(began) > maxCompile {
			return fmt.Errorf("the JVM still compiles after %v", maxCompile)
		}
		before := compilerTimes(s.pid)
		if err := (stream{}).pause(ctx, step); err != nil {
			return err
		}
		busy := time.Duration(0)
		for thread, t := range compilerTimes(s.pid) {
			busy += t - before[thread]
		}
		if busy > step/10 {
			idle = -1
		}
	}
	return nil
}

// compilerTimes returns how long each compiler thread of a JVM has run or waited for a core.
func compilerTimes(pid int) map[string]time.Duration {
	times := map[string]time.Duration{}
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", pid)) // the pattern is valid
	for _, thread := range threads {
		// A thread that has ended has no files, and does not count.
		if name, _ := os.ReadFile(filepath.Join(thread, "comm")); bytes.Contains(name, []byte("CompilerThre")) {
			var ran, waited time.Duration
			stat, _ := os.ReadFile(filepath.Join(thread, "schedstat"))
			if _, err := fmt.Sscan(string(stat), &ran, &waited); err == nil {
				times[thread] = ran + waited
			}
		}
	}
	return times
}
