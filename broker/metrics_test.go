package broker

import (
	"crypto/tls"
	"maps"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/testkit/testca"
)

// commitAt commits an offset of partition 0, and reports whether the node accepted it.
func (n *testNode) commitAt(group, topic string, offset int64) bool {
	req, p := kmsg.NewPtrOffsetCommitRequest(), kmsg.NewOffsetCommitRequestTopicPartition()
	p.Offset = offset
	req.Group, req.Topics = group, []kmsg.OffsetCommitRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}}}
	return len(errorsIn(n.raw().ask(req, 9))) == 0
}

// lags are the values of chronik_group_lag_UNIT by "group,tenant,topic".
func (n *testNode) lags(unit string) map[string]float64 {
	n.t.Helper()
	families, err := n.b.options.Registry.Gather()
	if err != nil {
		n.t.Fatal(err)
	}
	lags := map[string]float64{}
	for _, f := range families {
		for _, m := range f.Metric {
			if l := m.Label; f.GetName() == "chronik_group_lag_"+unit {
				lags[l[0].GetValue()+","+l[1].GetValue()+","+l[2].GetValue()] = m.Gauge.GetValue()
			}
		}
	}
	return lags
}

func TestLagInRecordsAndSeconds(t *testing.T) {
	n := startNode(t, nil)
	n.createTopic("t", 1)
	client, err := kgo.NewClient(kgo.SeedBrokers(n.addr))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for _, age := range []time.Duration{2 * time.Hour, time.Hour} {
		if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Timestamp: time.Now().Add(-age)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	x := n.transactor("x", time.Minute) // no consumer gets its record or its marker, so these must not age
	x.want(nil, x.write(12, "t", "aborted"))
	x.want(nil, x.end(5, false))
	x.await("CompleteAbort")
	for group, offset := range map[string]int64{"first": 0, "second": 1, "done": 2, "ahead": 9, "nowhere": -1} {
		if !n.commitAt(group, "t", offset) {
			t.Fatal("no commit for ", group)
		}
	}
	// An offset of -1 means that nothing is committed, so all records count.
	if got, want := n.lags("records"), (map[string]float64{"first,,t": 4, "second,,t": 3, "done,,t": 2, "ahead,,t": 0, "nowhere,,t": 4}); !maps.Equal(got, want) {
		t.Errorf("records: %v, want %v", got, want)
	}
	about := func(got, want float64) bool { return got >= want && got <= want*1.1 }
	if got, want := n.lags("seconds"), (map[string]float64{"first,,t": 7200, "second,,t": 3600, "done,,t": 0, "ahead,,t": 0, "nowhere,,t": 7200}); !maps.EqualFunc(got, want, about) {
		t.Errorf("seconds: %v, want %v", got, want)
	}
}

// TestLagIsBounded checks the limits on the number of groups and the length of their names, and that tenants cannot see
// the metrics.
func TestLagIsBounded(t *testing.T) {
	n := startNode(t, map[string]string{"metrics.max.groups": "3", "super.users": "User:boss"})
	n.addUser("boss", "right")
	acme, long := n.addTenant("acme", nil), strings.Repeat("g", 255)
	for who, offsets := range map[*testNode]map[string]int64{
		n:    {"\xfe": 0, "\xff": 0, long + "1": 0, long + "2": 1, "a": 2, "b": 2},
		acme: {"a": 0},
	} {
		who.createTopic("t", 1)
		who.raw().produce(9, -1, "t", 0, testBatch(t, nil, "a", "b", "c"))
		for group, offset := range offsets {
			if !who.commitAt(group, "t", offset) {
				t.Fatalf("no commit for %q", group)
			}
		}
	}
	if got, want := n.lags("records"), (map[string]float64{"\uFFFD,,t": 6, long + ",,t": 5, "a,acme,t": 3, ",,": 2}); !maps.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	if got := acme.askWeb("GET", "/metrics", "").Code; got != http.StatusForbidden {
		t.Errorf("a tenant asks for the metrics: status %d", got)
	}
}

func TestOnlyTheLeaderCountsLag(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, nil)
	nodes[0].createReplicated("t", 1, 3)
	leader := func() *testNode { return nodeOf(t, nodes, nodes[0].partitionOn("t", 0).Leader) }
	until(t, "no record is taken", func() bool { return leader().raw().produce(9, -1, "t", 0, testBatch(t, nil, "a")).ErrorCode == 0 })
	until(t, "the lag is not at the leader alone", func() bool {
		series := 0
		for _, n := range nodes {
			n.commitAt("g", "t", 0) // one of the nodes coordinates the group
			series += len(n.lags("records"))
		}
		return series == 1 && leader().lags("records")["g,,t"] > 0
	})
	for _, n := range nodes {
		until(t, "the offset does not arrive", func() bool { _, ok := n.b.meta.Image().Offset("", "g", n.topicID("t"), 0); return ok })
		if lags := n.lags("records"); n != leader() && len(lags) > 0 {
			t.Errorf("a follower counts %v", lags)
		}
	}
}

func TestThePeerCertificateIsWatched(t *testing.T) {
	ca := testca.Authority(t, "nodes")
	n := &testNode{t: t, dir: t.TempDir(), options: Options{PeerTLS: &tls.Config{Certificates: []tls.Certificate{ca.Node(t).TLS()}, RootCAs: ca.Pool()}}}
	n.start()
	if left := n.metric("chronik_tls_expiry_seconds"); left < 3000 || left > 3600 {
		t.Errorf("a certificate for an hour has %v s left", left)
	}
}
