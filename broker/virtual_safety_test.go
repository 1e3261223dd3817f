package broker

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

// loseSyncedWrites acknowledges eight records of a topic and kills all nodes. The disk of one has only the first five,
// with no sign of the loss.
func (c *virtualCluster) loseSyncedWrites(topic string, short *virtualNode) {
	c.t.Helper()
	var earlier *memfs.FS
	for i := range 8 {
		if i == 5 {
			c.settled(topic, 10*time.Second)
			synctest.Wait()
			earlier = short.disk.CrashKeepAll()
		}
		c.mustProduce(topic, nil, 5*time.Second, strconv.Itoa(i))
	}
	for _, n := range c.nodes {
		n.crash()
	}
	short.disk = earlier
}

func startAll(nodes ...*virtualNode) {
	for _, n := range nodes {
		n.launch()
	}
	for _, n := range nodes {
		n.await()
	}
}

// TestVirtualShortDisk checks that acknowledged records survive a crash of all nodes, whichever disk loses synced writes
// and whichever node is late or stays down (I50).
func TestVirtualShortDisk(t *testing.T) {
	for _, minISR := range []string{"1", "2"} {
		for short := int32(1); short <= 3; short++ {
			for _, late := range []int32{short%3 + 1, (short+1)%3 + 1} {
				if (testing.Short() || raceEnabled) && short != 2 {
					continue
				}
				t.Run(fmt.Sprintf("min %s, %d short, %d late", minISR, short, late), func(t *testing.T) {
					virtually(t, func(t *testing.T, c *virtualCluster) {
						c.create("u", 1, "min.insync.replicas", minISR)
						c.loseSyncedWrites("u", c.node(short))
						startAll(slices.DeleteFunc(slices.Clone(c.nodes), func(n *virtualNode) bool { return n.id == late })...)
						if minISR == "2" { // with 1, the late node may be the only eligible leader
							c.eventually(35*time.Second, "no leader without the late node", func() bool { return c.leader("u") > 0 })
						}
						c.node(late).start()
						c.settled("u", time.Minute)
						c.expect("u", numbers(8))
					})
				})
			}
		}
	}
}

// TestVirtualLateReplicaKeepsItsTail restarts the only complete replica after the controller has stopped waiting for it.
// The replica must rejoin the ISR, and keep a copy of the records that it truncates.
func TestVirtualLateReplicaKeepsItsTail(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		c.create("u", 1)
		c.node(3).shutDown()
		short, whole := c.node(1), c.node(2)
		c.mustProduce("u", nil, 5*time.Second, "0")
		synctest.Wait()
		earlier := short.disk.CrashKeepAll()
		c.mustProduce("u", nil, 5*time.Second, "acknowledged")
		short.crash()
		whole.crash()
		short.disk = earlier
		startAll(short, c.node(3))
		if waited := c.eventually(time.Minute, "no leader", func() bool { return c.leader("u") > 0 }); waited < 25*time.Second {
			t.Errorf("a leader was elected after %v, without a second eligible log", waited)
		}
		c.mustProduce("u", nil, 10*time.Second, "1")
		whole.start()
		c.settled("u", time.Minute)
		c.expect("u", numbers(2))
		entries, _ := whole.disk.ReadDir(whole.logDir())
		for _, e := range entries {
			saved, _ := vfs.ReadFile(whole.disk, whole.logDir()+"/"+e.Name()+"/00000000000000000001.log", 1<<20)
			if strings.HasSuffix(e.Name(), "-truncated") && strings.Contains(string(saved), "acknowledged") {
				return
			}
		}
		t.Error("the truncated record was not saved")
	})
}

// produceKeyed writes one record to the leader of a topic; nil is a tombstone.
func (c *virtualCluster) produceKeyed(topic, key string, value []byte) {
	c.t.Helper()
	builder := record.NewBuilder(record.Spec{})
	if err := builder.Add(&record.Record{Timestamp: time.Now().UnixMilli(), Key: []byte(key), Value: value}); err != nil {
		c.t.Fatal(err)
	}
	batch, _ := builder.Build(nil)
	c.eventually(10*time.Second, "the record is not acknowledged", func() bool {
		resp, err := c.ask(c.leader(topic), produceRequest(-1, topic, 0, batch), 9, 5*time.Second)
		return err == nil && resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode == 0
	})
}

func (c *virtualCluster) setReplicas(topic string, replicas ...int32) {
	c.t.Helper()
	b := c.node(c.controller()).b
	found, _ := b.meta.Image().Topic(defaultTenant, topic)
	if _, err := b.meta.Propose(c.t.Context(), &raftmeta.Reassign{TopicID: found.ID, Replicas: replicas}); err != nil {
		c.t.Fatal(err)
	}
}

// TestVirtualMissedTombstone: a replica that was away while a key was deleted and its tombstone purged does not bring
// the key back (I51), also not after the leader has restarted.
func TestVirtualMissedTombstone(t *testing.T) {
	for _, movedAway := range []bool{false, true} {
		t.Run(fmt.Sprint("moved away: ", movedAway), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := startVirtual(t, 1, map[string]string{"log.cleaner.backoff.ms": "200"})
				c.create("u", 1, "cleanup.policy", "compact", "delete.retention.ms", "1000", "segment.bytes", "1024", "min.cleanable.dirty.ratio", "0.01")
				c.produceKeyed("u", "ann", []byte("to be forgotten"))
				c.settled("u", 10*time.Second)
				away := c.node(3)
				away.shutDown()
				if movedAway {
					c.setReplicas("u", 1, 2)
				}
				c.produceKeyed("u", "ann", nil)
				c.eventually(time.Minute, "the tombstone is not purged", func() bool {
					c.produceKeyed("u", "other", make([]byte, 600))
					time.Sleep(time.Second)
					return !strings.Contains(string(c.node(1).bytes("u"))+string(c.node(2).bytes("u")), "ann")
				})
				if movedAway {
					c.setReplicas("u", 1, 2, 3)
				}
				for _, n := range c.nodes[:2] {
					n.shutDown()
				}
				startAll(c.nodes...)
				c.eventually(time.Minute, "the replica is not in sync", func() bool { return len(away.partition("u", 0).ISR) == 3 })
				if strings.Contains(string(away.bytes("u")), "to be forgotten") {
					t.Error("the replica still holds the deleted record")
				}
				if below, _ := away.hosted("u").Replica.Log().Purged(); below == 0 {
					t.Error("the rebuilt replica does not know that it lacks a tombstone")
				}
			})
		})
	}
}

// TestVirtualNewReplicaAfterDeletion: a new replica copies a log that starts in the middle of a batch, and learns of a
// transaction whose only records are deleted.
func TestVirtualNewReplicaAfterDeletion(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		c.setReplicas("t", 1, 2)
		c.eventually(10*time.Second, "the replica has not moved", func() bool { return c.node(3).hosted("t") == nil })
		// The reassignment starts a leader epoch. A batch appended in the old one would be retried, and so duplicated.
		leader, epoch := c.node(1).hosted("t").Replica, c.node(3).partition("t", 0).LeaderEpoch
		c.eventually(10*time.Second, "the replicas are not in the new epoch", func() bool {
			return leader.Offsets().LeaderEpoch == epoch && c.node(2).hosted("t").Replica.Offsets().LeaderEpoch == epoch
		})
		producer := record.Producer{ID: 7}
		builder := record.NewBuilder(record.Spec{Producer: &producer, Transactional: true})
		_ = builder.Add(&record.Record{Timestamp: time.Now().UnixMilli(), Value: []byte("open")})
		batch, _ := builder.Build(nil)
		if _, err := leader.Append(batch, 0, nil); err != nil {
			t.Fatal(err)
		}
		c.mustProduce("t", nil, 5*time.Second, "deleted", "kept")
		if err := leader.Log().DeleteBefore(2); err != nil {
			t.Fatal(err)
		}
		c.setReplicas("t", 1, 2, 3)
		c.eventually(20*time.Second, "the new replica is not in sync", func() bool { return len(c.node(3).partition("t", 0).ISR) == 3 })
		follower := c.node(3).hosted("t").Replica
		if got := follower.Offsets(); got.Start != 2 || got.LastStable != 2 || got.HighWatermark != 3 {
			t.Errorf("while the transaction is open the new replica has %+v", got)
		}
		marker, _ := record.AppendMarker(nil, producer, record.Marker{}, time.Now().UnixMilli())
		if _, err := leader.AppendIf(marker, 0, nil, func(int32) (log.AppendOptions, error) { return log.AppendOptions{Decided: true}, nil }); err != nil {
			t.Fatal(err)
		}
		c.eventually(5*time.Second, "the new replica still waits for the transaction", func() bool { return follower.Offsets().LastStable == 4 })
	})
}

// TestVirtualIdleCluster: after a pause that outlasts every idle timeout, and after a restart of the controller, the
// first request through each node succeeds.
func TestVirtualIdleCluster(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		use := func(when string) {
			for _, n := range c.nodes {
				topic := fmt.Sprint("new-", when[len(when)-4:], n.id)
				leader, err := c.firstUse(n.id, topic)
				if err == nil {
					_, err = c.produce(leader, topic, nil, time.Second, "first")
				}
				if err != nil {
					t.Errorf("%s, through node %d: %v", when, n.id, err)
				}
				c.settled(topic, time.Second) // on all three nodes, which is the default
				if _, err := n.b.meta.Propose(t.Context(), &raftmeta.SetDraining{ID: n.id}); err != nil {
					t.Errorf("%s, node %d: %v", when, n.id, err)
				}
				responses := 0
				n.b.cluster.AskOthers(t.Context(), cluster.MethodWants, func(int32, []byte) { responses++ })
				if responses != 2 {
					t.Errorf("%s, %d other nodes respond to node %d", when, responses, n.id)
				}
			}
		}
		use("at first")
		restarted := c.node(c.controller())
		restarted.shutDown()
		restarted.start()
		time.Sleep(10 * time.Second)
		use("after a restart")
		time.Sleep(11 * time.Minute)
		use("after an idle time")
	})
}
