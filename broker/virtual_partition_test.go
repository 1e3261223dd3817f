package broker

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestVirtualPartition checks that a partitioned leader acknowledges nothing with acks=all, is replaced, and rejects
// its clients after its grace period. Once the network heals, it truncates the records that no other replica has.
func TestVirtualPartition(t *testing.T) {
	for _, test := range []struct {
		name     string
		from, to bool // which ways are cut
	}{{"both ways", true, true}, {"only hears", true, false}, {"only speaks", false, true}} {
		for _, controller := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, controller %v", test.name, controller), func(t *testing.T) {
				virtually(t, func(t *testing.T, c *virtualCluster) {
					leader := c.controller()
					if !controller {
						leader = leader%3 + 1
					}
					c.create("u", leader)
					c.mustProduce("u", nil, time.Second, "0")
					time.Sleep(200 * time.Millisecond) // the followers have the high watermark, and their next fetches wait at the leader
					c.cutOff(c.node(leader), test.from, test.to)
					cut := time.Now()
					if at, err := c.produce(leader, "u", nil, 500*time.Millisecond, "alone"); err != errKafka(kerr.RequestTimedOut.Code) {
						t.Errorf("a leader that is cut off answers acks=all with %d, %v", at, err)
					}
					took := c.eventually(5*time.Second, "no other leader", func() bool { return c.leader("u") != leader })
					t.Logf("another leader after %v", took+500*time.Millisecond)
					c.mustProduce("u", nil, 5*time.Second, "1")
					time.Sleep(time.Until(cut.Add(11 * time.Second)))
					if _, _, err := c.fetch(leader, "u", 0); err != errKafka(kerr.NotLeaderForPartition.Code) {
						t.Errorf("after 11 s alone it answers a fetch with: %v", err)
					}
					if _, err := c.produce(leader, "u", nil, time.Second, "late"); err != errKafka(kerr.NotLeaderForPartition.Code) {
						t.Errorf("after 11 s alone it answers a produce with: %v", err)
					}
					c.net.heal()
					c.settled("u", 30*time.Second)
					c.mustProduce("u", nil, time.Second, "2")
					want := numbers(3)
					if !test.from { // it has sent records that it never acknowledged
						want = slices.Insert(want, 1, "alone")
					}
					c.expect("u", want)
				})
			})
		}
	}
}

// TestVirtualReturn has a partitioned leader reach the controller before it learns that it was replaced. It must not
// make a consumer of its successor truncate (I18), and must not serve stale data as current.
func TestVirtualReturn(t *testing.T) {
	for _, away := range []time.Duration{3 * time.Second, 30 * time.Second} {
		t.Run(fmt.Sprint(away), func(t *testing.T) {
			virtually(t, func(t *testing.T, c *virtualCluster) {
				leader := c.controller()
				c.create("u", leader)
				c.mustProduce("u", nil, time.Second, "0")
				c.cutOff(c.node(leader), true, true)
				c.eventually(5*time.Second, "no other leader", func() bool { return c.leader("u") != leader })
				for i := range 20 {
					c.mustProduce("u", nil, 5*time.Second, fmt.Sprint(i+1))
				}
				time.Sleep(away)
				c.net.heal()
				for healed := time.Now(); time.Since(healed) < 3*time.Second; {
					if _, _, err := c.fetch(leader, "u", 20); err == errKafka(kerr.OffsetOutOfRange.Code) {
						t.Fatalf("%v after it is back, a consumer that has read on elsewhere is sent back", time.Since(healed))
					}
					for epoch := range c.node(c.leader("u")).partition("u", 0).LeaderEpoch + 1 {
						if end, err := c.epochEnd(leader, "u", epoch); err == nil && end != map[bool]int64{true: 1, false: 21}[epoch == 0] {
							t.Fatalf("%v after it is back, it says that epoch %d ends at %d", time.Since(healed), epoch, end)
						}
					}
				}
				c.settled("u", 30*time.Second)
				c.expect("u", numbers(21))
			})
		})
	}
}

// TestVirtualLag checks that a silent follower leaves the ISR after replica.lag.time.max.ms. Acknowledgments wait for it
// until then, and not afterward. It rejoins by itself.
func TestVirtualLag(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		controller := c.controller()
		leader, follower := controller%3+1, (controller+1)%3+1
		c.create("u", leader)
		c.mustProduce("u", nil, time.Second, "0")
		c.net.impair(c.net.noFetches, way{virtualIP(follower), virtualIP(leader)})
		time.Sleep(time.Second) // the fetch in flight ends
		if _, err := c.produce(leader, "u", nil, time.Second, "1"); err != errKafka(kerr.RequestTimedOut.Code) {
			t.Errorf("with a silent follower in the ISR, a produce is answered with: %v", err)
		}
		took := c.eventually(8*time.Second, "the ISR has not shrunk", func() bool {
			return !slices.Contains(c.node(leader).partition("u", 0).ISR, follower)
		})
		if took < 4*time.Second {
			t.Errorf("the ISR has shrunk after %v already", took+2*time.Second)
		}
		c.mustProduce("u", nil, time.Second, "2")
		c.net.heal()
		c.settled("u", 20*time.Second)
		if got := c.leader("u"); got != leader {
			t.Errorf("node %d leads, the leader was never gone", got)
		}
		c.expect("u", numbers(3))
	})
}

// TestVirtualIdlePartitionKeepsItsISR checks that the first record after a long pause gives a follower the usual time to
// fetch it, although the fetches of its stream have skipped that partition (I57).
func TestVirtualIdlePartitionKeepsItsISR(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		controller := c.controller()
		leader, follower := controller%3+1, (controller+1)%3+1
		c.create("idle", leader)
		c.create("busy", leader)
		for range 30 {
			c.mustProduce("busy", nil, time.Second, "0")
			time.Sleep(400 * time.Millisecond)
		}
		c.net.impair(c.net.noFetches, way{virtualIP(follower), virtualIP(leader)})
		if _, err := c.produce(leader, "idle", nil, 5*time.Second, "0"); err != errKafka(kerr.RequestTimedOut.Code) {
			t.Errorf("the produce request did not wait for the follower: %v", err)
		}
		if isr := c.node(leader).partition("idle", 0).ISR; len(isr) != 3 {
			t.Errorf("the ISR is %v", isr)
		}
		c.net.heal()
		c.settled("idle", 20*time.Second)
	})
}

// TestVirtualCommitsAreAnnounced checks that followers of the metadata log apply an entry that no other entry follows,
// without waiting for the Raft library's slow timer.
func TestVirtualCommitsAreAnnounced(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		controller := c.controller()
		for i := range 5 {
			topic := string(rune('a' + i))
			c.create(topic, controller)
			time.Sleep(time.Second)
			c.must(controller, deletion(topic), 6)
			time.Sleep(40 * time.Millisecond)
			for _, n := range c.nodes {
				if n.partition(topic, 0) != nil {
					t.Errorf("node %d still knows the topic %s", n.id, topic)
				}
			}
		}
	})
}

// TestVirtualAck checks that a batch which arrives just after a commit goes to the followers at once. Their fetches are
// still waiting, although the high watermark has moved.
func TestVirtualAck(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		leader := c.controller()
		c.create("u", leader)
		c.mustProduce("u", nil, time.Second, "0")
		time.Sleep(time.Second)
		var first sync.WaitGroup
		first.Go(func() { c.mustProduce("u", nil, time.Second, "1") })
		time.Sleep(5 * virtualLatency / 2) // half a network delay after the followers' fetches that commit the first batch
		began := time.Now()
		c.mustProduce("u", nil, time.Second, "2")
		// One round trip to connect, one to the leader, and one to the followers.
		if took := time.Since(began); took > 6*virtualLatency {
			t.Errorf("the ack took %v, %d times a way", took, took/virtualLatency)
		}
		first.Wait()
	})
}

// TestVirtualNames asks a node about topics that were deleted and recreated while it was partitioned. Its metadata has
// the old topics, but the names existed the whole time (I21).
func TestVirtualNames(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		controller := c.controller()
		behind := controller%3 + 1
		topics := []string{"grown", "changed", "deleted"}
		for _, topic := range topics {
			c.create(topic, controller)
		}
		c.cutOff(c.node(behind), true, true)
		for _, topic := range topics {
			c.must(controller, deletion(topic), 6)
			again := kmsg.NewPtrCreateTopicsRequest()
			again.TimeoutMillis = 10_000
			again.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: 1, ReplicationFactor: 2}}
			c.must(controller, again, 7)
		}

		growth := kmsg.NewPtrCreatePartitionsRequest()
		growth.TimeoutMillis = 10_000
		growth.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: "grown", Count: 2}}
		change, retention := kmsg.NewPtrIncrementalAlterConfigsRequest(), "12345"
		change.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "changed",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: &retention}},
		}}
		var asked sync.WaitGroup
		asked.Go(func() { c.must(behind, growth, 3) })
		asked.Go(func() { c.must(behind, change, 1) })
		asked.Go(func() { c.must(behind, deletion("deleted"), 6) })
		time.Sleep(500 * time.Millisecond)
		c.net.heal()
		asked.Wait()

		img := c.node(controller).b.meta.Image()
		if grown, ok := img.Topic(defaultTenant, "grown"); !ok || len(grown.Partitions) != 2 {
			t.Errorf("grown: %+v", grown)
		}
		if changed, ok := img.Topic(defaultTenant, "changed"); !ok || changed.Config["retention.ms"] != retention {
			t.Errorf("changed: %+v", changed)
		}
		if _, ok := img.Topic(defaultTenant, "deleted"); ok {
			t.Error("deleted is still there")
		}
	})
}

func deletion(topic string) *kmsg.DeleteTopicsRequest {
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.TimeoutMillis = 10_000
	req.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: &topic}}
	return req
}

// must sends an admin request for one thing, which has to succeed.
func (c *virtualCluster) must(to int32, req kmsg.Request, version int16) {
	c.t.Helper()
	answer, err := c.ask(to, req, version, 20*time.Second)
	if err != nil {
		c.t.Errorf("%s: %v", kmsg.NameForKey(req.Key()), err)
		return
	}
	var code int16
	var why *string
	switch resp := answer.(type) {
	case *kmsg.CreateTopicsResponse:
		code, why = resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage
	case *kmsg.DeleteTopicsResponse:
		code, why = resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage
	case *kmsg.CreatePartitionsResponse:
		code, why = resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage
	case *kmsg.IncrementalAlterConfigsResponse:
		code, why = resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage
	default:
		c.t.Fatalf("%T", answer)
	}
	if code != 0 {
		c.t.Errorf("%s on node %d: %v: %s", kmsg.NameForKey(req.Key()), to, kerr.ErrorForCode(code), deref(why))
	}
}

// TestVirtualStall checks that a leader which was paused for longer than a session becomes a follower when it resumes.
func TestVirtualStall(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		c.mustProduce("t", nil, time.Second, "0")
		for i := range 3 {
			paused := c.leader("t")
			c.stall(c.node(paused), true)
			c.eventually(5*time.Second, "no other leader", func() bool { return c.leader("t") != paused })
			c.mustProduce("t", nil, 5*time.Second, fmt.Sprint(i+1))
			time.Sleep(time.Minute)
			c.stall(c.node(paused), false)
			c.settled("t", 30*time.Second)
		}
		c.expect("t", numbers(4))
	})
}
