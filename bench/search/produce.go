package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronik-stream/chronik/bench/bar"
	"github.com/chronik-stream/chronik/bench/load"
	"github.com/chronik-stream/chronik/integration/corpus"
)

// rounds is how often the indexed and the unindexed topic alternate, so that noise affects both.
const rounds = 3

// side is the total result of one of the two topics.
type side struct {
	latency load.Hist
	records int64
	took    time.Duration
}

func (s *side) add(r *streamResult) {
	s.latency.Merge(&r.latency)
	s.records += r.window.Records
	s.took += r.took
}

func (s *side) rate() float64 { return float64(s.records) / s.took.Seconds() }

func measureProduce(ctx context.Context, b *bench) error {
	for _, c := range []struct {
		nodes   int
		maxLoss float64 // percent
	}{{1, 3}, {3, 10}} {
		if err := b.produceBesideIndex(ctx, c.nodes, c.maxLoss); err != nil {
			return fmt.Errorf("%d nodes: %w", c.nodes, err)
		}
	}
	return nil
}

func (b *bench) produceBesideIndex(ctx context.Context, nodes int, maxLoss float64) (err error) {
	l, err := b.newLab(ctx, nodes)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.close()) }()
	began, err := l.usage()
	if err != nil {
		return err
	}
	var plain, indexed side
	var lag time.Duration // the longest indexing lag at the end of a stream
	for round := range rounds {
		if _, err := b.produceRound(ctx, l, fmt.Sprintf("plain-%d", round), nil, &plain); err != nil {
			return err
		}
		left, err := b.produceRound(ctx, l, fmt.Sprintf("indexed-%d", round), searchable(corpus.JSONFields), &indexed)
		if err != nil {
			return err
		}
		lag = max(lag, left)
	}
	ended, err := l.usage()
	if err != nil {
		return err
	}
	foreign := ended.ForeignSince(began)
	where := fmt.Sprintf("produce %d/s on %d node", b.Rate, nodes)
	if nodes > 1 {
		where += "s"
	}
	without, with := plain.latency.Quantile(0.99), indexed.latency.Quantile(0.99)
	b.report.add(where+", p99 without an index", milliseconds(without), "ms", foreign, nil)
	b.report.add(where+", p99 with it", milliseconds(with), "ms", foreign, nil)
	b.report.add(where+", the second to the first", float64(with)/float64(without), "", foreign, bar.AtMost(2.5))
	b.report.add(where+", throughput lost to the index", 100*(1-indexed.rate()/plain.rate()), "%", foreign, bar.AtMost(maxLoss))
	b.report.add(where+", how long the index lagged at the end", milliseconds(lag), "ms", foreign, nil)
	return nil
}

// produceRound returns how long after the stream all its records were searchable.
func (b *bench) produceRound(ctx context.Context, l *lab, topic string, configs map[string]string, into *side) (lag time.Duration, err error) {
	if err := l.createTopic(ctx, topic, partitions, configs); err != nil {
		return 0, err
	}
	window := b.Window / rounds
	s, err := b.startStream(ctx, l, topic, window)
	if err != nil {
		return 0, err
	}
	runErr := s.run(ctx, window)
	r, err := s.end()
	if err := errors.Join(runErr, err); err != nil {
		return 0, err
	}
	into.add(&r)
	if configs == nil {
		return 0, nil
	}
	ended := time.Now()
	if err := l.awaitIndexed(ctx, topic, r.sent); err != nil {
		return 0, err
	}
	return time.Since(ended), l.awaitIdle(ctx)
}
