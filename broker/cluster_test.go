package broker

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
)

// startCluster runs nodes 1 to n, which form one cluster. change may alter their options first.
func startCluster(t *testing.T, n int, config map[string]string, change ...func(*Options)) []*testNode {
	t.Helper()
	nodes := make([]*testNode, n)
	var join []string
	for i := range nodes {
		gossip, err := fleet.FreeAddress("127.0.0.1")
		if err != nil {
			t.Fatal(err)
		}
		join = append(join, gossip)
		nodes[i] = &testNode{t: t, dir: t.TempDir(), options: Options{
			Config: config, NodeID: int32(i + 1), Gossip: gossip, Rack: fmt.Sprint("rack-", i+1), BootstrapExpect: n,
		}}
	}
	for _, node := range nodes {
		node.options.Join = join
		if raceEnabled { // it can stall a healthy leader for longer than the default lease
			node.options.elections = raftmeta.Timeouts{Heartbeat: time.Second, Election: time.Second, Lease: time.Second}
		}
		for _, f := range change {
			f(&node.options)
		}
		node.launch()
	}
	for _, node := range nodes {
		node.await()
	}
	return nodes
}

// until polls cond until it holds.
func until(t *testing.T, what string, cond func() bool) {
	t.Helper()
	testutil.Eventually(t, 20*time.Second, what, cond)
}

// partitionOn returns a partition from a node's metadata.
func (n *testNode) partitionOn(topic string, number int) *raftmeta.Partition {
	n.t.Helper()
	found, ok := n.b.meta.Image().Topic(defaultTenant, topic)
	if !ok {
		n.t.Fatalf("node %d has no topic %s", n.b.nodeID, topic)
	}
	return &found.Partitions[number]
}

// nodeOf finds a node by its broker id.
func nodeOf(t *testing.T, nodes []*testNode, id int32) *testNode {
	t.Helper()
	i := slices.IndexFunc(nodes, func(n *testNode) bool { return n.b.nodeID == id })
	if i < 0 {
		t.Fatalf("no node %d", id)
	}
	return nodes[i]
}

// TestAThirdNodeTakesOver: what is acknowledged is on all in-sync replicas, any node takes admin requests,
// and when the leader stops another serves the same records.
func TestAThirdNodeTakesOver(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, nil)
	for i, n := range nodes { // each creates a topic through itself
		n.createReplicated(fmt.Sprint("t", i), 3, 3)
	}
	until(t, "not every node knows the topics", func() bool {
		for _, n := range nodes {
			if n.b.meta.Image().TopicCount() < 3 {
				return false
			}
		}
		return true
	})
	first := nodes[0].partitionOn("t0", 0)
	leader := nodeOf(t, nodes, first.Leader)
	until(t, "the leader does not serve", func() bool {
		return leader.raw().produce(9, -1, "t0", 0, testBatch(t, nil, "a", "b")).ErrorCode == 0
	})
	for _, n := range nodes {
		h := n.b.host.Get(manager.Key{Topic: n.topicID("t0"), Number: 0})
		if end := h.Replica.Offsets().End; end < 2 {
			t.Errorf("node %d has %d records of an acknowledged batch", n.b.nodeID, end)
		}
	}
	for _, n := range nodes {
		if n != leader {
			if code := n.raw().produce(9, -1, "t0", 0, testBatch(t, nil, "c")).ErrorCode; code != kerr.NotLeaderForPartition.Code {
				t.Errorf("produce to a follower: code %d", code)
			}
		}
	}
	began := time.Now()
	leader.stop()
	rest := slices.DeleteFunc(slices.Clone(nodes), func(n *testNode) bool { return n == leader })
	until(t, "no new leader", func() bool {
		id := rest[0].partitionOn("t0", 0).Leader
		return id != raftmeta.NoLeader && id != first.Leader
	})
	t.Logf("stopped and taken over after %v", time.Since(began))
	next := nodeOf(t, rest, rest[0].partitionOn("t0", 0).Leader)
	until(t, "the new leader does not serve", func() bool {
		return next.raw().produce(9, -1, "t0", 0, testBatch(t, nil, "d")).ErrorCode == 0
	})
	got := next.raw().ask(fetchRequest("t0", next.topicID("t0"), 0, 0), 12).(*kmsg.FetchResponse).Topics[0].Partitions[0]
	if values := valuesFrom(t, 12, got.RecordBatches, 0); fmt.Sprint(values) != "[a b d]" {
		t.Errorf("the new leader has %v", values)
	}
	leader.start()
	until(t, "the old leader is not in sync again", func() bool {
		return len(next.partitionOn("t0", 0).ISR) == 3
	})
}

// TestCorruptReplicaIsRebuilt checks that data lost below the offset known to be durable is restored from the leader,
// and that the cluster does not rely on the replica in the meantime (I31).
func TestCorruptReplicaIsRebuilt(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, nil)
	nodes[0].createReplicated("t", 1, 3)
	until(t, "not every node knows the topic", func() bool { return nodes[1].b.meta.Image().TopicCount()+nodes[2].b.meta.Image().TopicCount() == 2 })
	leader := nodeOf(t, nodes, nodes[0].partitionOn("t", 0).Leader)
	for range 20 {
		until(t, "the leader does not serve", func() bool {
			return leader.raw().produce(9, -1, "t", 0, testBatch(t, nil, "some", "records")).ErrorCode == 0
		})
	}
	victim := nodeOf(t, nodes, leader.partitionOn("t", 0).Replicas[1])
	until(t, "the replicas are not in sync", func() bool { return len(leader.partitionOn("t", 0).ISR) == 3 })
	victim.stop()
	segment := filepath.Join(victim.dir, "log", "t-0", "00000000000000000000.log")
	info, err := os.Stat(segment)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(segment, info.Size()/2); err != nil {
		t.Fatal(err)
	}
	victim.start()
	until(t, "the damaged replica is not in sync again", func() bool {
		h := victim.b.host.Get(manager.Key{Topic: victim.topicID("t"), Number: 0})
		return h != nil && len(leader.partitionOn("t", 0).ISR) == 3 && h.Replica.Offsets().End == 40
	})
	kept, err := filepath.Glob(filepath.Join(victim.dir, "log", "t-0.*-damaged"))
	if err != nil || len(kept) != 1 {
		t.Errorf("what was damaged is kept in %v, %v", kept, err)
	}
}

// TestALostMetadataLogIsNotFoundedAgain checks that a server never starts an empty log under its old id (I24).
func TestALostMetadataLogIsNotFoundedAgain(t *testing.T) {
	n := startNode(t, nil)
	n.createTopic("t", 1)
	n.stop()
	if err := os.RemoveAll(filepath.Join(n.dir, raftDirName)); err != nil {
		t.Fatal(err)
	}
	n.launch()
	if err := <-n.done; !errors.Is(err, cluster.ErrLogLost) || !strings.Contains(err.Error(), "raft.db") {
		t.Errorf("the start came to %v", err)
	}
	n.done <- nil
}
