package broker

import (
	"fmt"
	"testing"

	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// deleteRecords asks for all records of a partition to be deleted.
func (c *rawConn) deleteRecords(topic string, timeoutMillis int32) kmsg.DeleteRecordsResponseTopicPartition {
	c.t.Helper()
	req := kmsg.NewPtrDeleteRecordsRequest()
	req.TimeoutMillis = timeoutMillis
	req.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: 0, Offset: -1}}}}
	return c.ask(req, 2).(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0]
}

// TestDeletedRecordsAreGoneEverywhere checks that success means that no replica has the records, whichever leads next. A
// slow replica causes a timeout, and one that is down is not waited for.
func TestDeletedRecordsAreGoneEverywhere(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, map[string]string{"replica.lag.time.max.ms": "60000"})
	const topics = 5
	for i := range topics {
		nodes[0].createReplicated(fmt.Sprint("t", i), 1, 3)
	}
	until(t, "not every node knows the topics", func() bool {
		return nodes[1].b.meta.Image().TopicCount()+nodes[2].b.meta.Image().TopicCount() == 2*topics
	})
	starts := func(topic string) (list []int64) {
		for _, n := range nodes {
			if h := n.b.host.Get(manager.Key{Topic: nodes[0].topicID(topic), Number: 0}); h != nil {
				list = append(list, h.Replica.Log().StartOffset())
			}
		}
		return list
	}
	for i := range topics {
		topic := fmt.Sprint("t", i)
		leader := nodeOf(t, nodes, nodes[0].partitionOn(topic, 0).Leader)
		until(t, "the leader does not serve", func() bool {
			return leader.raw().produce(9, -1, topic, 0, testBatch(t, nil, "a", "secret")).ErrorCode == 0
		})
		got := leader.raw().deleteRecords(topic, 20_000)
		if now := fmt.Sprint(starts(topic)); got.ErrorCode != 0 || got.LowWatermark < 2 || now != fmt.Sprint([]int64{got.LowWatermark, got.LowWatermark, got.LowWatermark}) {
			t.Errorf("%s: code %d, low watermark %d, the logs start at %s", topic, got.ErrorCode, got.LowWatermark, now)
		}
	}

	leader := nodeOf(t, nodes, nodes[0].partitionOn("t0", 0).Leader)
	follower := nodeOf(t, nodes, leader.partitionOn("t0", 0).Replicas[1])
	if follower == leader {
		follower = nodeOf(t, nodes, leader.partitionOn("t0", 0).Replicas[0])
	}
	h := follower.b.host.Get(manager.Key{Topic: follower.topicID("t0"), Number: 0})
	if code := leader.raw().produce(9, -1, "t0", 0, testBatch(t, nil, "b")).ErrorCode; code != 0 {
		t.Fatalf("produce: code %d", code)
	}
	follower.b.host.StopCopying(h) // it stops replicating, but its broker stays alive
	if got := leader.raw().deleteRecords("t0", 300); got.ErrorCode != kerr.RequestTimedOut.Code {
		t.Errorf("with a follower that does not delete: code %d", got.ErrorCode)
	}
	follower.stop()
	until(t, "the dead broker is waited for", func() bool { return leader.raw().deleteRecords("t0", 2_000).ErrorCode == 0 })
}
