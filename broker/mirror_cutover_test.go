package broker

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/api/kafka"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/service/mirror"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
)

// mirrorWithGroup mirrors topics of three records, in which the group g is at offset 1.
func (s *mirrorSite) mirrorWithGroup(topics ...string) {
	s.t.Helper()
	for _, topic := range topics {
		s.source.createTopic(topic, 1)
		s.source.write(topic, "a", "b", "c")
		until(s.t, "the source rejects the commit", func() bool { return s.source.commitAt("g", topic, 1) })
		s.add(`"topics":"` + topic + `"`)
		s.awaitCopy(topic)
	}
}

func TestMirrorIsNotPromotedWithoutTheOffsetsOfARunningGroup(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	s.mirrorWithGroup("t")
	heartbeat := func(epoch int32) bool {
		req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		req.Group, req.MemberID, req.MemberEpoch = "g", "member", epoch
		if epoch == 0 {
			req.RebalanceTimeoutMillis, req.SubscribedTopicNames, req.Topics = 60_000, []string{"other"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		}
		return len(errorsIn(s.raw().ask(req, 1))) == 0
	}
	until(t, "the member cannot join", func() bool { return heartbeat(0) })
	s.command("/promote", `"topics":"t"`, http.StatusConflict, "group g has members here, so its offsets in t cannot be copied")
	s.command("/move-group", `"group":"g"`, http.StatusConflict, "group g has members in this cluster")
	s.expectConsole("POST group/reset", `{"group":"g","topic":"t","moves":[{"partition":0,"from":"-1","to":2}]}`, http.StatusConflict, "members")
	until(t, "the member cannot leave", func() bool { return heartbeat(-1) })
	s.command("/promote", `"topics":"t"`, http.StatusOK, `"g"`)
	if got, _ := s.b.meta.Image().Offset("", "g", s.topicID("t"), 0); got.Offset != 1 {
		t.Errorf("the group is at offset %d", got.Offset)
	}
}

func TestMirrorNoticesHiddenGroups(t *testing.T) {
	t.Parallel()
	s := newMirrorSiteOf(t, enforcing(t), 1)
	allow := func(kinds ...acl.Kind) {
		list := []kafka.Right{{Operation: acl.Read, Kind: acl.Topic}, {Operation: acl.DescribeConfigs, Kind: acl.Topic}}
		for _, kind := range kinds {
			list = append(list, kafka.Right{Operation: acl.Describe, Kind: kind})
		}
		s.source.allow(list...)
	}
	allow()
	s.writeFile("password", "right")
	s.point(s.source.addr, "user: alice", "password-file: password")
	s.mirrorWithGroup("t", "u")
	s.command("/move-group", `"group":"g"`, http.StatusConflict, "lacks the permission Describe")
	s.command("/promote", `"topics":"t"`, http.StatusConflict, "Describe on the cluster")
	allow(acl.Cluster)
	s.command("/promote", `"topics":"t"`, http.StatusConflict, "needs the permission Describe: g;")
	allow(acl.Group)
	s.command("/promote", `"topics":"t","visible_groups_only":true`, http.StatusOK, "only the visible groups")
	s.source.allow(kafka.Right{Operation: acl.Describe, Kind: acl.Group})
	s.command("/move-group", `"group":"g"`, http.StatusConflict, "topic u: the source's user needs the permission Describe")
	allow(acl.Cluster, acl.Group)
	s.awaitCopy("u")
	s.command("/promote", `"topics":"u"`, http.StatusOK, `"g"`)
	for _, topic := range []string{"t", "u"} {
		if got, _ := s.b.meta.Image().Offset("", "g", s.topicID(topic), 0); got.Offset != 1 {
			t.Errorf("the group is at offset %d in %s", got.Offset, topic)
		}
	}
}

// onPromotion is the output of a logger. It runs right after a topic has become writable.
type onPromotion func()

func (f *onPromotion) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("mirror topic promoted")) {
		(*f)()
	}
	return len(line), nil
}

func TestMirrorReportsWhatArrivesDuringTheCutOver(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	var hook onPromotion
	s.stop()
	s.logTo = slog.New(slog.NewTextHandler(&hook, nil))
	s.start()
	s.mirrorWithGroup("committed", "late1", "late2", "quiet", "rewound", "shared")
	promote := func(ctx context.Context, topics string) (mirror.PromoteResult, error) {
		return s.b.mirrors.Promote(ctx, mirror.PromoteRequest{Selection: mirror.Selection{Source: "old", Topics: topics}})
	}
	expect := func(topics, writes, commits string) {
		t.Helper()
		r, err := promote(t.Context(), topics)
		if err != nil || strings.Join(r.LateWrites, ";") != writes || strings.Join(r.LateCommits, ";") != commits {
			t.Fatalf("promote %s: %+v, %v", topics, r, err)
		}
	}
	interrupt := func(topics string) {
		t.Helper()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		hook = onPromotion(cancel)
		if r, err := promote(ctx, topics); len(r.Topics) == 0 || err == nil && len(r.LateWrites) == 0 {
			t.Fatalf("the interrupted promotion of %s: %+v, %v", topics, r, err)
		}
	}
	const lateCommit = "group g has committed offsets in %s at the source that were not copied"

	hook = func() { s.source.commitAt("g", "committed", 2) }
	expect("committed", "", fmt.Sprintf(lateCommit, "committed"))

	interrupt("late.*")
	s.source.write("late1", "d")
	s.source.commitAt("g", "late1", 2)
	s.raw().ask(&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "late1",
	}}}, 2)
	for range 2 { // the second time, no mirror topic is left
		expect("late.*", "late1:0 has new records at the source, from offset 3 to 3", fmt.Sprintf(lateCommit, "late1"))
	}
	s.command("/promote", `"topics":"late.*|committed","force":true`, http.StatusOK, "no longer checked")

	s.source.b.openQueue(t, "", "shared")
	interrupt("rewound")
	interrupt("shared")
	s.source.commitAt("g", "rewound", 0)
	w := s.source.worker("a", "shared")
	w.expect(1, "0-0/1")
	w.ack(0, 0, ackAccept)
	expect("rewound", "", fmt.Sprintf(lateCommit, "rewound"))
	expect("shared", "", strings.Replace(fmt.Sprintf(lateCommit, "shared"), " g ", " q ", 1))
	s.command("/promote", `"topics":"rewound|shared","force":true`, http.StatusOK, "no longer checked")

	interrupt("quiet")
	expect("quiet", "", "")
	s.command("/promote", `"topics":".*"`, http.StatusConflict, "promoted already")
	for topic := range s.b.meta.Image().Topics("") {
		if len(config.WithoutMirror(topic.Config)) != len(topic.Config)-1 { // the cluster id stays
			t.Errorf("%s keeps the configs %v", topic.Name, topic.Config)
		}
	}
}

func TestMirrorIsNotPromotedOverLocalLookalikes(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	s.mirrorWithGroup("t1", "t2")
	until(t, "the trial cannot commit", func() bool { return s.commitAt("g", "t1", 3) })
	s.command("/promote", `"topics":"t1"`, http.StatusConflict, "group g has higher offsets in t1 here")
	s.command("/move-group", `"group":"g","overwrite":true`, http.StatusOK, `"t1"`)
	until(t, "the moved group cannot commit", func() bool { return s.commitAt("g", "t1", 3) })
	until(t, "the group cannot commit at the source", func() bool { return s.source.commitAt("g", "t1", 0) })
	s.command("/promote", `"topics":"t1"`, http.StatusConflict, "its last ones at the source were not moved")
	s.command("/move-group", `"group":"g","overwrite":true`, http.StatusOK, `"t1"`)
	until(t, "the moved group cannot commit", func() bool { return s.commitAt("g", "t1", 3) })
	s.command("/promote", `"topics":"t1"`, http.StatusOK, `"t1"`)

	s.source.createTopic("t3", 1)
	s.createTopic("t3", 1)
	s.command("/promote", `"topics":"t.*"`, http.StatusConflict, "t3 matches at the source, but the topic of that name here is not a copy")
	s.command("/promote", `"topics":"t[12]"`, http.StatusOK, `"t2"`)
}

func TestPromotionMovesShareGroups(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	s.mirrorWithGroup("t")
	s.source.b.openQueue(t, "", "t")
	w := s.source.worker("a", "t")
	w.expect(2, "0-1/1")
	w.ack(0, 0, ackAccept)
	heartbeat := func(epoch int32) bool {
		req := &kmsg.ShareGroupHeartbeatRequest{GroupID: "q", MemberID: "a", MemberEpoch: epoch, SubscribedTopicNames: []string{"t"}}
		return len(errorsIn(s.source.raw().ask(req, 1))) == 0
	}
	until(t, "the member cannot join", func() bool { return heartbeat(0) })
	s.command("/promote", `"topics":"t"`, http.StatusConflict, "group q has members at the source that read t")
	until(t, "the member cannot leave", func() bool { return heartbeat(-1) })
	s.command("/move-group", `"group":"q"`, http.StatusConflict, "is a share group")
	until(t, "a consumer group cannot take the id", func() bool { return s.commitAt("q", "t", 0) })
	s.command("/promote", `"topics":"t"`, http.StatusConflict, "of another type")
	until(t, "the group cannot be deleted", func() bool {
		return len(errorsIn(s.raw().ask(&kmsg.DeleteGroupsRequest{Groups: []string{"q"}}, 2))) == 0
	})
	for _, part := range []string{"share group q restarts at its start offsets with lag 2,", "the configs of share group q are not copied"} {
		s.command("/promote", `"topics":"t","dry_run":true`, http.StatusOK, part)
	}
	if s.b.queueState("", "t") != nil {
		t.Error("the dry run has copied the group")
	}
	s.raw().ask(startAt("q", "t", 0, 2), 0)
	for _, fields := range []string{`"topics":"t","dry_run":true`, `"topics":"t"`} {
		s.command("/promote", fields, http.StatusConflict, "share group q has read t:0 up to offset 2 here, and starts at 1 at the source")
	}
	s.wantCode("delete the trial", &kmsg.DeleteGroupsRequest{Groups: []string{"q"}}, 2, nil)
	promoted := s.askWeb(http.MethodPost, "/v1/mirrors/promote", `{"source":"old","topics":"t"}`)
	for _, part := range []string{`"q"`, "share group q restarts at its start offsets with lag 2,"} {
		if promoted.Code != http.StatusOK || !strings.Contains(promoted.Body.String(), part) {
			t.Fatalf("promote: %d %s, want %s", promoted.Code, promoted.Body, part)
		}
	}
	s.worker("a", "t").expect(1, "1-1/1", "b")
}

// The mirror is connected, but the rate limit holds it back while the source purges a tombstone.
func TestMirrorNoticesPurgesWhileItIsBehind(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"compact", "delete"} {
		s := newMirrorSite(t, 1)
		s.source.createTopic("t", 1, "cleanup.policy", policy, "delete.retention.ms", "1")
		s.source.writeKeyed("t", "a=secret")
		s.add(`"topics":"t"`)
		s.awaitCopy("t")
		s.limitRate("1")
		until(t, "the mirror is not behind", func() bool {
			return time.Since(time.UnixMilli(s.status("t").Partitions[0].CaughtUpMS)) > 2*time.Second
		})
		s.source.writeKeyed("t", "a\nb=1")
		s.source.purge("t", 1)
		s.source.alterTopic("t", "delete.retention.ms", "1")
		s.limitRate("1000000")
		s.expectStale("t", true)
	}
}

func TestMirrorStopsAtAGapThatIsTooSmallForItsAbortMarkers(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	s.source.createTopic("t", 1)
	first, second := s.source.transactor("first", time.Minute), s.source.transactor("second", time.Minute)
	first.want(nil, first.write(12, "t", "a"))
	second.want(nil, second.write(12, "t", "b"))
	s.add(`"topics":"t"`)
	s.awaitCopy("t")
	s.outage("t", func() {
		second.want(nil, second.end(5, false))
		second.await("CompleteAbort")
		s.source.deleteBefore("t", 3)
		s.source.write("t", "c")
	})
	s.awaitState("t", mirror.Diverged)
}

// The source's groups have read only the first of two partitions.
func TestPromotionOfPartitionsWithoutOffsets(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	s.source.createTopic("t", 2)
	for partition := range int32(2) {
		s.source.raw().produce(9, -1, "t", partition, testBatch(t, nil, "a", "b"))
	}
	until(t, "the source rejects the commit", func() bool { return s.source.commitAt("g", "t", 1) })
	s.add(`"topics":"t"`)
	s.awaitCopy("t")
	trial := &kmsg.OffsetCommitRequest{Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
		Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: 1, Offset: 2, LeaderEpoch: -1}},
	}}}
	until(t, "the trial cannot commit", func() bool { return len(errorsIn(s.raw().ask(trial, 9))) == 0 })
	s.command("/move-group", `"group":"g","overwrite":true`, http.StatusConflict, "t:1 here, and none at the source")
	s.command("/promote", `"topics":"t"`, http.StatusConflict, "t:1 here, and none at the source")
	s.wantCode("delete the trial", &kmsg.DeleteGroupsRequest{Groups: []string{"g"}}, 2, nil)

	s.source.createTopic("other", 1)
	s.source.b.openQueue(t, "", "other")
	s.b.openQueue(t, "", "t")
	s.command("/promote", `"topics":"t"`, http.StatusConflict, "share group q has read t here, but not at the source")
	s.wantCode("delete the trial", &kmsg.DeleteGroupsRequest{Groups: []string{"q"}}, 2, nil)

	pending := s.source.transactor("pending", time.Minute)
	pending.want(nil, pending.code(pending.groupEnrolment("new"), 3))
	staged := pending.offsets("new", 1)
	staged.Topics[0].Topic = "t"
	pending.want(nil, pending.code(staged, 3))
	s.command("/promote", `"topics":"t"`, http.StatusConflict, "group new is still committing")
	join := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	join.Group, join.MemberID, join.RebalanceTimeoutMillis = "new", "member", 60_000
	join.SubscribedTopicNames, join.Topics = []string{"other"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	until(t, "the member cannot join", func() bool { return len(errorsIn(s.source.raw().ask(join, 1))) == 0 })
	s.command("/promote", `"topics":"t"`, http.StatusConflict, "group new is still committing")
	pending.want(nil, pending.end(3, false))
	pending.await("CompleteAbort")
	s.command("/promote", `"topics":"t","dry_run":true`, http.StatusOK, "group g has no offset in t:1;")
	s.command("/move-group", `"group":"g"`, http.StatusOK, "group g has no offset in t:1;")
	s.wantCode("undo the move", &kmsg.DeleteGroupsRequest{Groups: []string{"g"}}, 2, nil)
	s.command("/promote", `"topics":"t"`, http.StatusOK, `"g"`)
}

func TestPromotionOfATopicThatAMovedGroupReadOnlyHere(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	for _, topic := range []string{"busy", "idle"} {
		s.source.createTopic(topic, 1)
		s.source.write(topic, "a")
	}
	until(t, "the source rejects the commit", func() bool { return s.source.commitAt("g", "busy", 1) })
	s.add(`"topics":".*"`)
	s.awaitCopy("idle")
	until(t, "the trial cannot commit", func() bool { return s.commitAt("g", "idle", 1) })
	s.command("/move-group", `"group":"g"`, http.StatusConflict, "idle:0 here, and none at the source")
	s.wantCode("delete the trial", &kmsg.DeleteGroupsRequest{Groups: []string{"g"}}, 2, nil)
	s.command("/move-group", `"group":"g"`, http.StatusOK, `"busy"`)
	until(t, "the moved group cannot commit", func() bool { return s.commitAt("g", "idle", 1) })
	s.command("/promote", `"topics":".*"`, http.StatusOK, `"idle"`)
}

func TestMirrorCompactsNoMoreThanItsSource(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1, func(o *Options) { o.Config["mirror.sync.interval.ms"] = "3600000" })
	for key, value := range map[string]string{"cleanup.policy": "delete", "min.compaction.lag.ms": "86400000", "delete.retention.ms": "864000000"} {
		topic := strings.ReplaceAll(key, ".", "-")
		s.source.createTopic(topic, 1, "cleanup.policy", "compact")
		s.add(`"topics":"` + topic + `"`)
		s.source.write(topic, "a")
		s.awaitCopy(topic)
		s.source.alterTopic(topic, key, value)
		s.source.write(topic, "b")
		s.awaitCopy(topic)
		if here, _ := s.b.meta.Image().Topic("", topic); here.Config[key] != value {
			t.Errorf("a record has arrived while %s is still %s", key, here.Config[key])
		}
	}
}

func TestPromotionWaitsForRecordsAboveTheHighWatermark(t *testing.T) {
	t.Parallel()
	source := startCluster(t, 3, nil)
	leader := source[0]
	leader.wantCode("create", &kmsg.CreateTopicsRequest{TimeoutMillis: 10_000, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: "t", NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{leader.b.nodeID, source[2].b.nodeID}}},
		Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: new("2")}},
	}}}, 7, nil)
	s := newMirrorSiteOf(t, leader, 1)
	until(t, "the source takes no records", func() bool { return leader.raw().produce(9, -1, "t", 0, testBatch(t, nil, "a")).ErrorCode == 0 })
	s.add(`"topics":"t"`)
	s.awaitCopy("t")
	source[2].stop()
	until(t, "the source takes no records", func() bool { return leader.raw().produce(9, 1, "t", 0, testBatch(t, nil, "b")).ErrorCode == 0 })
	until(t, "the promotion does not name the records", func() bool { // while a coordinator moves, it fails for another reason
		_, err := s.b.mirrors.Promote(t.Context(), mirror.PromoteRequest{Selection: mirror.Selection{Source: "old", Topics: "t"}})
		if err == nil {
			t.Fatal("the topic was promoted without an acknowledged record")
		}
		return strings.Contains(err.Error(), "not replicated yet")
	})
}

func TestCutOverComparesTheStartsOfTheLogs(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	s.mirrorWithGroup("follows")
	s.source.createTopic("keeps", 1)
	s.source.write("keeps", "a", "b", "c")
	s.source.b.openQueue(t, "", "keeps")
	s.add(`"topics":"keeps","keep":true`)
	s.awaitCopy("keeps")
	for _, topic := range []string{"follows", "keeps"} { // as turning off tiered storage and a shorter retention do
		h := s.b.host.Get(manager.Key{Topic: s.topicID(topic)})
		testutil.Must(t, s.b.host.DeleteBefore(t.Context(), h, 2, s.partitionOn(topic, 0).LeaderEpoch))
	}
	s.command("/move-group", `"group":"g"`, http.StatusConflict, "group g has not read offsets 1 to 1 of follows:0")
	s.command("/promote", `"topics":"follows"`, http.StatusConflict, "group g has not read offsets 1 to 1 of follows:0")
	s.command("/promote", `"topics":"follows"`, http.StatusConflict, "begins at offset 2 here, and at 0 at the source")
	s.command("/promote", `"topics":"keeps"`, http.StatusConflict, "group q has not read offsets 0 to 1 of keeps:0")
	s.source.wantCode("delete", &kmsg.DeleteGroupsRequest{Groups: []string{"q"}}, 2, nil)
	s.command("/promote", `"topics":"keeps"`, http.StatusOK, "lacks old records that the source still has")
	s.source.deleteBefore("follows", 2)
	s.command("/promote", `"topics":"follows"`, http.StatusOK, `"g"`)
}

func TestDamagedMirrorIsNotPromoted(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	s.source.createTopic("t", 1)
	s.add(`"topics":"t"`)
	for _, value := range []string{"a", "b", "c"} {
		s.source.write("t", value)
		s.awaitCopy("t")
		testutil.Must(t, s.replicaOf("t").Log().Roll())
	}
	until(t, "the source rejects the commit", func() bool { return s.source.commitAt("g", "t", 1) })
	s.stop()
	middle, err := filepath.Glob(filepath.Join(s.dir, "log", "t-0", "00000000000000000001.*"))
	testutil.Must(t, err)
	for _, path := range middle {
		testutil.Must(t, os.Remove(path))
	}
	s.start()
	s.awaitCopy("t")
	until(t, "the damage is not reported", func() bool { return s.metric("chronik_mirror_inconsistent") == 1 })
	s.command("/move-group", `"group":"g"`, http.StatusConflict, "is damaged here")
	s.command("/promote", `"topics":"t"`, http.StatusConflict, "is damaged here: the records from offset 1")

	until(t, "the damage is not stored", func() bool {
		here, _ := s.b.meta.Image().Topic("", "t")
		return here.Config[config.MirrorDamaged] == "0"
	})
	s.stop()
	testutil.Must(t, os.Remove(filepath.Join(s.dir, manager.LossesFile)))
	s.start()
	s.awaitCopy("t")
	s.command("/promote", `"topics":"t"`, http.StatusConflict, "is damaged here")
}

func TestMirrorAbortsATransactionThatLostItsRecords(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	s.source.createTopic("t", 1, "cleanup.policy", "compact", "delete.retention.ms", "1")
	p := s.source.transactor("p", time.Minute)
	p.want(nil, p.write(12, "t", "aborted"))
	s.add(`"topics":"t"`)
	s.awaitCopy("t")
	s.outage("t", func() {
		p.want(nil, p.end(5, false))
		p.await("CompleteAbort")
		s.source.write("t", "b", "c")
		l := s.source.replicaOf("t").Log()
		testutil.Must(t, l.Roll())
		until(t, "the source is not compacted", func() bool {
			_, err := l.Compact(t.Context())
			return err == nil && len(committedRecords(s.source.replicaOf("t"))) == 1
		})
	})
	p.want(nil, p.write(12, "t", "next"))
	p.want(nil, p.end(5, true))
	s.expectCommitted("t", "3:c", "4:next")
	s.expectStale("t", false)
}

func TestDryRunMakesTheChecksThatNeedNoStoppedClients(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	s.source.createTopic("t", 1, "flush.ms", "5")
	p := s.source.transactor("p", time.Minute)
	p.want(nil, p.write(12, "t", "open"))
	s.add(`"topics":"t"`)
	s.awaitCopy("t")
	const dryRun = `"topics":"t.*","dry_run":true`
	s.command("/promote", dryRun, http.StatusOK, `for the cut-over: t:0 has an open transaction`)
	s.command("/promote", dryRun, http.StatusOK, `{"config":"flush.ms","source":"5","here":"`)
	s.command("/promote", dryRun+`,"force":true`, http.StatusOK, `"topics":["t"]`)
	s.source.createTopic("two", 1)
	s.command("/promote", dryRun, http.StatusConflict, "two matches at the source, but is not mirrored")
	s.awaitState("t", mirror.Copying)
}

func TestDryRunNamesTheClientsThatAreNoMembers(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	s.mirrorWithGroup("t")
	s.propose(&raftmeta.SetConfig{Type: raftmeta.BrokerResource, Change: raftmeta.ConfigChange{
		Ops: []raftmeta.ConfigOp{{Key: "mirror.promote.quiet.ms", Value: "2000"}},
	}})
	s.b.host.CatchUp()
	done := make(chan string, 1)
	go func() {
		done <- s.askWeb(http.MethodPost, "/v1/mirrors/promote", `{"source":"old","topics":"t","dry_run":true}`).Body.String()
	}()
	for offset, tick := int64(2), time.Tick(100*time.Millisecond); len(done) == 0; offset++ {
		s.source.write("t", "more")
		s.source.commitAt("g", "t", offset)
		<-tick
	}
	got := <-done
	for _, part := range []string{"for the cut-over: group g still commits offsets", "for the cut-over: t:0 has new records"} {
		if !strings.Contains(got, part) {
			t.Errorf("%s lacks %q", got, part)
		}
	}
}

func TestDryRunFailsDuringTheFirstCopy(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	s.source.createTopic("t", 1)
	for range 20 {
		s.source.write("t", strings.Repeat("x", 500_000))
	}
	s.limitRate("100000")
	s.add(`"topics":"t"`)
	s.awaitState("t", mirror.Copying)
	s.command("/promote", `"topics":"t","dry_run":true`, http.StatusConflict, "t:0 has not caught up")
}

func TestPromotionWarnsOfAGroupWhoseTopicWasCopiedAgain(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	s.mirrorWithGroup("t")
	s.command("/move-group", `"group":"g"`, http.StatusOK, `"t"`)
	s.propose(&raftmeta.DeleteTopic{ID: s.topicID("t")})
	s.add(`"topics":"t"`)
	s.awaitCopy("t")
	s.command("/promote", `"topics":"t","dry_run":true`, http.StatusOK, "group g exists here, and gets offsets from the source")
}

func TestAcceptingADivergenceNamesWhatIsMissing(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	s.mirrorWithGroup("t")
	s.setState("t", config.MirrorDiverged, "0")
	s.b.host.CatchUp()
	s.source.write("t", "new")
	for _, part := range []string{"ends at offset 3 here and at 4 at the source", "lacks all that the source has received since", "group g in t:0 was not copied"} {
		s.command("/promote", `"topics":"t","accept":["diverged"],"dry_run":true`, http.StatusOK, part)
	}
}

func TestAcceptingADoubtLeavesTheOtherChecks(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	s.source.createTopic("t", 1)
	p := s.source.transactor("p", time.Minute)
	p.want(nil, p.write(12, "t", "open"))
	s.add(`"topics":"t"`)
	s.awaitCopy("t")
	s.setState("t", config.MirrorStale, "a key is missing")
	s.setState("t", config.MirrorDamaged, "0")
	s.command("/promote", `"topics":"t","accept":["lasting"]`, http.StatusConflict, "only these can be accepted")
	s.command("/promote", `"topics":"t","accept":["stale"]`, http.StatusConflict, "is damaged here")
	s.command("/promote", `"topics":"t","accept":["damaged"]`, http.StatusConflict, "is stale")
	s.command("/promote", `"topics":"t","accept":["stale","damaged"]`, http.StatusConflict, "has an open transaction")
	p.want(nil, p.end(5, true))
	p.await("CompleteCommit")
	s.awaitCopy("t")
	s.command("/promote", `"topics":"t","accept":["stale","damaged"]`, http.StatusOK, "ignored: t is stale")
}

func TestPromotionOfAStoppedMirrorExpiresNothing(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	for _, topic := range []string{"following", "deleted", "unreachable"} {
		s.source.createTopic(topic, 1, "retention.ms", "60000", "retention.bytes", "1000")
	}
	s.add(`"topics":".*"`)
	promote := func(topic, says, want string) {
		t.Helper()
		s.command("/promote", `"topics":"`+topic+`","force":true`, http.StatusOK, says)
		if here, _ := s.b.meta.Image().Topic("", topic); here.Config["retention.ms"]+" "+here.Config["retention.bytes"] != want {
			t.Errorf("%s has the configs %v", topic, here.Config)
		}
	}
	s.awaitCopy("following")
	promote("following", `"warnings":[]`, "60000 1000")
	s.source.propose(&raftmeta.DeleteTopic{ID: s.source.topicID("deleted")})
	promote("deleted", "topic alter deleted -c retention.ms=60000 -c retention.bytes=1000", "-1 -1")
	s.writeFile("old.yaml", "")
	promote("unreachable", "so it gets no retention", "-1 -1")
}

func TestAddingOverAnotherTopicFails(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	s.source.createTopic("local", 1)
	s.source.createTopic("t", 1)
	s.createTopic("local", 1)
	s.command("", `"topics":"local"`, http.StatusOK, `"failed"`)
	s.add(`"topics":"t"`)
	s.command("", `"topics":"t"`, http.StatusOK, `"skipped"`)
	s.command("", `"topics":"t","keep":true`, http.StatusOK, `"failed"`)
	s.command("", `"topics":"t","configs":{"search.enable":"true"}`, http.StatusOK, "with other configs")
	s.source.createTopic("u", 1)
	s.writeFile("same.yaml", "bootstrap-server: "+s.source.addr)
	s.command("", `"source":"same","topics":"t|u"`, http.StatusOK, "already mirrored from source old")
	s.command("/promote", `"source":"same","topics":"t|u"`, http.StatusConflict, "is mirrored from source old")
	s.command("/promote", `"topics":"t","force":true`, http.StatusOK, `["t"]`)
	s.command("", `"topics":"t"`, http.StatusOK, `"skipped"`)
}

func TestPromotionNeedsTheConfigsOfTheSource(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	for topic, change := range map[string][2]string{"compacted": {"cleanup.policy", "compact"}, "shortened": {"retention.ms", "60000"}} {
		s.source.createTopic(topic, 1, "retention.ms", "86400000")
		s.add(`"topics":"` + topic + `","configs":{"remote.storage.enable":"true","local.retention.ms":"3600000"}`)
		s.awaitCopy(topic)
		s.source.alterTopic(topic, change[0], change[1])
		for _, fields := range []string{`,"dry_run":true`, ``} {
			s.command("/promote", `"topics":"`+topic+`"`+fields, http.StatusConflict, "configs are invalid here")
		}
		s.command("/promote", `"topics":"`+topic+`","force":true`, http.StatusOK, "so it gets no retention")
	}
}

func TestForcedPromotionAppliesNoOutdatedRetention(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	s.source.createTopic("t", 1, "retention.ms", "-1")
	s.add(`"topics":"t"`)
	s.awaitCopy("t")
	s.propose(&raftmeta.SetConfig{Type: raftmeta.BrokerResource, Change: raftmeta.ConfigChange{
		Ops: []raftmeta.ConfigOp{{Key: "mirror.sync.interval.ms", Value: "600000"}},
	}})
	s.b.host.CatchUp()
	s.setState("t", "retention.ms", "60000")
	s.command("/promote", `"topics":"t","force":true`, http.StatusOK, `["t"]`)
	if here, _ := s.b.meta.Image().Topic("", "t"); here.Config["retention.ms"] != "-1" {
		t.Errorf("the topic has the configs %v", here.Config)
	}
}

func TestPromotionNamesAMovedGroupThatHasReadOn(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	s.source.createTopic("t", 1)
	s.source.write("t", "a", "b")
	until(t, "the source rejects the commit", func() bool { return s.source.commitAt("g", "t", 1) })
	s.add(`"topics":"t"`)
	s.command("/move-group", `"group":"g"`, http.StatusOK, `"t"`)
	s.wantCode("undo the move", &kmsg.DeleteGroupsRequest{Groups: []string{"g"}}, 2, nil)
	until(t, "the trial cannot commit", func() bool { return s.commitAt("g", "t", 2) })
	s.command("/promote", `"topics":"t"`, http.StatusOK, "if those are from a later trial")
}
