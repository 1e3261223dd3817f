package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/bench/host"
	"github.com/chronik-stream/chronik/integration/fleet"
)

const (
	topic       = "jobs"
	partitions  = 6
	recordBytes = 100
	batchBytes  = 16 << 10 // the default of Kafka's producer
	runTimeout  = 2 * time.Minute
)

// broker is a single node with its default configs.
type broker struct {
	name    string
	spec    fleet.Spec
	process *fleet.Process
}

func chronik(binary string) *broker {
	return &broker{name: "Chronik", spec: fleet.Spec{Program: []string{binary}}}
}

func kafka() *broker {
	return &broker{name: "Kafka", spec: fleet.Spec{
		Program: []string{"integration/reference.sh"}, Env: []string{"CHRONIK_REFERENCE_JVM=" + host.KafkaJVM},
		Settings: []string{"share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1"},
	}}
}

func (b *broker) start(ctx context.Context, dir string) (err error) {
	b.spec.DataDir = filepath.Join(dir, b.name)
	b.process, err = b.spec.Start(ctx, b.spec.DataDir+".log")
	return err
}

func (b *broker) client(options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options, kgo.SeedBrokers(b.spec.Kafka), kgo.MetadataMinAge(100*time.Millisecond), kgo.DisableClientMetrics())...)
}

func (b *broker) fill(ctx context.Context, records int64) error {
	client, err := b.client(kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(batchBytes), kgo.ManualFlushing())
	if err != nil {
		return err
	}
	defer client.Close()
	if _, err := kadm.NewClient(client).CreateTopic(ctx, partitions, 1, nil, topic); err != nil {
		return err
	}
	value, first := make([]byte, recordBytes), kgo.AbortingFirstErrPromise(client)
	rand.Read(value)
	for i := int64(1); i <= records && err == nil; i++ {
		client.Produce(ctx, &kgo.Record{Partition: int32(i % partitions), Value: value}, first.Promise())
		if i%9000 == 0 || i == records { // at fixed points, so that both brokers get batches of the same sizes
			err = client.Flush(ctx)
		}
	}
	syscall.Sync() // or the first runs would wait for these writes
	return errors.Join(err, first.Err())
}

// group is a share group of franz-go consumers with their defaults. They accept every record, and poll only in drainTo.
type group struct {
	broker    *broker
	name      string
	admin     *kgo.Client
	consumers []*kgo.Client

	drained atomic.Int64 // first deliveries

	mu     sync.Mutex     // guards failed
	failed map[string]int // acknowledgments of a partition, by their error, since the last sample
}

func (g *group) start(ctx context.Context, consumers int) (err error) {
	g.failed = map[string]int{}
	g.admin, err = g.broker.client()
	if err != nil {
		return err
	}
	if err := fleet.AlterGroup(ctx, g.admin, g.name, "share.auto.offset.reset=earliest"); err != nil {
		return err
	}
	for range consumers {
		c, err := g.broker.client(kgo.ShareGroup(g.name), kgo.ConsumeTopics(topic), kgo.ShareAckCallback(g.countFailures))
		if err != nil {
			return err
		}
		g.consumers = append(g.consumers, c)
	}
	return nil
}

func (g *group) countFailures(_ *kgo.Client, results kgo.ShareAckResults) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, r := range results {
		if r.Err != nil {
			code, _, _ := strings.Cut(r.Err.Error(), ":")
			g.failed[code]++
		}
	}
}

func (g *group) takeFailures() map[string]int {
	g.mu.Lock()
	defer g.mu.Unlock()
	failed := g.failed
	g.failed = map[string]int{}
	return failed
}

func (g *group) close() {
	var closing sync.WaitGroup
	for _, c := range g.consumers {
		closing.Go(c.Close)
	}
	closing.Wait()
	if g.admin != nil {
		g.admin.Close()
	}
}

// awaitAssignments waits until each consumer has its final partitions.
func (g *group) awaitAssignments(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	return fleet.Eventually(ctx, func() error {
		groups, err := kadm.NewClient(g.admin).DescribeShareGroups(ctx, g.name)
		described, ready := groups[g.name], 0
		for _, m := range described.Members {
			if m.MemberEpoch == described.GroupEpoch && len(m.Assignment) > 0 {
				ready++
			}
		}
		if ready < len(g.consumers) {
			return errors.Join(err, fmt.Errorf("%d of %d consumers have their partitions", ready, len(g.consumers)))
		}
		return nil
	})
}

// sample is one run.
type sample struct {
	elapsed         time.Duration
	rate, cpuMicros float64 // records per second, and the broker's CPU for each
	failed          map[string]int
}

// drainTo lets the consumers work until the group has had a total of records. The measurement ends there, with a
// call of reached: the last acknowledgments can wait behind a fetch that finds all locks taken by stopped consumers.
func (g *group) drainTo(ctx context.Context, total int64, reached func()) (sample, error) {
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	polling, enough := context.WithCancel(ctx)
	defer enough()
	cpuBefore, err := host.ProcessCPU(g.broker.process.PID())
	if err != nil {
		return sample{}, err
	}
	began, before := time.Now(), g.drained.Load()
	var all errgroup.Group
	for _, c := range g.consumers {
		all.Go(func() error {
			for polling.Err() == nil {
				fetches, fresh := c.PollFetches(polling), int64(0)
				if err := fetches.Err(); err != nil && polling.Err() == nil {
					enough()
					return err
				}
				fetches.EachRecord(func(r *kgo.Record) {
					if r.DeliveryCount() == 1 {
						fresh++
					}
				})
				c.MarkAcks(kgo.AckAccept)
				if g.drained.Add(fresh) >= total {
					enough()
				}
			}
			return c.FlushAcks(ctx)
		})
	}
	<-polling.Done()
	reached()
	elapsed, records := time.Since(began), float64(g.drained.Load()-before)
	cpu, cpuError := host.ProcessCPU(g.broker.process.PID())
	if err := errors.Join(all.Wait(), cpuError, ctx.Err()); err != nil {
		return sample{}, fmt.Errorf("after %d of %d records: %w", g.drained.Load(), total, err)
	}
	return sample{elapsed, records / elapsed.Seconds(), float64((cpu - cpuBefore).Microseconds()) / records, g.takeFailures()}, nil
}
