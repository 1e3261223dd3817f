package sim

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/txn"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

// producer is one instance that uses a transactional id. It may have been fenced.
type producer struct {
	*world
	writer    txn.Writer
	sequences [partitions]int32
}

// supervise starts an instance when the last one has ended, and sometimes when it has not.
func (w *world) supervise(id string) {
	for alive := 0; !w.healed; w.sleep(80 * time.Millisecond) {
		if alive > 0 && !w.chance(0.05) {
			continue
		}
		alive++
		w.busy++
		p := &producer{world: w, writer: txn.Writer{Key: txn.Key{ID: id}, Producer: raftmeta.NoProducer, Implicit: w.chance(0.5)}}
		w.spawn(func() {
			p.live()
			alive--
			w.busy--
		})
	}
}

var errRetires = errors.New("the instance ends")

// live runs transactions. A fenced instance requests a new epoch, which it gets after a timeout.
func (p *producer) live() {
	for !p.healed && p.init() == nil {
		var err error
		for err == nil && !p.healed {
			err = p.transact()
		}
		if !errors.Is(err, raftmeta.ErrProducerFenced) && !errors.Is(err, raftmeta.ErrUnknownProducer) {
			p.must(err == nil || err == errRetires, "I39", "a producer of %q that keeps to the protocol hears: %v", p.writer.ID, err)
			return
		}
		p.stats.Fenced++
	}
}

// ask repeats a request until it gets a final response. With transaction version 2, any request may be duplicated later.
// Version 1 cannot distinguish such a duplicate from a new request.
func (p *producer) ask(request func(txn.Writer) error) error {
	for w := p.writer; ; p.sleep(5 * time.Millisecond) {
		if w.Implicit && w.Producer != raftmeta.NoProducer {
			p.perhapsAgain(func() { _ = request(w) })
		}
		p.travel()
		err := request(w)
		passing := slices.Contains([]error{txn.ErrUnavailable, raftmeta.ErrTxnEnding, raftmeta.ErrStaleCoordinator, partition.ErrNotLeader}, err)
		if !passing && !p.mishap(0.05) {
			return err
		}
	}
}

func (p *producer) coordinator() *broker { return p.brokers[p.writer.Shard(p.table()).Owner] }

// leader returns the leader according to a random broker's metadata.
func (p *producer) leader(number int32) *broker {
	return p.brokers[partitionIn(p.brokers[p.rnd.IntN(brokers)].image(), number).Leader]
}

// change sends a coordinator request that may change the instance's epoch.
func (p *producer) change(whole bool, command func(raftmeta.TxnRequest) raftmeta.Command) error {
	var t *raftmeta.Transaction
	err := p.ask(func(w txn.Writer) (err error) {
		t, err = p.coordinator().coordinate(w, command)
		if err == nil && whole && t.Decided() {
			return raftmeta.ErrTxnEnding
		}
		return err
	})
	if err == nil && t.Producer != p.writer.Producer {
		p.must(t.Producer.Epoch >= 0 && t.Producer.Epoch < math.MaxInt16, "I41", "a producer is given epoch %d", t.Producer.Epoch)
		p.must(!slices.Contains(p.given, t.Producer), "I41", "two instances are %v", t.Producer)
		p.writer.Producer, p.sequences, p.given = t.Producer, [partitions]int32{}, append(p.given, t.Producer)
	}
	return err
}

func (p *producer) init() error {
	return p.change(true, func(head raftmeta.TxnRequest) raftmeta.Command {
		return &raftmeta.InitTxn{TxnRequest: head, Timeout: int32(timeout.Milliseconds())}
	})
}

func (p *producer) transact() error {
	t := &transaction{number: int64(len(p.transactions))}
	p.transactions = append(p.transactions, t)
	for range 1 + p.rnd.IntN(4) {
		if err := p.write(t); err != nil {
			return err
		}
		if p.mishap(0.02) {
			p.sleep(timeout)
		}
	}
	if p.mishap(0.1) {
		return p.giveUp(t)
	}
	t.wanted = p.chance(0.7)
	err := p.end(t.wanted)
	t.promised = t.wanted && err == nil
	if t.promised {
		p.stats.Commits++
	} else if err == nil {
		p.stats.Aborts++
	}
	return err
}

// write adds a record to t, or an offset.
func (p *producer) write(t *transaction) error {
	if p.chance(0.25) {
		t.staged = true
		return p.ask(func(w txn.Writer) error { return p.coordinator().stage(w, t.number) })
	}
	send, err := p.prepare(t)
	if err != nil {
		return err
	}
	return p.ask(send)
}

// prepare makes the next batch of t for some partition, and returns how it is sent.
func (p *producer) prepare(t *transaction) (send func(txn.Writer) error, err error) {
	to := raftmeta.TopicPartition{TopicID: topic, Partition: p.rnd.Int32N(partitions)}
	builder := record.NewBuilder(record.Spec{
		Transactional: true, Producer: &record.Producer{ID: p.writer.Producer.ID, Epoch: p.writer.Producer.Epoch, Sequence: p.sequences[to.Partition]},
	})
	p.check(builder.Add(&record.Record{Timestamp: p.now.UnixMilli(), Value: t.value()}))
	batch, err := builder.Build(nil)
	p.check(err)
	p.sequences[to.Partition]++
	t.records++
	if !p.writer.Implicit {
		err = p.ask(func(w txn.Writer) error { return p.coordinator().enrol(w, []raftmeta.TopicPartition{to}) })
	}
	return func(w txn.Writer) error { return p.leader(to.Partition).produce(w, to, batch) }, err
}

// giveUp aborts while a batch is still in flight. That makes transactions hang in a broker that does not verify them.
func (p *producer) giveUp(t *transaction) error {
	send, err := p.prepare(t)
	if err != nil {
		return err
	}
	w := p.writer
	p.busy++
	p.spawn(func() {
		p.sleep(30 * time.Millisecond)
		_ = send(w)
		p.busy--
	})
	if err := p.end(false); err != nil || w.Implicit {
		return err
	}
	return errRetires // it does not know its next sequence number
}

func (p *producer) end(commit bool) error {
	return p.change(false, func(head raftmeta.TxnRequest) raftmeta.Command {
		return &raftmeta.EndTxn{TxnRequest: head, Commit: commit, NewEpoch: p.writer.Implicit}
	})
}
