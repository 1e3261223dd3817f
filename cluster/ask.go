package cluster

import (
	"context"
	"errors"

	"github.com/chronik-stream/chronik/cluster/fanout"
)

// AskOthers sends a request to all other unfenced brokers in parallel and passes their responses to take, one at a
// time. Brokers that have not responded when ctx ends are ignored.
func (n *Node) AskOthers(ctx context.Context, method Method, take func(broker int32, answer []byte)) {
	meta := n.metadata()
	if meta == nil {
		return
	}
	peers := fanout.New(n.o.NodeID, meta.Image, n.Call, method)
	fanout.Ask(ctx, peers.Others(), func(ctx context.Context, broker int32) ([]byte, error) { return peers.Send(ctx, broker, nil) }, take)
}

// AskMember returns the first response of a member of the cluster that Form has found. It works before this node has
// joined.
func (n *Node) AskMember(ctx context.Context, method Method, body []byte) ([]byte, error) {
	err := errors.New("gossip knows no member")
	members, _ := n.gossip.view()
	for _, m := range members {
		if m.standing != standingFormed || m.identity == n.self {
			continue
		}
		bounded, cancel := context.WithTimeout(ctx, bootstrapVoteTimeout)
		var answer []byte
		answer, err = n.Call(bounded, m.peerAddress, method, body)
		cancel()
		if err == nil {
			return answer, nil
		}
	}
	return nil, err
}
