package index

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/message"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

var errCut = errors.New("the link is cut")

// only breaks the calls of one kind to one node. Kind 0 means all.
func only(node int32, kind byte, how func(ctx context.Context) error) func(context.Context, int32, int32, []byte) error {
	return func(ctx context.Context, _, to int32, body []byte) error {
		if to == node && (kind == 0 || body[1] == kind) {
			return how(ctx)
		}
		return nil
	}
}

func cut(context.Context) error { return errCut }

// hang is a node that neither responds nor closes the connection.
func hang(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

// TestLostNodes loses a node in each phase of a search. Either another replica takes over, or its partitions are
// reported as missing.
func TestLostNodes(t *testing.T) {
	w := newWorld(t, 3)
	single := w.topic("single", "level:keyword,msg:text,n:long", []int32{1}, []int32{2}, []int32{3})
	double := w.topic("double", "level:keyword,msg:text,n:long", []int32{2, 3}, []int32{3, 2})
	for _, topic := range []*Topic{single, double} {
		for p := range topic.Partitions {
			w.append(topic, int32(p), lines(10*p, 10)...)
		}
	}
	w.indexed()
	for _, kind := range []byte{message.Kind(&message.SearchRequest{}), message.Kind(&message.FetchRequest{})} {
		for node := range int32(2) {
			node += 2
			w.breakNetwork(nil)
			w.nodes[1].search(`{}`, "_all") // from here on it knows every node's indexes
			w.breakNetwork(only(node, kind, cut))
			body := `{"query":{"match":{"msg":"took"}},"size":100,"track_total_hits":true}`
			if a := w.nodes[1].search(body, "double"); a.Partial() || len(a.Hits) != 20 || a.Total != 20 {
				t.Errorf("node %d lost for %d: %d hits of two replicas, %+v", node, kind, len(a.Hits), a.Shards)
			}
			a := w.nodes[1].search(body, "single")
			if !a.Partial() || len(a.Hits) != 20 || !strings.Contains(a.Shards[node-1].Failure, errCut.Error()) {
				t.Errorf("node %d lost for %d: %d hits of one replica, %+v", node, kind, len(a.Hits), a.Shards)
			}
			var partial *PartialError
			r := request(body, "single")
			r.Raw.Values.Set("allow_partial_search_results", "false")
			if _, err := w.nodes[1].searcher.Search(t.Context(), r); !errors.As(err, &partial) {
				t.Errorf("a partial answer where none is allowed: %v", err)
			}
		}
	}
}

// TestSlowNode makes one node hang. At the deadline, the search returns what the other nodes found.
func TestSlowNode(t *testing.T) {
	w := newWorld(t, 2)
	logs := w.topic("logs", "level:keyword,msg:text,n:long", []int32{1}, []int32{2})
	w.append(logs, 0, lines(0, 10)...)
	w.append(logs, 1, lines(10, 10)...)
	w.indexed()
	w.nodes[1].search(`{}`)
	w.breakNetwork(only(2, message.Kind(&message.SearchRequest{}), hang))
	began := time.Now()
	a := w.nodes[1].search(`{"timeout":"100ms","query":{"match_all":{}},"size":100}`)
	if took := time.Since(began); took > 3*time.Second || !a.TimedOut || !a.Partial() || len(a.Hits) != 10 || a.Shards[1].Failure == "" || a.Shards[0].Failure != "" {
		t.Errorf("after %s: %d hits, timed out %t, %+v", took, len(a.Hits), a.TimedOut, a.Shards)
	}
}

// TestHangingNode makes one of two replicas hang in each phase of a search. The other one soon responds in its place,
// and is asked first from then on.
func TestHangingNode(t *testing.T) {
	w := newWorld(t, 3)
	logs := w.topic("logs", "level:keyword,msg:text,n:long", []int32{2, 3}, []int32{3, 2}, []int32{1})
	for p := range logs.Partitions {
		w.append(logs, int32(p), lines(10*p, 10)...)
	}
	w.indexed()
	peers := w.nodes[1].searcher.peers
	forgive := func(node int32) {
		peers.mu.Lock()
		defer peers.mu.Unlock()
		delete(peers.hung, node)
	}
	const body = `{"timeout":"20s","query":{"match":{"msg":"took"}},"size":100,"track_total_hits":true}`
	for _, kind := range []byte{message.Kind(&message.SearchRequest{}), message.Kind(&message.FetchRequest{})} {
		for node := range int32(2) {
			node += 2
			asked := atomic.Int32{}
			forgive(node)
			peers.hangs(5 - node) // so that node is asked first
			w.breakNetwork(only(node, kind, func(ctx context.Context) error {
				asked.Add(1)
				return hang(ctx)
			}))
			for range 3 {
				began := time.Now()
				a := w.nodes[1].search(body)
				if took := time.Since(began); a.Partial() || len(a.Hits) != 30 || a.Total != 30 || took > 10*time.Second {
					t.Errorf("node %d hangs for %d: after %s %d hits of %d, %+v", node, kind, took, len(a.Hits), a.Total, a.Shards)
				}
				forgive(5 - node)
			}
			if n := asked.Load(); n != 1 {
				t.Errorf("node %d hangs for %d, and is asked %d times", node, kind, n)
			}
		}
	}
}

// A node that takes long is left to finish as long as it shows progress.
func TestOnlyAStalledNodeIsHedged(t *testing.T) {
	for working, wantAsked := range map[bool][]int32{true: {2}, false: {2, 3}} {
		synctest.Test(t, func(t *testing.T) {
			var steps atomic.Int64
			server := &message.Server{MaxBytes: message.MaxBytes, Handle: func(context.Context, message.Message) (message.Message, error) {
				if working {
					steps.Add(1)
				}
				return &message.ProgressResponse{Steps: steps.Load()}, nil
			}}
			s := New(Options{Cluster: oneServer{server: server}})
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			asked := make(chan int32, 2)
			err := s.scatter(ctx, []*target{{node: 2, replicas: []replica{{node: 3}}}}, &message.ProgressRequest{}, func(ctx context.Context, e *nodeRequest) (*reply, error) {
				asked <- e.node
				return &reply{parts: make([]message.PartitionResult, 1), keep: func() {}}, deadline.Sleep(ctx, 4*time.Second)
			})
			close(asked)
			var got []int32
			for node := range asked {
				got = append(got, node)
			}
			if err != nil || !slices.Equal(got, wantAsked) {
				t.Errorf("working %t: nodes %v were asked, want %v; %v", working, got, wantAsked, err)
			}
		})
	}
}

// oneServer is node 1 of a cluster whose other nodes all respond like server.
type oneServer struct {
	Cluster
	server *message.Server
}

func (oneServer) NodeID() int32 { return 1 }

func (c oneServer) Call(ctx context.Context, _ int32, body []byte) ([]byte, error) {
	return c.server.Serve(ctx, body)
}

// A search that lacks a partition says why its node has not reported.
func TestFailedStatusIsNamed(t *testing.T) {
	w := newWorld(t, 2)
	w.topic("logs", "", []int32{2})
	w.breakNetwork(only(2, 0, cut))
	if a := w.nodes[1].search(`{}`); !strings.Contains(a.Shards[0].Failure, errCut.Error()) {
		t.Errorf("%+v", a.Shards)
	}
}

// TestRejectionIsFinal checks that a search which one replica rejects is not sent to another.
func TestRejectionIsFinal(t *testing.T) {
	w := newWorld(t, 1)
	asked := 0
	err := w.nodes[1].searcher.scatter(t.Context(), []*target{{node: 1, replicas: []replica{{node: 2}}}}, nil, func(context.Context, *nodeRequest) (*reply, error) {
		asked++
		return nil, dsl.Errorf(dsl.TooManyClauses, "no")
	})
	if rejection := (*dsl.Error)(nil); !errors.As(err, &rejection) || asked != 1 {
		t.Errorf("%v, asked %d times", err, asked)
	}
}

// TestWipedIndex removes the index of a running node. Until it is rebuilt, its empty result must not be treated as
// complete.
func TestWipedIndex(t *testing.T) {
	w := newWorld(t, 2)
	logs := w.topic("logs", "level:keyword,msg:text,n:long", []int32{2})
	for i := range 20 {
		w.append(logs, 0, lines(500*i, 500)...)
	}
	w.indexed()
	w.nodes[2].wipe()
	flagged := false
	for {
		a := w.nodes[1].search(`{"size":0,"track_total_hits":true}`)
		if a.Total < 10_000 && !a.Partial() {
			t.Fatalf("%d records of 10000 are found, and nothing is said to be missing: %+v", a.Total, a.Shards)
		}
		flagged = flagged || a.Partial()
		if a.Total == 10_000 && !a.Partial() {
			break
		}
		if t.Context().Err() != nil {
			t.Fatal("the index was not built again")
		}
	}
	if !flagged {
		t.Error("the search after the loss was whole: the test shows nothing")
	}
}

// TestChangedFields maps a new field and changes the mapping of another. Until the old chunks are rebuilt, only the
// searches on these fields are incomplete.
func TestChangedFields(t *testing.T) {
	w := newWorld(t, 1)
	logs := w.topic("logs", "level:keyword,n:long", []int32{1})
	w.append(logs, 0, lines(0, 1000)...)
	w.indexed()
	changed := *logs
	var err error
	changed.Config, err = mapping.ParseConfig(map[string]string{mapping.KeyFields: "level:keyword,n:double,msg:text"})
	if err != nil {
		t.Fatal(err)
	}
	w.mu.Lock()
	w.topics = []*Topic{&changed}
	w.mu.Unlock()
	w.nodes[1].keep(&changed, 0)
	for _, c := range []struct {
		query string
		total int64
		whole bool
	}{
		{`{"term":{"level":"error"}}`, 334, true}, {`{"range":{"@timestamp":{"gte":0}}}`, 1000, true},
		{`{"match":{"msg":"took"}}`, 1000, false}, {`{"range":{"n":{"gte":900}}}`, 100, false}, {`{"query_string":{"query":"took"}}`, 1000, false},
		{`{"bool":{"must_not":{"term":{"_ignored":"n"}}}}`, 1000, false},
	} {
		a := w.nodes[1].search(`{"size":0,"track_total_hits":true,"query":` + c.query + `}`)
		if a.Partial() && c.whole || !a.Partial() && a.Total != c.total {
			t.Errorf("%s finds %d, partial %t: %+v", c.query, a.Total, a.Partial(), a.Shards)
		}
	}
}

// A chunk that was indexed as text knows only when its records arrived. It must not be skipped for a range of their own times,
// however far those are before or after that.
func TestChangedFormatHidesNoTimes(t *testing.T) {
	rng := rand.New(rand.NewPCG(testutil.Seed(t), 0))
	arrived := time.UnixMilli(1_700_000_000_000)
	for _, direction := range []time.Duration{-1, 1} {
		checkChangedFormat(t, arrived, arrived.Add(direction*time.Hour<<(5+rng.IntN(10))))
	}
}

func checkChangedFormat(t *testing.T, arrived, happened time.Time) {
	w := newWorld(t, 1)
	logs := w.topic("logs", "", []int32{1})
	reconfigure := func(format mapping.Format) {
		changed := *logs
		changed.Config.Format = format
		w.mu.Lock()
		w.topics = []*Topic{&changed}
		w.mu.Unlock()
		w.nodes[1].keep(&changed, 0)
	}
	records := lines(0, 1000)
	for i := range records {
		records[i].Timestamp = arrived.UnixMilli()
		records[i].Value = fmt.Appendf(nil, `{"@timestamp":%q}`, happened.Format(time.RFC3339))
	}
	reconfigure(mapping.FormatText)
	w.append(logs, 0, records...)
	w.indexed()
	search := fmt.Sprintf(`{"size":0,"track_total_hits":true,"query":{"range":{"@timestamp":{"gte":%d,"lte":%[1]d}}}}`, happened.UnixMilli())
	asText := w.nodes[1].search(search)
	reconfigure(mapping.FormatAuto)
	a := w.nodes[1].search(search)
	if asText.Total != 0 || !a.Partial() && a.Total != 1000 {
		t.Errorf("%d hits as text; then %d, partial %t", asText.Total, a.Total, a.Partial())
	}
	if a.RuleIDs["logs"] == asText.RuleIDs["logs"] {
		t.Error("a later page would not notice that the times have changed")
	}
}

// TestReadYourWrites waits for a new record on a node that does not have its partition.
func TestReadYourWrites(t *testing.T) {
	w := newWorld(t, 2)
	logs := w.topic("logs", "level:keyword,msg:text,n:long", []int32{2})
	w.indexed()
	for i := range 10 {
		w.append(logs, 0, lines(i, 1)...)
		for _, key := range []string{`"wait":"hw"`, fmt.Sprintf(`"min_offset":{"0":%d}`, i)} {
			if a := w.nodes[1].search(`{"size":100,"wait_timeout":"20s",` + key + `}`); len(a.Hits) != i+1 || a.Partial() {
				t.Fatalf("%s after record %d: %d hits, %+v", key, i, len(a.Hits), a.Shards)
			}
		}
	}
	if a := w.nodes[1].search(`{"min_offset":{"0":10},"wait_timeout":"50ms","size":100}`); !a.Partial() || len(a.Hits) != 10 {
		t.Errorf("waiting for a record that never comes: %d hits, %+v", len(a.Hits), a.Shards)
	}
}

// TestWaitForAnotherReplica stops the replica that a search is waiting for, while another one continues.
func TestWaitForAnotherReplica(t *testing.T) {
	w := newWorld(t, 2)
	logs := w.topic("logs", "level:keyword,msg:text,n:long", []int32{1, 2})
	w.indexed()
	for _, n := range w.nodes {
		n.keepActive(logs, 0, false)
	}
	w.append(logs, 0, lines(0, 10)...)
	found := make(chan *Answer)
	go func() { found <- w.nodes[1].search(`{"wait":"hw","wait_timeout":"20s"}`) }()
	select {
	case a := <-found:
		t.Fatalf("nobody indexes, and yet there are %d hits: %+v", len(a.Hits), a.Shards)
	case <-time.After(waitStep / 2):
	}
	w.nodes[2].keep(logs, 0)
	if a := <-found; len(a.Hits) != 10 || a.Partial() || a.Shards[0].Node != 2 {
		t.Errorf("%d hits, %+v", len(a.Hits), a.Shards)
	}
}

// TestPagesOfOneSnapshot adds records between two pages.
func TestPagesOfOneSnapshot(t *testing.T) {
	w := newWorld(t, 2)
	logs := w.topic("logs", "level:keyword,msg:text,n:long", []int32{1, 2}, []int32{2})
	w.append(logs, 0, lines(0, 10)...)
	w.append(logs, 1, lines(10, 10)...)
	w.indexed()
	first := w.nodes[1].search(`{"sort":[{"n":"desc"}],"size":5}`)
	w.append(logs, 0, lines(20, 10)...)
	w.indexed()
	second := w.nodes[2].search(fmt.Sprintf(`{"sort":[{"n":"desc"}],"size":5,"from":5,"track_total_hits":true,"max_offset":{"%d":%d,"%d":%d}}`,
		first.Snapshot[0].Partition, first.Snapshot[0].Offset, first.Snapshot[1].Partition, first.Snapshot[1].Offset))
	if got := ids(append(first.Hits, second.Hits...)); got != "[logs/1-9 logs/1-8 logs/1-7 logs/1-6 logs/1-5 logs/1-4 logs/1-3 logs/1-2 logs/1-1 logs/1-0]" || second.Total != 20 {
		t.Errorf("%s, total %d", got, second.Total)
	}
}

func TestQuotedTopicNames(t *testing.T) {
	w := newWorld(t, 1)
	names := []string{"-x", "_all", "x"}
	for _, name := range names {
		w.topic(name, "n:long", []int32{1})
	}
	for _, name := range names {
		topics, err := w.nodes[1].searcher.resolve(t.Context(), Principal{}, []string{`"` + name + `"`}, dsl.Options{})
		if err != nil || len(topics) != 1 || topics[0].Name != name {
			t.Errorf("%s: %d topics, %v", name, len(topics), err)
		}
	}
}

func TestTopics(t *testing.T) {
	w := newWorld(t, 1)
	for _, name := range []string{"logs-a", "logs-b", "orders", "secret"} {
		w.topic(name, "n:long", []int32{1})
	}
	w.secret = "secret"
	for patterns, want := range map[string]string{
		"": "logs-a logs-b orders", "_all": "logs-a logs-b orders", "*": "logs-a logs-b orders", "logs-*": "logs-a logs-b", "logs-*,-logs-a": "logs-b",
		"orders,logs-a": "logs-a orders", "-logs-*": "orders", "s*": "", "logs-*,-*,orders": "orders",
		"nothing": IndexNotFound, "unindexed": "search.enable", "secret": Forbidden, "orders,nothing": IndexNotFound,
	} {
		var names []string
		topics, err := w.nodes[1].searcher.resolve(t.Context(), Principal{}, strings.FieldsFunc(patterns, func(r rune) bool { return r == ',' }), dsl.Options{})
		for _, topic := range topics {
			names = append(names, topic.Name)
		}
		if got := strings.Join(names, " "); err == nil && got != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %q, %v, not %q", patterns, got, err, want)
		}
	}
	if topics, err := w.nodes[1].searcher.resolve(t.Context(), Principal{}, []string{"nothing", "orders"}, dsl.Options{IgnoreUnavailable: true}); err != nil || len(topics) != 1 {
		t.Errorf("ignore_unavailable: %v, %v", topics, err)
	}
	if _, err := w.nodes[1].searcher.resolve(t.Context(), Principal{}, []string{"s*"}, dsl.Options{ForbidNoIndices: true}); err == nil {
		t.Error("allow_no_indices=false lets a pattern stand for nothing")
	}
}

// moving is a Cluster whose metadata changes constantly, as while a broker joins, so no two lists share their Topic
// values.
type moving struct{ Cluster }

func (m moving) Topics(tenant string) (topics []*Topic) {
	for _, t := range m.Cluster.Topics(tenant) {
		again := *t
		topics = append(topics, &again)
	}
	return topics
}

func TestTopicsWhileMetadataChange(t *testing.T) {
	w := newWorld(t, 1)
	w.topic("logs", "n:long", []int32{1})
	s := w.nodes[1].searcher
	s = &Searcher{o: Options{Cluster: moving{s.o.Cluster}, Now: time.Now}}
	if topics, err := s.resolve(t.Context(), Principal{}, []string{"logs"}, dsl.Options{}); err != nil || len(topics) != 1 {
		t.Errorf("%v, %v: a search of no topic claims to be whole", topics, err)
	}
}

// An index that has skipped records does not pass their absence off as the usual lag: not while it is stopped, and not after it has
// resumed or reopened.
func TestSkippedRecordsAreNeverLeftOut(t *testing.T) {
	w := newWorld(t, 1)
	n, logs := w.nodes[1], w.topic("logs", "level:keyword,msg:text,n:long", []int32{1})
	stored := 0
	for _, resume := range []func(){func() { n.keep(logs, 0) }, n.restart} {
		w.indexed()
		n.keepActive(logs, 0, false)
		for range 20 {
			w.append(logs, 0, slices.Repeat([]mapping.Record{{Timestamp: time.Now().UnixMilli(), Value: []byte("{}")}}, 1000)...)
			stored += 1000
		}
		complete := func() bool {
			a := n.search(`{"size":0,"track_total_hits":true}`)
			if !a.Partial() && a.Total != int64(stored) {
				t.Fatalf("%d of %d records", a.Total, stored)
			}
			return !a.Partial()
		}
		if complete() {
			t.Error("the stopped index has all records")
		}
		resume()
		testutil.Eventually(t, time.Minute, "a search is complete", complete)
	}
}
