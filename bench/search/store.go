package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/bench/bar"
	"github.com/chronik-stream/chronik/bench/host"
	"github.com/chronik-stream/chronik/index/dsl"
)

// storeOptions are the flags of the part store.
type storeOptions struct {
	Dir        string
	Lines      int
	Rate       int // lines per second of event time
	Late       int // percent of the lines
	Topics     int
	Match      string
	OpenSearch bool
}

func (o *storeOptions) define(f *flag.FlagSet) {
	f.StringVar(&o.Dir, "store", "", "run the part store, and keep its data in this `directory` for the next run")
	f.IntVar(&o.Lines, "store-lines", 10_000_000, "log lines of the part store")
	f.IntVar(&o.Rate, "store-rate", 17, "how many of them were logged in a second; 17 is 10 million a week, and 165 is 100 million")
	f.IntVar(&o.Late, "store-late", 0, "`percent` of them that arrive up to six hours late")
	f.IntVar(&o.Topics, "store-topics", 1, "topics over which they are spread, in the order of their arrival")
	f.StringVar(&o.Match, "store-match", "", "measure only the screens whose names contain this `text`")
	f.BoolVar(&o.OpenSearch, "store-opensearch", false, "load them into OpenSearch too, and compare with it")
}

func (o *storeOptions) validate() error {
	if o.Rate < 1 || o.Topics < 1 || o.Lines < 1000*o.Topics || o.Late < 0 || o.Late > 100 {
		return errors.New("--store-rate and --store-topics must be at least 1, --store-lines 1000 for each topic, and --store-late from 0 to 100")
	}
	return nil
}

// dataDir is where one server keeps these lines.
func (o *storeOptions) dataDir(server string) string {
	return filepath.Join(o.Dir, fmt.Sprintf("lines-%d-rate-%d-late-%d-topics-%d", o.Lines, o.Rate, o.Late, o.Topics), server)
}

// arrival returns when the line with a number arrives.
func (o *storeOptions) arrival(line int) time.Time {
	return logsBegin.Add(time.Duration(line) * time.Second / time.Duration(o.Rate))
}

func (o *storeOptions) topic(number int) string {
	if o.Topics == 1 {
		return logsIndex
	}
	return fmt.Sprintf("%s-%04d", logsIndex, number)
}

// target names all topics.
func (o *storeOptions) target() string {
	if o.Topics == 1 {
		return logsIndex
	}
	return logsIndex + "-*"
}

// measureStore measures each screen on every server: once after a restart, and later warm, in alternation.
func measureStore(ctx context.Context, b *bench) (err error) {
	if b.Store.Dir == "" {
		return nil
	}
	servers, err := b.storeServers(ctx)
	defer func() {
		for _, s := range servers {
			err = errors.Join(err, s.stop(context.WithoutCancel(ctx)))
		}
	}()
	if err != nil {
		return err
	}
	size, err := treeBytes(filepath.Join(servers[0].dataDir, "index"))
	if err != nil {
		return err
	}
	b.report.add(fmt.Sprintf("index of %d log lines", b.Store.Lines), float64(size)/1e6, "MB", 0, nil)
	all, err := treeBytes(servers[0].dataDir)
	if err != nil {
		return err
	}
	b.report.add("the rest of the data directory, which is the records", float64(all-size)/1e6, "MB", 0, nil)
	o := &b.Store
	screens := slices.DeleteFunc(screens(o.target(), o.arrival(o.Lines).Add(time.Second), o.Lines-60*o.Rate), func(sc screen) bool {
		return !strings.Contains(sc.name, o.Match)
	})
	visits := make([][][]visit, len(screens)) // by screen, server and round; round 0 follows a restart
	for i, sc := range screens {
		visits[i] = make([][]visit, len(servers))
		if err := b.visitAll(ctx, servers, sc, 0, visits[i]); err != nil {
			return err
		}
	}
	for _, s := range servers {
		if err := s.awaitQuiet(ctx); err != nil {
			return err
		}
	}
	var disagreements error
	for i, sc := range screens {
		before, beforeErr := host.ReadUsage()
		for round := 1; round <= b.Rounds; round++ {
			if err := b.visitAll(ctx, servers, sc, round, visits[i]); err != nil {
				return err
			}
		}
		after, afterErr := host.ReadUsage()
		if err := errors.Join(beforeErr, afterErr); err != nil {
			return err
		}
		b.reportScreen(sc, servers, visits[i], size, foreignShare(before, after, visits[i]))
		disagreements = errors.Join(disagreements, compareAnswers(sc, servers, visits[i]))
	}
	return disagreements
}

// storeServers returns this binary and the servers to compare it with, each with all lines on its disk.
func (b *bench) storeServers(ctx context.Context) ([]*storeServer, error) {
	ours := b.chronikStore("this binary", b.Bin, b.Store.dataDir("chronik"))
	servers := []*storeServer{ours}
	fill := func() error { return b.loadStore(ctx, ours) }
	if b.Beside != "" {
		other := b.chronikStore("the other binary", b.Beside, b.Store.dataDir("beside"))
		servers = append(servers, other)
		if err := once(other.dataDir, func() error { return b.loadStore(ctx, other) }); err != nil {
			return servers, err
		}
		ours.dataDir = b.Store.dataDir("copy-of-beside")
		fill = func() error { return b.copyStore(ctx, other, ours) }
	}
	if err := once(ours.dataDir, fill); err != nil || !b.Store.OpenSearch {
		return servers, err
	}
	reference := b.openSearchStore(b.Store.dataDir("opensearch"))
	return append(servers, reference), once(reference.dataDir, func() error { return b.loadStore(ctx, reference) })
}

// once fills dir, unless an earlier run has finished doing so.
func once(dir string, fill func() error) error {
	done := dir + ".loaded"
	if _, err := os.Stat(done); err == nil {
		return nil
	}
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(filepath.Dir(dir), 0o755)); err != nil {
		return err
	}
	if err := fill(); err != nil {
		return fmt.Errorf("load %s: %w", dir, err)
	}
	return os.WriteFile(done, nil, 0o644)
}

// loadStore sends all lines through _bulk, and stops the server when it has indexed and merged them.
func (b *bench) loadStore(ctx context.Context, s *storeServer) error {
	if err := s.start(ctx); err != nil {
		return err
	}
	o, lines, late := &b.Store, newTracer(), rand.New(rand.NewPCG(8, 8))
	began, noted, anonymous := time.Now(), time.Now(), int64(0)
	used, err := s.cpuOf(func() error {
		for number := range o.Topics {
			if err := s.create(ctx, o.topic(number), s.shards); err != nil {
				return err
			}
			for next, end := number*o.Lines/o.Topics, (number+1)*o.Lines/o.Topics; next < end; {
				var body []byte
				for last := min(next+bulkLines/2, end); next < last; next++ {
					at := o.arrival(next)
					if late.IntN(100) < o.Late {
						at = at.Add(-time.Duration(late.Int64N(int64(6 * time.Hour))))
					}
					body = append(append(append(body, createAction...), lines.next(at)...), '\n')
				}
				if err := s.bulk(ctx, o.topic(number), body); err != nil {
					return err
				}
				now, err := s.used()
				if err != nil {
					return err
				}
				anonymous = max(anonymous, now.anonymous)
				if time.Since(noted) > time.Minute {
					noted = time.Now()
					fmt.Fprintf(b.log, "%s has %d of %d lines\n", s.name, next, o.Lines)
				}
			}
		}
		return errors.Join(s.awaitLines(ctx, o.target(), o.Lines), s.awaitIdle(ctx))
	})
	if err != nil {
		return err
	}
	b.report.add("CPU to ingest and index a line, "+s.name, float64(used.Microseconds())/float64(o.Lines), "µs", 0, nil)
	b.report.add("time until all lines are searchable, "+s.name, time.Since(began).Seconds(), "s", 0, nil)
	b.report.add("most anonymous memory while they were sent, "+s.name, float64(anonymous)/1e6, "MB", 0, nil)
	return s.stop(ctx)
}

// copyStore gives to the data of from, as an upgrade does, and lets it finish what it does in the background after that.
func (b *bench) copyStore(ctx context.Context, from, to *storeServer) error {
	if err := os.CopyFS(to.dataDir, os.DirFS(from.dataDir)); err != nil {
		return err
	}
	if err := to.start(ctx); err != nil {
		return err
	}
	return errors.Join(to.awaitLines(ctx, b.Store.target(), b.Store.Lines), to.awaitQuiet(ctx), to.stop(ctx))
}

// visitAll adds one visit of a screen on each server to visits. In round 0 it restarts the server first.
func (b *bench) visitAll(ctx context.Context, servers []*storeServer, sc screen, round int, visits [][]visit) error {
	for i := range servers {
		which := (round + i) % len(servers) // so that none always runs first
		s := servers[which]
		if round == 0 {
			if err := s.restart(ctx, b.Store.target(), sc.read != nil); err != nil {
				return err
			}
		}
		v, err := s.visit(ctx, sc)
		if err != nil {
			return fmt.Errorf("%s: %s: %w", sc.name, s.name, err)
		}
		visits[which] = append(visits[which], v)
	}
	return nil
}

// foreignShare returns the part of the machine that was used between two moments, other than for the warm visits.
func foreignShare(before, after host.Usage, visits [][]visit) float64 {
	for _, ofServer := range visits {
		for _, v := range ofServer[1:] {
			after.Broker += v.cpu
		}
	}
	return after.ForeignSince(before)
}

func (b *bench) reportScreen(sc screen, servers []*storeServer, visits [][]visit, indexBytes int64, foreign float64) {
	median := func(of func(round int) float64) float64 {
		var values []float64
		for round := 1; round <= b.Rounds; round++ {
			values = append(values, of(round))
		}
		return host.Median(values)
	}
	add := func(name string, value float64, unit string, limit *bar.Bar) {
		b.report.add(sc.name+": "+name, value, unit, foreign, limit)
		fmt.Fprintf(b.log, "%s: %s: %s %s\n", sc.name, name, bar.Number(value), unit)
	}
	ours := func(round int) float64 { return milliseconds(visits[0][round].cpu) }
	add("CPU", median(ours), "ms", nil)
	add("time", median(func(round int) float64 { return milliseconds(visits[0][round].wall) }), "ms", bar.AtMost(1000))
	add("CPU after a restart", ours(0), "ms", nil)
	timeout := bar.AtMost(milliseconds(dsl.DefaultLimits().Timeout))
	add("its longest request after a restart", milliseconds(visits[0][0].longest), "ms", timeout)
	for i := 0; sc.read != nil && i < len(servers); i++ {
		limit := sc.read
		if i > 0 {
			limit = nil
		}
		add("read by "+servers[i].name+" after a restart", 100*float64(visits[i][0].read)/float64(indexBytes), "% of the index", limit)
	}
	add("anonymous memory", float64(visits[0][b.Rounds].anonymous)/1e6, "MB", nil)
	for i := 1; i < len(servers); i++ {
		theirs := func(round int) float64 { return milliseconds(visits[i][round].cpu) }
		name := fmt.Sprintf("CPU to %s (%s ms, and %s ms after a restart)", servers[i].name, bar.Number(median(theirs)), bar.Number(theirs(0)))
		if slices.ContainsFunc(visits[i], func(v visit) bool { return v.incomplete }) {
			name += ", which did not always finish"
		}
		add(name, median(func(round int) float64 { return ours(round) / max(theirs(round), leastCost) }), "", nil)
	}
}

// compareAnswers fails if this binary did not finish a screen, or if another server finished it with another answer.
func compareAnswers(sc screen, servers []*storeServer, visits [][]visit) error {
	want := visits[0][0]
	for i, s := range servers {
		for _, v := range visits[i] {
			got, wanted := v.exact, want.exact
			if s.foreign {
				got, wanted = v.counts, want.counts
			}
			switch {
			case v.incomplete && i == 0:
				return fmt.Errorf("%s: %s did not finish", sc.name, s.name)
			case !v.incomplete && got != wanted:
				same := 0
				for same < min(len(got), len(wanted)) && got[same] == wanted[same] {
					same++
				}
				from := max(0, same-200)
				return fmt.Errorf("%s: %s has another answer:\n%.400s\n%.400s", sc.name, s.name, got[from:], wanted[from:])
			}
		}
	}
	return nil
}
