package index

import (
	"context"
	"fmt"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/message"
	"github.com/chronik-stream/chronik/internal/testkit/indexnode"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/core"
	"github.com/chronik-stream/chronik/wire/record"
)

func TestCommittedNeedsTheLatestLeader(t *testing.T) {
	leader := func(epoch int32, offset int64) indexer.Commit {
		return indexer.Commit{LeaderEpoch: epoch, LastStable: offset, Confirmed: true}
	}
	other := func(epoch int32, offset int64) indexer.Commit {
		return indexer.Commit{LeaderEpoch: epoch, LastStable: offset}
	}
	for name, c := range map[string]struct {
		commits   []indexer.Commit
		offset    int64
		confirmed bool
	}{
		"no report":      {nil, 0, false},
		"followers only": {[]indexer.Commit{other(3, 10), other(3, 20)}, 20, false},
		"leader":         {[]indexer.Commit{other(3, 10), leader(3, 60)}, 60, true},
		"deposed leader": {[]indexer.Commit{leader(3, 10), other(4, 20)}, 20, false},
	} {
		if offset, confirmed := committed(c.commits); offset != c.offset || confirmed != c.confirmed {
			t.Errorf("%s: committed = %d, %t; want %d, %t", name, offset, confirmed, c.offset, c.confirmed)
		}
	}
}

// TestUnconfirmedHighWatermark gives a new leader records above its high watermark, as a crash does.
func TestUnconfirmedHighWatermark(t *testing.T) {
	w := newWorld(t, 2)
	topic := w.topic("logs", "level:keyword", []int32{1})
	w.append(topic, 0, lines(0, 10)...)
	w.indexed()
	n := w.nodes[1]
	replica := n.Replicas[indexer.ID{Topic: topic.ID}]
	lead := func(epoch core.LeaderEpoch, isr ...int32) {
		view := core.View{LeaderEpoch: epoch, Replicas: []int32{1, 3}, ISR: isr, MinISR: 1}
		if err := replica.Lead(1, view, time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	lead(1, 1, 3) // node 3 never fetches
	batch := record.NewBuilder(record.Spec{})
	if err := batch.Add(&record.Record{Value: []byte("late")}); err != nil {
		t.Fatal(err)
	}
	raw, err := batch.Build(nil)
	if err == nil {
		_, err = replica.Append(raw, partition.AcksAll, make(indexnode.Ack, 1))
	}
	if err != nil {
		t.Fatal(err)
	}
	lead(2, 1, 3)
	n.stop()
	n.start()
	w.indexed()

	search := func(node int32, values url.Values) *Answer {
		a, err := w.nodes[node].searcher.Search(t.Context(), Request{Raw: dsl.Raw{Values: values}})
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	for node := range w.nodes {
		for _, values := range []url.Values{{}, {"wait": {"hw"}, "wait_timeout": {"60ms"}}} {
			if a := search(node, values); !a.Partial() {
				t.Errorf("node %d, %v: %d of 11 records are reported as complete", node, values, a.Total)
			}
		}
		if hit, err := w.nodes[node].searcher.Documents(t.Context(), Principal{}, "logs", []dsl.ID{{Offset: 10}}, dsl.Source{}, nil); err == nil {
			t.Errorf("node %d: the record above the high watermark is %v; want an error", node, hit)
		}
	}
	lead(3, 1)
	for node := range w.nodes {
		if a := search(node, url.Values{"wait": {"hw"}, "wait_timeout": {"20s"}}); a.Partial() || a.Total != 11 {
			t.Errorf("node %d finds %d records, %+v; want all 11", node, a.Total, a.Shards)
		}
	}
}

// A leader with stale metadata may have been replaced, so it cannot say what is committed, on whichever node the search arrives.
func TestAStaleLeaderConfirmsNothing(t *testing.T) {
	w := newWorld(t, 2)
	w.append(w.topic("logs", "level:keyword", []int32{1}), 0, lines(0, 10)...)
	w.indexed()
	for _, stale := range []bool{true, false} {
		w.nodes[1].stale.Store(stale)
		for id, n := range w.nodes {
			values := url.Values{"wait": {"hw"}, "wait_timeout": {"60ms"}}
			a, err := n.searcher.Search(t.Context(), Request{Raw: dsl.Raw{Values: values}})
			if err != nil || a.Partial() != stale {
				t.Errorf("node %d, with a leader that is stale (%t): %+v, %v", id, stale, a, err)
			}
		}
	}
}

// A node that does not report what is committed could miss records without a warning, so it gets no searches.
func TestNodeWithoutAReportIsNotSearched(t *testing.T) {
	w := newWorld(t, 2)
	topic := w.topic("logs", "level:keyword", []int32{2})
	w.append(topic, 0, lines(0, 10)...)
	w.indexed()
	w.breakNetwork(func(_ context.Context, _, _ int32, body []byte) error {
		if body[1] == message.Kind(&message.StatusRequest{}) {
			return message.ErrInvalid
		}
		t.Errorf("a node that rejects the request for its report got request %d", body[1])
		return nil
	})
	if a := w.nodes[1].search(`{}`); !a.Partial() || a.Total != 0 {
		t.Errorf("%d hits from %+v; want an incomplete result", a.Total, a.Shards)
	}
}

// With wait=hw, replicas that report all committed records are searched without further rounds. Others are waited for, and the
// search then knows the fields that they have learned meanwhile.
func TestOnlyReplicasThatAreBehindAreWaitedFor(t *testing.T) {
	w := newWorld(t, 2)
	logs := w.topic("logs", "*", []int32{2})
	w.indexed() // the index is open
	var waits atomic.Int64
	w.breakNetwork(only(2, message.Kind(&message.WaitRequest{}), func(context.Context) error {
		waits.Add(1)
		return nil
	}))
	for i := range 20 {
		w.append(logs, 0, mapping.Record{Value: fmt.Appendf(nil, `{"all":1,"field%d":1}`, i)})
		for _, field := range []string{fmt.Sprint("field", i), "all"} {
			before := waits.Load()
			a := w.nodes[1].search(fmt.Sprintf(`{"wait":"hw","wait_timeout":"20s","size":0,"aggs":{"a":{"max":{"field":%q}}}}`, field))
			if a.Partial() || a.Total != int64(i+1) || a.Aggs[0].Value.Value != 1 || field == "all" && waits.Load() > before {
				t.Fatalf("%s, after %d requests to wait: %s", field, waits.Load()-before, outline(a))
			}
		}
	}
}
