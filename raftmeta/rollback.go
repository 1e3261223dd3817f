package raftmeta

import (
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/chronik-stream/chronik/internal/base/mutant"
)

// When a cluster goes on from an older state of its metadata, the lost entries have issued producer ids and epochs
// that partition logs and clients still remember. Issuing one again would make two producers, leaders or coordinators
// look like one (replication.md 4.12, I52).
//
// A counter therefore jumps twice: by a margin that is more than the lost entries can have used, and to at least a
// value derived from the clock, so that two recoveries from the same backup do not issue the same values either.
const (
	epochMargin = 100_000
	// An era is a range of 2^eraBits producer ids or log indexes. A rollback begins a new one.
	eraBits   = 24
	eraMargin = 256
)

// RolledBackKey, in the unnamed BackupResource, changes with each rollback of a cluster that uses its object store. The
// cluster may be a copy whose original still runs, so it stops deleting objects.
const RolledBackKey = "rolled.back"

// clockOrigin keeps epochs that are derived from the clock within 31 bits until the year 2093.
var clockOrigin = time.Date(2025, time.January, 1, 0, 0, 0, 0, time.UTC)

// jump advances counters past a rollback. Its value is the lowest epoch and era afterward.
type jump int64

func jumpAt(now time.Time) jump {
	// A clock that is decades ahead must not use up the epochs.
	return jump(min(max(now.Unix()-clockOrigin.Unix(), 0), math.MaxInt32/2))
}

func (j jump) epoch(old int32) int32 {
	if mutant.On(mutant.RollbackKeepsEpochs) {
		return old
	}
	return int32(min(max(int64(old)+epochMargin, int64(j)), math.MaxInt32))
}

func (j jump) counter(old uint64) uint64 { return max(old>>eraBits+eraMargin, uint64(j)) << eraBits }

// AfterRollback returns the image from which a cluster can safely go on when it may have lost entries that followed
// im. All brokers are fenced, all producers of transactions and all group members are fenced, open transactions are
// aborted, and every counter and epoch is past what may have been issued. The caller must also continue the Raft log
// at an index that was never used, because indexes are broker epochs.
func AfterRollback(im *Image, now time.Time) *Image {
	e, j := newEdit(im), jumpAt(now)
	if !mutant.On(mutant.RollbackKeepsProducerIDs) {
		e.base.nextProducerID = int64(j.counter(uint64(im.nextProducerID)))
	}
	for b := range im.Brokers() {
		e.setBrokerState(b, Fenced)
	}
	for i, s := range im.shards {
		e.base.shards[i] = Shard{Owner: NoLeader, Epoch: j.epoch(s.Epoch)}
	}
	e.eachTopic(func(t *Topic) []Partition {
		partitions := slices.Clone(t.Partitions)
		for i := range partitions {
			partitions[i].rollBack(j, im.featureLevel)
		}
		return partitions
	})
	for t := range im.Tiers() {
		e.putTier(t.rolledBack(j))
	}
	for t := range im.AllTransactions() {
		e.rollBackTxn(*t)
	}
	for g := range values(im.groups.Root(), nil) {
		e.putGroup(g.rolledBack(j))
	}
	for t := range values(im.tenants.Root(), nil) {
		next := *t
		next.Revision = j.counter(t.Revision)
		e.putTenant(&next)
	}
	e.rollBackSchemas(im, j)
	if state := im.Config(BackupResource, ""); im.HasTiers() || len(state) > 0 {
		change := ConfigChange{Ops: []ConfigOp{{Key: RolledBackKey, Value: strconv.FormatUint(j.counter(im.index), 10)}}}
		e.putConfig(ConfigKey{Type: BackupResource}, change.Applied(state))
	}
	return e.done()
}

// rollBack makes a partition leaderless. Its ISR may be outdated, so the members become unverified eligible leaders.
func (p *Partition) rollBack(j jump, level uint16) {
	p.Leader, p.LeaderEpoch, p.PartitionEpoch = NoLeader, j.epoch(p.LeaderEpoch), j.epoch(p.PartitionEpoch)
	p.setISR(nil, nil, 1)
	if level >= ComparisonLevel && len(p.Replicas) > 1 {
		p.Unverified = p.ELR
	}
	p.UncleanEpoch = p.LeaderEpoch // the next leader may lack records that its followers know to be committed
}

// rollBackTxn gives a transactional id a new producer id, because the epochs of the old one are unknown.
func (e *edit) rollBackTxn(t Transaction) {
	if t.State == TxnPrepareCommit && t.Previous == (Producer{t.Marker.ID, t.Marker.Epoch - 1}) {
		// The markers may already be written, and the producer may have begun its next transaction in their epoch. Using
		// the epoch of the committed batches instead lets a leader distinguish the two transactions.
		t.Marker = t.Previous
	}
	block, _ := e.takeProducerIDs(1) // a new era has just begun
	t.Producer, t.Previous = Producer{ID: block.First}, NoProducer
	if t.State == TxnOngoing {
		e.putTxn(e.decide(&t, false, t.ChangedAt))
		return
	}
	e.putTxn(&t)
}

// rolledBack returns the group in a generation that none of its members has, so that all of them rejoin.
func (g Group) rolledBack(j jump) *Group {
	g.Generation = j.epoch(g.Generation)
	if g.Consumer == nil {
		return &g
	}
	consumer := *g.Consumer
	consumer.Revision, consumer.TargetEpoch = j.counter(consumer.Revision), g.Generation
	consumer.Members = slices.Clone(consumer.Members)
	for i, m := range consumer.Members {
		member := *m
		member.Epoch, member.PreviousEpoch = g.Generation, g.Generation
		member.Held = slices.Clone(m.Held)
		for k := range member.Held {
			member.Held[k].Since = g.Generation
		}
		consumer.Members[i] = &member
	}
	g.Consumer = &consumer
	return &g
}

// IssuedBeforeRollback reports whether the metadata was rolled back after a producer id was issued. It also reports
// true for the ids of an era that was used up after a rollback.
func (im *Image) IssuedBeforeRollback(producerID int64) bool {
	era := im.nextProducerID >> eraBits
	return era >= eraMargin && producerID>>eraBits < era
}
