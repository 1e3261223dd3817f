package mirror

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// checkStopped checks that a topic reports a reason and cannot be promoted, and that its records are still there.
func (l *lab) checkStopped(reason string, copied []partition) {
	l.Helper()
	l.awaitStatus(reason)
	l.awaitMetric("chronik_mirror_stopped_partitions")
	l.rejects("nothing was promoted", "promote", l.name, "--yes")
	l.checkReadOnly()
	l.must(differs("the stopped copy", copied, l.read(l.chronik.cluster, l.name, uncommitted)))
}

// TestUncleanElection elects a broker that lacks the last records. The mirror of one topic then sees a shorter log, and
// that of the other, which is disconnected meanwhile, sees other records at the same offsets.
func TestUncleanElection(t *testing.T) {
	onlyInFullRun(t)
	shorter := newLab(t, newest)
	replaced := *shorter
	replaced.name += "-replaced"
	replaced.login("mirror", password, "")
	labs, k := []*lab{shorter, &replaced}, shorter.kafka
	for _, l := range labs {
		l.create(l.name, 1, "unclean.leader.election.enable=true")
		l.write(k.cluster, l.name, records("kept", 1, 10))
		l.add()
	}
	_ = k.brokers[1].process.Terminate(shorter.ctx) // a JVM exits with 143
	copied := map[*lab][]partition{}
	for _, l := range labs {
		l.write(k.cluster, l.name, records("lost", 1, 10))
		l.awaitCopy(l.name)
		copied[l] = l.read(k.cluster, l.name, uncommitted)
	}
	replaced.disconnect()
	shorter.must(errors.Join(k.brokers[0].process.Kill(), k.brokers[1].start(shorter.ctx)))
	replaced.write(k.cluster, replaced.name, records("new", 1, 10))
	replaced.write(k.cluster, replaced.name, records("new", 1, 10))
	replaced.login("mirror", password, "")
	shorter.must(k.brokers[0].start(shorter.ctx))
	for _, l := range labs {
		l.checkStopped("diverged", copied[l])
	}
	shorter.awaitReplicas()
}

func TestRecreatedTopic(t *testing.T) {
	eachKafka(t, func(l *lab) {
		l.create(l.name, 1)
		l.write(l.kafka.cluster, l.name, records("old", 1, 10))
		l.add()
		copied := l.read(l.kafka.cluster, l.name, uncommitted)
		_, err := l.kafka.admin.DeleteTopic(l.ctx, l.name)
		l.must(err)
		l.create(l.name, 1)
		l.write(l.kafka.cluster, l.name, records("new", 1, 30))
		l.checkStopped("source-gone: the topic was deleted at the source and created again", copied)
	})
}

// TestTopicRecreatedDuringAFetch has Kafka 2.8, whose Fetch has no topic ids, respond with the records of a new topic.
func TestTopicRecreatedDuringAFetch(t *testing.T) {
	onlyInFullRun(t)
	t.Parallel()
	l := newLab(t, "2.8")
	var armed, held atomic.Bool
	recreated := make(chan struct{})
	l.watch(kmsg.Fetch, l.name, func(int) {
		if armed.Swap(false) {
			held.Store(true)
			<-recreated
		}
	})
	l.watch(kmsg.Metadata, l.name, func(int) { // the periodic check must not notice the new topic first
		if held.Load() {
			<-recreated
			time.Sleep(time.Second)
		}
	})
	l.create(l.name, 1)
	l.write(l.kafka.cluster, l.name, records("old", 1, 10))
	l.add()
	armed.Store(true)
	l.write(l.kafka.cluster, l.name, records("old", 1, 10)) // in a fetch session, only the request after new records names the topic
	copied := l.read(l.kafka.cluster, l.name, uncommitted)
	l.eventually(func() error { return differs("a fetch is held", true, held.Load()) })
	_, err := l.kafka.admin.DeleteTopic(l.ctx, l.name)
	l.must(err)
	l.create(l.name, 1)
	for range 3 {
		l.write(l.kafka.cluster, l.name, records("new", 1, 10))
	}
	held.Store(false)
	close(recreated)
	l.checkStopped("source-gone", copied)
}

// TestOldFormat has a log like that of a cluster that was upgraded from Kafka 0.9 or 0.10.
func TestOldFormat(t *testing.T) {
	onlyInFullRun(t)
	t.Parallel()
	for magic, message := range [][]byte{
		(&kmsg.MessageV0{Value: []byte("old")}).AppendTo(nil), (&kmsg.MessageV1{Magic: 1, Timestamp: 1, Value: []byte("old")}).AppendTo(nil),
	} {
		t.Run(fmt.Sprint("v", magic), func(t *testing.T) {
			l := newLab(t, "3.9")
			binary.BigEndian.PutUint32(message[8:], uint32(len(message)-12))
			binary.BigEndian.PutUint32(message[12:], crc32.ChecksumIEEE(message[16:]))
			l.seed(0, message)
			l.write(l.kafka.cluster, l.name, records("new", 1, 1))
			l.must(differs("the source", []string{"old", `{"kind":"new","n":0}`}, values(l.read(l.kafka.cluster, l.name, uncommitted))))
			l.succeeds("add", l.name)
			l.checkStopped(fmt.Sprint("old-format: the source has records in format v", magic), []partition{{}})
		})
	}
}

// listings is the number of ListOffsets requests in one look at the source: for high watermarks, ends and starts.
const listings = 3

func TestLateWrite(t *testing.T) {
	t.Parallel()
	l := newLab(t, newest)
	l.create(l.name, 1)
	l.add()
	producer := l.client(l.kafka.cluster)
	// A promotion lists the source's offsets before and after the quiet time, and again when it is done.
	l.watch(kmsg.ListOffsets, l.name, func(n int) {
		if n == listings+1 || n == 4*listings+1 {
			if err := producer.ProduceSync(l.ctx, kgo.StringRecord("late")).FirstErr(); err != nil {
				t.Error(err)
			}
		}
	})
	l.must(expect(l.command("promote", l.name, "--yes"), 1, "from offset 0 to 0; stop its producers"))
	l.checkReadOnly()
	l.awaitCopy(l.name)
	l.succeeds("status", "--check")
	l.must(expect(l.command("promote", l.name, "--yes"), 1, "during the cut-over:\n  "+l.name+":0 has new records at the source, from offset 1 to 1"))
}

func TestLag(t *testing.T) {
	onlyInFullRun(t)
	t.Parallel()
	l := newLab(t, newest)
	id := l.create(l.name, 1)
	l.write(l.kafka.cluster, l.name, records(strings.Repeat("x", 1000), 1, 1000), kgo.ProducerBatchMaxBytes(50_000), kgo.ProducerBatchCompression(kgo.NoCompression()))
	l.commit(l.name, 1000, l.name)
	resume := make(chan struct{})
	l.watch(kmsg.Fetch, string(id[:]), func(n int) {
		if n > 1 {
			<-resume
		}
	})
	l.succeeds("add", l.name)
	l.awaitMetric("chronik_mirror_behind_seconds")
	l.rejects("here, and at 1000 at the source", "promote", l.name, "--yes")
	l.rejects("and the group is at 1000", "move-group", l.name)
	l.checkReadOnly()
	close(resume)
	l.succeeds("move-group", l.name)
	l.checkNextOffset(1000)
}

func TestOpenTransaction(t *testing.T) {
	eachKafka(t, func(l *lab) {
		l.create(l.name, 2)
		l.begin("a", records("committed", 2, 1))(kgo.TryCommit)
		defer l.begin("a", records("open", 2, 1))(kgo.TryAbort)
		l.add()
		l.rejects("has an open transaction", "promote", l.name, "--yes")
		l.checkReadOnly()
		l.must(expect(l.command("promote", l.name, "--yes", "--force"), 0, "has an open transaction"))
		l.write(l.chronik.cluster, l.name, records("local", 2, 1))
		want := slices.Repeat([]string{`{"kind":"committed","n":0}`, `{"kind":"local","n":0}`}, 2)
		l.eventually(func() error {
			return differs("committed records", want, values(l.read(l.chronik.cluster, l.name, committed)))
		})
	})
}

// TestMissedTombstone has Kafka remove a record and then its tombstone while the mirror is disconnected.
func TestMissedTombstone(t *testing.T) {
	onlyInFullRun(t)
	t.Parallel()
	l := newLab(t, newest)
	l.create(l.name, 1, append(compacted, "delete.retention.ms=2000")...)
	l.write(l.kafka.cluster, l.name, records("key", 1, 3))
	l.add()
	l.succeeds("status", "--check")
	l.disconnect()
	l.write(l.kafka.cluster, l.name, []*kgo.Record{{Key: []byte("key1")}})
	l.eventually(func() error {
		l.write(l.kafka.cluster, l.name, records("filler", 1, 1))
		if slices.ContainsFunc(l.read(l.kafka.cluster, l.name, uncommitted)[0].Records, func(r record) bool { return string(r.Key) == "key1" }) {
			return errors.New("the source still has the key")
		}
		return nil
	})
	l.login("mirror", password, "")
	l.awaitStatus("is stale")
	l.awaitMetric("chronik_mirror_inconsistent")
	l.rejects("is stale", "promote", l.name, "--yes")
	l.eventually(func() error { // copying goes on
		return differs("the end", l.read(l.kafka.cluster, l.name, uncommitted)[0].End, l.read(l.chronik.cluster, l.name, uncommitted)[0].End)
	})
}

// Kafka 2.8 removes a copied record and its old tombstone between two fetches, in less than delete.retention.ms.
func TestTombstoneMissedInTheFirstCopy(t *testing.T) {
	onlyInFullRun(t)
	t.Parallel()
	const retention = 15 * time.Second
	l := newLab(t, "2.8")
	l.create(l.name, 1, "cleanup.policy=compact", "segment.bytes=300000", "min.cleanable.dirty.ratio=1",
		fmt.Sprint("delete.retention.ms=", retention.Milliseconds()))
	fillers := 0
	beginSegment := func() {
		fillers++
		filler := &kgo.Record{Key: fmt.Append(nil, "filler", fillers), Value: make([]byte, 200_000)}
		l.write(l.kafka.cluster, l.name, []*kgo.Record{filler}, kgo.ProducerBatchCompression(kgo.NoCompression()))
	}
	hasKey := func(c *cluster) bool {
		return slices.ContainsFunc(l.read(c, l.name, uncommitted)[0].Records, func(r record) bool { return string(r.Key) == "key0" })
	}
	l.write(l.kafka.cluster, l.name, records("key", 1, 1))
	beginSegment()
	beginSegment()
	l.write(l.kafka.cluster, l.name, []*kgo.Record{{Key: []byte("key0")}})
	beginSegment()
	time.Sleep(retention + time.Second) // the tombstone ages

	removed := make(chan struct{})
	l.watch(kmsg.Fetch, l.name, func(n int) {
		if n > 1 {
			select {
			case <-removed:
			case <-l.ctx.Done():
			}
		}
	})
	l.succeeds("add", l.name)
	l.eventually(func() error { return differs("the record is copied", true, hasKey(l.chronik.cluster)) })
	_, err := l.kafka.admin.AlterTopicConfigs(l.ctx, []kadm.AlterConfig{{Name: "min.cleanable.dirty.ratio", Value: new("0")}}, l.name)
	l.must(err)
	l.eventually(func() error {
		beginSegment()
		return differs("the source has the key", false, hasKey(l.kafka.cluster))
	})
	close(removed)
	l.awaitStatus("is stale")
	l.rejects("is stale", "promote", l.name, "--yes")
}
