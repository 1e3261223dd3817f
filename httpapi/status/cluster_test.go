package status

import (
	"testing"

	"github.com/chronik-stream/chronik/httpapi"
	"github.com/chronik-stream/chronik/raftmeta"
)

// TestClusterViewIsBounded checks that the counts stay complete when the lists are truncated.
func TestClusterViewIsBounded(t *testing.T) {
	topic := &raftmeta.Topic{Name: "t", Partitions: make([]raftmeta.Partition, httpapi.MaxListed+1)}
	v := clusterView{img: raftmeta.NewImage(), brokers: map[int32]*httpapi.Broker{}}
	for i := range topic.Partitions {
		topic.Partitions[i] = raftmeta.Partition{Leader: raftmeta.NoLeader, Replicas: []int32{1}}
		v.add(topic, int32(i))
	}
	if len(v.out.Offline) != httpapi.MaxListed || v.out.Counts.Offline != httpapi.MaxListed+1 || !v.out.Truncated {
		t.Errorf("%d listed, %+v", len(v.out.Offline), v.out.Counts)
	}
}
