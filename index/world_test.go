package index

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/message"
	"github.com/chronik-stream/chronik/index/shard"
	"github.com/chronik-stream/chronik/internal/testkit/indexnode"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// now is the moment of all searches in tests.
var now = time.Date(2026, 1, 15, 12, 0, 0, 0, time.UTC)

// world is some nodes with real logs and indexes, all in this process.
type world struct {
	t     testing.TB
	nodes map[int32]*node
	pack  func(batch []byte) []byte // compresses appended batches; may be nil
	sizes

	mu     sync.Mutex // guards the fields below
	topics []*Topic
	secret string                                                       // a topic that no principal may read
	broken func(ctx context.Context, from, to int32, body []byte) error // nil: the network works
}

// sizes may change the work of a search, but not its answer.
type sizes struct {
	maxBytes int // of a call between nodes
	limits   exec.Limits
}

// node is one broker. It leads its own replica of every partition, and the test gives all replicas the same records.
type node struct {
	*indexnode.Node
	w        *world
	id       int32
	server   *shard.Server
	peerPort *message.Server
	searcher *Searcher
	stale    atomic.Bool
	stop     func()
}

func newWorld(t testing.TB, nodes int) *world {
	return newSizedWorld(t, nodes, sizes{message.MaxBytes, exec.DefaultLimits()})
}

func newSizedWorld(t testing.TB, nodes int, s sizes) *world {
	w := &world{t: t, nodes: map[int32]*node{}, sizes: s}
	for id := range int32(nodes) {
		n := &node{Node: indexnode.New(t, id+1), w: w, id: id + 1}
		w.nodes[n.id] = n
		n.start()
		t.Cleanup(func() { n.stop() })
	}
	return w
}

// start makes the keeper and the searcher, as a broker does when it starts.
func (n *node) start() {
	keeping := n.NewKeeper()
	n.server = shard.New(shard.Options{
		Keeper: n.Keeper, Quota: indexer.Unlimited{}, Stale: n.stale.Load, OnQueueFull: func() {}, Now: time.Now,
		Settings: func() shard.Settings {
			return shard.Settings{Request: dsl.DefaultLimits(), Chunk: n.w.limits, Queue: 128}
		},
		Logger: slog.New(slog.DiscardHandler),
	})
	n.searcher = New(Options{
		Cluster: n, Local: n.server, Quota: indexer.Unlimited{}, Now: func() time.Time { return now },
		Settings: func() Settings {
			return Settings{Request: dsl.DefaultLimits(), Chunk: n.w.limits, AnswerBytes: 32 << 20}
		},
	})
	n.searcher.client.MaxBytes = n.w.maxBytes
	n.peerPort = &message.Server{Handle: n.server.Handle, MaxBytes: n.w.maxBytes}
	keeper, sources := n.Keeper, n.searcher.CopySources
	n.stop = indexnode.Run(keeping, func(ctx context.Context) { keeper.Copy(ctx, sources) }, n.server.Run, n.searcher.Run)
	for _, topic := range n.w.topics {
		for i := range topic.Partitions {
			n.keep(topic, int32(i))
		}
	}
}

func (n *node) restart() {
	n.stop()
	n.start()
}

// wipe stops a node, removes its indexes and starts it again.
func (n *node) wipe() {
	n.stop()
	n.RemoveIndexes()
	n.start()
}

func (n *node) keep(topic *Topic, p int32) { n.keepActive(topic, p, true) }

func (n *node) keepActive(topic *Topic, p int32, active bool) {
	id := indexer.ID{Topic: topic.ID, Partition: p}
	if replica := n.Replicas[id]; replica != nil {
		n.Keeper.Keep(indexer.Partition{ID: id, Topic: topic.Name, Replica: replica, Config: topic.Config, Active: active})
	}
}

func (n *node) NodeID() int32 { return n.id }

// ReportsOneTopic differs among the nodes, so that the tests cover both kinds of request.
func (n *node) ReportsOneTopic() bool { return n.id%2 == 1 }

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
	if len(body) > n.w.maxBytes {
		return nil, errors.New("too large")
	}
	answer, err := n.w.nodes[to].peerPort.Serve(ctx, slices.Clone(body))
	if len(answer) > n.w.maxBytes {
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
			w.nodes[node].Open(name, indexer.ID{Topic: topic.ID, Partition: int32(i)})
			w.nodes[node].keep(topic, int32(i))
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.topics = append(slices.Clone(w.topics), topic)
	slices.SortFunc(w.topics, func(a, b *Topic) int { return slices.Compare([]byte(a.Name), []byte(b.Name)) })
	return topic
}

// append adds records to a partition on all its nodes. Their offsets are given by the log.
func (w *world) append(topic *Topic, p int32, records ...mapping.Record) {
	w.t.Helper()
	for _, id := range topic.Partitions[p].ISR {
		raw := indexnode.Batch(w.t, records...)
		if w.pack != nil {
			raw = w.pack(raw)
		}
		w.nodes[id].Append(indexer.ID{Topic: topic.ID, Partition: p}, raw)
	}
}

// indexed waits until all nodes have all records in their indexes.
func (w *world) indexed() {
	w.t.Helper()
	for _, n := range w.nodes {
		n.WaitIndexed()
	}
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
