package kafka

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// Kinds of election.
const (
	electPreferred int8 = iota
	electUnclean
)

// ElectLeaders (43), v0-v2. KIP-183, 460. Without a topic list, it covers all partitions that need an election, and
// returns only those. The topic MetadataLog stands for the metadata log itself, whose leader is the controller.
func (a *API) electLeaders(r *wire.Request) {
	req := r.Body.(*kmsg.ElectLeadersRequest)
	resp := kmsg.NewElectLeadersResponse()
	resp.Topics = []kmsg.ElectLeadersResponseTopic{}
	if req.ElectionType != electPreferred && req.ElectionType != electUnclean {
		resp.ErrorCode = kerr.InvalidRequest.Code
		r.Reply(&resp)
		return
	}
	asked := req.Topics
	if asked == nil {
		asked = a.electionsNeeded(r.Session.Tenant, req.ElectionType)
	}
	ctx, cancel := a.bounded(r, req.TimeoutMillis)
	defer cancel()
	var work errgroup.Group
	work.SetLimit(concurrentProposals)
	for _, rt := range asked {
		partitions := make([]kmsg.ElectLeadersResponseTopicPartition, len(rt.Partitions))
		for i, number := range rt.Partitions {
			work.Go(func() error {
				err := a.retryPlan(ctx, func() error { return a.electLeader(ctx, a.caller(r), rt.Topic, number, req) })
				partitions[i] = kmsg.ElectLeadersResponseTopicPartition{Partition: number, ErrorCode: a.codeOf(err), ErrorMessage: messageOf(err)}
				return nil
			})
		}
		resp.Topics = append(resp.Topics, kmsg.ElectLeadersResponseTopic{Topic: rt.Topic, Partitions: partitions})
	}
	_ = work.Wait() // each partition reports its own error
	a.host.CatchUp()
	if req.Topics == nil {
		resp.Topics = withoutNeedless(resp.Topics)
	}
	r.Reply(&resp)
}

// electionsNeeded lists the partitions that need an election of the given kind.
func (a *API) electionsNeeded(tenant string, kind int8) []kmsg.ElectLeadersRequestTopic {
	var needed []kmsg.ElectLeadersRequestTopic
	for t := range a.meta.Image().Topics(tenant) {
		rt := kmsg.ElectLeadersRequestTopic{Topic: t.Name}
		for i := range t.Partitions {
			p := &t.Partitions[i]
			if kind == electPreferred && p.Leader != p.Replicas[0] || kind == electUnclean && p.Leader == raftmeta.NoLeader {
				rt.Partitions = append(rt.Partitions, int32(i))
			}
		}
		if len(rt.Partitions) > 0 {
			needed = append(needed, rt)
		}
	}
	return needed
}

// withoutNeedless drops the results of partitions that needed no election.
func withoutNeedless(topics []kmsg.ElectLeadersResponseTopic) []kmsg.ElectLeadersResponseTopic {
	kept := []kmsg.ElectLeadersResponseTopic{}
	for _, t := range topics {
		all := t.Partitions
		t.Partitions = nil
		for _, p := range all {
			if p.ErrorCode != kerr.ElectionNotNeeded.Code {
				t.Partitions = append(t.Partitions, p)
			}
		}
		if len(t.Partitions) > 0 {
			kept = append(kept, t)
		}
	}
	return kept
}

func (a *API) electLeader(ctx context.Context, who caller, name string, number int32, req *kmsg.ElectLeadersRequest) error {
	if name == MetadataLog {
		return a.electController(ctx, number, req)
	}
	topic, err := a.findAnywhere(a.meta.Image(), who, name)
	if err != nil {
		return err
	}
	unclean := req.ElectionType == electUnclean
	result, err := a.meta.Propose(ctx, &raftmeta.ElectLeader{TopicID: topic.ID, Partition: number, Unclean: unclean})
	switch {
	case err == nil && unclean:
		a.logger.Warn("a leader was elected uncleanly on request: records that it lacks are lost", "topic", name, "partition", number, "leader", result.Partition.Leader)
	case err == nil:
		a.logger.Info("a leader was elected on request", "topic", name, "partition", number, "leader", result.Partition.Leader)
	case errors.Is(err, raftmeta.ErrNoCandidate) && unclean:
		return refuse(kerr.EligibleLeadersNotAvailable, "no replica is on an active broker: start one of "+fmt.Sprint(result.Partition.Replicas))
	case errors.Is(err, raftmeta.ErrNoCandidate):
		return refuse(kerr.PreferredLeaderNotAvailable, fmt.Sprintf("broker %d, the preferred leader, is not active or not in sync", result.Partition.Replicas[0]))
	}
	return err
}
