package broker

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
)

// TestAProducerThatComesEarlyWaits checks that a broker which its metadata names as leader takes that role before it
// responds.
func TestAProducerThatComesEarlyWaits(t *testing.T) {
	n := startNode(t, nil)
	n.createTopic("t", 1)
	h := n.b.host.Get(manager.Key{Topic: n.topicID("t"), Number: 0})
	h.Replica.Resign(0)
	c := n.raw()
	release := n.b.host.Hold()
	done := make(chan int16, 1)
	go func() { done <- c.produce(9, -1, "t", 0, testBatch(t, nil, "a")).ErrorCode }()
	select {
	case code := <-done:
		t.Errorf("answered with code %d before the role was applied", code)
	case <-time.After(20 * time.Millisecond):
	}
	release()
	<-done
}

// A producer with stale metadata has five requests in flight, which block its other partitions on that connection.
func TestVirtualStaleProducerWaitsAtMostOnce(t *testing.T) {
	const wait = 100 * time.Millisecond
	for name, test := range map[string]struct {
		replicas []int32 // node 1 is the leader before
		asked    int32
		waits    time.Duration
	}{
		"a follower":             {[]int32{1, 2}, 2, 1},
		"a follower was removed": {[]int32{1, 2}, 3, 0},
		"the leader was removed": {[]int32{2, 3}, 1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			virtually(t, func(t *testing.T, c *virtualCluster) {
				move := &raftmeta.Reassign{TopicID: c.node(1).hosted("t").Key.Topic, Replicas: test.replicas}
				if _, err := c.running()[0].meta.Propose(t.Context(), move); err != nil {
					t.Fatal(err)
				}
				time.Sleep(5 * time.Second)
				began := time.Now()
				for range 5 {
					if _, err := c.produce(test.asked, "t", nil, time.Second, "a"); err != errKafka(kerr.NotLeaderForPartition.Code) {
						t.Fatalf("produce: %v", err)
					}
				}
				if took := time.Since(began); took/wait != test.waits {
					t.Errorf("five requests took %v, want %d waits of %v", took, test.waits, wait)
				}
			})
		})
	}
}

// TestEveryRejectionNamesALeader moves leadership back and forth. If an error names no leader, franz-go waits up to 5 s
// for metadata.
func TestEveryRejectionNamesALeader(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, nil)
	nodes[0].createReplicated("t", 1, 3)
	id := nodes[0].topicID("t")
	ctx, stop := context.WithCancel(t.Context())
	var producers sync.WaitGroup
	defer producers.Wait()
	defer stop()
	var refusals atomic.Int64
	for _, n := range nodes {
		until(t, "a node lacks the replica", func() bool { return n.b.host.Get(manager.Key{Topic: id}) != nil })
		for acks := range 2 {
			c := n.raw()
			producers.Go(func() {
				for ctx.Err() == nil {
					if p := c.produce(11, int16(1-2*acks), "t", 0, testBatch(t, nil, "a")); p.ErrorCode == kerr.NotLeaderForPartition.Code {
						refusals.Add(1)
						if p.CurrentLeader.LeaderID < 0 {
							t.Errorf("node %d names no leader: %s", n.b.nodeID, deref(p.ErrorMessage))
						}
					}
				}
			})
		}
	}
	for range 60 {
		nodes[0].rotateLeader("t")
	}
	if refusals.Load() == 0 {
		t.Error("nobody was refused")
	}
}

// rotateLeader makes the next replica lead the first partition of a topic.
func (n *testNode) rotateLeader(topic string) {
	n.t.Helper()
	id, replicas := n.topicID(topic), n.partitionOn(topic, 0).Replicas
	next := slices.Concat(replicas[1:], replicas[:1])
	until(n.t, "the lead does not move", func() bool {
		// Either election is rejected once it is done, or while the replica lags.
		_, _ = n.b.meta.Propose(n.t.Context(), &raftmeta.Reassign{TopicID: id, Replicas: next})
		_, _ = n.b.meta.Propose(n.t.Context(), &raftmeta.ElectLeader{TopicID: id})
		return n.partitionOn(topic, 0).Leader == next[0]
	})
}
