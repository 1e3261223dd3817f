package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/chronik-stream/chronik/bench/load"
)

const (
	// samplesPerPartition is how many batches of each partition are read back and compared after a run.
	samplesPerPartition = 8
	// variants is how many different batches a run sends, so that a broker which mixes up partitions is found out. More
	// would not fit in the client's CPU cache.
	variants = 16
	grace    = 60 * time.Second // for a load to start and to drain, besides its window
	slowDisk = 20e6             // the lowest expected fill rate, in bytes per second
)

// produceCase produces as fast as possible, or at a given byte rate.
type produceCase struct {
	perSecond   int
	valueBytes  int
	batchBytes  int
	codec       load.Codec
	acks        int16
	partitions  int
	connections int
	inFlight    int
	recycle     bool // keep only the last gigabytes: a longer run would measure the disk
}

// recycleTime is how long retention needs to reach a steady state.
const recycleTime = 3 * time.Second

func (p produceCase) run(ctx context.Context, l *lab, t Target, w *workload) ([]Row, error) {
	o, err := p.begin(ctx, l, t)
	if err != nil {
		return nil, err
	}
	producer, err := load.StartProducer(ctx, o)
	if err != nil {
		return nil, err
	}
	// The first record of a partition creates files, which takes Kafka more than 20 ms. That must happen before the
	// window.
	everyPartition := int64(2 * p.partitions * o.Batches[0].Records)
	row, err := l.warmWindow(ctx, t, w, stream{
		progress: producer.Acked, measure: []func(bool){producer.Measure}, failed: [2]<-chan struct{}{producer.Failed()},
	}, everyPartition)
	res, stopErr := producer.Stop()
	if err := errors.Join(err, stopErr); err != nil {
		return nil, err
	}
	if p.recycle {
		if err := (stream{}).pause(ctx, recycleTime); err != nil {
			return nil, err
		}
	}
	if err := load.Sample(ctx, o, res.Ends, samplesPerPartition); err != nil {
		return nil, err
	}
	row.Latency = latencyOf(&res.Latency)
	return []Row{row}, deleteTopic(ctx, t, o)
}

// begin starts the broker and makes a topic.
func (p produceCase) begin(ctx context.Context, l *lab, t Target) (load.ProduceOptions, error) {
	if _, err := t.Start(ctx); err != nil {
		return load.ProduceOptions{}, err
	}
	o, err := p.options(l, t)
	if err != nil {
		return o, err
	}
	configs := map[string]string{}
	if p.recycle {
		configs["segment.bytes"], configs["retention.bytes"] = "67108864", "134217728"
	}
	return o, createTopicWith(ctx, t, o, configs)
}

func (p produceCase) options(l *lab, t Target) (load.ProduceOptions, error) {
	batches, err := newBatches(load.BatchSpec{ValueBytes: p.valueBytes, BatchBytes: p.batchBytes, Codec: p.codec}, p.partitions)
	if err != nil {
		return load.ProduceOptions{}, err
	}
	return load.ProduceOptions{
		Addr: t.Addr(), Topic: newTopicName(), Partitions: p.partitions, Batches: batches, Acks: p.acks,
		Connections: p.connections, InFlight: p.inFlight, Rate: float64(p.perSecond) / float64(len(batches[0].Bytes)),
		Limit: l.o.Warmup + l.o.Window + grace,
	}, nil
}

// newTopicName returns a name that a reused broker has not seen.
func newTopicName() string { return fmt.Sprintf("bench-%d", time.Now().UnixNano()) }

// newBatches encodes the different batches of a run. They have the same number of records, since their
// values have the same size.
func newBatches(spec load.BatchSpec, partitions int) ([]*load.Batch, error) {
	spec.TimeMillis = time.Now().UnixMilli()
	var batches []*load.Batch
	for i := range min(partitions, variants) {
		spec.Seed = uint64(i)
		b, err := load.NewBatch(spec)
		if err != nil {
			return nil, err
		}
		batches = append(batches, b)
	}
	return batches, nil
}

func createTopic(ctx context.Context, t Target, o load.ProduceOptions) error {
	return createTopicWith(ctx, t, o, nil)
}

func createTopicWith(ctx context.Context, t Target, o load.ProduceOptions, configs map[string]string) error {
	all := map[string]string{}
	maps.Copy(all, configs)
	if len(t.PIDs()) > 1 {
		all["min.insync.replicas"] = "2"
	}
	return withControl(ctx, t, func(c *load.Control) error {
		return c.CreateTopic(ctx, o.Topic, o.Partitions, len(t.PIDs()), all)
	})
}

// deleteTopic cleans up for a broker that is reused.
func deleteTopic(ctx context.Context, t Target, o load.ProduceOptions) error {
	return withControl(ctx, t, func(c *load.Control) error { return c.DeleteTopic(ctx, o.Topic) })
}

func withControl(ctx context.Context, t Target, do func(*load.Control) error) error {
	c, err := load.Dial(ctx, t.Addr())
	if err != nil {
		return err
	}
	return errors.Join(do(c), c.Close())
}

// patience returns how long a slow disk needs to write this many bytes.
func patience(bytes int64) time.Duration { return time.Duration(bytes/slowDisk) * time.Second }

// fill produces at least the given number of bytes and returns the end offsets.
func fill(ctx context.Context, o load.ProduceOptions, bytes int64) ([]int64, error) {
	o.Limit += patience(bytes)
	producer, err := load.StartProducer(ctx, o)
	if err != nil {
		return nil, err
	}
	look := time.NewTicker(5 * time.Millisecond)
	defer look.Stop()
	for producer.Acked().Bytes < bytes {
		select {
		case <-look.C:
			continue
		case <-producer.Failed():
		}
		break
	}
	res, err := producer.Stop()
	if err != nil {
		return nil, fmt.Errorf("fill the topic: %w", err)
	}
	return res.Ends, nil
}
