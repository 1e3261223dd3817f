package mirror

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/cluster/fanout"
	"github.com/chronik-stream/chronik/groups"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// peerRequest is the body of cluster.MethodMirror.
type peerRequest struct {
	CatchUp  bool      // apply all committed metadata first
	Describe []uuid.ID // topics, of which the node reports the partitions that it leads
	Sample   []uuid.ID // topics, of which it reports some schema ids

	// Offsets are committed for a group that the node coordinates.
	Tenant, Group string
	Offsets       []raftmeta.CommittedOffset
}

type peerResponse struct {
	Topics     map[uuid.ID]Topic
	SchemaIDs  map[uuid.ID][]int32 `json:",omitempty"`
	HasMembers bool                // so the commit was rejected
}

// Serve serves cluster.MethodMirror.
func (n *Node) Serve(ctx context.Context, body []byte) ([]byte, error) {
	var req peerRequest
	if err := json.Unmarshal(body, &req); err != nil {
		return nil, err
	}
	resp, err := n.handle(ctx, &req)
	if err != nil {
		return nil, err
	}
	return json.Marshal(resp)
}

func (n *Node) handle(ctx context.Context, req *peerRequest) (peerResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, proposalWait)
	defer cancel()
	resp := peerResponse{Topics: map[uuid.ID]Topic{}, SchemaIDs: map[uuid.ID][]int32{}}
	if req.CatchUp {
		if err := n.o.Meta.CatchUp(ctx); err != nil {
			return resp, err
		}
		n.o.Host.CatchUp()
	}
	img := n.o.Meta.Image()
	for _, id := range req.Describe {
		if t, ok := img.TopicByID(id); ok {
			resp.Topics[id], _ = n.describeLed(t)
		}
	}
	for _, id := range req.Sample {
		if t, ok := img.TopicByID(id); ok && ctx.Err() == nil {
			resp.SchemaIDs[id] = n.sampleSchemas(t)
		}
	}
	if len(req.Offsets) == 0 {
		return resp, nil
	}
	const version = 9 // of OffsetCommit; the first for all kinds of groups
	n.o.Owners.AwaitOwner(req.Tenant, req.Group)
	commit := groups.CommitRequest{Tenant: req.Tenant, Group: req.Group, Version: version, Generation: -1, Retention: -1, Offsets: req.Offsets}
	for _, err := range n.o.Groups.Commit(ctx, commit).Errs {
		resp.HasMembers = errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.IllegalGeneration)
		if err != nil && !resp.HasMembers {
			return resp, err
		}
	}
	return resp, nil
}

func (n *Node) ask(ctx context.Context, broker int32, req *peerRequest) (resp peerResponse, err error) {
	if broker == n.o.NodeID {
		return n.handle(ctx, req)
	}
	if !slices.Contains(n.peers.Others(), broker) {
		return resp, fmt.Errorf("broker %d is not available", broker)
	}
	return fanout.JSON[peerResponse](ctx, n.peers.Send, broker, req)
}

// askAll passes take the responses that arrive within statusWait, one at a time.
func (n *Node) askAll(ctx context.Context, brokers []int32, req *peerRequest, take func(broker int32, resp peerResponse)) {
	ctx, cancel := context.WithTimeout(ctx, statusWait)
	defer cancel()
	ask := func(ctx context.Context, broker int32) (peerResponse, error) { return n.ask(ctx, broker, req) }
	fanout.Ask(ctx, brokers, ask, take)
}

var errHasMembers = errors.New("the group has members in this cluster")

// commit stores offsets for a group that has no members, or returns errHasMembers.
func (n *Node) commit(ctx context.Context, tenant, group string, offsets []raftmeta.CommittedOffset) error {
	ctx, cancel := context.WithTimeout(ctx, proposalWait)
	defer cancel()
	if g, _ := n.o.Meta.Image().Group(tenant, group); g.IsShare() {
		return reject("%s is a share group in this cluster: delete it, so that the consumer group can have its id", group)
	}
	coordinator := n.o.Meta.Image().Shard(raftmeta.ShardOf(tenant, group)).Owner
	resp, err := n.ask(ctx, coordinator, &peerRequest{CatchUp: true, Tenant: tenant, Group: group, Offsets: offsets})
	if resp.HasMembers {
		return errHasMembers
	}
	return err
}
