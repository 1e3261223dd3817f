package index

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/core"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/wire/record"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// now is the moment of all searches in tests.
var now = time.Date(2026, 1, 15, 12, 0, 0, 0, time.UTC)

// world is some nodes with real logs and indexes, all in this process.
type world struct {
	t     testing.TB
	nodes map[int32]*node
	pack  func(batch []byte) []byte // compresses appended batches; may be nil

	mu     sync.Mutex // guards the fields below
	topics []*Topic
	secret string                                                       // a topic that no principal may read
	broken func(ctx context.Context, from, to int32, body []byte) error // nil: the network works
}

// node is one broker. It leads its own replica of every partition, and the test gives all replicas the same records.
type node struct {
	w        *world
	id       int32
	path     string
	dir      *log.Dir
	keeper   *indexer.Keeper
	searcher *Searcher
	replicas map[indexer.ID]*partition.Replica
	stop     func()
}

func newWorld(t testing.TB, nodes int) *world {
	w := &world{t: t, nodes: map[int32]*node{}}
	for id := range int32(nodes) {
		n := &node{w: w, id: id + 1, path: t.TempDir(), replicas: map[indexer.ID]*partition.Replica{}}
		w.nodes[n.id] = n
		dir, err := log.OpenDir(log.DirOptions{Path: filepath.Join(n.path, "log")})
		if err != nil {
			t.Fatal(err)
		}
		n.dir = dir
		stop := run(func(ctx context.Context) { dir.Run(ctx) })
		t.Cleanup(func() {
			stop()
			dir.Close()
		})
		n.start()
		t.Cleanup(func() { n.stop() })
	}
	return w
}

// run runs tasks until the function that it returns is called.
func run(tasks ...func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	for _, task := range tasks {
		running.Go(func() { task(ctx) })
	}
	return func() {
		cancel()
		running.Wait()
	}
}

// start makes the keeper and the searcher, as a broker does when it starts.
func (n *node) start() {
	t := n.w.t
	var err error
	n.keeper, err = indexer.New(indexer.Options{
		Dir: filepath.Join(n.path, "index"), Logger: slog.New(slog.DiscardHandler), Now: time.Now, Registerer: prometheus.NewRegistry(),
		Settings: func() indexer.Settings { return indexer.Settings{CPUPercent: 400} },
	})
	if err != nil {
		t.Fatal(err)
	}
	n.searcher = New(Options{
		Cluster: n, Keeper: n.keeper, Settings: func() Settings { return Settings{} }, Now: func() time.Time { return now },
		Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry(),
	})
	n.stop = run(func(ctx context.Context) { n.keeper.Run(ctx) }, func(ctx context.Context) { n.searcher.Run(ctx) })
	for _, topic := range n.w.topics {
		for i := range topic.Partitions {
			n.keep(topic, int32(i))
		}
	}
}

// wipe stops a node, removes its indexes and starts it again.
func (n *node) wipe() {
	n.stop()
	if err := os.RemoveAll(filepath.Join(n.path, "index")); err != nil {
		n.w.t.Fatal(err)
	}
	n.start()
}

func (n *node) keep(topic *Topic, p int32) { n.keepActive(topic, p, true) }

func (n *node) keepActive(topic *Topic, p int32, active bool) {
	id := indexer.ID{Topic: topic.ID, Partition: p}
	if replica := n.replicas[id]; replica != nil {
		n.keeper.Keep(indexer.Partition{ID: id, Topic: topic.Name, Replica: replica, Config: topic.Config, Active: active})
	}
}

func (n *node) NodeID() int32 { return n.id }

func (n *node) Topics(string) []*Topic {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	return n.w.topics
}

func (n *node) Exists(_, topic string) bool { return topic == "unindexed" }

func (n *node) MayRead(_ Principal, topic string) bool { return topic != n.w.secret }

func (n *node) Call(ctx context.Context, to int32, body []byte) ([]byte, error) {
	n.w.mu.Lock()
	broken := n.w.broken
	n.w.mu.Unlock()
	if broken != nil {
		if err := broken(ctx, n.id, to, body); err != nil {
			return nil, err
		}
	}
	if len(body) > MaxMessage {
		return nil, errors.New("too large")
	}
	answer, err := n.w.nodes[to].searcher.Serve(ctx, slices.Clone(body))
	if len(answer) > MaxMessage {
		return nil, errors.New("too large")
	}
	return answer, err
}

// breakNetwork passes every call through how first. nil restores the network.
func (w *world) breakNetwork(how func(ctx context.Context, from, to int32, body []byte) error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.broken = how
}

// topic adds a topic whose partition i is on nodes[i].
func (w *world) topic(name, fields string, nodes ...[]int32) *Topic {
	w.t.Helper()
	config, err := mapping.ParseConfig(map[string]string{mapping.KeyFields: fields, mapping.KeyLinger: "5"})
	if err != nil {
		w.t.Fatal(err)
	}
	topic := &Topic{Name: name, Config: config}
	copy(topic.ID[:], name+"................")
	for i, isr := range nodes {
		topic.Partitions = append(topic.Partitions, Replicas{Leader: isr[0], ISR: isr})
		for _, node := range isr {
			w.nodes[node].open(topic, int32(i))
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.topics = append(slices.Clone(w.topics), topic)
	slices.SortFunc(w.topics, func(a, b *Topic) int { return slices.Compare([]byte(a.Name), []byte(b.Name)) })
	return topic
}

func (n *node) open(topic *Topic, p int32) {
	l, err := n.dir.Open(log.Ident{Topic: topic.Name, TopicID: topic.ID, Partition: p}, log.Config{FlushMode: log.OS, Retention: -1, RetentionBytes: -1})
	if err != nil {
		n.w.t.Fatal(err)
	}
	replica := partition.New(l)
	if err := replica.Lead(n.id, core.View{Replicas: []int32{n.id}, ISR: []int32{n.id}, MinISR: 1}, time.Now()); err != nil {
		n.w.t.Fatal(err)
	}
	n.replicas[indexer.ID{Topic: topic.ID, Partition: p}] = replica
	n.keep(topic, p)
}

// append adds records to a partition on all its nodes. Their offsets are given by the log.
func (w *world) append(topic *Topic, p int32, records ...mapping.Record) {
	w.t.Helper()
	for _, id := range topic.Partitions[p].ISR {
		batch := record.NewBuilder(record.Spec{})
		for i, r := range records {
			if err := batch.Add(&record.Record{Offset: int64(i), Timestamp: r.Timestamp, Key: r.Key, Value: r.Value}); err != nil {
				w.t.Fatal(err)
			}
		}
		raw, err := batch.Build(nil)
		if err != nil {
			w.t.Fatal(err)
		}
		if w.pack != nil {
			raw = w.pack(raw)
		}
		done := make(ack, 1)
		if _, err := w.nodes[id].replicas[indexer.ID{Topic: topic.ID, Partition: p}].Append(raw, partition.AcksAll, done); err != nil {
			w.t.Fatal(err)
		}
		if err := <-done; err != nil {
			w.t.Fatal(err)
		}
	}
}

type ack chan error

func (a ack) Acked(_ log.Appended, err error) { a <- err }

// indexed waits until all nodes have all records in their indexes.
func (w *world) indexed() {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), 20*time.Second)
	defer cancel()
	for _, n := range w.nodes {
		for id, replica := range n.replicas {
			shard := n.shard(ctx, id)
			if err := shard.Wait(ctx, replica.Offsets().LastStable); err != nil {
				w.t.Fatalf("node %d has not indexed partition %d: %v, %+v", n.id, id.Partition, err, shard.Status())
			}
		}
	}
}

// shard waits until the index of a partition is open.
func (n *node) shard(ctx context.Context, id indexer.ID) *indexer.Shard {
	for ctx.Err() == nil {
		if shard := n.keeper.Shard(id); shard != nil {
			return shard
		}
		time.Sleep(time.Millisecond) // no event says it
	}
	n.w.t.Fatalf("the index of partition %d is not open", id.Partition)
	return nil
}

// request returns a search of topics with the given body.
func request(body string, topics ...string) Request {
	return Request{Topics: topics, Raw: dsl.Raw{Values: url.Values{}, Body: []byte(body)}}
}

func (n *node) search(body string, topics ...string) *Answer {
	n.w.t.Helper()
	a, err := n.searcher.Search(n.w.t.Context(), request(body, topics...))
	if err != nil {
		n.w.t.Fatalf("node %d: %s: %v", n.id, body, err)
	}
	return a
}

func ids(hits []Hit) string {
	out := []string{}
	for _, h := range hits {
		out = append(out, fmt.Sprintf("%s/%d-%d", h.Topic, h.Partition, h.Offset))
	}
	return fmt.Sprint(out)
}
