package status

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/cluster/fanout"
	"github.com/chronik-stream/chronik/internal/service/apitypes"
)

// MethodIncomplete asks another node for its incomplete partitions. The answer is their list in JSON.
const MethodIncomplete = cluster.MethodIncomplete

// incompleteWait bounds the wait for the other nodes. A node that does not respond in time is left out.
const incompleteWait = time.Second

// incomplete lists this node's partitions that have permanently lost records.
func (s *Node) incomplete() []apitypes.Incomplete {
	list := []apitypes.Incomplete{}
	for _, l := range s.host.Lost() {
		list = append(list, apitypes.Incomplete{Topic: l.Topic, Partition: l.Partition, Broker: s.nodeID, Missing: l.Missing})
	}
	return list
}

// PeerIncomplete answers MethodIncomplete.
func (s *Node) PeerIncomplete(context.Context, []byte) ([]byte, error) {
	list := s.incomplete()
	return json.Marshal(list[:min(len(list), apitypes.MaxListed)])
}

// allIncomplete lists the incomplete partitions of all nodes that respond.
func (s *Node) allIncomplete() []apitypes.Incomplete {
	ctx, cancel := context.WithTimeout(context.Background(), incompleteWait)
	defer cancel()
	list := s.incomplete()
	fanout.Collect(ctx, s.peers(MethodIncomplete), func(_ int32, theirs []apitypes.Incomplete) { list = append(list, theirs...) })
	slices.SortFunc(list, apitypes.Incomplete.Compare)
	return list
}
