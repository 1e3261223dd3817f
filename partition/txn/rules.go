package txn

import (
	"errors"
	"time"

	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

// Key names a transactional id.
type Key struct{ Tenant, ID string }

// KeyOf returns the Key of t.
func KeyOf(t *raftmeta.Transaction) Key { return Key{t.Tenant, t.ID} }

// Shard returns the coordinator shard of the transactional ID.
func (k Key) Shard(img *raftmeta.Image) raftmeta.Shard {
	return img.Shard(raftmeta.ShardOf(k.Tenant, k.ID))
}

// Writer is a producer that wants to write within its transaction.
type Writer struct {
	Key
	Producer raftmeta.Producer
	// Implicit means version 2 of the protocol (KIP-890), in which the broker adds partitions to the transaction for the
	// producer.
	Implicit bool
}

// Admitted checks whether the metadata image allows w to write to a partition. It returns raftmeta.ErrNotEnrolled, or
// an error about the producer.
func (w Writer) Admitted(img *raftmeta.Image, p raftmeta.TopicPartition) error {
	t := img.Transaction(w.Tenant, w.ID)
	if err := t.Check(w.Producer); err != nil && (t == nil || !mutant.On(mutant.BatchEpochUnchecked)) {
		return err
	}
	open := t.State == raftmeta.TxnOngoing || mutant.On(mutant.VerificationReused)
	if open && t.Enrolled(p) || !w.Implicit && mutant.On(mutant.NoVerification) {
		return nil
	}
	return raftmeta.ErrNotEnrolled
}

// Guard admits a batch from w to a partition only if a marker will follow it (replication.md 17.4). The metadata image
// may lag, but it is at least as new as the last marker in the log: the broker that wrote the marker had applied the
// decision and was the leader in that image, so any later leader has applied the decision too.
func (w Writer) Guard(image func() *raftmeta.Image, p raftmeta.TopicPartition) partition.Guard {
	return func(leaderEpoch int32) (log.AppendOptions, error) {
		img := image()
		if err := leads(img, p, leaderEpoch); err != nil {
			return log.AppendOptions{}, err
		}
		return log.AppendOptions{FromZero: w.Implicit, BackupPoint: img.BackupPoint()}, w.Admitted(img, p)
	}
}

// leads rejects a replica whose role lags behind its metadata image, because it would write based on state that its
// successor may not have.
func leads(img *raftmeta.Image, p raftmeta.TopicPartition, leaderEpoch int32) error {
	if found := partitionOf(img, p); found == nil || found.LeaderEpoch != leaderEpoch {
		return partition.ErrNotLeader
	}
	return nil
}

func partitionOf(img *raftmeta.Image, p raftmeta.TopicPartition) *raftmeta.Partition {
	topic, ok := img.TopicByID(p.TopicID)
	if !ok || !topic.Has(p.Partition) {
		return nil
	}
	return &topic.Partitions[p.Partition]
}

// ByLeader groups partitions by leader, including raftmeta.NoLeader. Partitions of deleted topics are omitted.
func ByLeader(img *raftmeta.Image, partitions []raftmeta.TopicPartition) map[int32][]raftmeta.TopicPartition {
	led := map[int32][]raftmeta.TopicPartition{}
	for _, p := range partitions {
		if found := partitionOf(img, p); found != nil {
			led[found.Leader] = append(led[found.Leader], p)
		}
	}
	return led
}

// Order asks leaders to write the markers of a decided transaction. It does not carry the outcome, which they read from
// their metadata image.
type Order struct {
	Key
	Begun uint64             // identifies the transaction
	Known raftmeta.Committed // every image from this entry on has the decision
}

var (
	errBehind = errors.New("this node has not applied the decision yet")
	errLate   = errors.New("the transaction is complete")
)

// decided finds the transaction if it still waits for markers.
func (o Order) decided(img *raftmeta.Image) (*raftmeta.Transaction, error) {
	t := img.Transaction(o.Tenant, o.ID)
	switch {
	case img.Index() < o.Known.Index && !mutant.On(mutant.MarkerBeforeDecision):
		return nil, errBehind
	case t == nil, t.IsPast(o.Begun) && !mutant.On(mutant.LateMarkerWritten):
		return nil, errLate
	}
	return t, nil
}

// Mark appends the marker to r, the replica of p, and calls done once. A nil error means that the partition no longer
// needs a marker. A late order writes nothing, so it cannot end the producer's next transaction, even in the same epoch
// (replication.md 17.6).
func (o Order) Mark(image func() *raftmeta.Image, p raftmeta.TopicPartition, r *partition.Replica, now time.Time, done func(error)) {
	acks := partition.AcksAll
	if mutant.On(mutant.MarkerNotReplicated) {
		acks = partition.AcksLeader
	}
	batch, err := o.marker(image(), now)
	if err == nil {
		_, err = r.AppendIf(batch, acks, acked(done), func(leaderEpoch int32) (log.AppendOptions, error) {
			img := image()
			t, err := o.decided(img)
			if err == nil {
				err = leads(img, p, leaderEpoch)
			}
			if err == nil && isOvertaken(img, t, r.Log()) {
				err = errLate
			}
			return log.AppendOptions{Decided: true, BackupPoint: img.BackupPoint()}, err
		})
	}
	switch {
	case errors.Is(err, errLate):
		done(nil)
	case err != nil:
		done(err)
	}
}

func (o Order) marker(img *raftmeta.Image, now time.Time) ([]byte, error) {
	t, err := o.decided(img)
	if err != nil {
		return nil, err
	}
	marker := record.Marker{Commit: t.State == raftmeta.TxnPrepareCommit, CoordinatorEpoch: o.Shard(img).Epoch}
	return record.AppendMarker(nil, record.Producer{ID: t.Marker.ID, Epoch: t.Marker.Epoch}, marker, now.UnixMilli())
}

// acked is a partition.AckWaiter.
type acked func(error)

func (f acked) Acked(_ log.Appended, err error) { f(err) }

// Duties returns the work that a coordinator's unfinished transactions need at time now, including those inherited from
// another coordinator (replication.md 17.7): the chores to propose, and the transactions that marked does not report as
// having all their markers.
func Duties(img *raftmeta.Image, self int32, now time.Time, marked func(*raftmeta.Transaction) bool) (chores []raftmeta.Chore, unmarked []*raftmeta.Transaction) {
	for t := range img.UnfinishedTransactions() {
		switch {
		case KeyOf(t).Shard(img).Owner != self:
		case !t.Decided():
			if now.UnixMilli()-t.BegunAt > int64(t.Timeout) {
				chores = append(chores, t.Chore(raftmeta.AbortTxn))
			}
		case !marked(t):
			if !mutant.On(mutant.DecisionForgotten) {
				unmarked = append(unmarked, t)
			}
		case now.Sub(time.UnixMilli(t.ChangedAt)).Abs() >= tendEvery: // for a busy producer, its next request completes the transaction instead
			chores = append(chores, t.Chore(raftmeta.CompleteTxn))
		}
	}
	return chores, unmarked
}

// Some producers use a new ID for each transaction. IDs expire sooner when their number approaches the limit.
const (
	crowded           = raftmeta.MaxTransactions / 2
	crowdedExpiration = time.Hour
)

// expired lists a coordinator's transactional IDs that have been idle for too long. hasMany reports whether a tenant is
// near its limit.
func expired(
	img *raftmeta.Image, self int32, now time.Time, after time.Duration, hasMany func(tenant string) bool,
) (chores []raftmeta.Chore) {
	if img.TransactionCount() > crowded {
		after = min(after, crowdedExpiration)
	}
	for t := range img.AllTransactions() {
		idle := now.Sub(time.UnixMilli(t.ChangedAt))
		due := idle > after || idle > crowdedExpiration && hasMany(t.Tenant)
		if due && !t.Unfinished() && KeyOf(t).Shard(img).Owner == self {
			chores = append(chores, t.Chore(raftmeta.ForgetTxn))
		}
	}
	return chores
}
