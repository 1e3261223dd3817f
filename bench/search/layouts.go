package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/bench/bar"
)

// layoutOptions are the flags of the part layouts.
type layoutOptions struct {
	Lines      int
	Dir, Match string
	OpenSearch bool
}

func (o *layoutOptions) define(f *flag.FlagSet) {
	f.IntVar(&o.Lines, "layouts-lines", 2_000_000, "log lines of the part layouts; its small topics get a twentieth of them")
	f.StringVar(&o.Dir, "layouts-dir", "", "keep its data in this `directory` for the next run")
	f.StringVar(&o.Match, "layouts-match", "", "measure only the rows whose names contain this `text`")
	f.BoolVar(&o.OpenSearch, "layouts-opensearch", false, "compare the cluster with OpenSearch, with as many shards")
}

// measureLayouts loads the same lines into each layout, and compares the CPU time of all nodes.
func measureLayouts(ctx context.Context, b *bench) (err error) {
	dir := filepath.Join(cmp.Or(b.Layouts.Dir, b.dir), fmt.Sprint("layouts-", b.Layouts.Lines))
	three, one := b.clusterStore(filepath.Join(dir, "three")), b.chronikStore("one node", b.Bin, filepath.Join(dir, "one"))
	servers := []*storeServer{three, one}
	defer func() {
		for _, s := range servers {
			err = errors.Join(err, s.stop(context.WithoutCancel(ctx)))
		}
	}()
	lines, few := applicationLines.generate(b.Layouts.Lines, newTracer().next), applicationLines.generate(b.Layouts.Lines/20, newTracer().next)
	if err := once(dir, func() error { return b.loadLayouts(ctx, three, one, lines, few) }); err != nil {
		return err
	}
	var reference *storeServer
	if b.Layouts.OpenSearch {
		reference = b.openSearchStore(dir + "-opensearch")
		reference.shards = three.shards
		servers = append(servers, reference)
		if err := os.Chmod(b.dir, 0o755); err != nil { // it runs as another user
			return err
		}
		if err := once(reference.dataDir, func() error { return reference.loadAndStop(ctx, lines) }); err != nil {
			return err
		}
	}
	for _, s := range servers {
		if err := s.start(ctx); err != nil {
			return err
		}
		if err := errors.Join(s.awaitLines(ctx, logsIndex, lines.count), s.awaitQuiet(ctx)); err != nil {
			return err
		}
	}
	for _, table := range layoutTables(three, one, reference, lines, few) {
		if err := b.compareLayouts(ctx, table); err != nil {
			return err
		}
	}
	return nil
}

// loadLayouts fills both layouts in turns, one for each round, and reports the cost. It stops them when they are at rest.
func (b *bench) loadLayouts(ctx context.Context, three, one *storeServer, lines, few *peerLines) error {
	servers := []*storeServer{three, one}
	marks := make([][]time.Duration, len(servers)) // the CPU time before each turn, and after the last
	for i, s := range servers {
		if err := s.start(ctx); err != nil {
			return err
		}
		before, err := s.cpu()
		if err := errors.Join(err, s.create(ctx, logsIndex, s.shards)); err != nil {
			return err
		}
		marks[i] = []time.Duration{before}
	}
	for round := range b.Rounds {
		from, end := round*len(lines.bulks)/b.Rounds, (round+1)*len(lines.bulks)/b.Rounds
		for i, s := range servers {
			err := s.loadBulks(ctx, lines.bulks[from:end], min(end*bulkLines/2, lines.count))
			after, clockErr := s.cpu()
			if err := errors.Join(err, clockErr); err != nil {
				return err
			}
			marks[i] = append(marks[i], after)
		}
		fmt.Fprintf(b.log, "the layouts have %d of %d requests of lines\n", end, len(lines.bulks))
	}
	turn := func(server, round int) float64 { return milliseconds(marks[server][round+1] - marks[server][round]) }
	perLine := func(server int) string {
		return bar.Number(1000 * milliseconds(marks[server][b.Rounds]-marks[server][0]) / float64(lines.count))
	}
	b.report.add(fmt.Sprintf("ingest: three nodes (%s µs a line) to one (%s)", perLine(0), perLine(1)),
		b.median(func(round int) float64 { return turn(0, round) / turn(1, round) }), "", 0, bar.AtMost(2.3))
	if err := errors.Join(three.loadDocuments(ctx, few), one.loadDocuments(ctx, few), one.loadSmallTopics(ctx, few)); err != nil {
		return err
	}
	time.Sleep(b.Peers.Rest) // idle chunks are merged
	return errors.Join(three.awaitIdle(ctx), one.awaitIdle(ctx), three.stop(ctx), one.stop(ctx))
}

// loadBulks returns when the topic has total lines, and the server has finished indexing them.
func (s *storeServer) loadBulks(ctx context.Context, bulks [][]byte, total int) error {
	for _, bulk := range bulks {
		if err := s.bulk(ctx, logsIndex, bulk); err != nil {
			return err
		}
	}
	return errors.Join(s.awaitLines(ctx, logsIndex, total), s.awaitIdle(ctx))
}

func (s *storeServer) loadAndStop(ctx context.Context, lines *peerLines) error {
	if err := s.start(ctx); err != nil {
		return err
	}
	return errors.Join(s.create(ctx, logsIndex, s.shards), s.loadBulks(ctx, lines.bulks, lines.count), s.stop(ctx))
}

// loadAs sends the lines of l with the action that each one's number gives.
func (s *storeServer) loadAs(ctx context.Context, l *peerLines, action func(number int) string) error {
	number := 0
	for _, bulk := range l.bulks {
		var body []byte
		for _, line := range strings.Split(string(bulk), createAction)[1:] {
			body = fmt.Appendf(body, "%s\n%s", action(number), line)
			number++
		}
		if err := s.bulk(ctx, logsIndex, body); err != nil {
			return err
		}
	}
	return nil
}

// loadDocuments fills the topic docs, whose documents have ids.
func (s *storeServer) loadDocuments(ctx context.Context, l *peerLines) error {
	withID := func(number int) string { return fmt.Sprintf(`{"index":{"_index":"docs","_id":"d%d"}}`, number) }
	return errors.Join(s.create(ctx, "docs", s.shards), s.loadAs(ctx, l, withID), s.awaitLines(ctx, "docs", l.count))
}

// loadSmallTopics deals the lines to the topics small-*, and also writes all of them to the topic whole.
func (s *storeServer) loadSmallTopics(ctx context.Context, l *peerLines) error {
	const topics = 100
	dealt := func(number int) string { return fmt.Sprintf(`{"create":{"_index":"small-%02d"}}`, number%topics) }
	together := func(int) string { return `{"create":{"_index":"whole"}}` }
	return errors.Join(s.loadAs(ctx, l, dealt), s.loadAs(ctx, l, together), s.awaitLines(ctx, "small-*", l.count), s.awaitLines(ctx, "whole", l.count))
}

// compareLayouts reports the ratio of each row of a table, and their geometric mean. Both sides must give the same answers.
func (b *bench) compareLayouts(ctx context.Context, t layoutTable) error {
	var logSum, rows float64
	for _, row := range t.rows {
		name := t.name + ": " + row.name
		if !strings.Contains(name, b.Layouts.Match) {
			continue
		}
		var costs [2][]float64
		var answers [2]string
		for turn := range 2 * b.Rounds {
			which := (turn + turn/2) % 2 // so that neither always runs first
			side := t.sides[which]
			cpu, err := side.server.leastCPU(func() error {
				c := &screenClient{ctx: ctx, server: side.server, visit: &visit{}}
				err := row.show(c, side.target)
				answers[which] = fmt.Sprint(c.counts, c.total, " incomplete: ", c.incomplete)
				return err
			})
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			costs[which] = append(costs[which], milliseconds(cpu))
		}
		if answers[0] != answers[1] && !(t.sides[1].server.foreign && row.approximate) {
			return fmt.Errorf("%s: the answers differ:\n%.400s\n%.400s", name, answers[0], answers[1])
		}
		ours, theirs := b.median(func(i int) float64 { return costs[0][i] }), b.median(func(i int) float64 { return costs[1][i] })
		ratio, limit := b.median(func(i int) float64 { return costs[0][i] / costs[1][i] }), bar.AtMost(t.most)
		if ours < t.freeMillis {
			limit = nil
		} else {
			logSum, rows = logSum+math.Log(ratio), rows+1
		}
		name = fmt.Sprintf("%s (%s to %s ms)", name, bar.Number(ours), bar.Number(theirs))
		b.report.add(name, ratio, "", 0, limit)
		fmt.Fprintf(b.log, "%s: %s\n", name, bar.Number(ratio))
	}
	if rows > 1 {
		name := fmt.Sprintf("%s: the geometric mean of the %v rows from %v ms", t.name, rows, t.freeMillis)
		b.report.add(name, math.Exp(logSum/rows), "", 0, bar.AtMost(cmp.Or(t.mean, t.most)))
	}
	return nil
}
