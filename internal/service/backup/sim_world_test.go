package backup

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/internal/testkit/simstore"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/core"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/txn"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

// The partitions of a world. Each transaction writes its number to both ledgers.
var (
	plain     = partitionID{uuid.ID{1}, 0}
	compacted = partitionID{uuid.ID{2}, 0}
	ledgers   = []partitionID{{uuid.ID{3}, 0}, {uuid.ID{3}, 1}}
	payer     = txn.Key{ID: "payer"}
)

// world is one broker with real logs, replicas and metadata, and a store in memory.
type world struct {
	t        *testing.T
	store    *simstore.Store
	dir      *log.Dir
	replicas map[partitionID]*partition.Replica
	uploader *uploader

	mu        sync.Mutex // guards the fields below
	img       *raftmeta.Image
	changes   []change           // of the compacted topic, by offset
	committed []int              // the transactions that were decided so
	promised  map[uint64]promise // by point
	lostAt    uint64             // the index at which the store last lost an object
}

type change struct{ key, value string } // an empty value deletes

// promise is what was acknowledged before a point began.
type promise struct {
	ends      map[partitionID]int64
	committed int
}

// dice is a source of randomness for several goroutines.
type dice struct {
	mu  sync.Mutex
	rng *rand.Rand
}

func (d *dice) n(below int) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.rng.IntN(below)
}

func newWorld(t *testing.T, net *simstore.Network) *world {
	w := &world{
		t: t, store: simstore.New(net), img: raftmeta.NewImage(),
		replicas: map[partitionID]*partition.Replica{}, promised: map[uint64]promise{},
	}
	w.must(&raftmeta.InitCluster{ClusterID: uuid.ID{9}})
	epoch := w.must(&raftmeta.RegisterBroker{ID: 1, Incarnation: uuid.ID{8}, Levels: raftmeta.SupportedLevels}).BrokerEpoch
	w.must(&raftmeta.RaiseFeatureLevel{Level: raftmeta.MinLevel})
	w.must(&raftmeta.ActivateBroker{ID: 1, Epoch: epoch})
	w.must(&raftmeta.CreateTopic{ID: plain.Topic, Name: "plain", Assignments: [][]int32{{1}}})
	w.must(&raftmeta.CreateTopic{ID: compacted.Topic, Name: "compacted", Assignments: [][]int32{{1}}})
	w.must(&raftmeta.CreateTopic{ID: ledgers[0].Topic, Name: "ledger", Assignments: [][]int32{{1}, {1}}})
	var err error
	w.dir, err = log.OpenDir(log.DirOptions{Path: "/log", FS: memfs.New(), CleanerDedupeBytes: 4 << 10})
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, w.dir.Close()) })
	for topic := range w.img.AllTopics() {
		for number, p := range topic.Partitions {
			id := partitionID{topic.ID, int32(number)}
			l, err := w.dir.Open(log.Ident{Topic: topic.Name, Partition: id.Number, TopicID: id.Topic}, log.Config{
				FlushMode: log.OS, Compact: id == compacted, DeleteRetention: time.Millisecond, Retention: -1, RetentionBytes: -1,
			})
			testutil.Must(t, err)
			w.replicas[id] = partition.New(l)
			view := core.View{Replicas: p.Replicas, ISR: p.ISR, LeaderEpoch: core.LeaderEpoch(p.LeaderEpoch), MinISR: 1}
			testutil.Must(t, w.replicas[id].Lead(1, view, time.Now()))
		}
	}
	w.uploader = &uploader{
		store: w.store, image: w.Image, reach: func(context.Context, raftmeta.Committed) error { return nil },
		replica: func(id partitionID) *partition.Replica { return w.replicas[id] },
		memory:  budget.NewPool("memory", 1<<30), uploaded: prometheus.NewCounter(prometheus.CounterOpts{Name: "uploaded"}),
		objectBytes: 2 << 10, turnLength: 30 * time.Millisecond,
	}
	return w
}

func (w *world) Image() *raftmeta.Image {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.img
}

func (w *world) Propose(_ context.Context, cmd raftmeta.Command) (result raftmeta.Result, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.img, result, err = raftmeta.Apply(w.img, w.img.Index()+1, 1, cmd)
	if end, ok := cmd.(*raftmeta.EndTxn); ok && end.Commit && err == nil {
		w.committed = append(w.committed, int(end.Now))
	}
	return result, err
}

func (w *world) must(cmd raftmeta.Command) raftmeta.Result {
	result, err := w.Propose(context.Background(), cmd)
	if err != nil {
		w.t.Errorf("%T: %v", cmd, err)
	}
	return result
}

func (w *world) BeginBackup(context.Context) (img *raftmeta.Image, err error) {
	p := promise{ends: map[partitionID]int64{}}
	for id, r := range w.replicas {
		p.ends[id] = r.Offsets().HighWatermark
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.img, _, err = raftmeta.Apply(w.img, w.img.Index()+1, 1, &raftmeta.BeginBackup{ID: uuid.ID{1}})
	p.committed = len(w.committed)
	w.promised[w.img.Index()] = p
	return w.img, err
}

func (w *world) coordinator() *coordinator {
	return &coordinator{
		store: w.store, meta: w, now: time.Now,
		tiered: func(context.Context, *contents, bool) (map[partitionID]error, error) { return nil, nil },
		upload: func(ctx context.Context, _ *raftmeta.Broker, req uploadRequest) ([]outcome, error) {
			return w.uploader.serve(ctx, req)
		},
	}
}

// append writes a batch of a record for each change.
func (w *world) append(id partitionID, spec record.Spec, guard partition.Guard, changes ...change) {
	b := record.NewBuilder(spec)
	for i, c := range changes {
		r := &record.Record{Offset: int64(i), Timestamp: time.Now().UnixMilli(), Key: []byte(c.key)}
		if c.value != "" {
			r.Value = []byte(c.value)
		}
		testutil.Must(w.t, b.Add(r))
	}
	batch, err := b.Build(nil)
	if err == nil {
		_, err = w.replicas[id].AppendIf(batch, partition.AcksNone, nil, guard)
	}
	if err != nil {
		w.t.Errorf("append: %v", err)
	}
}

// writePlain appends records whose values are their offsets.
func (w *world) writePlain(records int) {
	var changes []change
	for i := range int64(records) {
		changes = append(changes, change{"k", fmt.Sprint(w.replicas[plain].Offsets().End + i)})
	}
	w.append(plain, record.Spec{}, nil, changes...)
}

func (w *world) writeCompacted(c change) {
	w.mu.Lock()
	w.changes = append(w.changes, c)
	w.mu.Unlock()
	w.append(compacted, record.Spec{}, nil, c)
}

// compact closes the active segment, which the directory's maintenance then makes ready, and compacts what is.
func (w *world) compact() {
	l := w.replicas[compacted].Log()
	testutil.Must(w.t, l.Roll())
	time.Sleep(time.Millisecond)
	_, _ = l.Compact(context.Background()) // it fails while a backup holds it
}

// transact runs transactions until ctx ends, with a pause after each step. The time of a request carries the number of
// its transaction.
func (w *world) transact(ctx context.Context, d *dice) {
	head := raftmeta.TxnRequest{CoordEpoch: payer.Shard(w.Image()).Epoch, ID: payer.ID, Producer: raftmeta.NoProducer}
	t := w.must(&raftmeta.InitTxn{TxnRequest: head, Timeout: 60_000}).Txn
	partitions := []raftmeta.TopicPartition{{TopicID: ledgers[0].Topic}, {TopicID: ledgers[1].Topic, Partition: 1}}
	step := func() { time.Sleep(time.Duration(d.n(30)) * time.Millisecond) }
	for number := 1; ctx.Err() == nil; number++ {
		head.Producer, head.Now = t.Producer, int64(number)
		w.must(&raftmeta.EnrolTxn{TxnRequest: head, Partitions: partitions})
		writer := txn.Writer{Key: payer, Producer: t.Producer, Implicit: true}
		for i, id := range ledgers {
			step()
			spec := record.Spec{Producer: &record.Producer{ID: t.Producer.ID, Epoch: t.Producer.Epoch}, Transactional: true}
			w.append(id, spec, writer.Guard(w.Image, partitions[i]), change{"k", strconv.Itoa(number)})
		}
		step()
		t = w.must(&raftmeta.EndTxn{TxnRequest: head, Commit: d.n(4) > 0, NewEpoch: true}).Txn
		order := txn.Order{Key: payer, Begun: t.Begun, Known: w.Image().Position()}
		for i, id := range ledgers {
			step()
			order.Mark(w.Image, partitions[i], w.replicas[id], time.Now(), func(err error) { testutil.Must(w.t, err) })
		}
		head.Marked = t.Begun
	}
}
