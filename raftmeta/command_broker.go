package raftmeta

import (
	"slices"

	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// RegisterBroker registers an incarnation of a broker, in the state Fenced. Its broker epoch is the log index of the
// entry (replication.md 5.2), and a retry keeps that epoch (KAFKA-16952). An earlier incarnation that still counts as
// alive is fenced if it used one of the same storage directories, because the directory lock proves that it is dead.
// Otherwise the command fails with ErrDuplicateBroker.
type RegisterBroker struct {
	ID          int32
	Incarnation uuid.ID // random, per process start
	StorageIDs  []uuid.ID
	KafkaHost   string
	KafkaPort   int32
	PeerAddress string // host:port by which other brokers reach it
	Rack        string
	// Suspect means that the last stop may have lost acknowledged data (replication.md 14.3), so the broker stops being
	// an eligible leader of any partition. A missing storage ID has the same effect.
	Suspect bool
	// SuspectPartitions is like Suspect, but only for the partitions whose recovery may have truncated acknowledged data
	// (14.4).
	SuspectPartitions []TopicPartition
	// Previous is the epoch of the registration that this one replaces, or 0. If that has changed, the command fails
	// with ErrStaleBrokerEpoch and the proposer retries. This keeps a delayed proposal of an earlier incarnation from
	// replacing a later one.
	Previous int64
	// Levels are the feature levels that this release supports. The command fails with ErrUnsupportedLevel if they
	// exclude the cluster's.
	Levels Levels
}

// TopicPartition names a partition.
type TopicPartition struct {
	TopicID   uuid.ID
	Partition int32
}

func (*RegisterBroker) kind() kind { return kindRegisterBroker }

func (x *RegisterBroker) fields(c *coder) {
	c.int32(&x.ID)
	c.id(&x.Incarnation)
	c.ids(&x.StorageIDs)
	c.name(&x.KafkaHost)
	c.int32(&x.KafkaPort)
	c.name(&x.PeerAddress)
	c.name(&x.Rack)
	c.bool(&x.Suspect)
	list(c, &x.SuspectPartitions, 16+1, func(c *coder, p *TopicPartition) {
		c.id(&p.TopicID)
		c.int32(&p.Partition)
	})
	c.int64(&x.Previous)
	if c.version >= 2 {
		levelsFields(c, &x.Levels)
	}
}

func (x *RegisterBroker) apply(e *edit) (Result, error) { return x.register(e, false) }

func (x *RegisterBroker) register(e *edit, crashed bool) (Result, error) {
	if x.ID < 0 || x.Incarnation.IsZero() {
		return Result{}, ErrInvalidRequest
	}
	old, known := e.broker(x.ID)
	lost := suspicionOf(x.SuspectPartitions)
	lost.all, lost.crashed = x.Suspect, crashed
	draining := false
	switch {
	case !known && x.Previous != 0: // it was removed meanwhile
		return Result{}, ErrStaleBrokerEpoch
	case known && old.Incarnation == x.Incarnation:
		return Result{BrokerEpoch: old.Epoch}, nil
	case known && old.Epoch != x.Previous:
		return Result{}, ErrStaleBrokerEpoch
	case !x.Levels.Include(max(e.base.featureLevel, FirstLevel)):
		return Result{}, ErrUnsupportedLevel
	case known && (old.Epoch == int64(e.base.index) || !x.supersedes(old)):
		return Result{}, ErrDuplicateBroker // two incarnations must never share an epoch, even within one entry
	case known:
		lost.all = lost.all || slices.ContainsFunc(old.StorageIDs, func(id uuid.ID) bool {
			return !slices.Contains(x.StorageIDs, id) // a lost or replaced disk
		})
		draining = old.Draining // a drain continues across restarts
	}
	e.putBroker(&Broker{
		ID: x.ID, Epoch: int64(e.base.index), Incarnation: x.Incarnation, StorageIDs: x.StorageIDs,
		KafkaHost: x.KafkaHost, KafkaPort: x.KafkaPort, PeerAddress: x.PeerAddress, Rack: x.Rack,
		State: Fenced, Draining: draining, Levels: x.Levels,
	})
	e.removeSequence(x.ID)
	if known {
		e.fence(x.ID, lost)
	}
	return Result{BrokerEpoch: int64(e.base.index)}, nil
}

// supersedes reports whether the incarnation registered as old must be dead.
func (x *RegisterBroker) supersedes(old *Broker) bool {
	return old.State == Fenced || slices.ContainsFunc(old.StorageIDs, func(id uuid.ID) bool {
		return slices.Contains(x.StorageIDs, id)
	})
}

// ActivateBroker lets a registered broker lead and join ISRs, once it has applied its registration and loaded its logs
// (replication.md 5.3). It takes over the leaderless partitions and coordinator shards that were waiting for it. A
// broker that is shutting down cannot be activated until it registers again.
type ActivateBroker struct {
	ID    int32
	Epoch int64 // of its registration
}

func (*ActivateBroker) kind() kind { return kindActivateBroker }

func (x *ActivateBroker) fields(c *coder) {
	c.int32(&x.ID)
	c.int64(&x.Epoch)
}

func (x *ActivateBroker) apply(e *edit) (Result, error) {
	b, err := e.currentBroker(x.ID, x.Epoch)
	if err != nil {
		return Result{}, err
	}
	switch b.State {
	case Active:
		return Result{}, nil
	case ShuttingDown:
		return Result{}, ErrBrokerUnavailable
	}
	e.setBrokerState(b, Active)
	e.electWaiting()
	return Result{}, nil
}

// BeginShutdown starts the graceful shutdown of an active broker (replication.md 5.6). The broker leaves every ISR that
// has another member, and hands over its coordinator shards. Where it is the only member, it keeps leading until it is
// fenced, because the other replicas may lack records. The command does nothing for a fenced broker.
type BeginShutdown struct {
	ID    int32
	Epoch int64 // of its registration
}

func (*BeginShutdown) kind() kind { return kindBeginShutdown }

func (x *BeginShutdown) fields(c *coder) {
	c.int32(&x.ID)
	c.int64(&x.Epoch)
}

func (x *BeginShutdown) apply(e *edit) (Result, error) {
	b, err := e.currentBroker(x.ID, x.Epoch)
	if err != nil || b.State != Active {
		return Result{}, err
	}
	e.setBrokerState(b, ShuttingDown)
	e.handOver(x.ID)
	return Result{}, nil
}

// FenceBroker removes a broker from all leaderships and ISRs until it is activated again (I14).
type FenceBroker struct {
	ID    int32
	Epoch int64 // of the registration that is to be fenced
}

func (*FenceBroker) kind() kind { return kindFenceBroker }

func (x *FenceBroker) fields(c *coder) {
	c.int32(&x.ID)
	c.int64(&x.Epoch)
}

func (x *FenceBroker) apply(e *edit) (Result, error) {
	b, err := e.currentBroker(x.ID, x.Epoch)
	if err != nil {
		return Result{}, err
	}
	if b.State == Fenced {
		return Result{}, nil
	}
	e.setBrokerState(b, Fenced)
	e.fence(x.ID, suspicion{})
	return Result{}, nil
}

// SetDraining sets whether a broker is being drained. While it is, other brokers are preferred as leaders and
// coordinators. The controller moves the existing ones away.
type SetDraining struct {
	ID       int32
	Draining bool
}

func (*SetDraining) kind() kind { return kindSetDraining }

func (x *SetDraining) fields(c *coder) {
	c.int32(&x.ID)
	c.bool(&x.Draining)
}

func (x *SetDraining) apply(e *edit) (Result, error) {
	b, ok := e.broker(x.ID)
	switch {
	case !ok:
		return Result{}, ErrUnknownBroker
	case b.Draining != x.Draining:
		next := *b
		next.Draining = x.Draining
		e.putBroker(&next)
	}
	return Result{}, nil
}

// RemoveBroker removes a broker permanently. It fails with ErrBrokerInUse unless the broker is fenced and has no
// replicas. Deleted topics stop waiting for its confirmation.
type RemoveBroker struct {
	ID    int32
	Epoch int64 // of its last registration
}

func (*RemoveBroker) kind() kind { return kindRemoveBroker }

func (x *RemoveBroker) fields(c *coder) {
	c.int32(&x.ID)
	c.int64(&x.Epoch)
}

func (x *RemoveBroker) apply(e *edit) (Result, error) {
	b, err := e.currentBroker(x.ID, x.Epoch)
	if err != nil {
		return Result{}, err
	}
	if b.State != Fenced || e.hosts(x.ID) {
		return Result{}, ErrBrokerInUse
	}
	for _, t := range slices.Collect(values(e.tombstones.root(), nil)) { // the tree must not change under its iterator
		e.confirmDeletion(t, x.ID)
	}
	e.removeBroker(b)
	return Result{}, nil
}

// hosts reports whether a broker is a replica of any partition.
func (e *edit) hosts(id int32) bool {
	for t := range values(e.topics.root(), nil) {
		for i := range t.Partitions {
			if slices.Contains(t.Partitions[i].Replicas, id) {
				return true
			}
		}
	}
	return false
}

// currentBroker finds a broker by the epoch of its present registration.
func (e *edit) currentBroker(id int32, epoch int64) (*Broker, error) {
	b, ok := e.broker(id)
	if !ok {
		return nil, ErrUnknownBroker
	}
	if b.Epoch != epoch {
		return nil, ErrStaleBrokerEpoch
	}
	return b, nil
}

// setBrokerState changes only the broker. The caller must update its partitions.
func (e *edit) setBrokerState(b *Broker, state BrokerState) {
	next := *b
	next.State = state
	e.putBroker(&next)
}
