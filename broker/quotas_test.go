package broker

import (
	"bytes"
	"context"
	"errors"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/raftmeta"
)

// limit gives all clients a quota. 0 removes it.
func (n *testNode) limit(key raftmeta.QuotaKey, value float64) {
	n.t.Helper()
	e := raftmeta.QuotaEntity{Client: raftmeta.QuotaName{Given: true}}
	if key == raftmeta.ConnectionCreationRate {
		e = raftmeta.QuotaEntity{IP: raftmeta.QuotaName{Given: true}}
	}
	n.propose(&raftmeta.AlterQuotas{Changes: []raftmeta.Quota{{Entity: e, Limits: []raftmeta.QuotaLimit{{Key: key, Value: value}}}}})
}

// TestProducerQuota checks that records are stored and acknowledged at once, and that the connection is throttled
// afterward.
func TestProducerQuota(t *testing.T) {
	n := startNode(t, nil)
	n.createTopic("there", 1)
	batch := testBatch(t, nil, string(bytes.Repeat([]byte("x"), 5000)))
	c := n.raw()
	if resp := c.ask(produceRequest(-1, "there", 0, batch), 9).(*kmsg.ProduceResponse); resp.ThrottleMillis != 0 {
		t.Errorf("without a quota the answer says to wait %d ms", resp.ThrottleMillis)
	}
	n.limit(raftmeta.ProducerByteRate, 10_000)
	start := time.Now()
	resp := c.ask(produceRequest(-1, "there", 0, testBatch(t, nil, strings.Repeat("x", 104_700))), 9).(*kmsg.ProduceResponse)
	if wait := resp.ThrottleMillis; wait < 350 || wait > 500 || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Errorf("half a second's worth beyond the burst: %+v", resp)
	}
	c.produce(9, 1, "there", 0, batch)
	if time.Since(start) < 350*time.Millisecond {
		t.Errorf("the next request was read after %v", time.Since(start))
	}
	if n.metric("chronik_quota_throttled_seconds_total") < 0.7 || n.metric("chronik_wire_throttles_total") < 1 {
		t.Error("no metric tells who was held back")
	}
	n.limit(raftmeta.ProducerByteRate, 0)
	if resp := n.raw().ask(produceRequest(-1, "there", 0, batch), 9).(*kmsg.ProduceResponse); resp.ThrottleMillis != 0 {
		t.Errorf("after the quota is gone: %d ms", resp.ThrottleMillis)
	}
}

// TestConsumerQuota checks that a consumer over its quota gets empty responses for a while, with and without a fetch
// session, and then the remaining records.
func TestConsumerQuota(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.createTopic("there", 1)
	for range 4 {
		n.raw().produce(9, -1, "there", 0, testBatch(t, nil, string(bytes.Repeat([]byte("x"), 5000))))
	}
	n.createTopic("burst", 1)
	n.raw().produce(9, -1, "burst", 0, testBatch(t, nil, strings.Repeat("x", 100_000)))
	n.limit(raftmeta.ConsumerByteRate, 10_000)
	n.raw().ask(fetchRequest("burst", n.topicID("burst"), 0, 0), 12)
	for _, session := range []bool{false, true} {
		c, next, empty := n.raw(), int64(0), 0
		req := fetchRequest("there", n.topicID("there"), 0, 0)
		if session {
			req.SessionEpoch = 0
		}
		for deadline := time.Now().Add(20 * time.Second); next < 4 && time.Now().Before(deadline); {
			req.Topics = fetchRequest("there", n.topicID("there"), 0, next).Topics
			resp := c.ask(req, 12).(*kmsg.FetchResponse)
			if resp.ErrorCode != 0 {
				t.Fatalf("fetch: %v", kerr.ErrorForCode(resp.ErrorCode))
			}
			if session && resp.SessionID != 0 {
				req.SessionID, req.SessionEpoch = resp.SessionID, req.SessionEpoch+1
			}
			if len(resp.Topics) == 0 {
				empty++
				if resp.ThrottleMillis == 0 {
					t.Error("an empty answer does not say why")
				}
				continue
			}
			if got := len(resp.Topics[0].Partitions[0].RecordBatches); got > 11_000 {
				t.Errorf("%d bytes at once", got)
			} else if got > 0 {
				next += int64(got / 5000)
			}
		}
		if next < 4 || empty == 0 {
			t.Errorf("session %v: read up to %d, with %d empty answers", session, next, empty)
		}
	}
}

// TestTenantFlow checks that all clients of a tenant share its byte rate limits, and that the limits apply to no other
// client.
func TestTenantFlow(t *testing.T) {
	n := startNode(t, nil)
	n.addUser("boss", "right")
	acme := n.addTenant("acme", map[string]int64{raftmeta.LimitProduceBytes: 10_000, raftmeta.LimitFetchBytes: 10_000})
	wait := func(who *testNode, size int) int32 {
		batch := testBatch(t, nil, strings.Repeat("x", size))
		return who.raw().ask(produceRequest(-1, "there", 0, batch), 9).(*kmsg.ProduceResponse).ThrottleMillis
	}
	n.createTopic("there", 1)
	acme.createTopic("there", 1)
	if first, second := wait(acme, 109_000), wait(acme, 300_000); first == 0 || second <= first {
		t.Errorf("clients of the tenant wait %d and %d ms", first, second)
	}
	if p := acme.raw().produce(9, -1, "there", 0, testBatch(t, nil, "x")); p.ErrorCode != kerr.RequestTimedOut.Code {
		t.Errorf("a new connection of a tenant that is a window ahead of its limit: %+v", p)
	}
	fetch := fetchRequest("there", n.topicID("there"), 0, 0)
	acme.raw().ask(fetch, 12)
	if resp := acme.raw().ask(fetch, 12).(*kmsg.FetchResponse); resp.ThrottleMillis == 0 || len(resp.Topics) > 0 {
		t.Errorf("a second fetch: %+v", resp)
	}
	if other := wait(n, 300_000); other != 0 {
		t.Errorf("others wait %d ms", other)
	}
}

func TestRequestQuota(t *testing.T) {
	n := startNode(t, nil)
	n.limit(raftmeta.RequestPercentage, 0.000001)
	c := n.raw()
	c.ask(kmsg.NewPtrMetadataRequest(), 9)
	if resp := c.ask(kmsg.NewPtrMetadataRequest(), 9).(*kmsg.MetadataResponse); resp.ThrottleMillis == 0 {
		t.Error("who takes more of the node's time than they may is not held back")
	}
}

// TestMutationQuota checks that clients which support the quota are rejected, while older ones are served and throttled.
func TestMutationQuota(t *testing.T) {
	n := startNode(t, nil)
	n.limit(raftmeta.ControllerMutationRate, 1)
	create := func(name string, version int16) *kmsg.CreateTopicsResponse {
		req := kmsg.NewPtrCreateTopicsRequest()
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, 12, 1
		req.Topics, req.TimeoutMillis = []kmsg.CreateTopicsRequestTopic{topic}, 10_000
		return n.raw().ask(req, version).(*kmsg.CreateTopicsResponse)
	}
	if resp := create("first", 7); resp.Topics[0].ErrorCode != 0 || resp.ThrottleMillis < 1000 {
		t.Errorf("ten are saved up, and two more are owed: %+v", resp)
	}
	if resp := create("second", 6); resp.Topics[0].ErrorCode != kerr.ThrottlingQuotaExceeded.Code || resp.ThrottleMillis == 0 {
		t.Errorf("one more: %+v", resp)
	}
	if resp := create("second", 5); resp.Topics[0].ErrorCode != 0 || resp.ThrottleMillis < 10_000 {
		t.Errorf("for an older client: %+v", resp)
	}
	widen := kmsg.NewPtrCreatePartitionsRequest()
	widen.Topics, widen.TimeoutMillis = []kmsg.CreatePartitionsRequestTopic{{Topic: "first", Count: 13}}, 10_000
	if resp := n.raw().ask(widen, 3).(*kmsg.CreatePartitionsResponse); resp.Topics[0].ErrorCode != kerr.ThrottlingQuotaExceeded.Code {
		t.Errorf("a partition more: %+v", resp)
	}
	remove := kmsg.NewPtrDeleteTopicsRequest()
	remove.TopicNames, remove.TimeoutMillis = []string{"first"}, 10_000
	if resp := n.raw().ask(remove, 5).(*kmsg.DeleteTopicsResponse); resp.Topics[0].ErrorCode != kerr.ThrottlingQuotaExceeded.Code {
		t.Errorf("a topic less: %+v", resp)
	}
	if resp := n.raw().ask(remove, 4).(*kmsg.DeleteTopicsResponse); resp.Topics[0].ErrorCode != 0 || resp.ThrottleMillis == 0 {
		t.Errorf("a topic less for an older client: %+v", resp)
	}
}

// TestQuotasKeepGroups checks that a group member's connection is throttled for at most a third of its session timeout.
func TestQuotasKeepGroups(t *testing.T) {
	t.Parallel()
	n := startNode(t, map[string]string{"group.initial.rebalance.delay.ms": "0", "group.min.session.timeout.ms": "300"})
	n.createTopic("there", 1)
	n.limit(raftmeta.ProducerByteRate, 1)
	batch := testBatch(t, nil, "x")
	member := "m"
	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.ProtocolType, join.SessionTimeoutMillis, join.RebalanceTimeoutMillis, join.InstanceID = "g", "consumer", 900, 900, &member
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: []byte{}}}
	heartbeat := kmsg.NewPtrHeartbeatRequest()
	heartbeat.Group = "g"
	for _, step := range []struct {
		first   kmsg.Request
		version int16
		most    int32
	}{{join, 5, 300}, {heartbeat, 3, 100}} {
		c := n.raw()
		c.ask(step.first, step.version)
		if resp := c.ask(produceRequest(1, "there", 0, batch), 9).(*kmsg.ProduceResponse); resp.ThrottleMillis != step.most {
			t.Errorf("after %s: %d ms, want %d", kmsg.NameForKey(step.first.Key()), resp.ThrottleMillis, step.most)
		}
	}
}

func TestConnectionQuota(t *testing.T) {
	n := startNode(t, nil)
	n.limit(raftmeta.ConnectionCreationRate, 0.5) // five are in the burst, and one more goes into debt
	for range 6 {
		n.raw().ask(kmsg.NewPtrApiVersionsRequest(), 0)
	}
	conn, err := net.DialTimeout("tcp", n.addr, time.Minute) // the reset may come before this returns
	if err == nil {
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(time.Minute))
		_, err = conn.Read(make([]byte, 1))
	}
	if !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("one more connection sees %v, want a reset", err)
	}
	if n.metric("chronik_wire_connections_refused_total") != 1 {
		t.Error("the refusal is not counted")
	}
}

// TestProducerOutwaitsALimitOfConnections has a producer that has lost its connections and gets no new ones for a while.
// If its metadata connection is closed normally, franz-go fails the records that it has not sent yet.
func TestProducerOutwaitsALimitOfConnections(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.createTopic("there", 1) // its connection stays
	allow := func(connections string) {
		n.propose(&raftmeta.SetConfig{Type: raftmeta.BrokerResource, Change: raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{{Key: "max.connections", Value: connections}}}})
		until(t, "the limit is not in force", func() bool { return strconv.Itoa(n.b.settings.Broker().MaxConnections) == connections })
	}
	network, cut := context.WithCancel(t.Context())
	defer cut()
	var redials atomic.Int32
	client, err := kgo.NewClient(kgo.SeedBrokers(n.addr), kgo.DefaultProduceTopic("there"), kgo.ManualFlushing(),
		kgo.Dialer(func(ctx context.Context, _, host string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", host)
			if network.Err() != nil {
				redials.Add(1)
			} else if err == nil {
				context.AfterFunc(network, func() { conn.Close() })
			}
			return conn, err
		}))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	done := make(chan error, 1)
	produce := func() { client.Produce(t.Context(), &kgo.Record{}, func(_ *kgo.Record, err error) { done <- err }) }
	flush := func() {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := client.Flush(ctx); err != nil {
			t.Fatal(err)
		}
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
	produce()
	flush()

	allow("1")
	cut()
	until(t, "the connections stay", func() bool { return n.metric("chronik_wire_connections") == 1 })
	produce()
	client.ForceMetadataRefresh()
	until(t, "the client does not try again", func() bool { return len(done) > 0 || redials.Load() > 10 })
	allow("100")
	flush()
}
