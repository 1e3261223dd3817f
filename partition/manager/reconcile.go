package manager

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/cluster/state"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/tasks"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/core"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/tier"
	"github.com/chronik-stream/chronik/raftmeta"
)

// reconciler makes this node match the metadata: it opens and removes replicas, sets their roles, and applies configs.
// It acts on the difference between the image and the node, never on events, so repeated or skipped images do no harm
// (replication.md 4.6).
type reconciler struct {
	self
	logs      *log.Dir
	replicas  *replicaSet
	losses    *Losses
	fetchers  *fetchers
	isr       *isrKeeper
	deadlines *deadline.Queue
	tasks     *tasks.Group
	sub       *raftmeta.Subscription
	call      func(ctx context.Context, address string, method cluster.Method, body []byte) ([]byte, error)

	suspectReason  string        // why the log directory may lack records; empty if it is the expected one
	emptyDirectory bool          // that reason is that it was never used
	indexes        Indexes       // set by begin
	current        chan struct{} // closed when this node has applied all that was committed before its start

	mu    sync.Mutex // held while the node is being reconciled with the metadata
	trust bool       // each replica's applied state is still valid; guarded by mu
	level uint16     // the feature level at the last full pass, on which min.insync.replicas depends; guarded by mu

	retrying sync.Map // IDs of the topics with a pending retry, at most one each
}

// parallelOpens limits how many topics, and how many partitions of each, are reconciled concurrently.
const parallelOpens = 16

// begin starts reconciling. It must wait until the node has replayed the metadata log, because the intermediate images
// are outdated. They may show a partition as moved away that has since come back, and acting on that would delete its
// data (I25).
func (r *reconciler) begin(indexes Indexes) {
	r.indexes = indexes
	r.checkLogDir()
	close(r.current)
	r.catchUp() // opens the logs; roles wait for the registration
}

// run follows the change stream, from begin on, until ctx ends.
func (r *reconciler) run(ctx context.Context) error {
	defer r.sub.Close()
	select {
	case <-ctx.Done():
		return nil
	case <-r.current:
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-r.sub.Changed():
			r.catchUp()
		}
	}
}

// catchUp applies all metadata changes that were committed before the call. Before begin it does nothing: requests from
// other nodes, and from this node's own controller, can arrive while the metadata log is still being replayed.
func (r *reconciler) catchUp() {
	select {
	case <-r.current:
	default:
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if changes, img, ok := r.sub.Take(); ok {
		r.apply(changes, img)
		r.saveLosses()
		if changes.All || changes.Brokers || len(changes.Configs)+len(changes.Topics) > 0 { // skip changes that only affect groups
			r.indexes.Look()
		}
	}
}

// everythingNow reconciles all partitions. It is called after the registration, which allows replicas to take their
// roles.
func (r *reconciler) everythingNow() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sub.Take() // the full pass covers any pending changes
	img := r.meta.Image()
	r.everything(img)
	r.sweep(img)
	r.saveLosses()
	r.indexes.Look()
}

// apply reconciles the parts of img that changes lists.
func (r *reconciler) apply(changes raftmeta.Changes, img *raftmeta.Image) {
	affects := func(key raftmeta.ConfigKey) bool {
		return key.Type != raftmeta.BackupResource || key.Name == state.Doubt
	}
	if changes.All || img.FeatureLevel() != r.level || slices.ContainsFunc(changes.Configs, affects) || (changes.Brokers && r.lostPublisher(img)) {
		r.everything(img) // a broker default may be part of any topic's config
		return
	}
	r.gone(img, changes.Topics) // first, because a new topic may already need the same directory names
	topics := slices.Clip(changes.Topics)
	for _, key := range changes.Configs {
		if id, ok := state.TopicOf(key.Name); ok {
			topics = append(topics, id)
		}
	}
	for _, id := range topics {
		if t, ok := img.TopicByID(id); ok {
			r.topic(img, t)
		}
	}
}

// lostPublisher reports whether a broker has been removed whose startup configs still count.
func (r *reconciler) lostPublisher(img *raftmeta.Image) bool {
	for id := range r.settings.Broker().Published {
		if _, ok := img.Broker(id); !ok {
			return true
		}
	}
	return false
}

// everything does a full reconciliation. It reloads the configs, drops the replicas of deleted topics, and then
// reconciles every topic.
func (r *reconciler) everything(img *raftmeta.Image) {
	r.settings.Reload()
	r.level = img.FeatureLevel()
	r.trust = false
	defer func() { r.trust = true }()
	var deleted []uuid.ID
	for t := range img.Tombstones() {
		deleted = append(deleted, t.ID)
	}
	r.gone(img, deleted)
	var work errgroup.Group
	work.SetLimit(parallelOpens)
	for t := range img.AllTopics() {
		work.Go(func() error {
			r.topic(img, t)
			return nil
		})
	}
	_ = work.Wait() // a partition that fails is logged, and stays without a replica
}

// topic reconciles this node's replicas of a topic.
func (r *reconciler) topic(img *raftmeta.Image, t *raftmeta.Topic) {
	cfg := r.settings.Topic(t)
	var work errgroup.Group
	work.SetLimit(parallelOpens) // new directories are synced together
	for i := range t.Partitions {
		key := Key{t.ID, int32(i)}
		if !slices.Contains(t.Partitions[i].Replicas, r.id) {
			r.moved(t, key)
			continue
		}
		if r.matches(img, t, key, cfg) {
			continue
		}
		work.Go(func() error {
			r.serve(img, t, key, cfg)
			return nil
		})
	}
	_ = work.Wait() // serve handles the errors
}

// serve reconciles one partition. If that fails, its requests get the error until a later attempt succeeds.
func (r *reconciler) serve(img *raftmeta.Image, t *raftmeta.Topic, key Key, cfg *config.TopicConfig) {
	err := r.partition(img, t, key, cfg)
	if news := r.replicas.fail(key, err); news && err != nil {
		r.logger.Error("a partition is not served and will be tried again",
			"topic", t.Name, "partition", key.Number, "every", retryOpen, "err", err)
	}
	if err != nil {
		r.retryLater(t.ID)
	}
}

// applied records the metadata that a replica was last reconciled with.
type applied struct {
	partitionEpoch core.PartitionEpoch
	minISR         int
	brokerEpoch    core.BrokerEpoch
	store          storeState
	mirrored       bool
}

func (r *reconciler) wanted(img *raftmeta.Image, t *raftmeta.Topic, number int32) applied {
	p := &t.Partitions[number]
	return applied{
		core.PartitionEpoch(p.PartitionEpoch), img.MinInSyncOf(t, p), core.BrokerEpoch(r.epoch()),
		storeStateOf(img, Key{t.ID, number}), config.IsMirror(t.Config),
	}
}

// matches reports whether a partition is already up to date. It is cheap, because a change to one partition calls it for
// every partition of the topic.
func (r *reconciler) matches(img *raftmeta.Image, t *raftmeta.Topic, key Key, cfg *config.TopicConfig) bool {
	h, err := r.replicas.find(key)
	return r.trust && err == nil && h != nil && h.Replica.Log().Damaged() == nil && h.applied == r.wanted(img, t, key.Number) && *h.config.Load() == *cfg
}

// retryOpen is the delay before a partition that failed to open is tried again.
const retryOpen = 10 * time.Second

func (r *reconciler) retryLater(id uuid.ID) {
	if _, pending := r.retrying.LoadOrStore(id, struct{}{}); pending {
		return
	}
	r.deadlines.At(time.Now().Add(retryOpen), func() { r.tasks.Go(func() { r.again(id) }) })
}

func (r *reconciler) again(id uuid.ID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.retrying.Delete(id)
	img := r.meta.Image()
	if t, ok := img.TopicByID(id); ok {
		r.topic(img, t)
		r.saveLosses()
		r.indexes.Look()
	}
}

// partition opens a partition if necessary, and sets its config and role.
func (r *reconciler) partition(img *raftmeta.Image, t *raftmeta.Topic, key Key, cfg *config.TopicConfig) error {
	h, store := r.replicas.get(key.Topic, key.Number), storeStateOf(img, key)
	logCfg := store.logConfig(cfg, r.settings.Broker())
	if h == nil {
		l, err := r.logs.Open(log.Ident{Tenant: t.Tenant, Topic: t.Name, Partition: key.Number, TopicID: t.ID}, logCfg)
		if err != nil {
			return err
		}
		lack := r.lackOf(l, t, key)
		if start := state.RestoreStart(img, t.ID, key.Number); l.EndOffset() < start && l.Failed() == nil {
			if err := l.Reset(start); err != nil {
				return errors.Join(err, r.logs.Remove(l))
			}
		}
		h = &Partition{Key: key, Replica: partition.New(l), lack: lack}
		h.Replica.OnISR(func() { r.isr.look(h) })
		l.SetPurgeCheck(func() bool { return mayPurge(r.meta.Image(), key) })
	}
	h.config.Store(cfg)
	h.Replica.Log().SetConfig(tier.KeepLost(logCfg, store.loss, store.doubt, h.Replica.Log()))
	h.Replica.SetRestoring(store.restoring)
	h.Replica.SetMirrored(config.IsMirror(t.Config))
	r.setTier(h, store.head)
	r.replicas.put(h)
	h.applied = applied{}
	self, ok := img.Broker(r.id)
	registered := ok && self.Epoch == r.epoch()
	if err := h.Replica.Log().Failed(); err != nil {
		r.fetchers.unassign(h.Replica)
		if registered && errors.Is(err, log.ErrQuarantined) && r.canBeReplaced(&t.Partitions[key.Number]) {
			return r.replace(img, t, h, cfg)
		}
		return err
	}
	if !registered {
		return nil // the roles in this image belong to an earlier incarnation
	}
	if p := &t.Partitions[key.Number]; r.hasLeft(h, p) || r.isHoled(h, p) {
		r.fetchers.unassign(h.Replica)
		return r.replace(img, t, h, cfg)
	}
	if err := r.role(img, t, h); err != nil {
		return err
	}
	r.endLack(t, h)
	if h.leads && !store.restoring && !config.IsMirror(t.Config) {
		if err := r.abortMirrored(h); err != nil {
			return err
		}
	}
	h.applied = r.wanted(img, t, key.Number)
	return nil
}

// canBeReplaced reports whether a corrupt replica can be rebuilt: another broker leads, and the cluster does not rely
// on this replica.
func (r *reconciler) canBeReplaced(p *raftmeta.Partition) bool {
	return p.Leader != raftmeta.NoLeader && p.Leader != r.id &&
		!slices.Contains(p.ISR, r.id) && !slices.Contains(p.ELR, r.id)
}

// hasLeft reports whether a replica that was found corrupt while running can be rebuilt. Its leader may still consider
// it complete and propose it for the ISR, but only in an epoch in which the replica has fetched.
func (r *reconciler) hasLeft(h *Partition, p *raftmeta.Partition) bool {
	return h.Replica.Log().Damaged() != nil && r.canBeReplaced(p) && p.LeaderEpoch > h.Replica.Offsets().LeaderEpoch
}

// replace recreates a corrupt replica, empty and outside the ISR. The corrupt files stay on disk for a week.
func (r *reconciler) replace(img *raftmeta.Image, t *raftmeta.Topic, damaged *Partition, cfg *config.TopicConfig) error {
	r.replicas.remove(damaged.Key)
	r.losses.forget(damaged.Key)
	r.indexes.Release(damaged.Key)
	damaged.Replica.Close()
	if err := r.logs.SetAside(damaged.Replica.Log()); err != nil {
		return err
	}
	r.logger.Warn("rebuilding a corrupt replica from its leader; the corrupt files are moved aside", "topic", t.Name, "partition", damaged.Key.Number)
	return r.partition(img, t, damaged.Key, cfg)
}

// role makes a replica the leader or a follower, as the metadata says. Fetching stops before the role changes, and
// starts after it (replication.md 6).
func (r *reconciler) role(img *raftmeta.Image, t *raftmeta.Topic, h *Partition) error {
	p := &t.Partitions[h.Key.Number]
	h.became(p.Leader == r.id, r.now())
	h.Replica.Log().SetAllInSync(len(p.ISR) == len(p.Replicas))
	switch p.Leader {
	case r.id:
		r.fetchers.unassign(h.Replica)
		return h.Replica.Lead(r.id, viewOf(img, t, p), r.now())
	case raftmeta.NoLeader:
		r.fetchers.unassign(h.Replica)
		h.Replica.Resign(core.LeaderEpoch(p.LeaderEpoch))
	default:
		newEpoch := h.Replica.Follow(core.Leadership{Epoch: core.LeaderEpoch(p.LeaderEpoch), Unclean: core.LeaderEpoch(p.UncleanEpoch)})
		r.fetchers.assign(h, t, streamKey{leader: p.Leader, catchUp: !slices.Contains(p.ISR, r.id)}, newEpoch)
	}
	return nil
}

// moved deletes the replica of a partition that was reassigned elsewhere. That requires an image which has the topic,
// but not this node among its replicas (replication.md 13.2).
func (r *reconciler) moved(t *raftmeta.Topic, key Key) {
	if h := r.replicas.remove(key); h != nil {
		r.logRemoval(t, key, r.discard(h))
	}
}

// discard closes a replica that has left the set, and removes its index and its log.
func (r *reconciler) discard(h *Partition) error {
	r.losses.forget(h.Key)
	r.fetchers.unassign(h.Replica)
	r.indexes.Drop(h.Key)
	h.Replica.Close()
	return r.logs.RemovePartition(h.Key.Topic, h.Key.Number)
}

func (r *reconciler) logRemoval(t *raftmeta.Topic, key Key, err error) {
	if err != nil {
		r.logger.Error("the files of a replica that has moved away could not be removed", "topic", t.Name, "partition", key.Number, "err", err)
		return
	}
	r.logger.Info("a replica has moved away, its files are removed", "topic", t.Name, "partition", key.Number)
}

// sweep removes the files of replicas that were reassigned while this node was down. It only moves aside those of
// unknown topics, and restores them if the topic reappears within a week (replication.md 13.4). img must be current; see
// begin.
func (r *reconciler) sweep(img *raftmeta.Image) {
	for _, id := range r.logs.Logs() {
		t, ok := img.TopicByID(id.TopicID)
		if _, deleted := img.Tombstone(id.TopicID); !ok && !deleted {
			r.logger.Warn("a directory belongs to a topic that the cluster does not know, it is moved aside and removed after a week", "log", id.String(), "topic_id", id.TopicID)
			if err := r.logs.Disown(id); err != nil {
				r.logger.Error("the directory could not be moved aside", "err", err)
			}
		}
		if !ok || int(id.Partition) >= len(t.Partitions) || slices.Contains(t.Partitions[id.Partition].Replicas, r.id) {
			continue
		}
		r.logRemoval(t, Key{id.TopicID, id.Partition}, r.logs.RemovePartition(id.TopicID, id.Partition))
	}
	if err := r.logs.ForgetAbsent(); err != nil {
		r.logger.Warn("the checkpoints still list partitions that this node does not have", "err", err)
	}
}

// viewOf returns the partition state that its leader acts on.
func viewOf(img *raftmeta.Image, t *raftmeta.Topic, p *raftmeta.Partition) core.View {
	return core.View{
		Replicas: p.Replicas, ISR: p.ISR, LeaderEpoch: core.LeaderEpoch(p.LeaderEpoch), PartitionEpoch: core.PartitionEpoch(p.PartitionEpoch),
		MinISR: img.MinInSyncOf(t, p), Recovering: p.Recovering,
	}
}

// gone removes the replicas of the deleted topics among ids, and confirms that in the metadata. It never deletes a topic
// that is merely absent from the image (replication.md 13.4).
func (r *reconciler) gone(img *raftmeta.Image, ids []uuid.ID) {
	deleted := map[uuid.ID]bool{}
	for _, id := range ids {
		tombstone, ok := img.Tombstone(id)
		if !ok || !slices.Contains(tombstone.Pending, r.id) {
			continue
		}
		deleted[id] = true
		for number := range tombstone.Partitions {
			r.losses.forget(Key{id, number})
			if h := r.replicas.remove(Key{id, number}); h != nil {
				r.fetchers.unassign(h.Replica)
				r.indexes.Drop(h.Key)
				h.Replica.Close()
			}
		}
	}
	if len(deleted) == 0 {
		return
	}
	errs := r.logs.RemoveTopics(deleted)
	for id := range deleted {
		if err := errs[id]; err != nil {
			tombstone, _ := img.Tombstone(id)
			r.logger.Error("the files of a deleted topic could not be removed", "topic", tombstone.Name, "err", err)
			continue // not confirmed: tried again at the next start
		}
		r.tasks.Go(func() { r.confirm(id) })
	}
}

// confirm runs on its own goroutine, so that the reconciler does not wait for the proposal.
func (r *reconciler) confirm(id uuid.ID) {
	ctx, cancel := context.WithTimeout(context.Background(), proposalWait)
	defer cancel()
	_, err := r.meta.Propose(ctx, &raftmeta.ConfirmDeletion{ID: id, Broker: r.id})
	if err != nil && !errors.Is(err, raftmeta.ErrUnknownTopic) {
		r.logger.Warn("failed to confirm a deletion; will retry at the next start", "id", id, "err", err)
	}
}
