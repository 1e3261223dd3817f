package raftmeta

import (
	"math"
	"slices"

	"github.com/chronik-stream/chronik/internal/base/mutant"
)

// These commands implement the rules of transactions (replication.md 17.2, 17.3). Everything is decided when a command
// is applied, so no response depends on a coordinator's memory, and the requests of one transaction can share an entry.

// Limits of one transaction. Each change encodes the whole transaction.
const (
	maxTxnPartitions = 100_000
	maxTxnGroups     = 1_000
)

// TxnRequest holds the fields that all of a producer's commands share. Result.Txn is the new state of the transactional
// ID.
type TxnRequest struct {
	CoordEpoch int32
	Tenant, ID string
	Producer   Producer
	// Marked is the Begun of a transaction whose markers are all committed, or 0. That transaction is completed first,
	// which saves a separate entry.
	Marked uint64
	Now    int64 // ms since the epoch
}

func (x *TxnRequest) fields(c *coder) {
	c.int32(&x.CoordEpoch)
	c.string(&x.Tenant, maxTenant)
	c.name(&x.ID)
	producerFields(c, &x.Producer)
	c.uint64(&x.Marked)
	c.int64(&x.Now)
}

// open returns a mutable copy of the ID's state, or nil. It reports pending markers before any producer error. Otherwise
// a producer whose epoch was just bumped would be fenced by its own retry.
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

// InitTxn assigns the transactional ID to a new producer, which sends NoProducer, or bumps the epoch of the current one
// (KIP-360). It aborts an open transaction. The producer must retry while Result.Txn is Decided.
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

// nextEpoch fences the producer of t by bumping its epoch. The highest epoch is reserved for markers, so a producer that
// reaches it gets a new producer ID.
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

// decide fixes the outcome of t, whose Marker is set. Staged offsets need no marker: they are committed or dropped in
// this entry.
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

// EndTxn commits or aborts the producer's transaction. A retry gets the same result.
type EndTxn struct {
	TxnRequest
	Commit bool
	// NewEpoch selects version 2 of the protocol (KIP-890). Each transaction then has its own epoch, so that a delayed
	// request cannot join the next one.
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
	case x.NewEpoch && !x.Commit: // an abort is always allowed, because the producer cannot know whether a batch has started a transaction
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

// again handles an EndTxn for a transaction that has already ended. A commit after a timeout is fenced. Kafka Streams
// recovers from that, but crashes on the INVALID_TXN_STATE that Kafka returns (KAFKA-20785).
func (x *EndTxn) again(e *edit, t *Transaction) (Result, error) {
	switch {
	case t.State == x.outcome(), mutant.On(mutant.RetryIgnoresOutcome):
		return e.txnResult(t)
	case t.State == TxnCompleteCommit:
		return Result{}, ErrTxnState
	}
	return Result{}, ErrProducerFenced
}

// TendTxns does background maintenance of transactions. Each chore names the state that its proposer saw, and is ignored
// if that has changed, so any broker may propose one at any time. Result.Aborted counts the aborts.
type TendTxns struct {
	Now    int64 // ms since the epoch
	Chores []Chore
}

// Chore is one maintenance action on a transactional ID.
type Chore struct {
	Act        Act
	Tenant, ID string
	Begun      uint64
	ChangedAt  int64
}

// Act says what a Chore does.
type Act uint8

// The actions of a Chore.
const (
	AbortTxn    Act = iota + 1 // aborts an open transaction; its producer can recover with InitTxn
	CompleteTxn                // completes a decided transaction whose markers are all committed
	ForgetTxn                  // removes an ID without an unfinished transaction
)

// Chore returns a chore for the current state of t.
func (t *Transaction) Chore(act Act) Chore { return Chore{act, t.Tenant, t.ID, t.Begun, t.ChangedAt} }

func (*TendTxns) kind() kind { return kindTendTxns }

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
