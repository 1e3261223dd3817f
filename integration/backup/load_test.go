package backup

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

const (
	partitions = 3
	stateKeys  = 20
)

// load keeps three clients busy:
//
//   - one writes 0, 1, 2 … to partition 0 of "input", which is searchable;
//   - one copies each of them to all partitions of "ledger", in a transaction that also commits its offset;
//   - one writes the same numbers to the compacted topic "state": see stateAt.
type load struct {
	input, ledger, state atomic.Int64 // acknowledged records; for the ledger, transactions
	stop                 func()
}

func startLoad(s *site) *load {
	ctx, cancel := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	l := &load{stop: func() { cancel(); clients.Wait() }}
	s.t.Cleanup(l.stop)
	write := func(acknowledged *atomic.Int64, record func(n int64) *kgo.Record) {
		client, done := s.client(), make(chan error, 1)
		clients.Go(func() {
			for {
				client.Produce(ctx, record(acknowledged.Load()), func(_ *kgo.Record, err error) { done <- err })
				select {
				case <-ctx.Done():
					return
				case err := <-done:
					if err != nil {
						return
					}
					acknowledged.Add(1)
				}
			}
		})
	}
	write(&l.input, inputAt)
	write(&l.state, stateAt)
	session := newCopier(s, "first")
	context.AfterFunc(ctx, session.Client().Close) // or it would retry for a minute after the cluster is gone
	clients.Go(func() {
		for {
			if err := copyOne(ctx, session); err != nil {
				s.t.Logf("the copier ends after %d transactions: %v", l.ledger.Load(), err)
				return
			}
			l.ledger.Add(1)
		}
	})
	return l
}

func inputAt(n int64) *kgo.Record {
	return &kgo.Record{Topic: "input", Value: fmt.Appendf(nil, `{"n":%d,"kind":"k%d"}`, n, n%3)}
}

// stateAt is the record at an offset. Every seventh is a tombstone.
func stateAt(n int64) *kgo.Record {
	r := &kgo.Record{Topic: "state", Key: strconv.AppendInt(nil, n%stateKeys, 10)}
	if n%7 != 0 {
		r.Value = fmt.Appendf(nil, "%0500d", n)
	}
	return r
}

func newCopier(s *site, name string) *kgo.GroupTransactSession {
	session, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(s.Bootstrap()...), kgo.ClientID(name), kgo.ProducerLinger(0),
		kgo.TransactionalID("copier"), kgo.ConsumerGroup("copiers"), kgo.ConsumeTopics("input"),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RequestRetries(3))
	testutil.Must(s.t, err)
	return session
}

// copyOne returns nil when it has committed a transaction.
func copyOne(ctx context.Context, session *kgo.GroupTransactSession) error {
	for ctx.Err() == nil {
		polled := session.PollRecords(ctx, 1).Records()
		if len(polled) == 0 {
			continue
		}
		if err := session.Begin(); err != nil {
			return err
		}
		for p := range int32(partitions) { // one after the other, so that a backup often begins in between
			if err := session.ProduceSync(ctx, &kgo.Record{Topic: "ledger", Partition: p, Value: polled[0].Value}).FirstErr(); err != nil {
				return err
			}
		}
		if committed, err := session.End(ctx, kgo.TryCommit); committed || err != nil {
			return err
		}
	}
	return ctx.Err()
}

// read returns the committed records of a partition, and its end. It waits for open transactions to end.
func (s *site) read(topic string, partition int32) (records []*kgo.Record, end int64) {
	ctx := s.bounded()
	client := s.client(kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().AtStart()}}))
	for stable := int64(-1); stable < 0 || stable < end; {
		ends, err := kadm.NewClient(client).ListEndOffsets(ctx, topic)
		stables, stableErr := kadm.NewClient(client).ListCommittedOffsets(ctx, topic)
		if err == nil && stableErr == nil && ends.Error() == nil && stables.Error() == nil {
			end, stable = ends[topic][partition].Offset, stables[topic][partition].Offset
		}
		testutil.Must(s.t, ctx.Err())
	}
	for next := int64(0); next < end; {
		fetches := client.PollFetches(ctx)
		testutil.Must(s.t, fetches.Err())
		for _, r := range fetches.Records() {
			next = r.Offset + 1
			if !r.Attrs.IsControl() {
				records = append(records, r)
			}
		}
	}
	return records, end
}
