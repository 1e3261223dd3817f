package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/bench/bar"
	"github.com/chronik-stream/chronik/bench/load"
	"github.com/chronik-stream/chronik/integration/corpus"
)

// sampleEvery is the mean interval. Samples are random, so that they do not align with the indexer's linger.
const sampleEvery = 50 * time.Millisecond

// sample is a record that the probe searches for.
type sample struct {
	key    string
	offset int64
	acked  time.Time
}

// probe is a stream in which some records are searched for as soon as they are acknowledged. The records of a partition
// become searchable in order, so only the oldest sample of each partition is requested, and a lagging broker gets no
// extra load.
//
// Polling every few milliseconds was rejected, because it took as much CPU as the indexing that it measured.
type probe struct {
	lab   *lab
	topic string
	parts int // the topic's partitions, up to the constant partitions
	rate  int
	out   [partitions]chan sample
	found [partitions]load.Hist
}

func measureFreshness(ctx context.Context, b *bench) (err error) {
	l, err := b.newLab(ctx, 1)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.close()) }()
	p := &probe{lab: l, topic: "fresh", parts: partitions, rate: b.Rate}
	if err := l.createTopic(ctx, p.topic, partitions, searchable(corpus.JSONFields)); err != nil {
		return err
	}
	if err := l.mark(); err != nil {
		return err
	}
	if err := p.run(ctx, b.Window); err != nil {
		return err
	}
	cpu, foreign, err := l.spent()
	if err != nil {
		return err
	}
	var all load.Hist
	for i := range p.found {
		all.Merge(&p.found[i])
	}
	what := fmt.Sprintf("ack to found, %d records among %d/s, ", all.Count(), b.Rate)
	b.report.add(what+"p50", milliseconds(all.Quantile(0.5)), "ms", foreign, &bar.Bar{Value: 75, Stretch: 40})
	b.report.add(what+"p99", milliseconds(all.Quantile(0.99)), "ms", foreign, &bar.Bar{Value: 200, Stretch: 100})
	b.report.add("CPU of the broker meanwhile", cpu.Seconds()/time.Since(l.before.At).Seconds(), "cores", foreign, nil)
	return nil
}

// run sends for the window, after a warm-up, and returns when all samples are found.
func (p *probe) run(ctx context.Context, window time.Duration) error {
	work, ctx := errgroup.WithContext(ctx)
	for i := range p.parts {
		p.out[i] = make(chan sample, int((warmup+window)/p.tick())+1) // a produce callback must never block
		work.Go(func() error { return p.find(ctx, i) })
	}
	work.Go(func() error { return p.send(ctx, window) })
	return work.Wait()
}

// tick is the time from one request to the next.
func (p *probe) tick() time.Duration { return perRequest * time.Second / time.Duration(p.rate) }

// send produces the records, and closes the queues when all are acknowledged.
func (p *probe) send(ctx context.Context, window time.Duration) error {
	defer func() {
		for _, out := range p.out[:p.parts] {
			close(out)
		}
	}()
	began := time.Now()
	for i := 0; ctx.Err() == nil; i++ {
		due := time.Duration(i) * p.tick()
		if due > warmup+window {
			break
		}
		time.Sleep(time.Until(began.Add(due)))
		partition := i % p.parts
		for j := range perRequest {
			r := &kgo.Record{Topic: p.topic, Partition: int32(partition), Value: corpus.JSONLine(i*perRequest + j)}
			var acked func(*kgo.Record, error)
			if j == 0 && due > warmup && rand.N(sampleEvery) < p.tick() {
				r.Key = fmt.Appendf(nil, "sample-%d", i)
				acked = func(r *kgo.Record, err error) {
					if err == nil {
						p.out[partition] <- sample{string(r.Key), r.Offset, time.Now()}
					}
				}
			}
			p.lab.kafka.Produce(ctx, r, acked)
		}
	}
	return p.lab.kafka.Flush(ctx)
}

// find searches for the samples of a partition, one at a time. The node responds once its index has reached the
// sample's offset, and the response must contain the record. The waiting search does not speed up indexing.
func (p *probe) find(ctx context.Context, partition int) error {
	for s := range p.out[partition] {
		path := fmt.Sprintf("/%s/_search?size=0&partition=%d&q=_key:%%22%s%%22&min_offset=%d:%d&wait_timeout=10s&timeout=20s",
			p.topic, partition, s.key, partition, s.offset)
		for found := false; !found; {
			a, err := p.lab.ask(ctx, path, "") // a lagging index reports a partial result, which is not an error here
			if err == nil && a.Status != http.StatusOK {
				err = fmt.Errorf("%s: status %d: %s", path, a.Status, a.Error.Reason)
			}
			if err != nil {
				return err
			}
			found = a.Hits.Total.Value == 1
			if !found && a.Shards.Failed == 0 {
				return fmt.Errorf("%s: the index has come to the record and does not find it", path)
			}
		}
		p.found[partition].Record(time.Since(s.acked))
	}
	return nil
}
