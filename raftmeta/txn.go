package raftmeta

import (
	"bytes"
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/chronik-stream/chronik/internal/base/mutant"
)

// Transaction is the state of a transactional ID and its newest transaction (replication.md 17.1). Its coordinator is
// the owner of ShardOf(Tenant, ID).
type Transaction struct {
	Tenant, ID string
	State      TxnState
	Producer   Producer // the current producer; all others are fenced
	// Previous is the producer's ID and epoch before the last bump. It may have missed that response, so its retry is
	// accepted. It is NoProducer if there is none, or it is fenced.
	Previous  Producer
	Marker    Producer // the ID and epoch for the markers of a decided transaction
	Timeout   int32    // ms
	Begun     uint64   // log index at which the transaction began; distinguishes transactions that share an epoch
	BegunAt   int64    // ms since the epoch, by the proposer's clock
	ChangedAt int64    // the same, of the last change of State or Producer

	Partitions []TopicPartition // enrolled, ascending; until their markers are written
	Groups     []string         // enrolled; until the decision
	Offsets    []StagedOffset   // until the decision
}

// Producer is a producer ID and epoch. In version 2 of the protocol, the epoch changes with each transaction.
type Producer struct {
	ID    int64
	Epoch int16
}

// NoProducer is what a client sends before it has a producer ID.
var NoProducer = Producer{-1, -1}

// TxnState is the state of a transaction.
type TxnState uint8

// The states, as in Kafka. Entering a Prepare state decides the outcome, and the markers only publish it.
const (
	TxnEmpty TxnState = iota
	TxnOngoing
	TxnPrepareCommit
	TxnPrepareAbort
	TxnCompleteCommit
	TxnCompleteAbort
)

// TxnStateNames has Kafka's name for each state.
var TxnStateNames = [...]string{"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort"}

func (s TxnState) String() string { return TxnStateNames[s] }

// Decided reports whether the outcome is fixed, but some markers may not be written yet.
func (t *Transaction) Decided() bool {
	return t.State == TxnPrepareCommit || t.State == TxnPrepareAbort
}

// Unfinished reports whether the transaction may hold readers back.
func (t *Transaction) Unfinished() bool { return t.State == TxnOngoing || t.Decided() }

// IsPast reports whether the decided transaction that began at index begun is complete. t may be nil.
func (t *Transaction) IsPast(begun uint64) bool { return t == nil || t.Begun != begun || !t.Decided() }

// Enrolled reports whether a partition is part of the transaction.
func (t *Transaction) Enrolled(p TopicPartition) bool {
	_, found := slices.BinarySearchFunc(t.Partitions, p, comparePartitions)
	return found
}

func comparePartitions(a, b TopicPartition) int {
	return cmp.Or(bytes.Compare(a.TopicID[:], b.TopicID[:]), cmp.Compare(a.Partition, b.Partition))
}

// Check returns ErrUnknownProducer or ErrProducerFenced unless p is the current producer. t may be nil.
func (t *Transaction) Check(p Producer) error {
	switch {
	case t == nil, p.ID < 0, p.ID != t.Producer.ID && p.ID != t.Previous.ID:
		return ErrUnknownProducer
	case p != t.Producer:
		return ErrProducerFenced
	}
	return nil
}

// Completed returns a copy of t, with the transaction that began at index begun marked as complete.
func (t *Transaction) Completed(begun uint64) *Transaction {
	next := *t
	if t.Decided() && (t.Begun == begun || begun != 0 && mutant.On(mutant.CompleteAnyTransaction)) {
		next.State += TxnCompleteCommit - TxnPrepareCommit
		next.Partitions = nil
	}
	return &next
}

// Transaction finds a transactional id, nil if there is none.
func (im *Image) Transaction(tenant, id string) *Transaction {
	var buf [keyBuffer]byte
	t, _ := im.txns.Root().Get(appendNameKey(buf[:0], tenant, id))
	return t
}

// Transactions iterates over a tenant's transactional ids in their order.
func (im *Image) Transactions(tenant string) iter.Seq[*Transaction] {
	return values(im.txns.Root(), appendNameKey(nil, tenant, ""))
}

// AllTransactions iterates over the transactional ids of all tenants.
func (im *Image) AllTransactions() iter.Seq[*Transaction] { return values(im.txns.Root(), nil) }

// UnfinishedTransactions iterates over the unfinished transactions, without visiting the others.
func (im *Image) UnfinishedTransactions() iter.Seq[*Transaction] {
	return values(im.unfinished.Root(), nil)
}

// TransactionCount is the number of transactional ids of all tenants, at most MaxTransactions.
func (im *Image) TransactionCount() int { return im.txnCount }

// MaxTransactions bounds the transactional ids, which all nodes keep in memory.
const MaxTransactions = 500_000

func producerFields(c *coder, p *Producer) {
	c.int64(&p.ID)
	epoch := int32(p.Epoch)
	c.int32(&epoch)
	if c.decoding { // an object that is being encoded is shared with readers, so it must not be written
		if epoch < math.MinInt16 || epoch > math.MaxInt16 {
			c.corrupt("producer epoch %d", epoch)
		}
		p.Epoch = int16(epoch)
	}
}

func enrolledFields(c *coder, partitions *[]TopicPartition, groups *[]string) {
	list(c, partitions, 16+1, func(c *coder, p *TopicPartition) {
		c.id(&p.TopicID)
		c.int32(&p.Partition)
	})
	list(c, groups, 1, (*coder).name)
}

func txnFields(c *coder, t *Transaction) {
	c.string(&t.Tenant, maxTenant)
	c.name(&t.ID)
	c.byte((*byte)(&t.State))
	if t.State > TxnCompleteAbort {
		c.corrupt("transaction state %d", t.State)
	}
	producerFields(c, &t.Producer)
	producerFields(c, &t.Previous)
	producerFields(c, &t.Marker)
	c.int32(&t.Timeout)
	c.uint64(&t.Begun)
	c.int64(&t.BegunAt)
	c.int64(&t.ChangedAt)
	enrolledFields(c, &t.Partitions, &t.Groups)
	list(c, &t.Offsets, 16+8, func(c *coder, o *StagedOffset) {
		c.name(&o.Group)
		c.uint64(&o.Index)
		offsetFields(c, &o.CommittedOffset)
	})
}

func (e *edit) txn(tenant, id string) *Transaction {
	var buf [keyBuffer]byte
	t, _ := e.txns.get(appendNameKey(buf[:0], tenant, id))
	return t
}

func (e *edit) encodedTxn(t *Transaction) []byte {
	return e.encoded(recordTransaction, func(c *coder) { txnFields(c, t) })
}

// putTxn does not notify reconcilers, because there are thousands of changes per second.
func (e *edit) putTxn(t *Transaction) {
	key := appendNameKey(nil, t.Tenant, t.ID)
	change := t.usage()
	if old, had := e.txns.set(key, t); had {
		e.forgetTxn(old)
		change = change.minus(old.usage())
	}
	e.charge(t.Tenant, change)
	if t.Unfinished() {
		e.unfinished.set(key, t)
	} else {
		e.unfinished.remove(key)
	}
	for i := range t.Offsets {
		e.staged.set(t.stagedKey(&t.Offsets[i]), t.ID)
	}
	e.base.txnCount++
	e.base.sum.add(e.encodedTxn(t))
}

func (e *edit) removeTxn(t *Transaction) {
	key := appendNameKey(nil, t.Tenant, t.ID)
	e.txns.remove(key)
	e.unfinished.remove(key)
	e.refund(t.Tenant, t.usage())
	e.forgetTxn(t)
}

// forgetTxn removes t from the indexes and counters that are derived from the transactions.
func (e *edit) forgetTxn(t *Transaction) {
	for i := range t.Offsets {
		e.staged.remove(t.stagedKey(&t.Offsets[i]))
	}
	e.base.txnCount--
	e.base.sum.subtract(e.encodedTxn(t))
}
