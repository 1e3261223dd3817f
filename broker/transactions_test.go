package broker

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/api/kafka"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
)

// committedFrom returns the records that a read_committed franz-go consumer gets from partition 0.
func (n *testNode) committedFrom(topic string, from int64, version int16) string {
	var values []string
	for c := n.raw(); ; {
		req := fetchRequest(topic, n.topicID(topic), 0, from)
		req.IsolationLevel = 1
		answer := &c.ask(req, version).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		got, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: from, IsolationLevel: kgo.ReadCommitted()}, answer, kgo.DefaultDecompressor(), nil)
		for _, r := range got.Records {
			values = append(values, string(r.Value))
		}
		if next == from {
			return strings.Join(values, " ")
		}
		from = next
	}
}

// TestAbortedRecordsAreNeverRead covers every version of Fetch, every start offset, and searches, across segments and
// restarts.
func TestAbortedRecordsAreNeverRead(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.createTopic("t", 1, "search.enable", "true")
	good, bad := n.transactor("good", time.Minute), n.transactor("bad", time.Minute)
	n.raw().produce(9, -1, "t", 0, testBatch(t, nil, "v0"))
	bad.want(nil, bad.code(bad.enrolment("t"), 3))
	bad.want(nil, bad.write(9, "t", "aborted"))
	good.want(nil, good.write(12, "t", "v2"))
	if err := n.b.host.Get(manager.Key{Topic: n.topicID("t")}).Replica.Log().Roll(); err != nil {
		t.Fatal(err)
	}
	bad.want(nil, bad.write(9, "t", "aborted"))
	n.stop()
	n.start()
	good.rawConn, bad.rawConn = n.raw(), n.raw()
	good.want(nil, good.end(5, true))
	good.await("CompleteCommit")
	for _, version := range []int16{0, 3, 4, 18} {
		if got := n.committedFrom("t", 0, version); got != "v0" {
			t.Errorf("v%d reads %q while a transaction is open", version, got)
		}
	}
	if open, held := n.metric("chronik_transactions_open"), n.metric("chronik_last_stable_offset_lag_records"); open != 1 || held != 4 {
		t.Errorf("%v transactions hold back %v records", open, held)
	}
	bad.want(nil, bad.end(3, false))
	bad.want(nil, bad.code(bad.enrolment("t"), 3))
	bad.want(nil, bad.write(9, "t", "v6"))
	bad.want(nil, bad.end(3, true))
	bad.await("CompleteCommit")
	for range 2 {
		for from, want := range []string{"v0 v2 v6", "v2 v6", "v2 v6", "v6", "v6", "v6", "v6", ""} {
			for version := range int16(19) {
				if got := n.committedFrom("t", int64(from), version); got != want {
					t.Errorf("v%d reads %q from offset %d, want %q", version, got, from, want)
				}
			}
		}
		var hits string
		until(t, "the last record is not found", func() bool {
			hits = n.askWeb(http.MethodGet, "/t/_search", "").Body.String()
			return strings.Contains(hits, "v6")
		})
		if doc := n.askWeb(http.MethodGet, "/t/_doc/0-1", ""); strings.Contains(hits, "aborted") || !strings.Contains(hits, "v2") || doc.Code != http.StatusNotFound {
			t.Errorf("a search finds %s; the aborted record by its id: %s", hits, doc.Body)
		}
		n.stop()
		n.start()
	}
}

// TestRejectionsOfTransactions checks that each error has the code that Kafka uses for the client's version.
func TestRejectionsOfTransactions(t *testing.T) {
	n := startNode(t, nil)
	n.createTopic("there", 1)
	zombie, p := n.transactor("x", time.Minute), n.transactor("x", time.Minute)
	for version, want := range []*kerr.Error{kerr.InvalidProducerEpoch, kerr.InvalidProducerEpoch, kerr.ProducerFenced, kerr.ProducerFenced, kerr.ProducerFenced} {
		for _, req := range []kmsg.Request{zombie.enrolment("there"), zombie.groupEnrolment("g"), zombie.ending(true)} {
			p.want(want, zombie.code(req, int16(version)))
		}
		p.want(kerr.InvalidProducerEpoch, zombie.code(zombie.offsets("g", 1), int16(version)+1))
		p.want(kerr.InvalidProducerEpoch, zombie.write(int16(version)+8, "there", "v"))
	}
	p.want(kerr.InvalidProducerEpoch, zombie.init(3))
	p.want(kerr.ProducerFenced, zombie.init(4))

	p.want(kerr.InvalidTxnState, p.write(10, "there", "not enrolled"))
	p.want(kerr.TransactionAbortable, p.write(11, "there", "not enrolled"))
	p.want(kerr.InvalidTxnState, p.code(p.offsets("g", 1), 3))
	p.want(kerr.TransactionAbortable, p.code(p.offsets("g", 1), 4))
	verify := p.enrolment("there")
	verify.Transactions[0].VerifyOnly = true
	p.want(kerr.TransactionAbortable, p.code(verify, 5))
	p.want(kerr.OperationNotAttempted, p.code(p.enrolment("there", "absent"), 3))
	p.want(kerr.UnknownTopicOrPartition, p.code(p.enrolment("absent", "there"), 3))
	p.want(kerr.InvalidTxnState, p.end(3, false))

	p.sequences["there"] = 1
	p.want(kerr.OutOfOrderSequenceNumber, p.write(12, "there", "not the first"))
	p.want(nil, p.code(verify, 5))
	stranger := *p
	stranger.pid++
	p.want(kerr.InvalidProducerIDMapping, stranger.end(3, true))
	p.want(kerr.InvalidProducerIDMapping, stranger.write(12, "there", "v"))
	stranger.name = ""
	p.want(kerr.InvalidRequest, stranger.init(5))
	p.want(kerr.TransactionalIDAuthorizationFailed, stranger.write(12, "there", "v"))
	for _, p.timeout = range []int32{0, 900_001} {
		p.want(kerr.InvalidTransactionTimeout, p.init(5))
	}
	p.want(kerr.InvalidTxnState, p.code(p.marker("there", true), 1))
}

func TestPermissionsOnTransactionalIDs(t *testing.T) {
	n := enforcing(t)
	p := n.transactor("x", time.Minute)
	p.rawConn = n.login("alice")
	find := &kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKey: "x"}
	has := []kafka.Right{{Operation: acl.Write, Kind: acl.Topic}, {Operation: acl.Write, Kind: acl.TransactionalID}}
	for i, want := range []*kerr.Error{kerr.TransactionalIDAuthorizationFailed, nil} {
		n.allow(has[:i+1]...)
		p.want(want, p.code(find, 3))
		p.want(want, p.init(5))
		p.want(want, p.write(12, "there", "v"))
		if seen := p.ask(kmsg.NewPtrListTransactionsRequest(), 2).(*kmsg.ListTransactionsResponse).TransactionStates; len(seen) != i {
			t.Errorf("with %v one sees %+v", has[:i+1], seen)
		}
	}
}

func TestFiltersOfListTransactions(t *testing.T) {
	n := startNode(t, nil)
	a, ab := n.transactor("a", time.Minute), n.transactor("ab", time.Minute)
	ab.want(nil, ab.code(ab.groupEnrolment("g"), 3))
	for want, req := range map[string]kmsg.ListTransactionsRequest{
		"0 [] [a ab]":  {DurationFilterMillis: -1, TransactionalIDPattern: new("a|ab")},
		"0 [] [a]":     {DurationFilterMillis: -1, TransactionalIDPattern: new("a")},
		"0 [] [ab]":    {DurationFilterMillis: -1, ProducerIDFilters: []int64{ab.pid}},
		"0 [Odd] [ab]": {DurationFilterMillis: -1, StateFilters: []string{"Ongoing", "Odd"}},
		"0 [] []":      {DurationFilterMillis: 50_000, StateFilters: []string{"Ongoing"}},
		"128 [] []":    {TransactionalIDPattern: new("(")},
	} {
		resp := a.ask(&req, 2).(*kmsg.ListTransactionsResponse)
		var ids []string
		for _, one := range resp.TransactionStates {
			ids = append(ids, one.TransactionalID)
		}
		if got := fmt.Sprint(resp.ErrorCode, resp.UnknownStateFilters, ids); got != want {
			t.Errorf("%+v: %s, want %s", req, got, want)
		}
	}
}

// TestOffsetsCountWithTheirTransaction includes a transaction without records (I45).
func TestOffsetsCountWithTheirTransaction(t *testing.T) {
	n := startNode(t, map[string]string{"group.initial.rebalance.delay.ms": "0"})
	n.createTopic("there", 1)
	p := n.transactor("x", time.Minute)
	has := func(stable bool, want int64, refusal *kerr.Error) {
		t.Helper()
		for _, version := range []int16{7, 9} {
			req := plausible(n, int16(kmsg.OffsetFetch), version).(*kmsg.OffsetFetchRequest)
			req.RequireStable = stable
			resp, code := p.answer(req, version)
			p.want(refusal, code)
			if !strings.Contains(fmt.Sprintf("%+v", resp), fmt.Sprintf("Partition:0 Offset:%d ", want)) {
				t.Fatalf("want offset %d: %+v", want, resp)
			}
		}
	}
	p.want(nil, p.code(p.offsets("simple", 5), 5))
	has(false, -1, nil)
	has(true, -1, kerr.UnstableOffsetCommit)
	p.want(nil, p.end(5, true))
	has(true, 5, nil)
	p.want(nil, p.code(p.offsets("simple", 6), 5))
	p.want(kerr.UnstableOffsetCommit, p.code(&kmsg.OffsetFetchRequest{Group: "simple", RequireStable: true}, 7))
	p.want(nil, p.end(5, false))
	has(true, 5, nil)

	join := plausible(n, int16(kmsg.JoinGroup), 5).(*kmsg.JoinGroupRequest)
	join.Group = "simple"
	member := p.ask(join, 5).(*kmsg.JoinGroupResponse)
	for _, c := range []struct {
		member     string
		generation int32
		want       *kerr.Error
	}{{"other", member.Generation, kerr.UnknownMemberID}, {member.MemberID, member.Generation + 1, kerr.IllegalGeneration}, {member.MemberID, member.Generation, nil}, {"", -1, nil}} {
		req := p.offsets("simple", 7)
		req.MemberID, req.Generation = c.member, c.generation
		p.want(c.want, p.code(req, 5))
	}
	n.transactor("x", time.Minute)
	has(true, 5, nil)
}

func TestTransactionsTimeOutAndIDsExpire(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.createTopic("t", 1)
	p := n.transactor("x", time.Millisecond)
	p.want(nil, p.code(p.enrolment("t"), 3))
	p.await("CompleteAbort")
	p.want(kerr.InvalidProducerEpoch, p.write(12, "t", "late"))
	p.want(kerr.ProducerFenced, p.end(5, true))
	p.want(nil, p.init(5))
	until(t, "the timeout is not counted", func() bool { return n.metric("chronik_transactions_timed_out_total") == 1 })

	busy := n.transactor("busy", time.Minute)
	busy.want(nil, busy.write(12, "t", "v"))
	n.propose(&raftmeta.SetConfig{Type: raftmeta.BrokerResource, Change: raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{{Key: "transactional.id.expiration.ms", Value: "1"}}}})
	p.await("")
	p.want(kerr.InvalidProducerIDMapping, p.write(12, "t", "v"))
	busy.want(nil, busy.end(5, true))
}

// TestTransactionEndsByItself completes a transaction although a topic is deleted, a partition has no leader, and the
// coordinator stops before the markers are written.
func TestTransactionEndsByItself(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, nil)
	first, leader := nodes[0], nodes[1]
	for i, name := range []string{"t", "deleted"} {
		leader.propose(&raftmeta.CreateTopic{ID: [16]byte{7, byte(i)}, Name: name, Assignments: [][]int32{{leader.b.nodeID}}})
	}
	p := &transactor{name: "x", pid: -1, epoch: -1, timeout: 60_000}
	// ask tries all nodes until the coordinator responds.
	ask := func(do func() int16, among ...*testNode) (coordinator *testNode) {
		t.Helper()
		until(t, "no node does it", func() bool {
			return slices.ContainsFunc(among, func(n *testNode) bool {
				p.rawConn, coordinator = n.raw(), n
				return do() == 0
			})
		})
		return coordinator
	}
	ask(func() int16 { return p.init(5) }, nodes...)
	ask(func() int16 { return p.code(p.enrolment("deleted"), 3) }, nodes...)
	ask(func() int16 { return p.write(9, "deleted", "v") }, leader)
	ask(func() int16 { return p.write(12, "t", "v") }, leader)
	leader.propose(&raftmeta.DeleteTopic{ID: leader.topicID("deleted")})
	leader.stop()
	coordinator := ask(func() int16 { return p.end(5, true) }, first, nodes[2])
	if got := coordinator.askWeb(http.MethodGet, "/v1/transactions", "").Body.String(); !strings.Contains(got, "PrepareCommit") {
		t.Errorf("while a marker is missing: %s", got)
	}
	coordinator.stop()
	leader.start()
	until(t, "the transaction does not end", func() bool {
		return leader.b.meta.Image().Transaction("", "x").State == raftmeta.TxnCompleteCommit
	})
	if got := leader.committedFrom("t", 0, 12); got != "v" {
		t.Errorf("%q is read", got)
	}
}

func TestTransactionEndsOnceTheDiskHasRoom(t *testing.T) {
	disk := memfs.New()
	var full, refused atomic.Bool
	disk.OnOp(func(op memfs.Op) error {
		if full.Load() && op.Kind == memfs.OpWrite && strings.HasSuffix(op.Name, ".log") {
			refused.Store(true)
			return syscall.ENOSPC
		}
		return nil
	})
	n := &testNode{t: t, dir: t.TempDir(), options: Options{FS: disk}}
	n.start()
	n.createTopic("t", 1)
	p := n.transactor("x", time.Minute)
	p.want(nil, p.write(12, "t", "v"))
	full.Store(true)
	p.want(nil, p.end(5, true))
	until(t, "no marker is tried", refused.Load)
	p.await("PrepareCommit")
	full.Store(false)
	p.await("CompleteCommit")
	if got := n.committedFrom("t", 0, 12); got != "v" {
		t.Errorf("%q is read", got)
	}
}
