package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/chronik-stream/chronik/bench/bar"
	"github.com/chronik-stream/chronik/integration/opensearch"
)

// warmupLines go into another index of OpenSearch first, so that the JVM has compiled its indexing code.
const warmupLines = 100_000

// measureOpenSearch loads the same log lines into OpenSearch and then into Chronik, both with default mappings, one
// shard or partition, and an fsync before each response. Chronik also runs with a tenth of the lines.
func measureOpenSearch(ctx context.Context, b *bench) error {
	theirs, err := b.openSearchCosts(ctx)
	if err != nil {
		return fmt.Errorf("OpenSearch: %w", err)
	}
	fmt.Fprintf(b.log, "OpenSearch: %v to ingest, searches %v, %d MB of memory, %d MB of disk\n",
		theirs.ingest, theirs.searches, theirs.memory/1e6, theirs.disk/1e6)
	ours, err := b.chronikCosts(ctx, b.Lines)
	if err != nil {
		return err
	}
	for i, want := range theirs.counts {
		if ours.counts[i] != want {
			return fmt.Errorf("the servers disagree:\nChronik:    %s\nOpenSearch: %s", ours.counts[i], want)
		}
	}
	b.report.add(fmt.Sprintf("size of %d log lines", b.Lines), float64(ours.input)/1e6, "MB", 0, nil)
	b.compareCosts("to OpenSearch", ours, theirs, costBars{
		ingest: bar.Bar{Value: 0.35, Stretch: 0.15}, search: bar.Bar{Value: 0.7, Stretch: 0.3},
		memory: bar.Bar{Value: 0.25, Stretch: 0.15}, disk: bar.Bar{Value: 0.7, Stretch: 0.5},
	})
	tenth, err := b.chronikCosts(ctx, b.Lines/10)
	if err != nil {
		return err
	}
	linear := bar.Bar{Value: 10}
	b.compareCosts("to a tenth of the lines", ours, tenth, costBars{linear, linear, linear, linear})
	return nil
}

// costBars are the bars for the ratios of two logCosts.
type costBars struct{ ingest, search, memory, disk bar.Bar }

func (b *bench) compareCosts(to string, ours, other logCosts, bars costBars) {
	add := func(name string, x, y float64, unit string, limit bar.Bar) {
		name = fmt.Sprintf("%s, %s (%s and %s %s)", name, to, bar.Number(x), bar.Number(y), unit)
		b.report.add(name, x/y, "", 0, &limit)
	}
	add("CPU to ingest and index", ours.ingest.Seconds(), other.ingest.Seconds(), "s", bars.ingest)
	for i, c := range queryClasses {
		add("CPU of "+c.name, milliseconds(ours.searches[i]), milliseconds(other.searches[i]), "ms", bars.search)
	}
	add("peak resident memory", float64(ours.memory)/1e6, float64(other.memory)/1e6, "MB", bars.memory)
	add("disk, records included", float64(ours.disk)/1e6, float64(other.disk)/1e6, "MB", bars.disk)
}

func (b *bench) chronikCosts(ctx context.Context, lines int) (_ logCosts, err error) {
	l, s, err := b.newLogLab(ctx, 1)
	if err != nil {
		return logCosts{}, err
	}
	defer func() { err = errors.Join(err, l.close()) }()
	return s.measure(ctx, lines)
}

// newLogLab starts a node with an empty topic for log lines.
func (b *bench) newLogLab(ctx context.Context, partitions int) (*lab, *logServer, error) {
	l, err := b.newLab(ctx, 1, wholeMachine, "search.yield.ms=10000") // like OpenSearch, it does not back off
	if err != nil {
		return nil, nil, err
	}
	config := map[string]string{"search.enable": "true", "flush.mode": "sync"}
	if err := l.createTopic(ctx, logsIndex, partitions, config); err != nil {
		return nil, nil, errors.Join(err, l.close())
	}
	node := l.fleet.Node(1)
	s := &logServer{url: "http://" + node.HTTP, dataDir: node.DataDir, pid: node.Process().PID()}
	s.settle = func(ctx context.Context, lines int) error { return l.awaitIndexed(ctx, logsIndex, lines) }
	return l, s, nil
}

func (b *bench) openSearchCosts(ctx context.Context) (_ logCosts, err error) {
	s, stop, err := b.startOpenSearch(ctx, 1)
	if err != nil {
		return logCosts{}, err
	}
	defer func() { err = errors.Join(err, stop()) }()
	return s.measure(ctx, b.Lines)
}

// startOpenSearch starts a server with an empty index for log lines.
func (b *bench) startOpenSearch(ctx context.Context, shards int) (_ *logServer, stop func() error, _ error) {
	prefix, err := opensearch.Install(ctx, ".")
	if err != nil {
		return nil, nil, err
	}
	starting, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	server, err := opensearch.Start(starting, prefix, opensearch.Options{Parent: b.Dir, HeapMiB: 1024}) // its default
	if err != nil {
		return nil, nil, err
	}
	s := &logServer{url: server.URL, dataDir: server.DataDir, pid: server.PID()}
	do := func(method, path, body string) error {
		_, err := s.call(ctx, method, path, []byte(body))
		return err
	}
	s.settle = func(context.Context, int) error { // the flush empties the translog, which would count as disk
		return errors.Join(do(http.MethodPost, "/_refresh", ""), do(http.MethodPost, "/_flush", ""))
	}
	settings := fmt.Sprintf(`{"settings":{"number_of_shards":%d,"number_of_replicas":0,"requests.cache.enable":false}}`, shards)
	_, err = s.load(ctx, "warmup", min(warmupLines, b.Lines))
	err = errors.Join(err, do(http.MethodDelete, "/warmup", ""), do(http.MethodPut, "/"+logsIndex, settings))
	if err := errors.Join(err, s.awaitIdle(ctx)); err != nil {
		return nil, nil, errors.Join(err, server.Stop())
	}
	return s, server.Stop, nil
}
