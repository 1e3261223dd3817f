package sim

import (
	"errors"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/core"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/txn"
	"github.com/chronik-stream/chronik/raftmeta"
)

// broker holds a replica of each partition, and does what txn.Coordinator does with goroutines.
type broker struct {
	*world
	id       int32
	applied  int // an index into world.tables
	roles    int // the index that the replicas' roles reflect
	disk     *memfs.FS
	dir      *log.Dir
	replicas [partitions]*partition.Replica

	marked           map[string]uint64 // by id: Begun of the transaction whose markers are committed
	marking          map[string]bool
	proposed, newest int // sequence numbers of its commands; the metadata drops one that arrives after a later one
}

func (w *world) newBroker(id int32) *broker {
	b := &broker{world: w, id: id, disk: memfs.New(), marking: map[string]bool{}}
	b.open()
	w.every(4*time.Millisecond, func() {
		w.travel()
		if behind := len(w.tables) - 1 - b.applied; w.mishap(0.3) {
			b.applied += w.rnd.IntN(behind + 1)
		} else {
			b.applied += behind
		}
	})
	w.every(20*time.Millisecond, b.takeRoles)
	w.every(50*time.Millisecond, b.tend)
	for number := range int32(partitions) {
		w.every(3*time.Millisecond, func() { b.fetch(number) })
	}
	return b
}

func (b *broker) image() *raftmeta.Image { return b.tables[b.applied] }
func (b *broker) catchUp()               { b.applied = len(b.tables) - 1 }

func (b *broker) open() {
	var err error
	b.dir, err = log.OpenDir(log.DirOptions{Path: "/log", FS: b.disk, BootID: "one", Now: func() time.Time { return b.now }})
	b.check(err)
	for number := range b.replicas {
		l, err := b.dir.Open(log.Ident{Topic: "t", TopicID: topic, Partition: int32(number)}, log.Config{FlushMode: log.OS, SegmentBytes: 1500})
		b.check(err)
		b.replicas[number] = partition.New(l)
	}
	b.marked = map[string]uint64{}
	b.catchUp()
	b.takeRoles()
}

// restart simulates a clean shutdown or a kill. Other brokers take over its partitions.
func (b *broker) restart() {
	for number, r := range b.replicas {
		r.Close()
		if partitionIn(b.table(), int32(number)).Leader == b.id {
			b.elect(int32(number), (b.id+1)%brokers)
		}
	}
	if b.chance(0.5) {
		b.check(b.dir.Close())
	}
	b.disk = b.disk.CrashKeepAll()
	b.open()
	b.stats.Restarts++
}

func (b *broker) takeRoles() {
	b.roles = b.applied
	for number, r := range b.replicas {
		p := partitionIn(b.image(), int32(number))
		if epoch := core.LeaderEpoch(p.LeaderEpoch); p.Leader == b.id {
			b.check(r.Lead(b.id, core.View{Replicas: p.Replicas, ISR: p.ISR, LeaderEpoch: epoch, PartitionEpoch: core.PartitionEpoch(p.PartitionEpoch), MinISR: 2}, b.now))
		} else {
			r.Follow(core.Leadership{Epoch: epoch, Unclean: core.AnyEpoch})
		}
	}
}

func (b *broker) fetch(number int32) {
	r, p := b.replicas[number], partitionIn(b.tables[b.roles], number)
	if p.Leader == b.id {
		return
	}
	q := core.Fetch{
		Replica: b.id, From: r.Log().EndOffset(), Now: b.now,
		CurrentEpoch: core.LeaderEpoch(p.LeaderEpoch), LastFetchedEpoch: core.LeaderEpoch(r.Log().LatestEpoch()),
	}
	result, err := b.brokers[p.Leader].replicas[number].ReadForFollower(partition.FollowerRead{Fetch: q, MaxBytes: 500, AtLeastOne: true})
	if err != nil {
		return
	}
	answer := partition.Answer{Epoch: q.CurrentEpoch, From: q.From, Batches: b.bytesOf(result.View), HighWatermark: result.Offsets.HighWatermark, Diverging: result.Diverging}
	b.travel()
	if err := r.Replicate(answer); !errors.Is(err, partition.ErrNotFollower) {
		b.check(err)
		if answer.Diverging != nil {
			b.stats.Truncations++
		}
	}
}

func (w *world) bytesOf(v log.View) []byte {
	defer v.Release()
	data, err := v.Bytes(nil)
	w.check(err)
	return data
}

// propose commits a command about an id. Sometimes the broker is partitioned, and the command arrives after another
// broker has become the coordinator.
func (b *broker) propose(id string, cmd raftmeta.Command) (raftmeta.Result, error) {
	b.proposed++
	number := b.proposed
	arrive := func() (raftmeta.Result, error) {
		if number < b.newest {
			return raftmeta.Result{}, txn.ErrUnavailable
		}
		b.newest = number
		return b.commit(cmd)
	}
	if b.mishap(0.03) {
		b.moveCoordinator(id)
		b.busy++
		b.spawn(func() {
			b.sleep(50 * time.Millisecond)
			_, _ = arrive() // the caller has stopped waiting for it
			b.busy--
		})
		return raftmeta.Result{}, txn.ErrUnavailable
	}
	defer b.catchUp()
	return arrive()
}

// coordinate handles a producer's request on its coordinator.
func (b *broker) coordinate(w txn.Writer, command func(raftmeta.TxnRequest) raftmeta.Command) (*raftmeta.Transaction, error) {
	b.await(func() bool { return !b.marking[w.ID] })
	shard := w.Shard(b.image())
	if shard.Owner != b.id {
		return nil, raftmeta.ErrStaleCoordinator
	}
	result, err := b.propose(w.ID, command(raftmeta.TxnRequest{CoordEpoch: shard.Epoch, ID: w.ID, Producer: w.Producer, Marked: b.marked[w.ID], Now: b.now.UnixMilli()}))
	if err == nil && result.Txn.Decided() {
		b.mark(result.Txn)
	}
	return result.Txn, err
}

func (b *broker) enrol(w txn.Writer, partitions []raftmeta.TopicPartition, groups ...string) error {
	_, err := b.coordinate(w, func(head raftmeta.TxnRequest) raftmeta.Command {
		return &raftmeta.EnrolTxn{TxnRequest: head, Partitions: partitions, Groups: groups}
	})
	return err
}

func (b *broker) tend() {
	chores, unmarked := txn.Duties(b.image(), b.id, b.now, func(t *raftmeta.Transaction) bool { return b.marked[t.ID] == t.Begun })
	for _, t := range unmarked {
		b.mark(t)
	}
	if len(chores) > 0 {
		b.travel()
		_, _ = b.propose(chores[0].ID, &raftmeta.TendTxns{Now: b.now.UnixMilli(), Chores: chores}) // after a failure they are found again
	}
}

// mark sends one round of transaction markers.
func (b *broker) mark(t *raftmeta.Transaction) {
	if b.marking[t.ID] {
		return
	}
	b.marking[t.ID] = true
	order, missing := txn.Order{Key: txn.KeyOf(t), Begun: t.Begun, Known: b.image().Position()}, slices.Clone(t.Partitions)
	for _, p := range t.Partitions {
		send := func() {
			leader := b.brokers[partitionIn(b.image(), p.Partition).Leader]
			b.travel()
			if !b.mishap(0.1) {
				leader.applied = max(leader.applied, int(order.Known.Index-origin.Index()))
			}
			order.Mark(leader.image, p, leader.replicas[p.Partition], b.now, func(err error) {
				if err == nil && !b.mishap(0.03) { // the answer may be lost
					missing = slices.DeleteFunc(missing, func(other raftmeta.TopicPartition) bool { return other == p })
				}
			})
		}
		b.spawn(send)
		b.perhapsAgain(send)
	}
	b.spawn(func() {
		if b.await(func() bool { return len(missing) == 0 }) {
			b.marked[t.ID] = t.Begun
		}
		b.marking[t.ID] = false
	})
}

// ack is the result of producing a batch.
type ack struct{ err error }

func (a *ack) Acked(_ log.Appended, err error) { a.err = err }

func (b *broker) produce(w txn.Writer, p raftmeta.TopicPartition, batch []byte) error {
	if w.Admitted(b.image(), p) != nil {
		if w.Implicit {
			b.travel()
			if err := b.brokers[w.Shard(b.image()).Owner].enrol(w, []raftmeta.TopicPartition{p}); err != nil {
				return err
			}
		}
		b.catchUp()
		b.travel()
	}
	outcome := &ack{txn.ErrUnavailable}
	if _, err := b.replicas[p.Partition].AppendIf(batch, partition.AcksAll, outcome, w.Guard(b.image, p)); err != nil {
		return err
	}
	b.await(func() bool { return outcome.err != txn.ErrUnavailable })
	return outcome.err
}

// stage commits an offset of the id's group within its transaction.
func (b *broker) stage(w txn.Writer, offset int64) error {
	if err := b.enrol(w, nil, w.ID); err != nil {
		return err
	}
	commit := raftmeta.CommitOffsets{CoordEpoch: w.Shard(b.image()).Epoch, Group: w.ID, Generation: -1, Offsets: []raftmeta.CommittedOffset{{TopicID: topic, Offset: offset}}}
	b.travel()
	_, err := b.propose(w.ID, &raftmeta.StageOffsets{CommitOffsets: commit, TxnID: w.ID, Producer: w.Producer, Enrol: w.Implicit})
	return err
}
