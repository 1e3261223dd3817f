package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestVirtualThrottle checks that the configs of kafka-reassign-partitions --throttle slow only the listed replicas, on
// either side, and only while they are out of sync.
func TestVirtualThrottle(t *testing.T) {
	const (
		batches, batchBytes = 16, 256 << 10
		rate                = 400_000
		atLeast             = 6 * time.Second // 10 s, minus one second's burst and the last fetch
	)
	for side, listed := range map[string]string{"leader": "0:1", "follower": "0:2,0:3"} {
		t.Run(side, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := startVirtual(t, 1, nil)
				c.create("listed", 1, side+".replication.throttled.replicas", listed)
				c.create("free", 1)
				c.alterBrokers(side+".replication.throttled.rate", fmt.Sprint(rate))
				for _, topic := range []string{"listed", "free"} {
					c.reassign(topic, 1)
					for range batches {
						c.mustProduce(topic, nil, 5*time.Second, strings.Repeat("v", batchBytes))
					}
					c.reassign(topic, 1, 2, 3)
				}
				began := time.Now()
				inSync := func(topic string) func() bool {
					return func() bool { return len(c.node(1).partition(topic, 0).ISR) == 3 }
				}
				c.eventually(2*time.Second, "what is not listed waits", inSync("free"))
				c.eventually(time.Minute, "what is listed never arrives", inSync("listed"))
				if took := time.Since(began); took < atLeast {
					t.Errorf("%d bytes came within %v at a rate of %d a second", batches*batchBytes, took, rate)
				}
			})
		})
	}
}

// reassign moves a topic's partition to the given brokers. When it returns, removed replicas are gone, and new ones may
// still be catching up.
func (c *virtualCluster) reassign(topic string, replicas ...int32) {
	c.t.Helper()
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
		Topic: topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}},
	}}
	resp, err := c.ask(1, req, 1, 10*time.Second)
	if err != nil {
		c.t.Fatal(err)
	}
	if p := resp.(*kmsg.AlterPartitionAssignmentsResponse).Topics[0].Partitions[0]; p.ErrorCode != 0 {
		c.t.Fatalf("reassign %s: %s", topic, deref(p.ErrorMessage))
	}
	c.eventually(10*time.Second, "the replicas are not those", func() bool {
		return !slices.ContainsFunc(c.nodes, func(n *virtualNode) bool { return len(n.partition(topic, 0).Replicas) != len(replicas) })
	})
}

// alterBrokers sets a config for all brokers.
func (c *virtualCluster) alterBrokers(key, value string) {
	c.t.Helper()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}
	resp, err := c.ask(1, req, 1, 10*time.Second)
	if err != nil {
		c.t.Fatal(err)
	}
	if r := resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0]; r.ErrorCode != 0 {
		c.t.Fatalf("%s=%s: %s", key, value, deref(r.ErrorMessage))
	}
}
