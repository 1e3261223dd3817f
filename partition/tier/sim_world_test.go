package tier

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/cluster/state"
	"github.com/chronik-stream/chronik/cluster/storeowner"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/internal/testkit/simstore"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/core"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

var (
	ident       = log.Ident{Topic: "t", TopicID: uuid.ID{1}}
	topicConfig = map[string]string{
		"remote.storage.enable": "true", "retention.ms": "-1", "retention.bytes": "15000", "unclean.leader.election.enable": "true",
	}
	brokerConfig = config.ResolveBroker(config.Layers{Static: map[string]string{
		"log.retention.check.interval.ms": "2000", "remote.sweep.interval.ms": "400",
	}})
)

// world is one partition on two brokers, with real logs, replicas, metadata and Nodes, and a store in memory. Each
// election is unclean: the follower has as much as it happened to fetch.
type world struct {
	t       *testing.T
	rng     *rand.Rand
	net     *simstore.Network
	store   *simstore.Store
	dir     string
	brokers []*broker
	txn     record.Producer // of the open transaction. An odd id aborts, and 0 is none
	txns    int64

	mu      sync.Mutex // guards the fields below, and those of the brokers
	img     *raftmeta.Image
	backups []*raftmeta.Image
	settled []string // by offset, the values that a head has covered. A marker has none
	deleted int64    // the highest start
	broken  error
}

type broker struct {
	w       *world
	id      int32
	replica *partition.Replica
	img     *raftmeta.Image // the metadata that this broker has seen
	values  []string        // by offset, of its log and before
	node    *Node
	stop    func()
}

func newWorld(t *testing.T, seed uint64) *world {
	w := &world{t: t, rng: rand.New(rand.NewPCG(seed, 1)), dir: t.TempDir(), img: raftmeta.NewImage()}
	w.net = simstore.NewNetwork(seed, 30, 25)
	w.store = simstore.New(w.net)
	w.must(&raftmeta.InitCluster{ClusterID: uuid.ID{9}})
	for id := int32(1); id <= 2; id++ {
		w.must(&raftmeta.RegisterBroker{ID: id, Incarnation: uuid.ID{8, byte(id)}, Levels: raftmeta.SupportedLevels})
		w.activate(id)
		dir, err := log.OpenDir(log.DirOptions{Path: "/log", FS: memfs.New(), CleanerDedupeBytes: 4 << 10})
		testutil.Must(t, err)
		t.Cleanup(func() { testutil.Must(t, dir.Close()) })
		l, err := dir.Open(ident, logConfig(id))
		testutil.Must(t, err)
		w.brokers = append(w.brokers, &broker{w: w, id: id, replica: partition.New(l)})
	}
	w.must(&raftmeta.RaiseFeatureLevel{Level: raftmeta.MinLevel})
	w.must(&raftmeta.CreateTopic{ID: ident.TopicID, Name: ident.Topic, Config: topicConfig, Assignments: [][]int32{{1, 2}}})
	for _, b := range w.brokers {
		b.hear()
		b.start()
	}
	return w
}

func logConfig(broker int32) log.Config {
	return log.Config{SegmentBytes: 500 + 333*int64(broker), FlushMode: log.OS, Tiered: true, Delete: true, Retention: -1, RetentionBytes: 800}
}

func (w *world) fail(format string, args ...any) {
	if w.broken == nil {
		w.broken = fmt.Errorf(format, args...)
	}
}

func (w *world) check(err error) {
	if err != nil {
		w.fail("%w", err)
	}
}

func (w *world) apply(cmd raftmeta.Command) (result raftmeta.Result, err error) {
	w.img, result, err = raftmeta.Apply(w.img, w.img.Index()+1, 1, cmd)
	if head := w.head(); head != nil && w.leader() != nil {
		if values := w.leader().values; head.End > int64(max(len(values), len(w.settled))) {
			w.fail("the head ends at %d, and the leader's log at %d", head.End, len(values))
		} else if head.End > int64(len(w.settled)) {
			w.settled = append(w.settled, values[len(w.settled):head.End]...)
		}
		w.deleted = max(w.deleted, head.Start)
	}
	return result, err
}

func (w *world) must(cmd raftmeta.Command) {
	_, err := w.apply(cmd)
	testutil.Must(w.t, err)
}

func (w *world) activate(id int32) {
	b, _ := w.img.Broker(id)
	w.must(&raftmeta.ActivateBroker{ID: id, Epoch: b.Epoch})
}

func (w *world) head() *raftmeta.Tier { return w.img.Tier(ident.TopicID, 0) }

func (w *world) leader() *broker {
	if topic, ok := w.img.TopicByID(ident.TopicID); ok && topic.Partitions[0].Leader > 0 {
		return w.brokers[topic.Partitions[0].Leader-1]
	}
	return nil
}

func (w *world) follower() *broker { return w.brokers[2-w.leader().id] }

func (w *world) newNode(id int32, store objstore.Store, meta state.Metadata, replica *partition.Replica) *Node {
	topic := config.ResolveTopic(topicConfig, config.Layers{}).Topic()
	guard := storeowner.New(storeowner.Options{
		Name: "store", Store: store, Meta: meta, HasData: HasData, InUse: (*raftmeta.Image).HasTiers, Logger: slog.New(slog.DiscardHandler),
		Controller: func() bool { return true }, SweepInterval: func() time.Duration { return brokerConfig.Millis("remote.sweep.interval.ms") },
	})
	n, err := New(Options{
		NodeID: id, Store: guard, CacheDir: filepath.Join(w.dir, fmt.Sprint(id)), Meta: meta, Controller: func() int32 { return id },
		Replicas: func() []Replica {
			if replica == nil {
				return nil
			}
			return []Replica{{replica, &topic}}
		},
		Config: func() *config.Resolved { return brokerConfig },
		Sweeps: func() bool { return true }, // both, as a deposed controller may
		Pin:    w.pin, Call: func(context.Context, *raftmeta.Broker, []byte) ([]byte, error) { return nil, nil },
		MemoryBytes: 1 << 30, Now: time.Now, Logger: slog.New(slog.DiscardHandler),
	})
	testutil.Must(w.t, err)
	n.sizes = sizes{object: 1000, block: 200, span: 600, page: 3}
	return n
}

func (w *world) pin(context.Context) (Pins, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if n := len(w.backups); n > 0 {
		return Pins{w.img, w.backups[0], w.backups[n-1]}, nil
	}
	return Pins{Now: w.img}, nil
}

// start runs a Node until stop, which ends it at whatever step it is.
func (b *broker) start() {
	b.node = b.w.newNode(b.id, b.w.store, b, b.replica)
	b.stop = run(b.node)
}

func run(n *Node) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = n.Run(ctx) })
	running.Go(func() { _ = n.o.Store.Run(ctx) })
	return func() { cancel(); running.Wait() }
}

func (b *broker) Image() *raftmeta.Image {
	b.w.mu.Lock()
	defer b.w.mu.Unlock()
	return b.img
}

func (b *broker) Propose(ctx context.Context, cmd raftmeta.Command) (raftmeta.Result, error) {
	outcome := make(chan error, 1)
	err := b.w.net.Do(ctx, func() {
		b.w.mu.Lock()
		defer b.w.mu.Unlock()
		_, err := b.w.apply(cmd)
		b.hear()
		outcome <- err
	})
	if err != nil {
		return raftmeta.Result{}, raftmeta.ErrOutcomeUnknown
	}
	return raftmeta.Result{}, <-outcome
}

// hear plays the role of the broker's reconciler.
func (b *broker) hear() {
	w, r := b.w, b.replica
	b.img = w.img
	topic, ok := w.img.TopicByID(ident.TopicID)
	if !ok {
		return
	}
	tier := new(partition.Tier)
	if head := w.head(); head != nil {
		*tier = partition.Tier{Start: head.Start, End: head.End, Epochs: head.Epochs}
	}
	r.Log().SetConfig(KeepLost(logConfig(b.id), state.EncodedLoss(w.img, ident.TopicID, 0), state.InDoubt(w.img), r.Log()))
	r.SetTier(tier)
	epoch := core.LeaderEpoch(topic.Partitions[0].LeaderEpoch)
	if b != w.leader() {
		r.Follow(core.Leadership{Epoch: epoch, Unclean: epoch + 1})
		return
	}
	view := core.View{Replicas: []int32{1, 2}, ISR: []int32{b.id}, LeaderEpoch: epoch, MinISR: 1}
	w.check(r.Lead(b.id, view, time.Now()))
	if r.Log().EndOffset() == tier.End && r.Log().StartOffset() == tier.End {
		b.values = slices.Clone(w.settled[:tier.End])
	}
}

func (w *world) append(batch []byte, err error, values ...string) {
	if l := w.leader(); err == nil {
		_, err = l.replica.Append(batch, partition.AcksNone, nil)
		l.values = append(l.values, values...)
	}
	w.check(err)
}

// produce appends a batch. Values say whether their transaction aborts, and timestamps are out of order.
func (w *world) produce() {
	spec, fate := record.Spec{}, "committed"
	if w.rng.IntN(3) == 0 {
		if w.txn.ID == 0 {
			w.txns++
			w.txn = record.Producer{ID: w.txns}
		}
		producer := w.txn
		spec = (record.Spec{Producer: &producer, Transactional: true})
		if producer.ID%2 == 1 {
			fate = "aborted"
		}
	}
	builder, offsets := record.NewBuilder(spec), w.leader().replica.Offsets()
	var values []string
	for i := range 1 + w.rng.Int64N(3) {
		values = append(values, fmt.Sprint(fate, " ", offsets.LeaderEpoch, " ", offsets.End+i))
		ts := time.Now().UnixMilli() + w.rng.Int64N(20_000)
		w.check(builder.Add(&record.Record{Offset: i, Timestamp: ts, Value: []byte(values[i])}))
	}
	if spec.Transactional {
		w.txn.Sequence += int32(len(values))
	}
	batch, err := builder.Build(nil)
	w.append(batch, err, values...)
}

func (w *world) endTransactions() {
	w.txn = record.Producer{}
	for _, p := range w.leader().replica.Log().OpenTransactions() {
		marker, err := record.AppendMarker(nil, record.Producer{ID: p.ID}, record.Marker{Commit: p.ID%2 == 0}, time.Now().UnixMilli())
		w.append(marker, err, "")
	}
}

// replicate is one fetch of the follower.
func (w *world) replicate() {
	leader, f := w.leader(), w.follower()
	f.hear()
	l := f.replica.Log()
	fetch := core.Fetch{
		Replica: f.id, From: l.EndOffset(), Now: time.Now(),
		CurrentEpoch: core.LeaderEpoch(f.replica.Offsets().LeaderEpoch), LastFetchedEpoch: core.LeaderEpoch(l.LatestEpoch()),
	}
	got, err := leader.replica.ReadForFollower(partition.FollowerRead{Fetch: fetch, Start: l.StartOffset(), MaxBytes: 500, AtLeastOne: true})
	defer got.View.Release()
	answer := partition.Answer{
		Epoch: fetch.CurrentEpoch, From: fetch.From, HighWatermark: got.Offsets.HighWatermark, Start: got.Offsets.Start, Diverging: got.Diverging,
	}
	if err == nil {
		answer.Batches, err = got.View.Bytes(nil)
	}
	if err == nil && got.Diverging == nil && l.LatestEpoch() < 0 {
		answer.Producers, err = leader.replica.ProducersFor(fetch.From)
	}
	switch {
	case errors.Is(err, log.ErrOffsetOutOfRange):
		w.check(f.replica.Restart(answer))
	case err == nil:
		w.check(f.replica.Replicate(answer))
	}
	if end := l.EndOffset(); got.Diverging != nil {
		f.values = f.values[:end]
	} else if err == nil || errors.Is(err, log.ErrOffsetOutOfRange) {
		f.values = slices.Clone(leader.values[:end])
	}
}

// elect makes the follower the leader. The old leader is not notified yet.
func (w *world) elect() {
	old, _ := w.img.Broker(w.leader().id)
	w.must(&raftmeta.FenceBroker{ID: old.ID, Epoch: old.Epoch})
	w.activate(old.ID)
	w.leader().hear()
	w.endTransactions()
}

// rollBack restarts the cluster from an old image, with the same logs and the same leader.
func (w *world) rollBack(to *raftmeta.Image) {
	for _, b := range w.brokers {
		b.stop()
	}
	w.net.Late.Wait()
	w.mu.Lock()
	leader := w.leader().id
	w.img, w.backups = raftmeta.AfterRollback(to, time.Now().AddDate(30, 0, 0)), nil
	w.activate(leader)
	if w.leader() == nil {
		w.must(&raftmeta.ElectLeader{TopicID: ident.TopicID, Unclean: true})
	}
	w.activate(3 - leader)
	for _, b := range w.brokers {
		b.hear()
	}
	w.mu.Unlock()
	for _, b := range w.brokers {
		b.start()
	}
}
