package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/bench/bar"
	"github.com/chronik-stream/chronik/bench/load"
	"github.com/chronik-stream/chronik/integration/corpus"
)

const (
	largeParts = 4
	// largeTimeout is for indexing a record: at the default share of two cores it takes some 60 µs.
	largeTimeout = 500 * time.Microsecond
)

// measureSealing measures freshness in a large topic whose index is being sealed chunk by chunk. Sealing takes longer
// than indexing and continues in the background.
func measureSealing(ctx context.Context, b *bench) (err error) {
	l, err := b.newLab(ctx, 1)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.close()) }()
	p := &probe{lab: l, topic: "large", parts: largeParts, rate: b.Rate}
	if err := l.createTopic(ctx, p.topic, p.parts, searchable(corpus.JSONFields)); err != nil {
		return err
	}
	err = l.fill(ctx, p.topic, b.Large, func(i int) *kgo.Record {
		return &kgo.Record{Value: corpus.JSONLine(i), Partition: int32(i % p.parts)}
	})
	if err != nil {
		return err
	}
	within, cancel := context.WithTimeout(ctx, indexTimeout+time.Duration(b.Large)*largeTimeout)
	defer cancel()
	for missing := true; missing; {
		a, err := l.ask(within, "/"+p.topic+"/_search?size=0&wait=hw&wait_timeout=20s&timeout=30s", "")
		if err != nil {
			return err
		}
		missing = a.Shards.Failed > 0
	}
	if err := l.mark(); err != nil {
		return err
	}
	if err := p.run(ctx, b.Window); err != nil {
		return err
	}
	_, foreign, err := l.spent()
	if err != nil {
		return err
	}
	var all load.Hist
	for i := range p.found {
		all.Merge(&p.found[i])
	}
	what := fmt.Sprintf("ack to found beside %d records whose index is sealed, ", b.Large)
	b.report.add(what+"p50", milliseconds(all.Quantile(0.5)), "ms", foreign, nil)
	b.report.add(what+"the last one", milliseconds(all.Max()), "ms", foreign, bar.AtMost(2000))
	return nil
}
