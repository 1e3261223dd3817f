package broker

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/service/backup"
	"github.com/chronik-stream/chronik/internal/service/mirror"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/batches"
)

func (n *testNode) backUp() {
	n.t.Helper()
	if _, err := n.b.backups.Start(n.t.Context(), false); err != nil {
		n.t.Fatal(err)
	}
	until(n.t, "the backup does not complete", func() bool {
		runs, _ := n.b.backups.Runs(n.t.Context())
		return len(runs) > 0 && runs[0].State == "complete"
	})
}

func TestMirrorRejectsEveryLocalWrite(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	s.source.createTopic("t", 1)
	theirs := s.source.transactor("theirs", time.Minute)
	theirs.want(nil, theirs.write(12, "t", "open"))
	s.add(`"topics":"t"`)
	s.awaitCopy("t")
	s.createTopic("local", 1)

	ours := s.transactor("ours", time.Minute)
	marker := ours.marker("t", true)
	marker.Markers[0].ProducerID, marker.Markers[0].ProducerEpoch = theirs.pid|batches.MirroredProducer, theirs.epoch
	wider := &kmsg.CreatePartitionsRequest{TimeoutMillis: 10_000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: 2}}}
	for route, code := range map[string]int16{
		"Produce":               s.raw().produce(9, -1, "t", 0, testBatch(t, nil, "x")).ErrorCode,
		"transactional Produce": ours.write(12, "t", "x"),
		"AddPartitionsToTxn":    ours.code(ours.enrolment("t"), 3),
		"WriteTxnMarkers":       ours.code(marker, 1),
		"DeleteRecords":         s.deleteBefore("t", 1),
		"CreatePartitions":      ours.code(wider, 3),
	} {
		if code != kerr.PolicyViolation.Code {
			t.Errorf("%s: code %d", route, code)
		}
	}
	s.expectWeb("", "POST /t/_bulk", "{\"index\":{}}\n{\"a\":1}\n", http.StatusOK, `"status":403`)
	s.expectWeb("", "POST /t/_doc", `{"a":1}`, http.StatusForbidden, "read-only")
	s.expectWeb("", "GET /v1/transactions", "", http.StatusOK, `"Mirrored"`)
	ours.want(nil, ours.write(12, "local", "a"))
	ours.want(nil, ours.end(5, true))
	ours.await("CompleteCommit")

	for _, key := range []string{config.MirrorSource, config.MirrorKeep, "retention.ms", "max.message.bytes"} {
		if r := s.alterTopic("t", key, "1"); r.ErrorCode != kerr.InvalidConfig.Code {
			t.Errorf("alter %s: %+v", key, r)
		}
	}
	if r := s.alterTopic("local", config.MirrorSource, "old"); r.ErrorCode != kerr.InvalidConfig.Code {
		t.Errorf("an ordinary topic became a mirror: %+v", r)
	}
	replace := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t",
		Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "flush.mode", Value: new("os")}},
	}}}
	ours.want(nil, ours.code(replace, 2))
	if topic, _ := s.b.meta.Image().Topic("", "t"); !config.IsMirror(topic.Config) || topic.Config["retention.ms"] != "-1" || topic.Config["flush.mode"] != "os" {
		t.Errorf("after AlterConfigs: %v", topic.Config)
	}
	theirs.want(nil, theirs.end(5, true))
	s.expectCommitted("t", "0:open")
}

// The source's producer has the id and the sequence numbers of a local one, and a transaction is open in the backup.
func TestMirrorThroughRestartRestoreAndPromotion(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	s := newMirrorSite(t, 1, func(o *Options) { o.ObjectStore = store })
	s.source.createTopic("t", 1)
	theirs := s.source.transactor("id", time.Minute)
	s.source.raw().produce(9, -1, "t", 0, testBatch(t, &producer{id: 77}, "a"))
	theirs.want(nil, theirs.write(12, "t", "b"))
	s.add(`"topics":"t"`)
	s.awaitCopy("t")
	s.backUp()
	s.stop()

	s.dir, s.options.Restore.From = t.TempDir(), store
	s.start()
	s.awaitCopy("t")
	img, holds := s.b.meta.Image(), s.b.txns.Holds() // a restored node aborts hanging transactions that are older than the restore
	if len(holds) != 1 || holds[0].Hanging || img.IssuedBeforeRollback(holds[0].Producer.ID) || !img.IssuedBeforeRollback(theirs.pid) {
		t.Fatalf("the restore may abort the source's transaction: %+v", holds)
	}
	theirs.want(nil, theirs.end(5, true))
	theirs.want(nil, theirs.write(12, "t", "never committed"))
	s.awaitCopy("t")
	s.command("/promote", `"topics":"t"`, http.StatusConflict, "open transaction")
	s.command("/promote", `"topics":"t","force":true`, http.StatusOK, "open transaction")

	s.stop()
	s.start()
	if r := s.raw().produce(9, -1, "t", 0, testBatch(t, &producer{id: 77}, "c")); r.ErrorCode != 0 || r.BaseOffset != 5 {
		t.Errorf("the local producer's first batch: %+v", r)
	}
	ours := s.transactor("id", time.Minute)
	ours.want(nil, ours.write(12, "t", "d"))
	ours.want(nil, ours.end(5, true))
	s.expectCommitted("t", "0:a", "1:b", "5:c", "6:d")
}

func TestMirrorOfHighOffsetsOnThreeNodes(t *testing.T) {
	t.Parallel()
	const base = 1<<33 + 5
	store := t.TempDir()
	s := newMirrorSite(t, 3, func(o *Options) { o.ObjectStore = store })
	jump := func(to int64) {
		if err := s.source.replicaOf("t").Log().Reset(to); err != nil {
			t.Fatal(err)
		}
		s.source.stop()
		s.source.start()
	}
	s.source.createTopic("t", 1)
	jump(base)
	s.point(s.source.addr)
	s.add(`"topics":"t","keep":true,"replication_factor":3,"configs":{"search.enable":"true"}`)
	s.awaitCopy("t")
	until(t, "the log start does not follow", func() bool { return s.replicaOf("t").Offsets().Start == base })
	s.source.write("t", "first")
	s.awaitCopy("t")
	s.outage("t", func() { jump(2 * base) })
	s.source.write("t", "second")
	want := []string{fmt.Sprint(base, ":first"), fmt.Sprint(2*base, ":second")}
	for _, n := range s.nodes {
		n.expectCommitted("t", want...)
	}
	until(t, "the records are not found", func() bool {
		return strings.Contains(s.askWeb(http.MethodGet, "/t/_count?q=first+second", "").Body.String(), `"count":2`)
	})

	leader := nodeOf(t, s.nodes, s.partitionOn("t", 0).Leader)
	leader.stop()
	s.source.write("t", "third")
	leader.start()
	want = append(want, fmt.Sprint(2*base+1, ":third"))
	leader.expectCommitted("t", want...)

	s.backUp()
	if _, err := s.b.backups.RestoreTopic(t.Context(), backup.TopicRestore{Topic: "t", As: "copy"}); err != nil {
		t.Fatal(err)
	}
	s.expectCommitted("copy", want...)
	if topic, _ := s.b.meta.Image().Topic("", "copy"); config.IsMirror(topic.Config) || !config.IsCopied(topic.Config) {
		t.Errorf("a topic that was restored under another name is a mirror, or is not marked as copied: %v", topic.Config)
	}
}

func TestMirrorFollowsDeletionsAndConfigs(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1, func(o *Options) { o.ObjectStore = t.TempDir() })
	for _, topic := range []string{"follows", "keeps", "tiered"} {
		s.source.createTopic(topic, 1)
		s.source.write(topic, "a", "b", "c")
		s.source.deleteBefore(topic, 1)
	}
	s.add(`"topics":"follows"`)
	s.add(`"topics":"keeps","keep":true,"configs":{"retention.ms":"86400000"}`)
	s.add(`"topics":"tiered","configs":{"remote.storage.enable":"true","segment.ms":"100","local.retention.ms":"1"}`)
	s.expectCommitted("follows", "1:b", "2:c")
	s.expectCommitted("keeps", "1:b", "2:c")
	until(t, "nothing is tiered", func() bool { return s.b.meta.Image().Tier(s.topicID("tiered"), 0).HasRecords() })

	for _, topic := range []string{"keeps", "follows", "tiered"} {
		s.source.deleteBefore(topic, 2)
		s.source.alterTopic(topic, "retention.ms", "7200000")
	}
	s.source.propose(&raftmeta.CreatePartitions{ID: s.source.topicID("follows"), ExpectedCount: 1, Assignments: [][]int32{{1}}})
	s.expectCommitted("follows", "2:c")
	until(t, "the topics do not follow", func() bool {
		topic, _ := s.b.meta.Image().Topic("", "follows")
		return len(topic.Partitions) == 2 && topic.Config["retention.ms"] == "7200000" && s.replicaOf("tiered").Offsets().Start == 2
	})

	// The source deletes a marker before it is copied. The transaction must not take the outcome of the next one.
	p := s.source.transactor("p", time.Minute)
	p.want(nil, p.write(12, "keeps", "aborted"))
	s.awaitCopy("keeps")
	s.outage("keeps", func() {
		p.want(nil, p.end(5, false))
		p.want(nil, p.write(12, "keeps", "d"))
		p.want(nil, p.end(5, true))
		s.source.deleteBefore("keeps", 5)
	})
	s.expectCommitted("keeps", "1:b", "2:c", "5:d")
	if topic, _ := s.b.meta.Image().Topic("", "keeps"); topic.Config["retention.ms"] != "86400000" {
		t.Errorf("with keep, retention.ms became %s", topic.Config["retention.ms"])
	}
	until(t, "the skipped offset is not counted", func() bool { return s.metric("chronik_mirror_skipped_offsets_total") == 1 })

	// A new leader knows of that gap, and finds one in a partition that was still empty, and one inside a batch.
	s.source.createTopic("empty", 1)
	s.source.createTopic("cut", 1)
	s.add(`"topics":"empty"`)
	s.add(`"topics":"cut","keep":true`)
	s.stop()
	s.source.write("cut", "a", "b", "c", "d")
	s.source.deleteBefore("cut", 3)
	s.source.write("empty", "a", "b")
	s.source.deleteBefore("empty", 2)
	s.start()
	s.awaitCopy("empty")
	s.expectCommitted("cut", "3:d")
	for topic, want := range map[string]int64{"follows": 0, "keeps": 1, "empty": 2, "cut": 3} {
		if got := s.status(topic).Partitions[0].SkippedOffsets; got != want {
			t.Errorf("%s has skipped %d offsets, want %d", topic, got, want)
		}
	}
}

func TestMirrorExpiresNothingByItself(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	s.source.createTopic("t", 1, "retention.ms", "1", "retention.bytes", "1") // the source checks them only every 5 minutes
	s.source.write("t", "a")
	s.source.write("t", "b")
	s.add(`"topics":"t","configs":{"segment.bytes":"14"}`)
	s.awaitCopy("t")
	if err := s.replicaOf("t").Log().ApplyRetention(); err != nil {
		t.Fatal(err)
	}
	s.expectCommitted("t", "0:a", "1:b")

	s.expectRegistry("", "POST /subjects/t-value/versions", schemaBody(`"string"`), `"id":10`)
	if id := s.b.meta.Image().SchemaRegistry("").LastID; id < 1_000_000_000 {
		t.Errorf("a schema beside a mirror gets id %d", id)
	}
	s.source.createTopic("t2", 1)
	s.command("/promote", `"topics":"t.*"`, http.StatusConflict, "t2 matches at the source")
	s.command("/promote", `"topics":"t"`, http.StatusOK, `"t"`)
	s.expectCommitted("t")
}

func TestMirrorCopiesOnlyFinalOffsets(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	commit := func(n *testNode, topic string, offset int64) {
		resp := n.raw().ask(&kmsg.OffsetCommitRequest{Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}},
		}}}, 8)
		if errs := errorsIn(resp); len(errs) > 0 {
			t.Fatal(errs)
		}
	}
	for _, topic := range []string{"early", "there"} {
		s.source.createTopic(topic, 1)
		s.source.write(topic, "a", "b", "c")
		commit(s.source, topic, 1)
	}
	s.add(`"topics":"early"`)
	s.command("/move-group", `"group":"g"`, http.StatusOK, `"there"`)
	commit(s.testNode, "early", 3)
	s.command("/move-group", `"group":"g"`, http.StatusConflict, "--overwrite")
	s.add(`"topics":"there"`)
	s.awaitCopy("there")

	p := s.source.transactor("p", time.Minute)
	p.want(nil, p.code(p.offsets("g", 2), 5))
	s.command("/promote", `"topics":"there"`, http.StatusConflict, "still committing")
	p.want(nil, p.end(5, true))
	p.await("CompleteCommit")
	s.command("/move-group", `"group":"g"`, http.StatusOK, `"kept"`)
	for topic, want := range map[string]int64{"early": 3, "there": 2} {
		if got, _ := s.b.meta.Image().Offset("", "g", s.topicID(topic), 0); got.Offset != want {
			t.Errorf("the group is at %d in %s, want %d", got.Offset, topic, want)
		}
	}
}

func TestMirrorStopsWhenTheSourceChanges(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	topics := []string{"rewritten", "shorter", "one-short", "recreated", "intact"}
	for _, topic := range topics {
		s.source.createTopic(topic, 1)
		s.source.write(topic, "a")
		s.source.write(topic, "b")
		s.source.write(topic, "c")
	}
	s.add(`"topics":".*"`)
	for _, topic := range topics {
		s.awaitCopy(topic)
	}
	s.outage("intact", func() {
		for topic, end := range map[string]int64{"rewritten": 2, "shorter": 1, "one-short": 2} {
			if err := s.source.replicaOf(topic).Log().TruncateTo(end); err != nil {
				t.Fatal(err)
			}
		}
		s.source.stop()
		s.source.start()
		s.source.deleteTopic("recreated")
		s.source.createTopic("recreated", 1)
		s.source.write("recreated", "a", "b", "c", "d")
		s.source.write("rewritten", "x")
		s.source.write("rewritten", "d")
		s.source.write("intact", "d")
	})
	s.expectCommitted("intact", "0:a", "1:b", "2:c", "3:d")
	s.awaitState("recreated", mirror.SourceGone)
	for _, topic := range topics[:3] {
		s.awaitState(topic, mirror.Diverged)
		if topic == "rewritten" {
			s.source.deleteBefore(topic, 3) // nothing shows the divergence any more
		}
	}
	s.stop()
	s.start()
	s.awaitCopy("intact")
	s.command("/promote", `"topics":"rewritten"`, http.StatusConflict, "diverged")
	for _, topic := range topics[:4] {
		s.expectCommitted(topic, "0:a", "1:b", "2:c")
	}
	if stopped := s.metric("chronik_mirror_stopped_partitions"); stopped != 4 {
		t.Errorf("%v partitions count as stopped", stopped)
	}

	s.point(s.addr) // another cluster
	s.awaitState("intact", mirror.SourceGone)
	s.point(s.source.addr)
	s.awaitState("intact", mirror.Copying)
}

func TestMirrorPausesAtLimits(t *testing.T) {
	t.Parallel()
	disk := &faultyDisk{}
	s := newMirrorSite(t, 1, func(o *Options) { o.FS = disk })
	s.addUser("boss", "right")
	s.addTenant("acme", map[string]int64{raftmeta.LimitStorageBytes: 1, raftmeta.LimitPartitions: 2})
	s.source.createTopic("t", 1)
	s.source.createTopic("u", 1)
	s.source.createTopic("wide", 2)
	s.source.write("t", "a")
	s.add(`"topics":"t"`)
	boss := "Basic Ym9zczpyaWdodA=="
	s.expectWeb(boss, "POST /v1/mirrors", `{"source":"old","tenant":"acme","topics":"t|u"}`, http.StatusOK, "added")
	s.status("acme/u")
	s.expectWeb(boss, "POST /v1/mirrors", `{"source":"old","tenant":"acme","topics":"wide"}`, http.StatusOK, "failed")
	s.expectWeb("Basic YWNtZS9yb290OnJpZ2h0", "POST /v1/mirrors", `{"source":"old","tenant":"acme","topics":"t"}`, http.StatusForbidden, "")
	until(t, "the storage is not full", func() bool { return s.b.tenants.MayStore("acme") != nil })
	s.stop()
	s.start()
	if s.b.tenants.MayStore("acme") == nil {
		t.Error("a restart has lifted the limit")
	}
	s.awaitState("acme/t", mirror.Paused)
	s.source.write("t", "b")
	s.expectCommitted("t", "0:a", "1:b")

	s.source.createTopic("idle", 1)
	s.add(`"topics":"idle"`)
	s.awaitCopy("idle")
	disk.full.Store(true)
	until(t, "the mirror writes to a full disk", func() bool {
		s.source.write("t", "more")
		return s.status("t").State == mirror.Paused
	})
	s.awaitState("idle", mirror.Paused)
	s.command("/promote", `"topics":"idle","dry_run":true`, http.StatusConflict, "disk is full")
	if lag := s.status("t").Lag; lag != -1 {
		t.Errorf("a paused topic has lag %d", lag)
	}
	s.source.deleteBefore("t", 1)
	until(t, "a paused mirror keeps what its source has deleted", func() bool { return s.replicaOf("t").Offsets().Start == 1 })
	disk.full.Store(false)
	s.awaitCopy("t")
}

func TestMirrorStaysBounded(t *testing.T) {
	if testing.Short() || raceEnabled {
		t.Skip("it copies 90 MiB")
	}
	disks := map[int32]*faultyDisk{1: {}, 2: {}}
	s := newMirrorSite(t, 2, func(o *Options) { o.FS = disks[o.NodeID] })
	s.source.createTopic("t", 1, "max.message.bytes", "60000000")
	s.source.write("t", strings.Repeat("x", 50<<20))
	s.add(`"topics":"t","replication_factor":2,"configs":{"segment.bytes":"1000000000"}`)
	s.awaitCopy("t")

	leader := nodeOf(t, s.nodes, s.partitionOn("t", 0).Leader)
	follower := disks[3-leader.b.nodeID]
	s.outage("t", func() {
		for range 80 {
			s.source.write("t", strings.Repeat("x", 512<<10))
		}
		follower.stalled.Lock()
	})
	resume := sync.OnceFunc(follower.stalled.Unlock)
	defer resume()
	until(t, "the leader copies nothing", func() bool { return leader.replicaOf("t").Offsets().End > 16 })
	until(t, "the leader does not stop fetching", func() bool { return s.status("t").Lag == -1 }) // only a fetch shows the lag
	offsets := leader.replicaOf("t").Offsets()
	resume()
	if ahead := offsets.End - offsets.HighWatermark; ahead > 24 {
		t.Errorf("the leader is %d MiB ahead of a stalled follower", ahead/2)
	}
	s.awaitCopy("t")

	silent, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts connections, and nothing responds
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	s.point(silent.Addr().String())
	s.command("", `"topics":"t"`, http.StatusConflict, "did not respond")
	s.awaitState("t", mirror.Unreachable)
	s.expectWeb("", "GET /readyz", "", http.StatusOK, "ok")
	until(t, "memory stays reserved", func() bool { return leader.b.budget.Memory.Used() < 1<<20 })
}

func TestMirrorKeepsThePasswordSecret(t *testing.T) {
	t.Parallel()
	const password = "correct-horse-battery"
	var logs lockedText
	store, auditDir := t.TempDir(), t.TempDir()
	s := newMirrorSite(t, 1, func(o *Options) { o.ObjectStore, o.AuditLog = store, filepath.Join(auditDir, "audit.log") })
	s.stop()
	s.logTo = slog.New(slog.NewTextHandler(&logs, &slog.HandlerOptions{Level: slog.LevelDebug}))
	s.start()
	s.source.addUser("reader", password)
	s.source.createTopic("t", 1)
	s.source.write("t", "a")
	s.writeFile("password", password+"\n")
	s.point(s.source.addr, "user: reader", "password-file: password")
	s.add(`"topics":"t"`)
	s.awaitCopy("t")
	s.writeFile("password", password+"-wrong")
	s.awaitState("t", mirror.Authentication)
	s.backUp()

	seen := fmt.Sprint(s.status("t"))
	packed := s.askWeb(http.MethodGet, "/v1/debug/bundle", "").Body.Bytes()
	bundle, err := zip.NewReader(bytes.NewReader(packed), int64(len(packed)))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range bundle.File {
		content, _ := f.Open()
		text, _ := io.ReadAll(content)
		seen += string(text)
	}
	s.stop()
	seen += logs.String() + textOfFiles(t, s.dir, store, auditDir)
	if strings.Contains(seen, password) || !strings.Contains(seen, "AddMirror") {
		t.Errorf("password found: %t; audit entry found: %t", strings.Contains(seen, password), strings.Contains(seen, "AddMirror"))
	}
}

// Each new topic restarts the streams, which cancels a fetch and so closes its connection.
func TestMirrorStaysReachableWhileTopicsAreAdded(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	for i := range 10 {
		topic := fmt.Sprint("t", i)
		s.source.createTopic(topic, 1)
		s.add(`"topics":"` + topic + `"`)
		until(t, topic+" is not copied", func() bool {
			if p := s.status("t0").Partitions[0]; p.State == mirror.Unreachable {
				t.Fatalf("after %s was added: %s", topic, p.Detail)
			}
			return s.status(topic).State == mirror.Copying
		})
	}
}
