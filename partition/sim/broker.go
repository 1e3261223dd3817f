package sim

import (
	"slices"
	"time"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/partition/core"
	"github.com/chronik-stream/chronik/raftmeta"
)

// part is one partition, with the checker's record of it.
type part struct {
	index         int
	topic         uuid.ID
	number        int32
	comparedSince time.Duration // when the controller began to wait for a log comparison
	truth
}

// broker is one node. Only its logs survive a crash.
type broker struct {
	w  *world
	id int32

	logs       map[int]*diskLog // by part: the disk
	storage    uuid.ID
	applied    int              // metadata index
	copies     map[int]*diskLog // by part: older copies of the log
	lost       map[int]bool     // by part: the log lacks records that it once had
	suspect    bool             // the last shutdown may have lost acknowledged records
	crashed    bool             // the last stop was not graceful
	generation int              // counts the runs

	up, paused, ticking bool
	inbox               []func() // messages that arrived while it is paused
	incarnation         uuid.ID
	current             bool          // the newest metadata has this run's registration
	registering         time.Duration // when the registration was sent
	replicas            []*replica    // by part, nil where there is none
	fetches             []fetching    // by leader
}

// replica wraps one core.Replica, as partition.Replica does.
type replica struct {
	b       *broker
	part    *part
	log     *diskLog
	core    *core.Replica[*pending]
	sent    *proposal
	witness []witness   // the last fetch of each follower
	idle    []idleFetch // by follower
	lastHW  int64       // to check that the high watermark never falls
	floor   int64       // the highest high watermark of earlier epochs when this one began
}

// pending is a produce request that waits for its ack.
type pending struct {
	request produce
	offset  int64
	epoch   core.LeaderEpoch // in which it was appended
}

// witness is the checker's record of a follower's last accepted fetch in this leader epoch.
type witness struct {
	fetched     bool
	end         int64
	brokerEpoch core.BrokerEpoch
	atEnd       time.Duration // when a fetch last arrived at the log end, even one that was skipped as idle; or 0
}

func (w *world) newBroker(id int32) *broker {
	return &broker{
		w: w, id: id, logs: map[int]*diskLog{}, storage: w.newID(), up: true, incarnation: w.newID(),
		fetches: make([]fetching, w.plan.brokers+1), copies: map[int]*diskLog{}, lost: map[int]bool{},
	}
}

func (b *broker) registration() raftmeta.Command {
	cmd := &raftmeta.RegisterBroker{
		ID: b.id, Incarnation: b.incarnation, StorageIDs: []uuid.ID{b.storage}, KafkaHost: "h", KafkaPort: 1, Suspect: b.suspect,
		SuspectPartitions: b.lostParts(), Levels: raftmeta.SupportedLevels,
	}
	if previous, ok := b.image().Broker(b.id); ok {
		cmd.Previous = previous.Epoch
	}
	if b.crashed {
		return &raftmeta.RegisterAfterCrash{RegisterBroker: *cmd}
	}
	return cmd
}

// image is the metadata as this broker knows it.
func (b *broker) image() *raftmeta.Image { return b.w.meta.images[b.applied] }

// registered returns this run's broker epoch; ok is false until the broker has applied its registration. Until then, the
// metadata describes an earlier run, which may have had more data.
func (b *broker) registered() (epoch int64, ok bool) {
	self, known := b.image().Broker(b.id)
	if !known || self.Incarnation != b.incarnation {
		return 0, false
	}
	return self.Epoch, true
}

func (w *world) startTicking(b *broker) {
	b.ticking = true
	w.on(b, w.about(tickEvery), b.tick)
}

// tick runs the periodic work: registration, heartbeats, fetches, ISR changes and checkpoints.
func (b *broker) tick() {
	w := b.w
	defer w.on(b, w.about(tickEvery), b.tick)
	epoch, registered := b.registered()
	applied := b.applied
	w.net.toController(int(b.id), func() { w.ctl.hear(b, epoch, applied) })
	if w.chance(0.3) {
		w.net.toController(int(b.id), b.catchUp)
	}
	if !registered {
		b.register()
		return
	}
	b.coordinate()
	if w.plan.unclean && w.chance(0.05) { // only a rollback could issue them twice
		b.propose(&raftmeta.AllocateProducerIDs{BrokerID: b.id, BrokerEpoch: epoch, Count: 1000}, func(raftmeta.Result, error) {})
	}
	for leader := range b.fetches {
		b.fetchFrom(int32(leader))
	}
	for _, r := range b.replicas {
		if r == nil {
			continue
		}
		r.proposeISR()
		b.keepCopy(r)
		if w.chance(0.1) {
			r.log.checkpoint = r.core.HighWatermark()
		}
		if !r.log.syncMode && w.chance(0.1) {
			r.log.sync(r.log.EndOffset())
		}
	}
}

// catchUp asks the controller for metadata that this broker may have missed.
func (b *broker) catchUp() {
	last := b.w.meta.last()
	b.w.net.toBroker(0, b, func() { b.apply(last) })
}

// coordinate writes for a group if this broker believes that it owns the group's shard.
func (b *broker) coordinate() {
	shard := b.image().Shard(raftmeta.ShardOf("", group))
	if shard.Owner == b.id && b.w.chance(0.1) {
		b.propose(&raftmeta.PutGroup{CoordEpoch: shard.Epoch, Group: raftmeta.Group{ID: group}}, func(raftmeta.Result, error) {})
	}
}

// group is the one group of a run.
const group = "g"

func (b *broker) register() {
	w := b.w
	if b.registering > 0 && w.now < b.registering+retryAfter {
		return
	}
	b.registering = w.now
	b.propose(b.registration(), func(raftmeta.Result, error) { b.registering = 0 })
}

// apply advances the broker to a metadata index. It may skip entries, like a reconciler that acts on state and not on
// events.
func (b *broker) apply(index int) {
	if index <= b.applied {
		return
	}
	b.applied = index
	b.w.note(noteApply, int(b.id), index)
	if _, ok := b.registered(); !ok {
		return
	}
	b.suspect, b.crashed = false, false // the controller knows by now
	clear(b.lost)
	for _, pt := range b.w.parts {
		b.reconcile(pt)
	}
}

// reconcile gives one replica its role from the metadata.
func (b *broker) reconcile(pt *part) {
	im := b.image()
	t, p := pt.state(im)
	if p == nil {
		return
	}
	if !slices.Contains(p.Replicas, b.id) {
		b.drop(pt)
		return
	}
	r, epoch := b.open(pt), core.LeaderEpoch(p.LeaderEpoch)
	switch p.Leader {
	case b.id:
		r.lead(viewOf(im, t, p))
	case raftmeta.NoLeader:
		if r.core.Leader() != nil || r.core.Following() || r.core.Epoch() < epoch {
			b.w.note(noteResign, int(b.id), pt.index, int(p.LeaderEpoch))
		}
		r.stepDown()
		r.core.Resign(epoch)
	default:
		r.follow(core.Leadership{Epoch: epoch, Unclean: core.LeaderEpoch(p.UncleanEpoch)})
	}
}

func viewOf(im *raftmeta.Image, t *raftmeta.Topic, p *raftmeta.Partition) core.View {
	return core.View{
		Replicas: p.Replicas, ISR: p.ISR, LeaderEpoch: core.LeaderEpoch(p.LeaderEpoch), PartitionEpoch: core.PartitionEpoch(p.PartitionEpoch),
		MinISR: im.MinInSyncOf(t, p), Recovering: p.Recovering,
	}
}

// open returns the replica of a part, loading it from disk if needed.
func (b *broker) open(pt *part) *replica {
	for len(b.replicas) <= pt.index {
		b.replicas = append(b.replicas, nil)
	}
	if r := b.replicas[pt.index]; r != nil {
		return r
	}
	l := b.logs[pt.index]
	if l == nil {
		l = newDiskLog(b.w.plan.syncMode)
		b.logs[pt.index] = l
	}
	r := &replica{b: b, part: pt, log: l, core: core.NewReplica[*pending](l)}
	r.core.StartAt(l.highWatermark())
	r.lastHW = r.core.HighWatermark()
	b.replicas[pt.index] = r
	return r
}

// drop removes a replica that the metadata has taken away from this broker (replication.md 13.2).
func (b *broker) drop(pt *part) {
	if pt.index < len(b.replicas) && b.replicas[pt.index] != nil {
		r := b.replicas[pt.index]
		r.sent = nil
		r.refuseWaiting(r.core.StepDown(true))
		b.replicas[pt.index] = nil
	}
	if b.logs[pt.index] != nil {
		b.w.checkDrop(b, pt)
		b.w.note(noteReplicaDropped, int(b.id), pt.index)
		delete(b.logs, pt.index)
	}
}

// lead makes the replica the leader in a new epoch, or applies changes within its current epoch.
func (r *replica) lead(view core.View) {
	w := r.b.w
	known, err := r.core.Adopt(view, w.clock())
	if err != nil {
		return // an older entry than the one this replica has acted on
	}
	if known {
		w.note(noteAdopt, int(r.b.id), r.part.index, int(view.LeaderEpoch), int(view.PartitionEpoch), len(view.ISR))
		r.endCall()
		r.moved()
		return
	}
	r.stepDown()
	r.log.purge.Below = min(r.log.purge.Below, r.log.EndOffset())
	r.log.startEpoch(view.LeaderEpoch)
	r.core.Lead(r.b.id, view, w.clock())
	r.witness, r.idle = make([]witness, w.plan.brokers+1), make([]idleFetch, w.plan.brokers+1)
	w.note(noteLead, int(r.b.id), r.part.index, int(view.LeaderEpoch), int(r.log.EndOffset()), int(r.core.HighWatermark()))
	w.checkLead(r)
	r.moved()
}

func (r *replica) follow(leader core.Leadership) {
	if !r.core.IsNews(leader.Epoch) {
		return
	}
	r.stepDown()
	r.log.forgetEmptyEpochs()
	r.core.Follow(leader)
	r.b.w.note(noteFollow, int(r.b.id), r.part.index, int(leader.Epoch), int(r.log.EndOffset()), int(r.core.HighWatermark()))
}

// stepDown ends the present role.
func (r *replica) stepDown() {
	r.sent = nil
	r.refuseWaiting(r.core.StepDown(false))
}

// refuseWaiting fails the produce requests that wait for an acknowledgment.
func (r *replica) refuseWaiting(waiting []*pending) {
	for _, p := range waiting {
		r.b.w.note(noteNack, int(r.b.id), r.part.index, int(p.request.producer.id), int(p.request.seq))
		r.reply(&p.request, core.ErrNotLeader, -1)
	}
}

// moved runs after the log or the ISR has changed. The high watermark may rise, and requests may be acknowledged.
func (r *replica) moved() {
	old := r.core.HighWatermark()
	if r.core.Advance() {
		r.b.w.note(noteLeaderHW, int(r.b.id), r.part.index, int(old), int(r.core.HighWatermark()), int(r.core.Epoch()))
		r.b.w.checkLeaderHW(r, old)
	}
	for _, p := range r.core.TakeAcked() {
		r.acknowledge(p)
	}
}

// syncLater makes appended data durable after a delay. In flush mode os, nothing waits for it.
func (r *replica) syncLater() {
	if !r.log.syncMode || r.log.syncing {
		return
	}
	r.log.syncing = true
	w := r.b.w
	end, cuts := r.log.EndOffset(), r.log.cuts
	w.on(r.b, w.about(4*time.Millisecond), func() {
		r.log.syncing = false
		if r.log.cuts == cuts {
			r.log.sync(end)
		}
		w.note(noteSynced, int(r.b.id), r.part.index, int(r.log.durable))
		r.moved()
		if r.log.durable < r.log.EndOffset() {
			r.syncLater()
		}
	})
}
