package raftmeta

import (
	"bytes"
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/chronik-stream/chronik/internal/mutant"
)

// Transaction is a transactional id, and the newest transaction under it (replication.md 17.1). Its coordinator owns ShardOf(Tenant, ID).
type Transaction struct {
	Tenant, ID string
	State      TxnState
	Producer   Producer // the only one that may act
	// Previous may not have heard that it has become Producer, and is told again. NoProducer if there is none, or it is fenced.
	Previous  Producer
	Marker    Producer // in whose name the markers of a decided transaction are written
	Timeout   int32    // ms
	Begun     uint64   // log index at which the transaction began: it tells one from the next, also where they share an epoch
	BegunAt   int64    // ms since the epoch, by the proposer's clock
	ChangedAt int64    // the same, of the last change of State or Producer

	Partitions []TopicPartition // enrolled, ascending; until their markers are written
	Groups     []string         // enrolled; until the decision
	Offsets    []StagedOffset   // until the decision
}

// Producer is one instance of a producer, in version 2 of the protocol for one transaction.
type Producer struct {
	ID    int64
	Epoch int16
}

// NoProducer is what a client says that has none yet.
var NoProducer = Producer{-1, -1}

// TxnState is where a transaction stands.
type TxnState uint8

// The states, as Kafka has them. To enter a Prepare state is the decision: from then on markers only make it known.
const (
	TxnEmpty TxnState = iota
	TxnOngoing
	TxnPrepareCommit
	TxnPrepareAbort
	TxnCompleteCommit
	TxnCompleteAbort
)

// TxnStateNames are Kafka's, by state.
var TxnStateNames = [...]string{"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort"}

func (s TxnState) String() string { return TxnStateNames[s] }

// Decided tells whether the outcome is fixed, and markers may be missing.
func (t *Transaction) Decided() bool {
	return t.State == TxnPrepareCommit || t.State == TxnPrepareAbort
}

// Unfinished tells whether the transaction may hold readers back.
func (t *Transaction) Unfinished() bool { return t.State == TxnOngoing || t.Decided() }

// IsPast tells whether the transaction that began at an index, and was decided, is complete. t may be nil.
func (t *Transaction) IsPast(begun uint64) bool { return t == nil || t.Begun != begun || !t.Decided() }

// Enrolled tells whether a partition is to get a marker.
func (t *Transaction) Enrolled(p TopicPartition) bool {
	_, found := slices.BinarySearchFunc(t.Partitions, p, comparePartitions)
	return found
}

func comparePartitions(a, b TopicPartition) int {
	return cmp.Or(bytes.Compare(a.TopicID[:], b.TopicID[:]), cmp.Compare(a.Partition, b.Partition))
}

// Check tells why p may not act under the id: ErrUnknownProducer or ErrProducerFenced. t may be nil.
func (t *Transaction) Check(p Producer) error {
	switch {
	case t == nil, p.ID < 0, p.ID != t.Producer.ID && p.ID != t.Previous.ID:
		return ErrUnknownProducer
	case p != t.Producer:
		return ErrProducerFenced
	}
	return nil
}

// Completed is t once all markers of the transaction that began at an index are committed. It is a copy in any case.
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

// UnfinishedTransactions is AllTransactions for those that are Unfinished, at the cost of these alone.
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
	if c.decoding { // what is encoded is shared, and read meanwhile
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

// forgetTxn takes t out of what is made of all transactions.
func (e *edit) forgetTxn(t *Transaction) {
	for i := range t.Offsets {
		e.staged.remove(t.stagedKey(&t.Offsets[i]))
	}
	e.base.txnCount--
	e.base.sum.subtract(e.encodedTxn(t))
}
