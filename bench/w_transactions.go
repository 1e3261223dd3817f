package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/bench/load"
	"github.com/chronik-stream/chronik/internal/base/deadline"
)

// transactionsCase runs franz-go producers that commit transactions back to back. A commit is timed from the last record
// until the outcome is known, like Java's commitTransaction.
type transactionsCase struct{ producers, records int }

const (
	txnPartitions = 3
	txnValueBytes = 100
	// txnRetry is short, so that the result measures the broker and not the client's backoff after Kafka's retriable
	// errors.
	txnRetry = 10 * time.Millisecond
)

func (c transactionsCase) run(ctx context.Context, l *lab, t Target, w *workload) ([]Row, error) {
	o, err := produceCase{valueBytes: txnValueBytes, partitions: txnPartitions}.begin(ctx, l, t)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, o.Limit+time.Minute) // Kafka creates its transaction topic on first use
	defer cancel()
	clients := make([]*kgo.Client, c.producers)
	for i := range clients {
		clients[i], err = kgo.NewClient(kgo.SeedBrokers(o.Addr), kgo.DefaultProduceTopic(o.Topic), kgo.TransactionalID(fmt.Sprint(o.Topic, "-", i)),
			kgo.MetadataMinAge(txnRetry), kgo.RetryBackoffFn(func(int) time.Duration { return txnRetry }),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ManualFlushing(), kgo.MaxBufferedRecords(c.records+1))
		if err != nil {
			return nil, err
		}
		defer clients[i].Close()
		if _, err := transact(ctx, clients[i], make([]kgo.Record, c.records), i); err != nil { // the first takes Kafka seconds
			return nil, err
		}
	}
	row, commits, err := c.measure(ctx, l, t, w, clients)
	if err != nil {
		return nil, err
	}
	markers := min(c.records, txnPartitions)
	return []Row{row}, errors.Join(awaitStable(ctx, kadm.NewClient(clients[0]), o.Topic, (commits+int64(c.producers))*int64(c.records+markers)), deleteTopic(ctx, t, o))
}

func (c transactionsCase) measure(ctx context.Context, l *lab, t Target, w *workload, clients []*kgo.Client) (Row, int64, error) {
	var commits atomic.Int64
	var measuring, over atomic.Bool
	times := make([]load.Hist, len(clients))
	producers, failed := errgroup.WithContext(ctx)
	for i, client := range clients {
		producers.Go(func() error {
			for records := make([]kgo.Record, c.records); !over.Load(); commits.Add(1) {
				took, err := transact(ctx, client, records, i)
				if err != nil {
					return err
				}
				if measuring.Load() {
					times[i].Record(took)
				}
			}
			return nil
		})
	}
	row, err := l.window(ctx, t, w, stream{measure: []func(bool){measuring.Store}, failed: [2]<-chan struct{}{failed.Done()}, progress: func() load.Progress {
		n := commits.Load()
		return load.Progress{Batches: n, Records: n * int64(c.records), Bytes: n * int64(c.records) * txnValueBytes}
	}})
	over.Store(true)
	err = errors.Join(err, producers.Wait())
	var all load.Hist
	for i := range times {
		all.Merge(&times[i])
	}
	row.Latency = latencyOf(&all)
	return row, commits.Load(), err
}

// transact spreads records over the partitions, starting with the first, and returns how long the commit takes.
func transact(ctx context.Context, client *kgo.Client, records []kgo.Record, first int) (time.Duration, error) {
	if err := client.BeginTransaction(); err != nil {
		return 0, err
	}
	value, sent := make([]byte, txnValueBytes), kgo.AbortingFirstErrPromise(client)
	for i := range records {
		records[i] = kgo.Record{Partition: int32((first + i) % txnPartitions), Value: value}
		client.Produce(ctx, &records[i], sent.Promise())
	}
	began := time.Now()
	if err := errors.Join(client.Flush(ctx), sent.Err()); err != nil {
		return 0, err
	}
	err := client.EndTransaction(ctx, kgo.TryCommit)
	return time.Since(began), err
}

// awaitStable waits until read_committed consumers can see exactly the given number of records and markers.
func awaitStable(ctx context.Context, admin *kadm.Client, topic string, want int64) error {
	for {
		stable, err := admin.ListCommittedOffsets(ctx, topic)
		var sum int64
		stable.Each(func(o kadm.ListedOffset) { sum += o.Offset })
		if err == nil && sum == want {
			return nil
		}
		err = errors.Join(err, deadline.Sleep(ctx, 20*time.Millisecond))
		if err != nil || sum > want {
			return errors.Join(fmt.Errorf("%d records and markers are stable, %d were committed", sum, want), err)
		}
	}
}
