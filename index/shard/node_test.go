package shard

import (
	"fmt"
	"log/slog"
	"net/url"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/testkit/indexnode"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// node is a cluster of one, with one partition of a topic whose records replace each other by key.
type node struct {
	*indexnode.Node
	index.Cluster // nil: the tests need no other node, and name no missing topic

	t        testing.TB
	topic    *index.Topic
	id       indexer.ID
	server   *Server
	searcher *index.Searcher
	stop     func()
}

func newNode(t testing.TB) *node {
	config, err := mapping.ParseConfig(map[string]string{mapping.KeyFields: "n:long", mapping.KeyLinger: "5"})
	testutil.Must(t, err)
	config.Latest = true
	n := &node{Node: indexnode.New(t, 1), t: t, id: indexer.ID{Topic: uuid.ID{1}}}
	n.topic = &index.Topic{Name: "t", ID: n.id.Topic, Config: config, Partitions: []index.Replicas{{Leader: 1, ISR: []int32{1}}}}
	n.Open(n.topic.Name, n.id)
	n.start()
	t.Cleanup(func() { n.stop() })
	return n
}

func (n *node) start() {
	keeping := n.NewKeeper()
	n.server = New(Options{
		Keeper: n.Keeper, Quota: indexer.Unlimited{}, Stale: func() bool { return false }, OnQueueFull: func() {}, Now: time.Now,
		Settings: func() Settings {
			return Settings{Request: dsl.DefaultLimits(), Chunk: exec.DefaultLimits(), Queue: 128}
		},
		Logger: slog.New(slog.DiscardHandler),
	})
	settings := index.Settings{Request: dsl.DefaultLimits(), Chunk: exec.DefaultLimits(), AnswerBytes: 32 << 20}
	n.searcher = index.New(index.Options{
		Cluster: n, Local: n.server, Quota: indexer.Unlimited{}, Settings: func() index.Settings { return settings }, Now: time.Now,
	})
	n.stop = indexnode.Run(keeping, n.server.Run)
	n.Keeper.Keep(indexer.Partition{ID: n.id, Topic: n.topic.Name, Replica: n.Replicas[n.id], Config: n.topic.Config, Active: true})
}

func (n *node) NodeID() int32                        { return 1 }
func (n *node) ReportsOneTopic() bool                { return true }
func (n *node) Topics(string) []*index.Topic         { return []*index.Topic{n.topic} }
func (n *node) MayRead(index.Principal, string) bool { return true }

func (n *node) append(records ...mapping.Record) { n.Append(n.id, indexnode.Batch(n.t, records...)) }

// fill indexes documents with different keys.
func (n *node) fill(docs int) {
	for i := range docs {
		n.append(mapping.Record{Key: fmt.Append(nil, i), Value: []byte("{}")})
	}
	n.WaitIndexed()
}

func request(body string) index.Request {
	return index.Request{Raw: dsl.Raw{Values: url.Values{}, Body: []byte(body)}}
}

func (n *node) search(body string) *index.Answer {
	n.t.Helper()
	a, err := n.searcher.Search(n.t.Context(), request(body))
	if err != nil {
		n.t.Fatalf("%s: %v", body, err)
	}
	return a
}
