package index

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/follow"
	"github.com/chronik-stream/chronik/index/schema"
	"github.com/chronik-stream/chronik/internal/uuid"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/core"
	"github.com/chronik-stream/chronik/wire/record"
)

func TestCommittedNeedsTheLatestLeader(t *testing.T) {
	leader := func(epoch int32, offset int64) follow.Commit {
		return follow.Commit{LeaderEpoch: epoch, LastStable: offset, Confirmed: true}
	}
	other := func(epoch int32, offset int64) follow.Commit {
		return follow.Commit{LeaderEpoch: epoch, LastStable: offset}
	}
	for name, c := range map[string]struct {
		commits   []follow.Commit
		offset    int64
		confirmed bool
	}{
		"no report":                    {nil, 0, false},
		"followers only":               {[]follow.Commit{other(3, 10), other(3, 20)}, 20, false},
		"leader":                       {[]follow.Commit{other(3, 10), leader(3, 60)}, 60, true},
		"deposed leader":               {[]follow.Commit{leader(3, 10), other(4, 20)}, 20, false},
		"leader of an earlier release": {[]follow.Commit{leader(unknownEpoch, 60), other(4, 20)}, 60, true},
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
	replica := n.replicas[follow.ID{Topic: topic.ID}]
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
		_, err = replica.Append(raw, partition.AcksAll, make(ack, 1))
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
		if hit, err := w.nodes[node].searcher.Document(t.Context(), Principal{}, "logs", 0, 10, dsl.Source{}); err == nil {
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

func TestEarlierReleaseLacksUnnamedFields(t *testing.T) {
	w := newWorld(t, 2)
	topic := w.topic("logs", "_value:text,level:keyword,*", []int32{2})
	w.append(topic, 0, lines(0, 10)...)
	w.indexed()
	s := w.nodes[1].searcher
	s.peers.mu.Lock()
	s.peers.known[2] = &knowledge{ // as release bf47705 reports; newer than any poll
		asked: time.Now().Add(time.Hour), shards: map[follow.ID]follow.Status{{Topic: topic.ID}: {IndexedTo: 10}},
	}
	s.peers.mu.Unlock()
	for body, partial := range map[string]bool{
		`{}`:                                         false,
		`{"query":{"term":{"level":"info"}}}`:        false,
		`{"query":{"term":{"user":"ann"}}}`:          true,
		`{"query":{"exists":{"field":"user"}}}`:      true,
		`{"sort":[{"ms":{"unmapped_type":"long"}}]}`: true,
		`{"aggs":{"a":{"terms":{"field":"user"}}}}`:  true,
	} {
		if a := w.nodes[1].search(body); a.Partial() != partial {
			t.Errorf("%s: partial = %t, want %t: %+v", body, a.Partial(), partial, a.Shards)
		}
	}
}

// Release 0.1 does not check phrases on texts without positions, so its hits must not be shown.
func TestEarlierReleaseIsNotAskedForPhrases(t *testing.T) {
	w := newWorld(t, 2)
	topic := w.topic("logs", "_value:text", []int32{2})
	w.append(topic, 0, lines(0, 10)...)
	w.indexed()
	s := w.nodes[1].searcher
	s.peers.mu.Lock()
	s.peers.known[2] = &knowledge{
		asked: time.Now().Add(time.Hour), shards: map[follow.ID]follow.Status{{Topic: topic.ID}: {IndexedTo: 10}},
	}
	s.peers.mu.Unlock()
	a := w.nodes[1].search(`{"query":{"match_phrase":{"_value":"level info"}}}`)
	if !a.Partial() || len(a.Hits) > 0 || !strings.Contains(a.Shards[0].Failure, "release 0.1") {
		t.Errorf("%d hits from %+v", len(a.Hits), a.Shards)
	}
}

// Release 0.2 indexes unmapped fields, but not all their values.
func TestPreviousReleaseMayMissUnmappedValues(t *testing.T) {
	w := newWorld(t, 2)
	topic := w.topic("logs", "_value:text,level:keyword,*", []int32{2})
	w.append(topic, 0, lines(0, 10)...)
	w.indexed()
	s := w.nodes[1].searcher
	s.peers.mu.Lock()
	s.peers.known[2] = &knowledge{
		asked: time.Now().Add(time.Hour), shards: map[follow.ID]follow.Status{{Topic: topic.ID}: {IndexedTo: 10}},
		learned: map[uuid.ID][]schema.Field{sureNode: {{Path: "yes"}}},
	}
	s.peers.mu.Unlock()
	for body, partial := range map[string]bool{
		`{"query":{"term":{"level":"info"}}}`:          false,
		`{"query":{"term":{"n":7}}}`:                   true,
		`{"query":{"range":{"@timestamp":{"gte":0}}}}`: true,
	} {
		if a := w.nodes[1].search(body); a.Partial() != partial {
			t.Errorf("%s: partial = %t, want %t: %+v", body, a.Partial(), partial, a.Shards)
		}
	}
}
