package broker

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

// smallSegments closes a segment every few batches.
var smallSegments = []string{"segment.bytes", "1000", "segment.ms", "3600000"}

// recordsAt is where the records of a batch begin.
const recordsAt = 61

// damage flips a bit in the records of the first batch of partition 0, and scrubs the node.
func (n *testNode) damage(topic string) {
	n.t.Helper()
	n.flipInSegment(topic, 0)
	if err := n.b.logs.Scrub(n.t.Context()); err != nil {
		n.t.Fatal(err)
	}
}

// flipInSegment flips a bit in the first batch of the ith segment of partition 0.
func (n *testNode) flipInSegment(topic string, i int) {
	n.t.Helper()
	segments, _ := filepath.Glob(filepath.Join(n.dir, "log", topic+"-0", "*.log"))
	name := segments[i]
	data, err := os.ReadFile(name)
	if err != nil {
		n.t.Fatal(err)
	}
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		n.t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt([]byte{data[recordsAt] ^ 4}, recordsAt); err != nil {
		n.t.Fatal(err)
	}
}

// read returns what a consumer of partition 0 gets at offset. A corrupt batch fails the test.
func (n *testNode) read(topic string, id uuid.ID, offset int64) (values []string, code int16) {
	n.t.Helper()
	got := n.raw().ask(fetchRequest(topic, id, 0, offset), 12).(*kmsg.FetchResponse).Topics[0].Partitions[0]
	return valuesFrom(n.t, 12, got.RecordBatches, offset), got.ErrorCode
}

// TestEveryReplicaIsRepairedInPlace corrupts a different batch on each replica, so that none could be rebuilt from
// another (I31).
func TestEveryReplicaIsRepairedInPlace(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, nil)
	nodes[0].createReplicated("t", 1, 3, smallSegments...)
	for i := range 60 {
		until(t, "the record is not acknowledged", func() bool {
			return slices.ContainsFunc(nodes, func(n *testNode) bool {
				return n.raw().produce(9, -1, "t", 0, testBatch(t, nil, fmt.Sprint(i))).ErrorCode == 0
			})
		})
	}
	var want []byte
	identical := func() bool {
		return !slices.ContainsFunc(nodes, func(n *testNode) bool { return !bytes.Equal(n.batches("t"), want) })
	}
	until(t, "the replicas are not in sync", func() bool {
		want = nodes[0].batches("t")
		return identical() && len(nodes[0].partitionOn("t", 0).ISR) == 3
	})
	for i, n := range nodes {
		n.flipInSegment("t", i)
	}
	for _, n := range nodes {
		if err := n.b.logs.Scrub(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	until(t, "the replicas are not repaired", identical)
	for _, n := range nodes {
		if aside, _ := filepath.Glob(filepath.Join(n.dir, "log", "*-damaged")); len(aside) > 0 {
			t.Errorf("a replica was rebuilt in full: %v", aside)
		}
	}
}

// TestBitRotIsRepaired corrupts a batch that the other replicas no longer serve, so it cannot be repaired in place. The
// replica must leave the ISR, give up leadership, and be rebuilt. In the end it is identical to the others (I31).
func TestBitRotIsRepaired(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"follower", "leader"} {
		t.Run(role, func(t *testing.T) {
			nodes := startCluster(t, 3, nil)
			nodes[0].createReplicated("t", 1, 3, smallSegments...)
			until(t, "not every node knows the topic", func() bool {
				return !slices.ContainsFunc(nodes, func(n *testNode) bool { return n.b.meta.Image().TopicCount() == 0 })
			})
			var want []string
			produce := func(value string) {
				until(t, "nobody takes "+value, func() bool {
					leader := nodes[0].partitionOn("t", 0).Leader
					return leader != raftmeta.NoLeader && nodeOf(t, nodes, leader).raw().produce(9, -1, "t", 0, testBatch(t, nil, value)).ErrorCode == 0
				})
				want = append(want, value)
			}
			for i := range 40 {
				produce(fmt.Sprint("before ", i))
			}
			until(t, "the replicas are not in sync", func() bool { return len(nodes[0].partitionOn("t", 0).ISR) == 3 })
			before := nodes[0].partitionOn("t", 0)
			victim := nodeOf(t, nodes, before.Leader)
			if role == "follower" {
				victim = nodeOf(t, nodes, before.Replicas[1])
			}
			id := victim.topicID("t")
			for _, n := range nodes {
				p, err := n.b.host.Find(manager.Key{Topic: id})
				if err != nil {
					t.Fatal(err)
				}
				until(t, "the first record is not committed", func() bool { return p.Replica.Log().HighWatermark() > 0 })
				if err := p.Replica.Log().DeleteBefore(1); err != nil {
					t.Fatal(err)
				}
			}
			want = want[1:]
			victim.damage("t")

			until(t, "the damaged replica is not copied anew", func() bool {
				produce(fmt.Sprint("meanwhile ", len(want)))
				if values, _ := victim.read("t", id, 1); len(values) > 0 && values[0] != want[0] {
					t.Fatalf("the damaged replica serves %q", values[0])
				}
				kept, err := filepath.Glob(filepath.Join(victim.dir, "log", "t-0.*-damaged"))
				now := nodes[0].partitionOn("t", 0) // this may still be the state before the corruption, with the old leader epoch
				return err == nil && len(kept) == 1 && len(now.ISR) == 3 && now.LeaderEpoch > before.LeaderEpoch
			})
			leader := nodeOf(t, nodes, nodes[0].partitionOn("t", 0).Leader)
			var got []string
			until(t, "not everything can be read", func() bool {
				values, code := leader.read("t", id, int64(1+len(got)))
				got = append(got, values...)
				return code == 0 && slices.Contains(got, want[len(want)-1])
			})
			// A batch that was in flight when the leader epoch rose was retried, and this producer is not idempotent.
			got = slices.Compact(got)
			if !slices.Equal(got, want) {
				t.Errorf("read %q, want %q", got, want)
			}
			until(t, "the replicas differ", func() bool {
				rebuilt := victim.batches("t")
				return !slices.ContainsFunc(nodes, func(n *testNode) bool {
					all := n.batches("t")
					return n != victim && !bytes.Equal(all[record.Batch(all).Size():], rebuilt) // without the deleted batch
				})
			})
		})
	}
}

// batches are all bytes of partition 0.
func (n *testNode) batches(topic string) (all []byte) {
	n.t.Helper()
	segments, err := filepath.Glob(filepath.Join(n.dir, "log", topic+"-0", "*.log"))
	if err != nil {
		n.t.Fatal(err)
	}
	for _, name := range segments { // in the order of their names, which is that of the offsets
		data, err := os.ReadFile(name)
		if err != nil {
			n.t.Fatal(err)
		}
		all = append(all, data...)
	}
	return all
}

// TestCorruptionWithoutAnotherReplica checks that everything except the corrupt batch is served if no other replica can
// take over.
func TestCorruptionWithoutAnotherReplica(t *testing.T) {
	n := startNode(t, nil)
	n.createReplicated("t", 1, 1, smallSegments...)
	id := n.topicID("t")
	produce := func(value string) {
		if code := n.raw().produce(9, -1, "t", 0, testBatch(t, nil, value)).ErrorCode; code != 0 {
			t.Fatalf("produce: code %d", code)
		}
	}
	for i := range 40 {
		produce(fmt.Sprint(i))
	}
	n.damage("t")
	if values, code := n.read("t", id, 0); code != kerr.KafkaStorageError.Code || len(values) > 0 {
		t.Errorf("the damaged batch is answered with %q and code %d", values, code)
	}
	if values, code := n.read("t", id, 1); code != 0 || len(values) == 0 || values[0] != "1" {
		t.Errorf("the next one is answered with %q and code %d", values, code)
	}
	produce("40")
	if values, code := n.read("t", id, 40); code != 0 || !slices.Equal(values, []string{"40"}) {
		t.Errorf("a new one is answered with %q and code %d", values, code)
	}
}

// TestUnknownTopicsAreMovedAside checks that the directory of an unknown topic is renamed, not deleted.
func TestUnknownTopicsAreMovedAside(t *testing.T) {
	n := startNode(t, nil)
	n.createTopic("known", 1)
	n.stop()
	unknown := filepath.Join(n.dir, "log", "unknown-0")
	if err := os.CopyFS(unknown, os.DirFS(filepath.Join(n.dir, "log", "known-0"))); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(unknown, "partition.metadata"), fmt.Appendf(nil, "version: 0\ntopic_id: %s\n", uuid.ID{1}), 0o600); err != nil {
		t.Fatal(err)
	}
	n.start()
	kept, err := filepath.Glob(filepath.Join(n.dir, "log", "*-stray"))
	if err != nil || len(kept) != 1 || filepath.Base(kept[0])[:10] != "unknown-0." {
		t.Errorf("moved aside: %v, %v", kept, err)
	}
	if _, err := os.Stat(filepath.Join(n.dir, "log", "known-0")); err != nil {
		t.Error(err)
	}
}
