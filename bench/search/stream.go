package main

import (
	"context"
	"errors"
	"time"

	"github.com/chronik-stream/chronik/bench/load"
	"github.com/chronik-stream/chronik/integration/corpus"
)

const (
	perRequest = 10 // records that a stream's producers send at once
	warmup     = 2 * time.Second
)

// stream sends JSON lines to a topic, at the rate of the run.
type stream struct {
	*load.Producer
	began time.Time
	from  load.Progress
}

// streamResult is a stream's result within its window.
type streamResult struct {
	sent    int // including those outside the window
	latency load.Hist
	window  load.Progress
	took    time.Duration
}

// startStream returns after the warm-up. Every record is different, because duplicates would be too cheap to index.
func (b *bench) startStream(ctx context.Context, l *lab, topic string, window time.Duration) (*stream, error) {
	requests := float64(b.Rate) / perRequest
	batches := make([]*load.Batch, int(requests*(warmup+window).Seconds()))
	for i := range batches {
		var values [][]byte
		for j := range perRequest {
			values = append(values, corpus.JSONLine(i*perRequest+j))
		}
		batches[i] = load.BatchOf(values, time.Now().UnixMilli())
	}
	p, err := load.StartProducer(ctx, load.ProduceOptions{
		Addr: l.fleet.Node(1).Kafka, Topic: topic, Partitions: partitions, Batches: batches, Cycle: true,
		Acks: -1, Connections: 4, InFlight: 5, Rate: requests, Limit: warmup + window + askTimeout,
	})
	if err != nil {
		return nil, err
	}
	s := &stream{Producer: p}
	if err := s.run(ctx, warmup); err != nil {
		_, stopErr := s.Stop()
		return nil, errors.Join(err, stopErr)
	}
	s.began, s.from = time.Now(), s.Acked()
	s.Measure(true)
	return s, nil
}

// run lets the stream run for d.
func (s *stream) run(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-s.Failed():
		return errors.New("the stream ended early")
	case <-ctx.Done():
		return ctx.Err()
	}
}

// end stops the stream. Records sent after the window count only toward sent.
func (s *stream) end() (r streamResult, err error) {
	s.Measure(false)
	r.took, r.window = time.Since(s.began), s.Acked().Minus(s.from)
	done, err := s.Stop()
	if err != nil {
		return r, err
	}
	r.latency, r.sent = done.Latency, int(s.Acked().Records)
	return r, nil
}
