package status

import (
	"testing"

	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/raftmeta"
)

// TestClusterViewIsBounded checks that the counts stay complete when the lists are truncated.
func TestClusterViewIsBounded(t *testing.T) {
	topic := &raftmeta.Topic{Name: "t", Partitions: make([]raftmeta.Partition, apitypes.MaxListed+1)}
	v := clusterView{img: raftmeta.NewImage(), brokers: map[int32]*apitypes.Broker{}}
	for i := range topic.Partitions {
		topic.Partitions[i] = raftmeta.Partition{Leader: raftmeta.NoLeader, Replicas: []int32{1}}
		v.add(topic, int32(i))
	}
	if len(v.out.Offline) != apitypes.MaxListed || v.out.Counts.Offline != apitypes.MaxListed+1 || !v.out.Truncated {
		t.Errorf("%d listed, %+v", len(v.out.Offline), v.out.Counts)
	}
}
