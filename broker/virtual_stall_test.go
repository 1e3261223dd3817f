package broker

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	longestRejection = 2 * time.Second // a session of 1.2 s, which begins when a controller has given up its lease
	longestFailover  = 3 * time.Second // this includes Raft's elections, whose timeouts are random
)

// keyAt returns a group or transactional id that a node coordinates.
func (c *virtualCluster) keyAt(node int32) string {
	var key string
	c.eventually(2*time.Minute, "the node coordinates nothing", func() bool {
		for i := range 200 {
			key = fmt.Sprint("g", i)
			if c.node(node).b.meta.Image().Shard(raftmeta.ShardOf(defaultTenant, key)).Owner == node {
				return true
			}
		}
		return false
	})
	return key
}

// TestVirtualClientsLeaveAPartitionedBroker checks what a client needs to leave a broker that it can still reach. The broker must
// end the requests that wait there, and the other brokers must name new leaders and coordinators. How soon a client acts on
// that depends on its random choice of a broker for metadata, which `make bench-stalls` measures.
func TestVirtualClientsLeaveAPartitionedBroker(t *testing.T) {
	for _, victim := range []struct{ controller, coordinator bool }{{false, true}, {true, true}, {true, false}} {
		t.Run(fmt.Sprintf("%+v", victim), func(t *testing.T) {
			virtually(t, func(t *testing.T, c *virtualCluster) { c.checkLeaving(victim.controller, victim.coordinator) })
		})
	}
}

// checkLeaving partitions the leader of a topic from the other nodes.
func (c *virtualCluster) checkLeaving(isController, isCoordinator bool) {
	cut := c.controller()
	if !isController {
		cut = cut%3 + 1
	}
	other := cut%3 + 1
	group := c.keyAt(map[bool]int32{true: cut, false: other}[isCoordinator])
	c.create("u", cut)
	commit := func(to int32) error {
		req := &kmsg.OffsetCommitRequest{Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: "u", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{LeaderEpoch: -1}}},
		}}
		resp, err := c.ask(to, req, 8, time.Minute)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
	}

	var requests sync.WaitGroup
	c.cutOff(c.node(cut), true, true)
	began := time.Now()
	within := func(limit time.Duration, what string, done func() bool) {
		requests.Go(func() {
			for !done() && time.Since(began) <= limit {
				time.Sleep(10 * time.Millisecond)
			}
			if took := time.Since(began); took > limit {
				c.t.Errorf("%s after %v, want at most %v", what, took, limit)
			}
		})
	}
	within(longestRejection, "a produce request is rejected", func() bool {
		_, err := c.produce(cut, "u", nil, time.Minute, "lost")
		return err != nil
	})
	within(longestRejection, "a waiting fetch is rejected", func() bool {
		req := fetchRequest("u", [16]byte{}, 0, 0)
		req.MaxWaitMillis = 5000 // franz-go's default
		resp, err := c.ask(cut, req, 12, time.Minute)
		return err != nil || resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode != 0
	})
	if isCoordinator {
		within(longestRejection, "a commit is rejected", func() bool { return commit(cut) != nil })
	}
	within(longestFailover, "another broker names a new leader", func() bool {
		resp, err := c.ask(other, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("u")}}}, 9, time.Minute)
		if err != nil {
			return false
		}
		leader := resp.(*kmsg.MetadataResponse).Topics[0].Partitions[0].Leader
		return leader >= 0 && leader != cut
	})
	within(longestFailover, "another broker names a coordinator that commits", func() bool {
		resp, err := c.ask(other, &kmsg.FindCoordinatorRequest{CoordinatorKey: group}, 2, time.Minute)
		if err != nil {
			return false
		}
		found := resp.(*kmsg.FindCoordinatorResponse)
		return found.ErrorCode == 0 && found.NodeID != cut && commit(found.NodeID) == nil
	})
	requests.Wait()
	c.net.heal()
}

// TestVirtualPartitionedCoordinator sends each request that needs a coordinator just after the partition, when it has
// to wait, and again when the broker knows.
func TestVirtualPartitionedCoordinator(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		cut := c.controller()%3 + 1
		key := c.keyAt(cut)
		c.create("u", cut)
		retriable := func(what string, req kmsg.Request, version int16, code func(kmsg.Response) int16) {
			resp, err := c.ask(cut, req, version, 2*time.Second)
			if err != nil {
				t.Errorf("%s: %v", what, err)
			} else if got := code(resp); got != kerr.NotCoordinator.Code && got != kerr.CoordinatorNotAvailable.Code {
				t.Errorf("%s: %v", what, kerr.ErrorForCode(got))
			}
		}
		waiting := []func(){
			func() {
				req := &kmsg.JoinGroupRequest{Group: key, SessionTimeoutMillis: 45_000, RebalanceTimeoutMillis: 60_000}
				req.ProtocolType, req.Protocols = "consumer", []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
				retriable("join", req, 3, func(r kmsg.Response) int16 { return r.(*kmsg.JoinGroupResponse).ErrorCode })
			},
			func() {
				req := &kmsg.InitProducerIDRequest{TransactionalID: &key, TransactionTimeoutMillis: 60_000}
				retriable("init", req, 2, func(r kmsg.Response) int16 { return r.(*kmsg.InitProducerIDResponse).ErrorCode })
			},
		}
		c.cutOff(c.node(cut), true, true)
		for range 2 {
			var requests sync.WaitGroup
			for _, send := range waiting {
				requests.Go(send)
			}
			requests.Wait()
		}
		retriable("heartbeat", &kmsg.HeartbeatRequest{Group: key}, 2,
			func(r kmsg.Response) int16 { return r.(*kmsg.HeartbeatResponse).ErrorCode })
		retriable("end", &kmsg.EndTxnRequest{TransactionalID: key}, 2,
			func(r kmsg.Response) int16 { return r.(*kmsg.EndTxnResponse).ErrorCode })
		if _, err := c.ask(cut, &kmsg.FindCoordinatorRequest{CoordinatorKey: key}, 2, time.Second); err == nil {
			t.Error("the broker names a coordinator from its stale metadata")
		}

		c.net.heal()
		c.eventually(10*time.Second, "the contact is not back", func() bool { return c.node(cut).b.host.Contact().Err() == nil })
	})
}

// TestVirtualLookupsAroundAPartition asks for leaders and coordinators before any broker knows of a partition. Both
// followers are partitioned twice, because an earlier partition must not change the outcome.
func TestVirtualLookupsAroundAPartition(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		for round := range 4 {
			cut := (c.controller()+int32(round/2))%3 + 1
			c.cutOff(c.node(cut), true, true)
			time.Sleep(500 * time.Millisecond)
			var requests sync.WaitGroup
			for _, req := range []kmsg.Request{&kmsg.MetadataRequest{}, &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"}} {
				requests.Go(func() {
					began := time.Now()
					if _, err := c.ask(cut, req, 2, 5*time.Second); err == nil || time.Since(began) > time.Second {
						t.Errorf("round %d: %T at the partitioned broker ends after %v with %v", round, req, time.Since(began), err)
					}
				})
			}
			for _, other := range []int32{cut%3 + 1, (cut+1)%3 + 1} {
				requests.Go(func() {
					resp, err := c.ask(other, &kmsg.MetadataRequest{}, 2, 5*time.Second)
					if err != nil || len(resp.(*kmsg.MetadataResponse).Brokers) != 2 {
						t.Errorf("round %d: broker %d does not wait until %d is fenced: %+v, %v", round, other, cut, resp, err)
					}
				})
			}
			requests.Wait()
			time.Sleep(6 * time.Second)
			c.net.heal()
			time.Sleep(30 * time.Second)
		}
	})
}

// TestVirtualJavaCannotReconnectToAPartitionedBroker checks which clients get a response to ApiVersions during a network
// partition.
func TestVirtualJavaCannotReconnectToAPartitionedBroker(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		cut := c.controller()%3 + 1
		check := func(when string, node int32, software string, want bool) {
			req := &kmsg.ApiVersionsRequest{ClientSoftwareName: software, ClientSoftwareVersion: "1"}
			if _, err := c.ask(node, req, 3, time.Second); (err == nil) != want {
				t.Errorf("%s, ApiVersions of %s at node %d: %v; want a response: %v", when, software, node, err, want)
			}
		}
		const java = "apache-kafka-java"
		check("before the partition", cut, java, true)
		c.cutOff(c.node(cut), true, true)
		time.Sleep(2 * time.Second)
		check("after the session timeout", cut, java, false)
		check("after the session timeout", cut, "kgo", true)
		check("after the session timeout", cut%3+1, java, true)
		time.Sleep(10 * time.Second)
		check("after the grace period", cut, java, true)
		c.net.heal()
	})
}
