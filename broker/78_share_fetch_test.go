package broker

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

var copyingDeadLetters = []string{config.DeadLetterTopic + "=dlq", "errors.deadletterqueue.copy.record.enable=true"}

func (n *testNode) awaitLetters(want ...string) {
	n.t.Helper()
	until(n.t, "dead letters are still owed", func() bool { return n.b.queueState(n.tenant, "t").Owed() == 0 })
	got := n.raw().deadLetters("dlq")
	for i := range got {
		before, after, _ := strings.Cut(got[i], " topic=t partition=0")
		_, omitted, _ := strings.Cut(after, "client.")
		got[i] = before + omitted
	}
	if !slices.Equal(got, want) {
		n.t.Errorf("dead letters %q, want %q", got, want)
	}
}

func TestShareSessions(t *testing.T) {
	t.Parallel()
	n := startNode(t, map[string]string{"group.share.max.share.sessions": "2"})
	n.createTopic("t", 1)
	n.raw().produce(9, -1, "t", 0, testBatch(t, nil, numbers(6)...))
	n.b.openQueue(t, "", "t", "share.renew.acknowledge.enable=false")
	a, b, c := n.worker("a", "t"), n.worker("b", "t"), n.worker("c", "t")
	a.ackFails("INVALID_SHARE_SESSION_EPOCH", 0, 0, ackAccept)
	a.expect(1, "SHARE_SESSION_NOT_FOUND")
	a.epoch = 0
	a.expect(1, "0-0/1")
	a.ackFails("INVALID_RECORD_STATE", 0, 0, ackRenew)
	a.epoch = 7
	a.expect(1, "INVALID_SHARE_SESSION_EPOCH")

	whole := b.request(1, time.Second)
	whole.ShareAcquireMode = 0
	if got := b.acquired(b.ask(whole, 2)); got != "1-1/1" {
		t.Errorf("batch_optimized has acquired %q", got)
	}
	b.expect(4, "2-5/1")
	c.expect(1, "SHARE_SESSION_LIMIT_REACHED")
	b.epoch = -1
	b.ack(1, 2, ackAccept) // closes the session, which releases the rest
	c.epoch = 0
	c.expect(10, "3-5/2")

	// A waiting fetch gets the next record, and acknowledges too.
	next := c.request(10, 15*time.Second)
	next.Topics[0].Partitions[0].AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
		{FirstOffset: 3, LastOffset: 5, AcknowledgeTypes: []int8{ackAccept}},
	}
	sent := c.send(next, 1)
	until(t, "the acknowledgment is not stored", func() bool {
		return len(n.b.queueState("", "t").Unfinished) == 1 && n.b.queueState("", "t").Unfinished[0].End == 1
	})
	n.write("t", "6")
	if got := c.acquired(c.receive(next, sent)); got != "6-6/1" {
		t.Errorf("the waiting fetch has acquired %q", got)
	}
}

func TestShareGroupStartsAtItsConfig(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.createTopic("t", 1)
	old := record.NewBuilder(record.Spec{})
	testutil.Must(t, old.Add(&record.Record{Timestamp: time.Now().Add(-2 * time.Hour).UnixMilli(), Value: []byte("old")}))
	batch, _ := old.Build(nil)
	n.raw().produce(9, -1, "t", 0, batch)
	n.write("t", "recent")
	for reset, want := range map[string]int64{"earliest": 0, "by_duration:PT1H": 1, "latest": 2} {
		change := raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{{Key: "share.auto.offset.reset", Value: reset}}}
		n.propose(&raftmeta.SetConfig{Type: raftmeta.GroupResource, Name: reset, Change: change})
		client, err := kgo.NewClient(kgo.SeedBrokers(n.addr), kgo.ShareGroup(reset), kgo.ConsumeTopics("t"))
		testutil.Must(t, err)
		var s *raftmeta.Share
		until(t, "the group has no start", func() bool {
			s = n.b.meta.Image().Share("", reset, raftmeta.TopicPartition{TopicID: n.topicID("t")})
			return s != nil && s.Next >= 0
		})
		client.Close()
		if s.Start() != want {
			t.Errorf("%s starts at %d, want %d", reset, s.Start(), want)
		}
	}
}

func TestShareGroupSkipsMarkersAndAbortedRecords(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.createTopic("t", 1)
	n.b.openQueue(t, "", "t", "share.isolation.level=read_committed")
	p, w := n.transactor("p", time.Minute), n.worker("a", "t")
	n.write("t", "plain")
	for _, commit := range []bool{false, true, false} {
		p.want(nil, p.write(12, "t", fmt.Sprint(commit)))
		if !commit && w.epoch > 0 {
			n.write("t", "behind")
			w.expect(10, "3-3/1", "true")
		} else if !commit {
			w.expect(10, "0-0/1", "plain")
		}
		p.want(nil, p.end(5, commit))
		p.await(map[bool]string{true: "CompleteCommit", false: "CompleteAbort"}[commit])
	}
	w.expect(10, "6-6/1", "behind")
	for _, offset := range []int64{0, 3, 6} {
		w.ack(offset, offset, ackAccept)
	}
	if lag := n.b.queueState("", "t").Lag(0, n.replicaOf("t").Offsets().HighWatermark); lag != 0 {
		t.Errorf("the lag is %d", lag)
	}
}

// Compaction removes a released batch (KAFKA-17351), and DeleteRecords some others.
func TestShareGroupOutlivesItsRecords(t *testing.T) {
	t.Parallel()
	n := startNode(t, map[string]string{"log.cleaner.backoff.ms": "50"})
	n.createTopic("t", 1, "segment.ms", "1", "min.cleanable.dirty.ratio", "0")
	n.createTopic("dlq", 1, config.DeadLetterTarget, "true")
	n.b.openQueue(t, "", "t", copyingDeadLetters...)
	for _, value := range numbers(6) {
		time.Sleep(5 * time.Millisecond) // for a new segment
		n.write("t", value)
	}
	w := n.worker("a", "t")
	for _, want := range []string{"0-0/1", "1-1/1", "2-2/1", "3-3/1"} {
		w.expect(1, want)
	}
	w.ack(1, 2, ackRelease)
	n.deleteBefore("t", 2)
	n.alterTopic("t", "cleanup.policy", "compact")
	until(t, "nothing is compacted", func() bool { return len(committedRecords(n.replicaOf("t"))) <= 2 })
	w.ack(0, 0, ackReject)
	w.ack(3, 3, ackReject)
	if got := w.fetch(10, time.Second); !strings.HasSuffix(got, "-5/1") || strings.Contains(got, "/2") {
		t.Errorf("fetched %q", got)
	}
	n.awaitLetters(`"" chronik-dlq-omitted=deleted`, `"" chronik-dlq-omitted=deleted`)
	if got := n.metric("chronik_share_expired_records_total"); got != 2 { // the released ones
		t.Errorf("%v records are counted as expired", got)
	}
}

func TestDeadLettersOfUnusualRecords(t *testing.T) {
	t.Parallel()
	n := startSmallNode(t, nil)
	n.createTopic("t", 1)
	n.createTopic("dlq", 1, config.DeadLetterTarget, "true", "max.message.bytes", "10000")
	n.b.openQueue(t, "", "t", copyingDeadLetters...)
	noise := make([]byte, 20_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	mixed := record.NewBuilder(record.Spec{})
	for i, r := range []record.Record{
		{Value: noise},
		{Value: []byte("traced"), Headers: []record.Header{
			{Key: []byte("trace"), Value: []byte("7")}, {Key: []byte("__dlq.errors.own"), Value: []byte("8")},
			{Key: []byte("__dlq.errors.topic"), Value: []byte("x")}, {Key: []byte("chronik-dlq-omitted")},
		}},
		{},
	} {
		r.Offset, r.Timestamp = int64(i), 1
		testutil.Must(t, mixed.Add(&r))
	}
	batch, _ := mixed.Build(nil)
	// The first expands beyond the node's memory (KAFKA-20723), and the second fits the topic only when compressed.
	for _, batch := range [][]byte{zeroes(t, 8<<20), zeroes(t, 100_000), batch} {
		if code := n.raw().produce(9, -1, "t", 0, batch).ErrorCode; code != 0 {
			t.Fatal(kerr.ErrorForCode(code))
		}
	}
	w := n.worker("a", "t")
	w.expect(10, "0-4/1")
	w.ack(0, 4, ackReject)
	n.awaitLetters(`"" chronik-dlq-omitted=too-large`, fmt.Sprintf("%q", make([]byte, 20)), `"" chronik-dlq-omitted=too-large`, `"traced" trace=7 own=8`, `""`)

	n.alterTopic("dlq", "compression.type", "gzip")
	n.write("t", strings.Repeat("z", 50_000))
	w.expect(1, "5-5/1")
	w.ack(5, 5, ackReject)
	until(t, "the letter is not written", func() bool { return n.b.queueState("", "t").Owed() == 0 })
	if letters := n.raw().deadLetters("dlq"); !strings.HasPrefix(letters[len(letters)-1], `"zzz`) {
		t.Errorf("the topic's codec was not used: %s", letters[len(letters)-1])
	}

	n.b.configureQueue(t, "", config.DeadLetterTopic+"=missing")
	n.write("t", "x")
	w.expect(1, "6-6/1")
	w.ack(6, 6, ackReject)
	until(t, "the metrics show no owed letter", func() bool {
		return strings.Contains(n.askAs(http.MethodGet, "/metrics", "", "").Body.String(), `chronik_share_dead_letters_owed{group="q",tenant=""} 1`)
	})
	if codes := errorsIn(n.raw().ask(&kmsg.DeleteGroupsRequest{Groups: []string{"q"}}, 2)); !slices.Equal(codes, []int16{kerr.NonEmptyGroup.Code}) {
		t.Errorf("deleting a group that owes a letter: %v", codes)
	}
	n.b.configureQueue(t, "", config.DeadLetterTopic+"=")
	until(t, "the letter is not discarded", func() bool { return n.metric("chronik_share_discarded_records_total") == 1 })
}

func TestShareGroupThroughTieredStorageAndARestore(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	n := &testNode{t: t, dir: t.TempDir(), options: Options{ObjectStore: store, Config: map[string]string{"log.retention.check.interval.ms": "100"}}}
	n.start()
	n.createTopic("t", 1, "remote.storage.enable", "true", "segment.ms", "100", "local.retention.ms", "1")
	n.createTopic("dlq", 1, config.DeadLetterTarget, "true")
	n.b.openQueue(t, "", "t", copyingDeadLetters...)
	n.raw().produce(9, -1, "t", 0, testBatch(t, nil, "a", "b", "c"))
	until(t, "the records are still local", func() bool { return n.replicaOf("t").Log().StartOffset() == 3 })
	w := n.worker("a", "t")
	w.expect(10, "0-2/1", "a", "b", "c")
	w.ack(0, 1, ackAccept, ackReject)
	n.awaitLetters(`"b"`)
	n.backUp()
	w.ack(2, 2, ackAccept)
	n.stop()

	n.dir, n.options.Restore.From = t.TempDir(), store
	n.start()
	until(t, "the topic has no leader", func() bool { return n.raw().produce(9, -1, "t", 0, testBatch(t, nil, "d")).ErrorCode == 0 })
	w = n.worker("a", "t")
	w.expect(1, "2-2/1", "c")
	w.expect(1, "3-3/1", "d")
}

func TestThrottledShareFetchStillAcknowledges(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.createTopic("t", 1)
	n.b.openQueue(t, "", "t")
	n.write("t", strings.Repeat("x", 12_000), "y")
	n.limit(raftmeta.ConsumerByteRate, 1000)
	w := n.worker("a", "t")
	w.expect(1, "0-0/1")
	req := w.request(1, 50*time.Millisecond)
	req.Topics[0].Partitions[0].AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{ackAccept}}}
	resp := w.ask(req, 2).(*kmsg.ShareFetchResponse)
	if got := w.acquired(resp); got != "" || resp.ThrottleMillis != 0 || n.b.queueState("", "t").Start() != 1 {
		t.Errorf("acquired %q, throttled for %d ms, with the state %+v", got, resp.ThrottleMillis, n.b.queueState("", "t"))
	}
	if got := w.fetch(1, 15*time.Second); got != "1-1/1" {
		t.Errorf("a fetch that outlasts the throttling has acquired %q", got)
	}
}

func TestTenantAtTheLimitsOfShareGroups(t *testing.T) {
	t.Parallel()
	n := startSmallNode(t, nil)
	n.addUser("boss", "right")
	greedy, other := n.addTenant("greedy", nil), n.addTenant("other", nil)
	for _, tenant := range []*testNode{greedy, other} {
		tenant.createTopic("dlq", 1, config.DeadLetterTarget, "true")
		tenant.createTopic("t", 1)
		n.b.openQueue(t, tenant.tenant, "t", copyingDeadLetters...)
		tenant.raw().produce(9, -1, "t", 0, testBatch(t, nil, numbers(100)...))
	}

	fewer := false
	for i := 0; !fewer && i < 20; i++ {
		topic := fmt.Sprint("big", i)
		greedy.createTopic(topic, 1)
		n.b.openQueue(t, "greedy", topic)
		greedy.raw().produce(9, -1, topic, 0, testBatch(t, nil, numbers(2000)...))
		w := greedy.worker(topic, topic)
		fewer = w.fetch(2000, time.Second) == "0-15/1"
	}
	w, code := greedy.worker("a", "t"), ""
	w.expect(1, "0-0/1")
	flood := greedy.worker("", "t")
	for i := 0; code == "" && i < 200; i++ {
		flood.member, flood.epoch = fmt.Sprint(i, longName), 0
		code = flood.fetch(0, 0)
	}
	if !fewer || code != "SHARE_SESSION_LIMIT_REACHED" {
		t.Errorf("fewer records at the limit: %v; at the limit of sessions: %q", fewer, code)
	}
	var err error
	for i := 0; err == nil && i < 200; i++ {
		at := []raftmeta.SharePosition{{TopicPartition: raftmeta.TopicPartition{TopicID: greedy.topicID("t")}}}
		_, err = n.b.meta.Propose(t.Context(), &raftmeta.ResetShares{Tenant: "greedy", Group: fmt.Sprint(i, longName), Step: raftmeta.ShareReset, Positions: at})
	}
	if n.rejections("group_bytes") != 1 {
		t.Errorf("at the limit of group_bytes: %v", err)
	}

	n.expectWeb("", "PATCH /v1/tenants/greedy", `{"limits":{"storage_bytes":1}}`, http.StatusOK, "")
	until(t, "the storage is not full", func() bool { return n.b.tenants.MayStore("greedy") != nil })
	w.ack(0, 0, ackReject)
	theirs := other.worker("a", "t")
	theirs.expect(100, "0-99/1")
	theirs.ack(0, 0, ackReject)
	other.awaitLetters(`"0"`)
	if owed := n.b.queueState("greedy", "t").Owed(); owed != 1 {
		t.Errorf("%d letters are owed while the storage is full", owed)
	}
	n.expectWeb("", "PATCH /v1/tenants/greedy", `{"limits":{"storage_bytes":1000000000}}`, http.StatusOK, "")
	greedy.awaitLetters(`"0"`)
}

// The writes to the metadata log follow the share-partitions, not the consumers or the records.
func TestShareAcknowledgmentsShareWrites(t *testing.T) {
	const consumers, each = 64, 25
	n := startNode(t, nil)
	n.createTopic("t", 1)
	n.b.openQueue(t, "", "t")
	n.raw().produce(9, -1, "t", 0, testBatch(t, nil, numbers(consumers*each)...))
	var workers []*worker
	for i := range consumers {
		workers = append(workers, n.worker(fmt.Sprint(i), "t"))
		workers[i].expect(each, fmt.Sprintf("%d-%d/1", i*each, i*each+each-1))
	}
	commands, bytes := n.histogramSum("chronik_raftmeta_entry_commands"), n.histogramSum("chronik_raftmeta_entry_bytes")
	var running sync.WaitGroup
	for i, w := range workers {
		running.Go(func() {
			for offset := int64(i * each); offset < int64(i*each+each); offset++ {
				if code := w.tryAck(offset, offset, ackAccept); code != "" {
					t.Error(code)
				}
			}
		})
	}
	running.Wait()
	commands, bytes = n.histogramSum("chronik_raftmeta_entry_commands")-commands, n.histogramSum("chronik_raftmeta_entry_bytes")-bytes
	t.Logf("%v commands of %v bytes for %d acknowledgments", commands, bytes, consumers*each)
	if commands > consumers*each/2 || bytes > 1024*commands {
		t.Error("the acknowledgments do not share their writes")
	}
}

func (n *testNode) histogramSum(name string) float64 {
	n.t.Helper()
	families, err := n.b.options.Registry.Gather()
	testutil.Must(n.t, err)
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetHistogram().GetSampleSum()
		}
	}
	n.t.Fatalf("no metric %s", name)
	return 0
}

func TestLostJobsOutliveARestart(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.createTopic("t", 1)
	n.write("t", "a", "b", "c", "d")
	n.b.openQueue(t, "", "t")
	w := n.worker("a", "t")
	w.expect(1, "0-0/1")
	w.ack(0, 0, ackReject)
	n.deleteBefore("t", 3)
	until(t, "the deleted records are not stored", func() bool { return n.b.queueState("", "t").Expired.Records == 2 })
	n.stop()
	n.start()
	until(t, "the alert has ended", func() bool {
		return strings.Contains(n.askAs(http.MethodGet, "/metrics", "", "").Body.String(), `chronik_share_group_losing_records{group="q",tenant=""} 1`)
	})
	w = n.worker("a", "t")
	w.expect(1, "3-3/1")
	w.ack(3, 3, ackReject)
	n.expectConsole("GET group?name=q", "", http.StatusOK, `"discarded":2,"expired":2`)
}

func TestShareGroupWithoutConsumers(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.createTopic("t", 1)
	n.b.openQueue(t, "", "t")
	n.propose(&raftmeta.CreatePartitions{ID: n.topicID("t"), ExpectedCount: 1, Assignments: [][]int32{{1}}})
	n.b.host.CatchUp()
	for partition := range int32(2) {
		n.raw().produce(9, -1, "t", partition, testBatch(t, nil, "a", "b", "c"))
		req := &kmsg.DeleteRecordsRequest{TimeoutMillis: 10_000, Topics: []kmsg.DeleteRecordsRequestTopic{{
			Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: partition, Offset: 2}},
		}}}
		n.raw().ask(req, 2)
	}
	until(t, "the deleted records are not counted", func() bool { return n.metric("chronik_share_expired_records_total") == 4 })

	// As in Kafka, a group can be reset to an offset that is still to come.
	n.raw().ask(startAt("q", "t", 0, 5), 0)
	n.stop()
	n.start()
	n.write("t", "3", "4", "5")
	n.worker("a", "t").expect(10, "5-5/1", "5")
}

func TestShareGroupSkipsTheHolesOfCompactedBatches(t *testing.T) {
	t.Parallel()
	n := startNode(t, map[string]string{"log.cleaner.backoff.ms": "50"})
	n.createTopic("t", 1, "cleanup.policy", "compact", "segment.ms", "1", "min.cleanable.dirty.ratio", "0")
	n.raw().produce(9, -1, "t", 0, testBatch(t, nil, numbers(5000)...))
	testutil.Must(t, n.replicaOf("t").Log().Roll())
	until(t, "nothing is compacted", func() bool { return len(committedRecords(n.replicaOf("t"))) == 1 })
	n.write("t", "last")
	n.b.openQueue(t, "", "t")
	w := n.worker("a", "t")
	w.fetch(10, 5*time.Second)
	if len(w.values) == 0 || w.values[len(w.values)-1] != "last" || n.metric("chronik_share_delivered_records_total") != float64(len(w.values)) {
		t.Errorf("%v offsets were delivered for the records %v", n.metric("chronik_share_delivered_records_total"), w.values)
	}
}

func TestLastDeliveryComesAloneToAClientThatFetchesAhead(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.createTopic("t", 1)
	n.b.openQueue(t, "", "t", "share.delivery.count.limit=2")
	n.raw().produce(9, -1, "t", 0, testBatch(t, nil, "bad", "good"))
	w := n.worker("a", "t")
	w.expect(10, "0-1/1")
	w.ack(0, 1, ackRelease)
	w.expect(10, "0-0/2")
	w.expect(10, "")
	w.ack(0, 0, ackRelease)
	w.expect(10, "1-1/2")
}

func TestADeletionSaysThatTheJobsOfALeaderThatIsDownAreUnknown(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, nil)
	n := nodes[0]
	n.createReplicated("jobs", 3, 1)
	offsets := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: "jobs"}
	for partition := range int32(3) {
		offsets.Partitions = append(offsets.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: partition})
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(n.addr))
	testutil.Must(t, err)
	defer client.Close()
	reset, err := (&kmsg.AlterShareGroupOffsetsRequest{GroupID: "workers", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{offsets}}).RequestWith(t.Context(), client)
	testutil.Must(t, err)
	if reset.ErrorCode != 0 || reset.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Fatalf("the group has no offsets: %+v", reset)
	}
	until(t, "an empty queue has jobs", func() bool {
		return strings.HasPrefix(n.askConsole("GET topics/jobs/deletion", "").Body.String(), "[]")
	})
	leader := slices.IndexFunc(nodes, func(other *testNode) bool { return other.b.nodeID == n.partitionOn("jobs", 0).Leader })
	nodes[leader].stop()
	n = nodes[(leader+1)%len(nodes)]
	until(t, "the jobs are left out", func() bool {
		return strings.Contains(n.askConsole("GET topics/jobs/deletion", "").Body.String(), "workers will lose unfinished jobs (their number is unknown)")
	})
}
