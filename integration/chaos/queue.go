package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/base/deadline"
)

const (
	recordLock = 2 * time.Second
	// pollEvery limits the acknowledgments, each of which is a write to the metadata log.
	pollEvery = 250 * time.Millisecond
)

// queueLoad is a share group with a dead letter topic. It reads one of the load's topics, so it needs no producers.
type queueLoad struct {
	*Workload
	topic, deadLetters Topic
	group              string

	mu         sync.Mutex // guards deliveries
	deliveries map[ID][]delivery
}

func (w *Workload) startQueue(ctx, writing context.Context) error {
	if len(w.topics) == 0 {
		return nil
	}
	topic := w.topics[w.chance().IntN(len(w.topics))]
	q := &queueLoad{Workload: w, topic: topic, deadLetters: Topic{"dlq." + topic.Name, 1}, group: topic.Name + "-workers", deliveries: map[ID][]delivery{}}
	if err := q.configure(ctx); err != nil {
		return fmt.Errorf("configure the share group: %w", err)
	}
	w.queue = q
	for range membersEach {
		rng := w.chance()
		w.readers.Go(func() (err error) {
			for ctx.Err() == nil && err == nil {
				err = q.beWorker(ctx, writing, rng)
			}
			return err
		})
	}
	return nil
}

func (q *queueLoad) configure(ctx context.Context) error {
	cl, err := kgo.NewClient(clientOptions(q.seeds)...)
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, startDeadline)
	defer cancel()
	replicas := min(3, len(q.seeds))
	configs := map[string]*string{
		"errors.deadletterqueue.group.enable": new("true"), "segment.bytes": new("1048576"), "min.insync.replicas": new(fmt.Sprint(max(1, replicas-1))),
	}
	if _, err := kadm.NewClient(cl).CreateTopic(ctx, q.deadLetters.Partitions, int16(replicas), configs, q.deadLetters.Name); err != nil {
		return err
	}
	return fleet.Eventually(ctx, func() error { // a node may not know the topic yet
		return fleet.AlterGroup(ctx, cl, q.group, "share.auto.offset.reset=earliest", "share.retry.backoff.ms=50",
			"errors.deadletterqueue.topic.name="+q.deadLetters.Name, "errors.deadletterqueue.copy.record.enable=true")
	})
}

// worker is one member of the share group.
type worker struct {
	*queueLoad
	client *kgo.Client
	joined time.Duration

	mu        sync.Mutex     // guards confirmed
	confirmed map[int32]bool // by partition: all results since the last poll were successes
}

// beWorker runs one member. While the producers write, it lives for some seconds, sometimes lets its locks expire, and
// may end as a crashed process does.
func (q *queueLoad) beWorker(ctx, writing context.Context, rng *rand.Rand) (err error) {
	process, crash := context.WithCancel(ctx)
	defer crash()
	m := &worker{queueLoad: q, joined: q.ledger.Now(), confirmed: map[int32]bool{}}
	m.client, err = kgo.NewClient(append(clientOptions(q.seeds), kgo.WithContext(process), kgo.ShareGroup(q.group),
		kgo.ConsumeTopics(q.topic.Name), kgo.FetchMaxWait(pollEvery), kgo.ShareAckCallback(m.acknowledged))...)
	if err != nil {
		return err
	}
	defer m.client.Close()
	life, end := context.WithTimeout(ctx, memberLeaves+time.Duration(rng.Int64N(int64(memberLeaves))))
	defer end()
	for ctx.Err() == nil && (life.Err() == nil || writing.Err() != nil) {
		polling, cancel := context.WithTimeout(ctx, time.Second)
		records := m.client.PollFetches(polling).Records()
		cancel()
		if rng.IntN(100) == 0 {
			_ = deadline.Sleep(writing, recordLock+pollEvery)
		}
		abandons := life.Err() != nil && writing.Err() == nil && rng.IntN(2) == 0
		if !m.work(ctx, records, abandons, rng) {
			crash()
			return nil
		}
		_ = deadline.Sleep(writing, pollEvery) // without the producers, it drains the rest at full speed
	}
	time.AfterFunc(askTimeout, crash) // a fault can keep it from leaving
	return nil
}

// work acknowledges records, and notes the results. If it returns false, the member must end: franz-go reports results
// without offsets, so a late one would count for the next records.
func (m *worker) work(ctx context.Context, records []*kgo.Record, abandons bool, rng *rand.Rand) bool {
	m.mu.Lock()
	clear(m.confirmed)
	m.mu.Unlock()
	polled, acks := m.ledger.Now(), make([]kgo.AckStatus, len(records))
	flushed := false
	if !abandons {
		for i, r := range records {
			acks[i] = chooseAck(r.Offset, rng)
			r.Ack(acks[i])
		}
		ctx, cancel := context.WithTimeout(ctx, 2*askTimeout)
		flushed = m.client.FlushAcks(ctx) == nil
		cancel()
	}
	now := m.ledger.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	for i, r := range records {
		d := delivery{joined: m.joined, polled: polled, count: r.DeliveryCount(), ack: acks[i]}
		if flushed && m.confirmed[r.Partition] {
			d.confirmed = now
		}
		m.note(r, d)
	}
	return flushed
}

func chooseAck(offset int64, rng *rand.Rand) kgo.AckStatus {
	switch n := rng.IntN(400); {
	case n < 8, offset%1000 == 7: // such a record uses up its deliveries
		return kgo.AckRelease
	case n == 8:
		return kgo.AckReject
	}
	return kgo.AckAccept
}

func (m *worker) acknowledged(_ *kgo.Client, results kgo.ShareAckResults) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range results {
		soFar, reported := m.confirmed[r.Partition]
		m.confirmed[r.Partition] = r.Err == nil && (soFar || !reported)
	}
}

func (q *queueLoad) note(r *kgo.Record, d delivery) {
	q.ledger.saw(Partition{r.Topic, r.Partition}, r)
	id, err := ParseValue(r.Value)
	if err != nil {
		return // saw has complained
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.deliveries[id] = append(q.deliveries[id], d)
}

// settle waits until the group has finished the final logs, and returns its dead letters.
func (q *queueLoad) settle(ctx context.Context, final map[Partition][]Read) ([]Read, error) {
	cl, err := kgo.NewClient(clientOptions(q.seeds)...)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, 2*drainDeadline)
	defer cancel()
	err = fleet.Eventually(ctx, func() error {
		groups, err := kadm.NewClient(cl).DescribeShareGroupOffsets(ctx, q.group)
		for _, p := range q.topic.partitions() {
			if at, ok := groups[q.group].Offsets.Lookup(p.Topic, p.Index); !ok || at.Lag != 0 || at.StartOffset != int64(len(final[p])) {
				err = errors.Join(err, fmt.Errorf("%v ends at %d, but share group %s starts at %d with lag %d (%v)", p, len(final[p]), q.group, at.StartOffset, at.Lag, at.Err))
			}
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return readWhole(ctx, q.seeds, q.deadLetters.partitions()[0], ParseValue)
}
