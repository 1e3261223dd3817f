package backup

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// TestTopicDeletedByMistake follows the manual on three nodes: a tiered, transactional topic is deleted under load and
// restored, and its consumer group resumes where it was.
func TestTopicDeletedByMistake(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	s := newSite(t, store, 3, quickly(store, "--set", "auto.create.topics.enable=false")...)
	s.run("chronik serve ", "chronik status --check", "chronik topic create other",
		"chronik topic create orders --partitions 1 -c search.enable=true -c remote.storage.enable=true -c segment.bytes=50000 -c local.retention.bytes=100000")
	ctx, cancel := context.WithCancel(s.bounded())
	var load sync.WaitGroup
	defer load.Wait()
	defer cancel()
	const each = 50
	var committed atomic.Int64 // records
	writer, other := s.client(kgo.TransactionalID("writer")), s.client()
	load.Go(func() { // every fourth transaction aborts
		for n := 0; writer.BeginTransaction() == nil; n++ {
			var records []*kgo.Record
			for i := range each {
				r := logLine("orders", int(committed.Load())+i)
				if n%4 == 3 {
					r.Value = []byte("aborted")
				}
				records = append(records, r)
			}
			if writer.ProduceSync(ctx, records...).FirstErr() != nil || writer.EndTransaction(ctx, n%4 != 3) != nil {
				return
			}
			if n%4 != 3 {
				committed.Add(each)
			}
		}
	})
	load.Go(func() {
		for other.ProduceSync(ctx, logLine("other", 0)).FirstErr() == nil {
		}
	})
	s.awaitTiered(other, "orders", 1500)
	const consumed = 700
	group := []kgo.Opt{kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(), kgo.FetchIsolationLevel(kgo.ReadCommitted())}
	member := s.client(group...)
	for n := 0; n < consumed; {
		records := member.PollRecords(ctx, consumed-n).Records()
		testutil.Must(t, member.CommitRecords(ctx, records...))
		n += len(records)
	}
	member.Close()
	acknowledged := committed.Load()
	s.run("chronik backup now")
	s.fails("chronik backup restore orders", "never overwrites")
	s.run("chronik topic delete orders", "chronik backup now")

	out := s.run(commandsOf(t, "operate/backup.md", "Restore one topic")...)
	if !strings.Contains(out, "Restored topic orders") || !strings.Contains(out, "billing") || !strings.Contains(out, "remote.storage.enable") {
		t.Errorf("the manual's commands print:\n%s", out)
	}
	writer.Close()
	records, _ := s.read("orders", 0)
	if n := int64(len(records)); n < acknowledged || n%each != 0 {
		t.Fatalf("%d records in transactions of %d, and %d were committed before the backup", n, each, acknowledged)
	}
	for n, r := range records {
		if !bytes.Equal(r.Value, logLine("", n).Value) || r.Offset != int64(n+n/each+n/(3*each)*(each+1)) {
			t.Fatalf("record %d is %s at offset %d", n, r.Value, r.Offset)
		}
	}
	if r := s.client(group...).PollRecords(ctx, 1).Records(); len(r) != 1 || !bytes.Equal(r[0].Value, logLine("", consumed).Value) {
		t.Errorf("the group resumes with %v, want record %d", r, consumed)
	}
	s.awaitCount(1, "orders", len(records))
	s.run("echo new | chronik produce orders", "chronik backup now", "chronik backup verify", "chronik status --check")
}

// TestTopicRestoreOutlastsFailures: the store loses an object for a while, and the leader is killed.
func TestTopicRestoreOutlastsFailures(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	s := newSite(t, store, 3, quickly(store)...)
	s.run("chronik serve ", "chronik status --check", "chronik topic create t --partitions 1",
		"seq 0 999 | chronik produce t", "chronik topic delete-records t --before 10", "chronik backup now")
	first, _ := files(filepath.Join(store, "data"), ".log")
	s.run("seq 1000 1999 | chronik produce t", "chronik backup now")
	objects, _ := files(filepath.Join(store, "data"), ".log")
	second := objects[0]
	if second == first[0] {
		second = objects[1]
	}
	testutil.Must(t, os.Rename(second, second+".kept"))
	testutil.Must(t, os.Mkdir(second, 0o700)) // a read fails, and a listing does not show it as lost
	s.fails("chronik backup restore t --as copy", "is a directory")
	testutil.Must(t, os.Remove(second))
	testutil.Must(t, os.Rename(second+".kept", second))

	// The followers cannot catch up, so the restore stays open.
	s.run("chronik cluster config set min.insync.replicas=3")
	victim := s.Node(2)
	testutil.Must(t, victim.Stop(s.bounded()))
	s.eventually(func() error {
		if out, _ := s.try("chronik backup restore t --as copy --timeout 2s"); !strings.Contains(out, "does not get further") {
			return fmt.Errorf("a restore with too few replicas: %s", out)
		}
		return nil
	})
	s.fails("echo early | chronik produce copy --timeout 1s", "")
	point := s.points()[len(s.points())-1]
	s.run("chronik backup now")
	s.fails("chronik backup delete "+point, "is being restored")
	testutil.Must(t, victim.Start(s.bounded()))
	testutil.Must(t, s.Node(3).Kill())
	testutil.Must(t, s.Node(3).Start(s.bounded()))
	s.eventually(func() error {
		if out, err := s.try("chronik consume copy --timeout 2s | cmp - <(seq 10 1999)"); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	starts, err := kadm.NewClient(s.client()).ListStartOffsets(s.bounded(), "copy")
	if err != nil || starts["copy"][0].Offset != 10 {
		t.Errorf("the topic begins at %v: %v", starts, err)
	}
}

func TestTopicRestoreAndDeleteOnOneNode(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	s := newSite(t, store, 1, quickly(store)...)
	s.run("chronik serve ", "chronik tenant create acme")
	inTenant := " --tenant acme -b " + s.socket()
	s.run("chronik topic create t --partitions 2 -c retention.ms=999999999"+inTenant, "seq 1 500 | chronik produce t"+inTenant,
		"chronik topic create empty --partitions 1", "echo zqsecret | chronik produce empty", "chronik backup now")
	withSecret := s.points()[0]
	s.fails("chronik backup delete "+withSecret, "no complete backup is newer")
	s.run("chronik topic delete-records empty --before 1", "chronik backup now", "chronik backup delete "+withSecret,
		`! grep -r zqsecret "$STORE"`, "chronik backup verify", "chronik backup list | grep 'acme/t '")
	s.fails("chronik backup delete "+withSecret, "has no point")
	s.fails("chronik backup restore t", "no complete backup of this cluster has topic t")
	s.fails("chronik backup restore t --as 'a b'"+inTenant, "characters other than")
	s.fails("chronik backup restore t --as u --group none"+inTenant, "has no offsets")
	s.run("chronik tenant limit acme partitions=3")
	s.fails("chronik backup restore t --as u"+inTenant, "more partitions than it may")
	s.run("chronik tenant limit acme partitions=9 storage_bytes=5000")
	s.fails("chronik backup restore t --as u"+inTenant, "storage_bytes")
	s.run("chronik tenant limit acme storage_bytes=99999999", "chronik backup restore t --as u -c segment.ms=77777"+inTenant,
		"chronik consume u"+inTenant+" | sort -n | cmp - <(seq 1 500)",
		"chronik topic describe u"+inTenant+" | grep 'retention.ms=999999999 segment.ms=77777'",
		"chronik backup restore empty --as again", "echo next | chronik produce again", `chronik consume again --json | grep '"offset":1,'`)
}

// TestEraseFollowsTheManual also has the key in a second partition, as another partitioner would put it.
func TestEraseFollowsTheManual(t *testing.T) {
	t.Parallel()
	s := newSite(t, "", 1, "--set", "num.partitions=3")
	text, err := os.ReadFile(filepath.Join(root, "docs", "operate", "deleting.md"))
	testutil.Must(t, err)
	_, block, _ := strings.Cut(string(text), "```sh\n")
	lines := strings.Split(block, "\n")[:3]
	s.run("chronik serve ", lines[0], lines[1], "for p in 0 1 2; do echo u1:x | chronik produce users --key-separator : --partition $p; done",
		"chronik cluster config set backup.interval.ms=86400000")
	if out := s.run(lines[2]); !strings.Contains(out, "Wrote tombstones to 3 partitions") || !strings.Contains(out, "gone from the backups by 2") {
		t.Errorf("erase prints %s", out)
	}
	for p := range 3 {
		s.fails(fmt.Sprint("chronik get users u1 --partition ", p), "deleted by a tombstone")
	}
	s.run(lines[2]+" | grep already", "chronik topic create plain -c search.enable=true -c max.compaction.lag.ms=1000",
		"chronik topic create lazy -c search.enable=true -c cleanup.policy=compact",
		"chronik topic create hidden -c cleanup.policy=compact -c max.compaction.lag.ms=1000")
	client := s.client(kgo.TransactionalID("open"))
	testutil.Must(t, client.BeginTransaction())
	testutil.Must(t, client.ProduceSync(s.bounded(), &kgo.Record{Topic: "users", Key: []byte("u1"), Value: []byte("hidden")}).FirstErr())
	s.fails("chronik topic erase users u1 --timeout 2s", "an open transaction hides")
	testutil.Must(t, client.EndTransaction(s.bounded(), kgo.TryCommit))
	s.run(lines[2] + " | grep 'Wrote tombstones to 1 partition'")
	s.fails("chronik topic erase users u2", "no record")
	s.fails("chronik topic erase plain u1", "cleanup.policy=compact")
	s.fails("chronik topic erase lazy u1", "max.compaction.lag.ms")
	s.fails("chronik topic erase hidden u1", "search.enable=true")
}
