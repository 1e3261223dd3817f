package status

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/httpapi"
)

// MethodIncomplete asks another node for its incomplete partitions. The answer is their list in JSON.
const MethodIncomplete = cluster.MethodIncomplete

// incompleteWait bounds the wait for the other nodes. A node that does not respond in time is left out.
const incompleteWait = time.Second

// incomplete lists this node's partitions that have permanently lost records.
func (s *Node) incomplete() []httpapi.Incomplete {
	list := []httpapi.Incomplete{}
	for _, l := range s.host.Lost() {
		list = append(list, httpapi.Incomplete{Topic: l.Topic, Partition: l.Partition, Broker: s.nodeID, Missing: l.Missing})
	}
	return list
}

// PeerIncomplete answers MethodIncomplete.
func (s *Node) PeerIncomplete(context.Context, []byte) ([]byte, error) {
	list := s.incomplete()
	return json.Marshal(list[:min(len(list), httpapi.MaxListed)])
}

// allIncomplete lists the incomplete partitions of all nodes that respond. Nodes of earlier releases report none.
func (s *Node) allIncomplete() []httpapi.Incomplete {
	ctx, cancel := context.WithTimeout(context.Background(), incompleteWait)
	defer cancel()
	list := s.incomplete()
	s.cluster.AskOthers(ctx, MethodIncomplete, func(_ int32, answer []byte) {
		var theirs []httpapi.Incomplete
		if json.Unmarshal(answer, &theirs) == nil {
			list = append(list, theirs...)
		}
	})
	slices.SortFunc(list, httpapi.Incomplete.Compare)
	return list
}
