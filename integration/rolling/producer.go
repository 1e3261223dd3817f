package rolling

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
)

// producer writes to all partitions at a fixed pace, and remembers what was acknowledged.
type producer struct {
	client *kgo.Client
	log    clientLog

	mu      sync.Mutex // guards the fields below
	ledger  map[place]string
	lastAck [partitions]time.Time
	longest gap   // since takeGap
	failed  error // the first failure
}

// gap is a time in which a partition acknowledged nothing.
type gap struct {
	partition int32
	length    time.Duration
	end       time.Time
}

type place struct {
	partition int32
	offset    int64
}

func newProducer(brokers []string, topic string, options []kgo.Opt) (p *producer, err error) {
	p = &producer{ledger: map[place]string{}}
	p.client, err = kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(brokers...), kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.WithLogger(&p.log),
	}, options...)...)
	return p, err
}

// run sends until ctx ends.
func (p *producer) run(ctx context.Context) {
	tick := time.NewTicker(pace)
	defer tick.Stop()
	for sequence := 0; ctx.Err() == nil; sequence++ {
		for partition := range int32(partitions) {
			p.client.Produce(ctx, &kgo.Record{Partition: partition, Value: fmt.Append(nil, sequence)}, p.answered)
		}
		<-tick.C
	}
}

func (p *producer) answered(r *kgo.Record, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	at, now := place{r.Partition, r.Offset}, time.Now()
	_, taken := p.ledger[at]
	switch {
	case p.failed != nil:
	case err != nil:
		p.failed = fmt.Errorf("the producer gave up a record: %w", err)
	case taken:
		p.failed = fmt.Errorf("offset %d of partition %d was acknowledged twice: the first record is lost", r.Offset, r.Partition)
	default:
		p.ledger[at] = string(r.Value)
		if length := now.Sub(p.lastAck[r.Partition]); length > p.longest.length {
			p.longest = gap{r.Partition, length, now}
		}
		p.lastAck[r.Partition] = now
	}
}

// takeGap returns the longest gap since the last call. It waits for an acknowledgment of each partition first, so that no gap is left open.
func (p *producer) takeGap(ctx context.Context) (gap, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	began := time.Now()
	err := fleet.Eventually(ctx, func() error {
		p.mu.Lock()
		defer p.mu.Unlock()
		for partition, last := range p.lastAck {
			if p.failed == nil && last.Before(began) {
				return fmt.Errorf("partition %d acknowledges nothing", partition)
			}
		}
		return nil
	})
	p.mu.Lock()
	defer p.mu.Unlock()
	longest := p.longest
	p.longest = gap{}
	return longest, errors.Join(err, p.failed)
}

func (p *producer) acknowledged() map[place]string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.ledger)
}
