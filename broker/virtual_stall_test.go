package broker

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/raftmeta"
)

const longestStall = 3 * time.Second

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

// longestGap calls try every 50 ms for a period, and returns the longest time without a success.
func longestGap(period time.Duration, try func(context.Context) bool) (longest time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), period)
	defer cancel()
	for last := time.Now(); ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		ok := try(ctx)
		longest = max(longest, time.Since(last))
		if ok {
			last = time.Now()
		}
	}
	return longest
}

// TestVirtualClientsLeaveAPartitionedBroker uses franz-go's defaults, with which a fetch waits for 5 s. Clients can
// still reach the broker. It checks the median of three runs, because Raft's timeouts and the client's backoff are
// random. A run takes a little longer if the client asks the partitioned broker for metadata three times in a row.
func TestVirtualClientsLeaveAPartitionedBroker(t *testing.T) {
	for _, victim := range []struct{ controller, coordinator bool }{{false, true}, {true, true}, {true, false}} {
		t.Run(fmt.Sprintf("%+v", victim), func(t *testing.T) {
			for good, bad := 0, 0; good < 2; {
				var stalls map[string]time.Duration
				virtually(t, func(t *testing.T, c *virtualCluster) { stalls = c.stalls(victim.controller, victim.coordinator) })
				t.Log(stalls)
				if slices.Max(slices.Collect(maps.Values(stalls))) <= longestStall {
					good++
				} else if bad++; bad == 2 {
					t.Fatalf("the median stall is above %v", longestStall)
				}
			}
		})
	}
}

// stalls partitions the leader of a topic from the other nodes. It returns how long clients wait.
func (c *virtualCluster) stalls(isController, isCoordinator bool) map[string]time.Duration {
	cut := c.controller()
	if !isController {
		cut = cut%3 + 1
	}
	group := c.keyAt(map[bool]int32{true: cut, false: cut%3 + 1}[isCoordinator])
	c.create("u", cut)
	// franz-go seeds its choice of brokers from the clock, and every run starts at the same virtual time. Without this
	// pause, the runs of a median would repeat each other's choices.
	time.Sleep(rand.N(time.Millisecond))
	resets := kgo.AlwaysRetryEOF() // the default for a reset, which the virtual network delivers as an EOF
	producer, consumer := c.kafka(resets), c.kafka(resets, kgo.ConsumerGroup(group), kgo.ConsumeTopics("u"))
	defer producer.Close()
	defer consumer.Close()
	record := func() *kgo.Record { return &kgo.Record{Topic: "u"} }
	if err := producer.ProduceSync(c.t.Context(), record()).FirstErr(); err != nil {
		c.t.Fatal(err)
	}
	first := consumer.PollFetches(c.t.Context()).Records()[0]
	time.Sleep(6 * time.Second) // franz-go refreshes its metadata at most every 5 s

	var clients sync.WaitGroup
	var produce, fetch, commit time.Duration
	measure := func(gap *time.Duration, try func(context.Context) bool) {
		clients.Go(func() { *gap = longestGap(7*time.Second, try) })
	}
	measure(&produce, func(ctx context.Context) bool { return producer.ProduceSync(ctx, record()).FirstErr() == nil })
	measure(&fetch, func(ctx context.Context) bool { return consumer.PollFetches(ctx).NumRecords() > 0 })
	measure(&commit, func(ctx context.Context) bool { return consumer.CommitRecords(ctx, first) == nil })
	time.Sleep(time.Second)
	c.cutOff(c.node(cut), true, true)
	clients.Wait()
	c.net.heal()
	return map[string]time.Duration{"produce": produce, "fetch": fetch, "commit": commit}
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
