package broker

import (
	"testing"

	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestOffsetForLeaderEpochOfClients asks about a topic with one record in each of the epochs 0 and 2.
func TestOffsetForLeaderEpochOfClients(t *testing.T) {
	n := startNode(t, nil)
	n.createTopic("t", 1)
	first := n.b.host.Get(manager.Key{Topic: n.topicID("t"), Number: 0}).Replica.Offsets().LeaderEpoch
	n.raw().produce(9, -1, "t", 0, testBatch(t, nil, "a"))
	n.stop()
	n.start()
	n.raw().produce(9, -1, "t", 0, testBatch(t, nil, "b"))
	second := n.b.host.Get(manager.Key{Topic: n.topicID("t"), Number: 0}).Replica.Offsets().LeaderEpoch
	if second <= first {
		t.Fatalf("the epoch was %d and is %d", first, second)
	}
	for _, c := range []struct {
		name           string
		current, asked int32
		code           int16
		epoch          int32
		end            int64
	}{
		{"an earlier epoch", second, first, 0, first, 1},
		{"the leader's epoch", second, second, 0, second, 2},
		{"without a current epoch", -1, second, 0, second, 2},
		{"an epoch of an earlier topic of that name", second, second + 1, 0, -1, -1},
		{"the same without a current epoch", -1, second + 7, 0, -1, -1},
		{"a client that is behind", first, first, kerr.FencedLeaderEpoch.Code, -1, -1},
		{"a client that is ahead", second + 1, second, kerr.UnknownLeaderEpoch.Code, -1, -1},
	} {
		req := kmsg.NewPtrOffsetForLeaderEpochRequest()
		req.ReplicaID = -1
		p := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
		p.CurrentLeaderEpoch, p.LeaderEpoch = c.current, c.asked
		req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{p}}}
		got := n.raw().ask(req, 4).(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0]
		if got.ErrorCode != c.code || got.LeaderEpoch != c.epoch || got.EndOffset != c.end {
			t.Errorf("%s: code %d, epoch %d ends at %d", c.name, got.ErrorCode, got.LeaderEpoch, got.EndOffset)
		}
	}
}
