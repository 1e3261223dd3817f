package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/bench/bar"
)

const stormClients = 32

func measureStorm(ctx context.Context, b *bench) (err error) {
	l, err := b.newLab(ctx, 1, wholeMachine) // nothing is indexed during the storm
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.close()) }()
	if err := b.fillPackages(ctx, l, min(b.Docs, len(b.set.Packages))); err != nil {
		return err
	}
	if err := b.produceInStorm(ctx, l); err != nil {
		return err
	}
	return b.refusals(ctx, l)
}

func (b *bench) produceInStorm(ctx context.Context, l *lab) error {
	var calm, stormy side
	if _, err := b.produceRound(ctx, l, "calm", nil, &calm); err != nil {
		return err
	}
	if err := l.mark(); err != nil {
		return err
	}
	storm := b.startStorm(ctx, l)
	began := time.Now()
	_, err := b.produceRound(ctx, l, "stormy", nil, &stormy)
	took := time.Since(began)
	if err := errors.Join(err, storm.end()); err != nil {
		return err
	}
	_, foreign, err := l.spent()
	if err != nil {
		return err
	}
	what := fmt.Sprintf("produce %d/s", b.Rate)
	b.report.add(what+", p99 without searches", milliseconds(calm.latency.Quantile(0.99)), "ms", foreign, nil)
	b.report.add(fmt.Sprintf("%s, p50 while %d clients search", what, stormClients), milliseconds(stormy.latency.Quantile(0.5)), "ms", foreign, nil)
	b.report.add(fmt.Sprintf("%s, p99 while %d clients search", what, stormClients), milliseconds(stormy.latency.Quantile(0.99)), "ms", foreign, nil)
	b.report.add(what+", p99 with searches to that without", float64(stormy.latency.Quantile(0.99))/float64(calm.latency.Quantile(0.99)), "", foreign, bar.AtMost(1.1)) // the name that release 0.1 used
	b.report.add("searches answered meanwhile", float64(storm.answered.Load())/took.Seconds(), "a second", foreign, nil)
	b.report.add("searches refused as too many", float64(storm.refused.Load())/took.Seconds(), "a second", foreign, nil)
	return nil
}

// storm is a set of clients that search as fast as possible.
type storm struct {
	cancel            context.CancelFunc
	clients           sync.WaitGroup
	answered, refused atomic.Int64
	fault             atomic.Pointer[error]
}

func (b *bench) startStorm(ctx context.Context, l *lab) *storm {
	s := &storm{}
	ctx, s.cancel = context.WithCancel(ctx)
	for i := range stormClients {
		rng := rand.New(rand.NewPCG(2, uint64(i)))
		s.clients.Go(func() {
			for n := i; ctx.Err() == nil; n++ {
				a, err := l.ask(ctx, "/"+packageTopic+"/_search", searches[n%len(searches)].body(b.someWords(rng)))
				switch {
				case ctx.Err() != nil:
				case err == nil && a.Status == http.StatusOK:
					s.answered.Add(1)
				case err == nil && a.Status == http.StatusTooManyRequests:
					s.refused.Add(1)
				default:
					if err == nil {
						err = fmt.Errorf("status %d: %s", a.Status, a.Error.Reason)
					}
					s.fault.Store(&err)
					return
				}
			}
		})
	}
	return s
}

// end stops the clients and returns their first error.
func (s *storm) end() error {
	s.cancel()
	s.clients.Wait()
	if fault := s.fault.Load(); fault != nil {
		return fmt.Errorf("a search in the storm: %w", *fault)
	}
	return nil
}

// refusals sends searches that exceed the limits. Each response must name the limit.
func (b *bench) refusals(ctx context.Context, l *lab) error {
	for _, c := range []struct{ limit, body string }{
		{"search.max.buckets", `{"size":0,"aggs":{"a":{"date_histogram":{"field":"@timestamp","fixed_interval":"1s",` +
			`"extended_bounds":{"min":"now-1d","max":"now"}}}}}`},
		{"search.max.result.window", `{"from":1000000}`},
	} {
		a, err := l.ask(ctx, "/"+packageTopic+"/_search", c.body)
		if err != nil {
			return err
		}
		if a.Status/100 != 4 || !strings.Contains(a.Error.Reason, c.limit) {
			return fmt.Errorf("%s: status %d and %q, which does not name %s", c.body, a.Status, a.Error.Reason, c.limit)
		}
		b.report.add("refused for "+c.limit, milliseconds(a.Took), "ms", 0, nil)
	}
	return nil
}
