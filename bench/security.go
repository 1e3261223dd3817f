package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/bench/bar"
	"github.com/chronik-stream/chronik/bench/host"
	"github.com/chronik-stream/chronik/bench/load"
	"github.com/chronik-stream/chronik/internal/testkit/testca"
)

// A machine's speed varies more from second to second than ACLs and quotas may cost. So an open and a secured broker run
// side by side, and their loads alternate in short turns. Two processes of one program also differ slightly, so each
// pair uses new processes, and the spread of the pairs gives the precision.

const (
	turnLength = 25 * time.Millisecond
	warmTurns  = 8
	readBytes  = 128 << 20 // of the topic that is fetched again and again
)

// price is the target cost of one security feature under one load, as a ratio of broker CPU per byte.
type price struct {
	id, name string
	load     produceCase
	fetch    bool // measure fetches instead of produce requests
	tls      bool // measure TLS instead of ACLs and quotas
	most     float64
	pairs    int           // a multiplier for --pairs
	window   time.Duration // all turns of one broker together
}

var prices = []price{
	{id: "P2", name: "ACLs and quotas, one record per request", most: 1.03, pairs: 5, window: 1500 * time.Millisecond,
		load: produceCase{valueBytes: 100, acks: 1, partitions: 12, connections: 4, inFlight: 5}},
	{id: "C1", name: "ACLs and quotas, fetch", load: fillCase, fetch: true, most: 1.03, pairs: 2, window: time.Second},
	{id: "P1", name: "TLS, produce in 16 KiB batches", load: fillCase, tls: true, most: 1.7, pairs: 1, window: 400 * time.Millisecond},
	{id: "C1", name: "TLS, fetch", load: fillCase, fetch: true, tls: true, most: 10, pairs: 1, window: 400 * time.Millisecond},
}

// enforcing makes each request match a prefixed ACL and count against quotas that it never reaches.
var enforcing = []string{
	"user create root --super",
	"acl create ANONYMOUS all --topic bench-*",
	"quota set * --producer-byte-rate 1000GB --consumer-byte-rate 1000GB --request-percentage 100000",
	"security enforce",
}

func measureSecurity(ctx context.Context, o options, machine host.Machine, stdout, stderr io.Writer) error {
	if !slices.ContainsFunc(prices, func(p price) bool { return p.chosen(o) }) {
		return errors.New("--only and --case leave no case of --security")
	}
	table := fmt.Sprintf("%s\n\n%s", machine, ratioHeader("an open broker", "pairs"))
	for _, p := range prices {
		if !p.chosen(o) {
			continue
		}
		if o.Cut {
			p.window, p.pairs = o.Window, 1
		}
		ratios := make([]float64, p.pairs*o.Pairs)
		for i := range ratios {
			var err error
			ratios[i], err = p.pair(ctx, o, i%2)
			if err != nil {
				return fmt.Errorf("%s, %s: %w", p.id, p.name, err)
			}
			fmt.Fprintf(stderr, "%s, %s: %.3f\n", p.id, p.name, ratios[i])
		}
		table += p.row(p.name, ratios)
	}
	if _, err := io.WriteString(stdout, table); err != nil || !o.Kafka {
		return err
	}
	table, err := besideKafka(ctx, o, stderr)
	if err == nil {
		_, err = io.WriteString(stdout, table)
	}
	return err
}

func (p price) chosen(o options) bool {
	return (len(o.Only) == 0 || slices.Contains(o.Only, p.id)) && strings.Contains(p.name, o.Case)
}

func ratioHeader(other, samples string) string {
	return fmt.Sprintf("| broker CPU, to that of %s | ratio | 95 %% interval | %s | bar | |\n", other, samples) +
		"| --- | --: | --: | --: | --- | --- |\n"
}

func (p price) row(name string, ratios []float64) string {
	mean, low, high := interval(ratios)
	limit, verdict := bar.AtMost(p.most).Judge(mean)
	if low <= p.most && p.most < high {
		verdict += ", but the bar is within the interval"
	}
	return fmt.Sprintf("| %s, %s | %.3f | %.3f to %.3f | %d | %s | %s |\n",
		p.id, name, mean, low, high, len(ratios), limit, verdict)
}

// interval returns the geometric mean of two or more ratios, and its 95 % confidence interval.
func interval(ratios []float64) (mean, low, high float64) {
	student := []float64{12.71, 4.30, 3.18, 2.78, 2.57, 2.45, 2.36, 2.31, 2.26, 2.23, 2.20, 2.18, 2.16, 2.14} // from 1 degree of freedom on
	n, squares := float64(len(ratios)), 0.0
	for _, r := range ratios {
		mean += math.Log(r) / n
	}
	for _, r := range ratios {
		squares += (math.Log(r) - mean) * (math.Log(r) - mean)
	}
	half := student[min(len(ratios)-1, len(student))-1] * math.Sqrt(squares/(n-1)/n)
	return math.Exp(mean), math.Exp(mean - half), math.Exp(mean + half)
}

// side is one broker of a pair under a load, which is paused between its turns.
type side struct {
	pid  int
	load interface {
		Pause()
		Resume()
	}
	progress func() load.Progress
	stop     func() error // also verifies the load
}

// pair measures one ratio. secured is the index of the secured broker, 0 or 1.
func (p price) pair(ctx context.Context, o options, secured int) (ratio float64, err error) {
	var sides [2]side
	for i := range sides {
		sides[i], err = p.open(ctx, o, chronik(o.Bin), i == secured)
		if err != nil {
			return 0, err
		}
		defer func() { err = errors.Join(err, sides[i].stop()) }()
	}
	if _, err := takeTurns(ctx, sides, warmTurns); err != nil {
		return 0, err
	}
	costs, err := takeTurns(ctx, sides, int(p.window/turnLength))
	return costs[secured] / costs[1-secured], err
}

// open starts a broker with its load, which it pauses.
func (p price) open(ctx context.Context, o options, of product, secured bool) (s side, err error) {
	b, err := newBroker(of, flushOS, o.Dir, o.Pin, alone)
	if err != nil {
		return s, err
	}
	remove := func() error { return errors.Join(b.Kill(), os.RemoveAll(b.dir)) } // a graceful stop would sync all data
	err = p.start(ctx, b, secured)
	if err == nil {
		s, err = p.begin(ctx, o, b)
	}
	if err != nil {
		return s, errors.Join(fmt.Errorf("%w\n%s", err, b.Trouble()), remove())
	}
	s.load.Pause()
	stopLoad := s.stop
	s.stop = func() error { return errors.Join(stopLoad(), remove()) }
	return s, nil
}

// takeTurns alternates the two sides and returns each one's CPU per byte. It adds turns if a side has made no progress.
func takeTurns(ctx context.Context, sides [2]side, turns int) (costs [2]float64, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Duration(turns)*turnLength+grace)
	defer cancel()
	var cpu [2]time.Duration
	var before [2]int64
	for i, s := range sides {
		cpu[i], err = exactCPU(s.pid)
		if err != nil {
			return costs, err
		}
		before[i] = s.progress().Bytes
	}
	done := func(i int) int64 { return sides[i].progress().Bytes - before[i] }
	for ; turns > 0 || done(0) == 0 || done(1) == 0; turns-- {
		for _, s := range sides {
			s.load.Resume()
			err := stream{}.pause(ctx, turnLength)
			s.load.Pause()
			if err != nil {
				return costs, err
			}
		}
	}
	time.Sleep(turnLength) // for the last answers
	for i, s := range sides {
		now, err := exactCPU(s.pid)
		if err != nil {
			return costs, err
		}
		costs[i] = float64(now-cpu[i]) / float64(done(i))
	}
	return costs, nil
}

// start starts a broker with or without the security feature.
func (p price) start(ctx context.Context, b *broker, secured bool) error {
	if secured && p.tls {
		cert, key := filepath.Join(b.dir, "node.pem"), filepath.Join(b.dir, "node.key")
		var made outcome
		testca.Authority(&made, "bench").Write(&made, cert, key)
		if made.err != nil {
			return made.err
		}
		b.product = b.with([]string{"CHRONIK_TLS_CERT=" + cert, "CHRONIK_TLS_KEY=" + key, "CHRONIK_KAFKA_TLS=required"})
	}
	if _, err := b.Start(ctx); err != nil || !secured || p.tls {
		return err
	}
	for _, command := range enforcing {
		args := append(strings.Fields(command), "-b", filepath.Join(b.dir, "data", "admin.sock"))
		if out, err := exec.CommandContext(ctx, b.bin, args...).CombinedOutput(); err != nil {
			return fmt.Errorf("chronik %s: %w: %s", command, err, out)
		}
	}
	return nil
}

// outcome implements the testing interface that package testca needs.
type outcome struct{ err error }

func (*outcome) Helper()             {}
func (o *outcome) Fatal(args ...any) { o.err = errors.New(fmt.Sprint(args...)) }

// begin starts the load on a broker.
func (p price) begin(ctx context.Context, o options, b *broker) (s side, err error) {
	o.Window = 2 * p.window
	po, err := p.load.options(&lab{o: o}, b)
	if err != nil {
		return s, err
	}
	if err := createTopic(ctx, b, po); err != nil {
		return s, err
	}
	if !p.fetch {
		producer, err := load.StartProducer(ctx, po)
		return side{b.PIDs()[0], producer, producer.Acked, func() error { _, err := producer.Stop(); return err }}, err
	}
	ends, err := fill(ctx, po, min(readBytes, o.FillBytes))
	if err != nil {
		return s, err
	}
	consumer, err := load.StartConsumer(ctx, load.ConsumeOptions{
		Addr: po.Addr, Topic: po.Topic, Partitions: po.Partitions, Consumers: 1, Ends: ends, Sent: po.Batches[0], Limit: po.Limit,
	})
	return side{b.PIDs()[0], consumer, consumer.Read, func() error { _, err := consumer.Stop(); return err }}, err
}
