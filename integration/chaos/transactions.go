package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/base/deadline"
)

const (
	txnEvery   = 150 * time.Millisecond // each writer and copier
	txnTimeout = 3 * time.Second
	txnAborts  = 0.3
	txnLeaves  = 0.01 // the fraction of transactions that writers leave to time out
	// txnClientTimeout is how long a client waits for its transaction before another client replaces it.
	txnClientTimeout = 10 * time.Second
)

// txnLoad writes transactions to one topic, and copies what is committed there to another, exactly once.
type txnLoad struct {
	*Workload
	source, copy Topic
	book         *txnBook
	admin        *kadm.Client
}

// startTransactions adds transactions to the load: a writer for each protocol version, two copiers in a group, a reader,
// and a watcher of the last stable offsets.
func (w *Workload) startTransactions(ctx, writing context.Context) error {
	l := w.txns
	if l == nil {
		return nil
	}
	reader, err := l.reader()
	if err != nil {
		return err
	}
	w.closing, l.admin = append(w.closing, reader.Close), kadm.NewClient(reader)
	for i := range 2 {
		writes, copies := w.chance(), w.chance()
		w.writers.Go(func() error { return l.write(ctx, writing, 1+i, writes) })
		w.readers.Go(func() error { return l.beCopiers(ctx, i, copies) })
	}
	w.readers.Go(func() error {
		for ctx.Err() == nil {
			reader.PollFetches(ctx).EachRecord(l.book.saw)
		}
		return nil
	})
	w.readers.Go(func() error { l.watchStable(ctx); return nil })
	return nil
}

func (l *txnLoad) reader() (*kgo.Client, error) {
	return kgo.NewClient(append(clientOptions(l.seeds), kgo.ConsumeTopics(l.source.Name, l.copy.Name), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), kgo.FetchMaxWait(200*time.Millisecond))...)
}

func (l *txnLoad) producerOptions(id string, version int, to Topic) []kgo.Opt {
	options := append(clientOptions(l.seeds), kgo.TransactionalID(id), kgo.TransactionTimeout(txnTimeout), kgo.DefaultProduceTopic(to.Name),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	if version == 1 {
		options = append(options, kgo.MaxVersions(kversion.V3_6_0()))
	}
	return options
}

var errLeft = errors.New("the transaction is left open")

// write runs one producer after another. Each ends at its first error.
func (l *txnLoad) write(ctx, writing context.Context, version int, rng *rand.Rand) error {
	for left := 0; writing.Err() == nil; {
		cl, err := kgo.NewClient(l.producerOptions(fmt.Sprint(l.source.Name, "-", version, "-", left), version, l.source)...)
		if err != nil {
			return err
		}
		for err == nil && deadline.Sleep(writing, txnEvery) == nil {
			err = l.transact(ctx, cl, rng)
		}
		cl.Close()
		if err == errLeft {
			left++ // a producer of the same id would abort it
		}
	}
	return nil
}

func (l *txnLoad) transact(ctx context.Context, cl *kgo.Client, rng *rand.Rand) error {
	ctx, cancel := context.WithTimeout(ctx, txnClientTimeout)
	defer cancel()
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	records := make([]*kgo.Record, 1+rng.IntN(5))
	number := l.book.begin(len(records))
	for i := range records {
		records[i] = &kgo.Record{Partition: rng.Int32N(l.source.Partitions), Value: []byte(txnValue(number, i))}
	}
	if err := produceWithin(ctx, cl, records); err != nil {
		return err
	}
	switch luck := rng.Float64(); {
	case luck < txnLeaves:
		return errLeft
	case luck < txnLeaves+txnAborts:
		return cl.EndTransaction(ctx, kgo.TryAbort)
	}
	l.book.settle(number, Unknown)
	err := cl.EndTransaction(ctx, kgo.TryCommit)
	if err == nil {
		l.book.settle(number, Acked)
	}
	return err
}

// produceWithin is like ProduceSync, but ends with ctx even while a batch is in flight.
func produceWithin(ctx context.Context, cl *kgo.Client, records []*kgo.Record) error {
	answers := make(chan error, len(records))
	for _, r := range records {
		cl.Produce(ctx, r, func(_ *kgo.Record, err error) { answers <- err })
	}
	for range records {
		select {
		case err := <-answers:
			if err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// beCopiers runs one copier after another, with random group and transaction protocols. Each stops abruptly when its
// time is up.
func (l *txnLoad) beCopiers(ctx context.Context, number int, rng *rand.Rand) error {
	for deadline.Sleep(ctx, txnEvery) == nil {
		version := 1 + rng.IntN(2)
		options := append(l.producerOptions(fmt.Sprint(l.copy.Name, "-", number), version, l.copy), kgo.ConsumerGroup(groupOf(l.source.Name)),
			kgo.ConsumeTopics(l.source.Name), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.Balancers(kgo.RangeBalancer()),
			kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(200*time.Millisecond), kgo.FetchMaxWait(200*time.Millisecond))
		if version == 2 && rng.IntN(3) > 0 {
			options = append(options, kgo.ServerSideBalancer())
		}
		session, err := kgo.NewGroupTransactSession(options...)
		if err != nil {
			return err
		}
		life, end := context.WithTimeout(ctx, memberLeaves+time.Duration(rng.Int64N(int64(memberLeaves))))
		for err == nil && deadline.Sleep(life, txnEvery) == nil {
			err = copySome(life, session, rng.Float64() >= txnAborts)
		}
		end()
		session.Close()
	}
	return nil
}

func copySome(ctx context.Context, session *kgo.GroupTransactSession, commit bool) error {
	var copies []*kgo.Record
	session.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
		copies = append(copies, &kgo.Record{Partition: int32(r.Offset % partitionsEach), Value: r.Value})
	})
	if len(copies) == 0 {
		return nil
	}
	if err := session.Begin(); err != nil {
		return err
	}
	if err := produceWithin(ctx, session.Client(), copies); err != nil {
		return err
	}
	_, err := session.End(ctx, kgo.TransactionEndTry(commit))
	return err
}

// ends asks for the high watermarks, and then for the last stable offsets.
func (l *txnLoad) ends(ctx context.Context) (committed, stable map[Partition]int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	list := func(ask func(context.Context, ...string) (kadm.ListedOffsets, error)) map[Partition]int64 {
		listed, failed := ask(ctx, l.source.Name, l.copy.Name)
		offsets := map[Partition]int64{}
		listed.Each(func(o kadm.ListedOffset) { offsets[Partition{o.Topic, o.Partition}] = o.Offset })
		err = errors.Join(err, failed, listed.Error())
		return offsets
	}
	committed, stable = list(l.admin.ListEndOffsets), list(l.admin.ListCommittedOffsets)
	return committed, stable, err
}

// watchStable measures how long a last stable offset lags. Its clock stops while any partition rejects records, because
// markers cannot be written then either.
func (l *txnLoad) watchStable(ctx context.Context) {
	const every = 500 * time.Millisecond
	acked := map[Partition]int{}
	for deadline.Sleep(ctx, every) == nil {
		committed, stable, err := l.ends(ctx)
		works := err == nil
		for _, t := range l.topics {
			for _, p := range t.partitions() {
				now := l.ledger.Acked(p)
				works, acked[p] = works && now > acked[p], now
			}
		}
		for p, at := range stable {
			if works && at < committed[p] {
				l.book.heldAt(p, at, every)
			}
		}
	}
}

// copyDeadline is how long the copiers may take to catch up after the last fault and the last write.
const copyDeadline = time.Minute

// settle waits until everything is copied and no transaction is open, and then reads both topics. The check reports any
// missing records.
func (l *txnLoad) settle(ctx context.Context) (final txnReads, err error) {
	waiting, cancel := context.WithTimeout(ctx, copyDeadline)
	defer cancel()
	_ = fleet.Eventually(waiting, func() error {
		final, err = l.readAll(ctx)
		if err == nil && len(final.values(l.copy.Name)) < len(final.values(l.source.Name)) {
			return errors.New("not all is copied")
		}
		return err
	})
	return final, err
}

func (l *txnLoad) readAll(ctx context.Context) (txnReads, error) {
	ends, stable, err := l.ends(ctx)
	if err != nil {
		return nil, err
	}
	for p, end := range ends {
		if stable[p] < end {
			return nil, fmt.Errorf("%v is stable up to %d of %d", p, stable[p], end)
		}
		if end == 0 {
			delete(ends, p)
		}
	}
	reader, err := l.reader()
	if err != nil {
		return nil, err
	}
	defer reader.Close()
	ctx, cancel := context.WithTimeout(ctx, drainDeadline)
	defer cancel()
	reads := txnReads{}
	for len(ends) > 0 && ctx.Err() == nil {
		reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			reads.add(r)
			if r.Offset+1 >= ends[Partition{r.Topic, r.Partition}] {
				delete(ends, Partition{r.Topic, r.Partition})
			}
		})
	}
	return reads, ctx.Err()
}
