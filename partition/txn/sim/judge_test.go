package sim

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

// judge is the checker's global view.
type judge struct {
	transactions []*transaction
	given        []raftmeta.Producer
	shown        [partitions]map[int64]bool // by offset: whether a reader that passed a record has kept it
	busy         int                        // running producers and delayed messages
}

// transaction is a transaction as its producer sees it. Its number is both the value of its records and the offset that
// it commits.
type transaction struct {
	number    int64
	records   int
	staged    bool // it has an offset
	wanted    bool // its producer has asked to commit it
	promised  bool // the producer was told that it committed
	published bool // its offset has been visible as the group's offset
}

func (t *transaction) value() []byte { return binary.AppendVarint(nil, t.number) }

func (w *world) transactionOf(b record.Batch) (t *transaction) {
	w.check(b.Each(record.Limits{}, func(r *record.Record) error {
		number, _ := binary.Varint(r.Value)
		t = w.transactions[number]
		return nil
	}))
	return t
}

func (w *world) checkOffsets() {
	for _, group := range ids {
		if o, ok := w.table().Offset("", group, topic, 0); ok {
			t := w.transactions[o.Offset]
			w.must(t.wanted, "I45", "the offset of transaction %d counts, although its producer has not asked to commit it", t.number)
			t.published = true
		}
	}
}

// readSomewhere reads a little of some replica, near its end.
func (w *world) readSomewhere() {
	number := w.rnd.IntN(partitions)
	r := w.brokers[w.rnd.IntN(brokers)].replicas[number]
	w.read(r, number, max(r.Offsets().LastStable-1-w.rnd.Int64N(20), 0), w.rnd.IntN(600))
}

// read simulates one fetch of a read_committed consumer, by Kafka's rules. It returns the transactions whose records it
// keeps, and the next offset.
func (w *world) read(r *partition.Replica, number int, from int64, size int) (kept []*transaction, next int64) {
	result, err := r.Read(partition.ReadRequest{
		From: from, MaxBytes: size, AtLeastOne: true, CurrentEpoch: partition.AnyEpoch, LastFetchedEpoch: partition.AnyEpoch,
		Isolation: partition.ReadCommitted, Markers: true, FromFollower: true,
	})
	w.check(err)
	if w.shown[number] == nil {
		w.shown[number] = map[int64]bool{}
	}
	told, aborting := result.View.Aborted(), map[int64]bool{}
	for b, rest, err := record.Next(w.bytesOf(result.View)); err == nil; b, rest, err = record.Next(rest) {
		for next = b.NextOffset(); len(told) > 0 && told[0].First < next; told = told[1:] {
			aborting[told[0].ProducerID] = true
		}
		if m, is, _ := b.Marker(); is {
			aborting[b.ProducerID()] = aborting[b.ProducerID()] && m.Commit
			continue
		}
		t, keeps := w.transactionOf(b), !aborting[b.ProducerID()]
		before, passed := w.shown[number][b.BaseOffset()]
		w.must(t.wanted || !keeps, "I38", "a record of transaction %d is read, although its producer has not asked to commit it", t.number)
		w.must(!passed || before == keeps, "I38", "one reader gets offset %d of partition %d, and another does not", b.BaseOffset(), number)
		w.shown[number][b.BaseOffset()] = keeps
		if keeps {
			kept = append(kept, t)
		}
		w.stats.Reads++
	}
	return kept, next
}

// calm reports whether producers, transactions and replication have all finished.
func (w *world) calm() bool {
	for range w.table().UnfinishedTransactions() {
		return false
	}
	for _, b := range w.brokers {
		for number, r := range b.replicas {
			if o := r.Offsets(); o.LastStable != o.End || o.End != w.brokers[0].replicas[number].Offsets().End {
				return false
			}
		}
	}
	return w.busy == 0
}

func (w *world) checkEnd() {
	read := map[*transaction]int{}
	for number, r := range w.brokers[0].replicas {
		for from := int64(0); from < r.Offsets().End; {
			var kept []*transaction
			kept, from = w.read(r, number, from, 1<<20)
			for _, t := range kept {
				read[t]++
			}
		}
		batches, aborted := w.contentOf(r.Log())
		for _, b := range w.brokers[1:] {
			theirs, theirAborted := w.contentOf(b.replicas[number].Log())
			w.must(bytes.Equal(batches, theirs) && slices.Equal(aborted, theirAborted), "I30", "the replicas of partition %d differ", number)
		}
	}
	for _, t := range w.transactions {
		if t.promised || t.published || read[t] > 0 {
			w.must(read[t] == t.records, "I38", "%d records of transaction %d are read, it has %d", read[t], t.number, t.records)
			w.must(t.published == t.staged, "I45", "transaction %d is committed without its offset", t.number)
		}
	}
}

// contentOf returns the batches of a log, and the aborted transactions that a fetch of each would report.
func (w *world) contentOf(l *log.Log) (batches []byte, aborted []log.Aborted) {
	for from := range l.EndOffset() {
		v, err := l.ReadCommitted(from, l.EndOffset(), 0)
		w.check(err)
		aborted, batches = append(aborted, v.Aborted()...), append(batches, w.bytesOf(v)...)
	}
	return batches, aborted
}
