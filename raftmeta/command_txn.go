package raftmeta

import (
	"math"
	"slices"

	"github.com/chronik-stream/chronik/internal/mutant"
)

// The rules of transactions are those of these commands (replication.md 17.2, 17.3). They are decided where they are applied: no answer to a
// producer rests on what a coordinator remembers, and requests of one transaction can share an entry.

// Limits of one transaction, which is encoded as a whole with each change.
const (
	maxTxnPartitions = 100_000
	maxTxnGroups     = 1_000
)

// TxnRequest is what a coordinator says with each request of a producer. Result.Txn is what has become of the id.
type TxnRequest struct {
	CoordEpoch int32
	Tenant, ID string
	Producer   Producer
	// Marked is Transaction.Begun of one whose markers are all committed, or 0. It is completed first, which saves an entry.
	Marked uint64
	Now    int64 // ms since the epoch
}

func (*TxnRequest) level() uint16 { return TransactionLevel }

func (x *TxnRequest) fields(c *coder) {
	c.int32(&x.CoordEpoch)
	c.string(&x.Tenant, maxTenant)
	c.name(&x.ID)
	producerFields(c, &x.Producer)
	c.uint64(&x.Marked)
	c.int64(&x.Now)
}

// open returns a copy of the id's state to change, nil if it has none. That markers are missing comes before all that could be wrong with
// the producer: one that has just been given a new epoch would else be fenced by its own request.
func (x *TxnRequest) open(e *edit) (*Transaction, error) {
	if err := e.checkCoordinator(x.Tenant, x.ID, x.CoordEpoch); err != nil && !mutant.On(mutant.OldCoordinatorDecides) {
		return nil, err
	}
	t := e.txn(x.Tenant, x.ID)
	if t == nil {
		return nil, nil
	}
	t = t.Completed(x.Marked)
	if t.Decided() {
		return nil, ErrTxnEnding
	}
	return t, nil
}

func (e *edit) txnResult(t *Transaction) (Result, error) {
	e.putTxn(t)
	return Result{Txn: t}, nil
}

// InitTxn gives the id to a new instance, which says NoProducer, or a new epoch to the one that has it (KIP-360). An open transaction is
// aborted: while Result.Txn is Decided, the producer is to ask again.
type InitTxn struct {
	TxnRequest
	Timeout int32 // ms
}

func (*InitTxn) kind() kind { return kindInitTxn }

func (x *InitTxn) fields(c *coder) {
	x.TxnRequest.fields(c)
	c.int32(&x.Timeout)
}

func (x *InitTxn) apply(e *edit) (Result, error) {
	t, err := x.open(e)
	switch {
	case err != nil:
		return Result{}, err
	case t == nil:
		return x.create(e)
	case x.Producer == NoProducer, x.Producer == t.Producer:
	case x.Producer == t.Previous:
		return e.txnResult(t)
	default:
		return Result{}, ErrProducerFenced
	}
	if !mutant.On(mutant.InitKeepsEpoch) && !e.nextEpoch(t) {
		return Result{}, ErrProducerIDsExhausted
	}
	t.Previous, t.Timeout = x.Producer, x.Timeout
	if t.State == TxnOngoing && !mutant.On(mutant.InitForgetsOpen) {
		return e.txnResult(e.decide(t, false, x.Now))
	}
	t.State, t.ChangedAt, t.Partitions = TxnEmpty, x.Now, nil
	return e.txnResult(t)
}

func (x *InitTxn) create(e *edit) (Result, error) {
	if err := e.checkTenant(x.Tenant); err != nil {
		return Result{}, err
	}
	if e.base.txnCount >= MaxTransactions {
		return Result{}, ErrTooManyTxns
	}
	block, ok := e.takeProducerIDs(1)
	if !ok {
		return Result{}, ErrProducerIDsExhausted
	}
	return e.txnResult(&Transaction{
		Tenant: x.Tenant, ID: x.ID, Producer: Producer{ID: block.First}, Previous: x.Producer, Marker: NoProducer, Timeout: x.Timeout, ChangedAt: x.Now,
	})
}

// nextEpoch fences the producer of t. The very last epoch is for markers alone: the producer goes on under a new id.
func (e *edit) nextEpoch(t *Transaction) bool {
	t.Previous = t.Producer
	t.Producer.Epoch++
	t.Marker = t.Producer
	if t.Producer.Epoch < math.MaxInt16 || mutant.On(mutant.EpochOverflows) {
		return true
	}
	block, ok := e.takeProducerIDs(1)
	t.Producer = Producer{ID: block.First}
	return ok
}

// decide fixes the outcome of t, whose Marker is set. Offsets need no marker: they count, or vanish, in this very entry.
func (e *edit) decide(t *Transaction, commit bool, now int64) *Transaction {
	t.State, t.ChangedAt = TxnPrepareAbort, now
	if commit {
		t.State = TxnPrepareCommit
	}
	if commit || mutant.On(mutant.AbortPublishesOffsets) {
		e.publishOffsets(t)
	}
	t.Groups = nil
	if commit || !mutant.On(mutant.OffsetsLeak) {
		t.Offsets = nil
	}
	if len(t.Partitions) == 0 {
		return t.Completed(t.Begun)
	}
	return t
}

// EnrolTxn adds partitions and groups to the producer's transaction, and begins one if none is open.
type EnrolTxn struct {
	TxnRequest
	Partitions []TopicPartition
	Groups     []string
}

func (*EnrolTxn) kind() kind { return kindEnrolTxn }

func (x *EnrolTxn) fields(c *coder) {
	x.TxnRequest.fields(c)
	enrolledFields(c, &x.Partitions, &x.Groups)
}

func (x *EnrolTxn) apply(e *edit) (Result, error) {
	t, err := x.open(e)
	if err != nil {
		return Result{}, err
	}
	if err := t.Check(x.Producer); err != nil {
		return Result{}, err
	}
	if t.State != TxnOngoing {
		t.State, t.Previous, t.Marker = TxnOngoing, NoProducer, t.Producer
		t.Begun, t.BegunAt, t.ChangedAt = e.base.index, x.Now, x.Now
	}
	if err := t.enrol(x.Partitions, x.Groups); err != nil {
		return Result{}, err
	}
	return e.txnResult(t)
}

func (t *Transaction) enrol(partitions []TopicPartition, groups []string) error {
	t.Partitions, t.Groups = slices.Concat(t.Partitions, partitions), slices.Concat(t.Groups, groups)
	slices.SortFunc(t.Partitions, comparePartitions)
	slices.Sort(t.Groups)
	t.Partitions, t.Groups = slices.Compact(t.Partitions), slices.Compact(t.Groups)
	if len(t.Partitions) > maxTxnPartitions || len(t.Groups) > maxTxnGroups {
		return ErrTxnTooLarge
	}
	return nil
}

// EndTxn decides the producer's transaction, or repeats the answer to who has decided it.
type EndTxn struct {
	TxnRequest
	Commit bool
	// NewEpoch is version 2 of the protocol (KIP-890): each transaction has an epoch to itself, so that nothing late gets into the next.
	NewEpoch bool
}

func (*EndTxn) kind() kind { return kindEndTxn }

func (x *EndTxn) fields(c *coder) {
	x.TxnRequest.fields(c)
	c.bool(&x.Commit)
	c.bool(&x.NewEpoch)
}

func (x *EndTxn) apply(e *edit) (Result, error) {
	t, err := x.open(e)
	if err != nil {
		return Result{}, err
	}
	err = t.Check(x.Producer)
	if err == ErrProducerFenced && x.NewEpoch && x.Producer == t.Previous {
		return x.again(e, t)
	}
	switch {
	case err != nil:
		return Result{}, err
	case t.State == TxnOngoing:
	case x.NewEpoch && !x.Commit: // it cannot know whether one of its batches has begun a transaction, or is about to
	case !x.NewEpoch && t.State == x.outcome():
		return e.txnResult(t)
	default:
		return Result{}, ErrTxnState
	}
	if x.NewEpoch && !mutant.On(mutant.EndKeepsEpoch) && !e.nextEpoch(t) {
		return Result{}, ErrProducerIDsExhausted
	}
	return e.txnResult(e.decide(t, x.Commit, x.Now))
}

func (x *EndTxn) outcome() TxnState {
	if x.Commit {
		return TxnCompleteCommit
	}
	return TxnCompleteAbort
}

// again answers a producer whose transaction has ended without its knowing. A commit that the timeout was ahead of is fenced: Kafka Streams
// recovers from that, and dies of Kafka's INVALID_TXN_STATE (KAFKA-20785).
func (x *EndTxn) again(e *edit, t *Transaction) (Result, error) {
	switch {
	case t.State == x.outcome(), mutant.On(mutant.RetryIgnoresOutcome):
		return e.txnResult(t)
	case t.State == TxnCompleteCommit:
		return Result{}, ErrTxnState
	}
	return Result{}, ErrProducerFenced
}

// TendTxns does what no producer asks for. Each chore names what its proposer saw, and is dropped if that is past, so any broker may
// propose one at any time. Result.Aborted counts the aborts.
type TendTxns struct {
	Now    int64 // ms since the epoch
	Chores []Chore
}

// Chore is something to be done to a transactional id.
type Chore struct {
	Act        Act
	Tenant, ID string
	Begun      uint64
	ChangedAt  int64
}

// Act says what a Chore does.
type Act uint8

// The acts.
const (
	AbortTxn    Act = iota + 1 // an open transaction; its producer may recover by InitTxn
	CompleteTxn                // a decided one, whose markers are all committed
	ForgetTxn                  // an id that has neither
)

// Chore makes one for t as it is.
func (t *Transaction) Chore(act Act) Chore { return Chore{act, t.Tenant, t.ID, t.Begun, t.ChangedAt} }

func (*TendTxns) kind() kind    { return kindTendTxns }
func (*TendTxns) level() uint16 { return TransactionLevel }

func (x *TendTxns) fields(c *coder) {
	c.int64(&x.Now)
	list(c, &x.Chores, 5, func(c *coder, chore *Chore) {
		c.byte((*byte)(&chore.Act))
		c.string(&chore.Tenant, maxTenant)
		c.name(&chore.ID)
		c.uint64(&chore.Begun)
		c.int64(&chore.ChangedAt)
	})
}

func (x *TendTxns) apply(e *edit) (result Result, _ error) {
	for _, chore := range x.Chores {
		switch t := e.txn(chore.Tenant, chore.ID); {
		case t == nil:
		case chore.Act == CompleteTxn:
			e.putTxn(t.Completed(chore.Begun))
		case chore != t.Chore(chore.Act):
		case chore.Act == ForgetTxn && !t.Unfinished():
			e.removeTxn(t)
		case chore.Act == AbortTxn && t.State == TxnOngoing:
			if next := *t; mutant.On(mutant.TimeoutKeepsEpoch) || e.nextEpoch(&next) {
				e.putTxn(e.decide(&next, false, x.Now))
				result.Aborted++
			}
		}
	}
	return result, nil
}
