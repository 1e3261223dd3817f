package status

import (
	"cmp"
	"context"
	"slices"

	"github.com/chronik-stream/chronik/groups"
	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/partition/lag"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Groups lists all groups of the cluster. Those that this node coordinates are current, and the others are as last
// saved.
func (s *Node) Groups() []apitypes.Group {
	img := s.meta.Image()
	var list []apitypes.Group
	here := map[string]bool{}
	for _, g := range s.groups.List(s.tenant, groups.ListFilter{}) {
		list = append(list, s.groupLine(img, g))
		here[g.Group] = true
	}
	for saved := range img.Groups(s.tenant) {
		if !here[saved.ID] {
			list = append(list, s.groupLine(img, groups.ListSaved(saved)))
		}
	}
	slices.SortFunc(list, func(a, b apitypes.Group) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

func (s *Node) groupLine(img *raftmeta.Image, g groups.Listing) apitypes.Group {
	return apitypes.Group{
		Name: g.Group, State: g.State.String(), Type: g.Type, ProtocolType: g.ProtocolType,
		Coordinator: img.Shard(raftmeta.ShardOf(s.tenant, g.Group)).Owner,
	}
}

// describeVersion is the DescribeGroups version in which an unknown group is an error, not "Dead".
const describeVersion = 6

func (s *Node) Group(name string) (apitypes.GroupDetail, bool) {
	img := s.meta.Image()
	d := s.groups.Describe(groups.DescribeRequest{Tenant: s.tenant, Group: name, Version: describeVersion, SkipEncoded: true})
	if d.Err != nil {
		saved, ok := img.Group(s.tenant, name)
		if !ok {
			return apitypes.GroupDetail{}, false
		}
		d = groups.DescribeSaved(img, saved)
	}
	out := apitypes.GroupDetail{
		Group:    s.groupLine(img, groups.Listing{Group: name, State: d.State, Type: d.Type, ProtocolType: d.ProtocolType}),
		Protocol: d.Protocol, Epoch: d.Epoch, Members: []apitypes.GroupMember{}, Offsets: []apitypes.GroupOffset{},
	}
	for _, m := range d.Members {
		out.Members = append(out.Members, groupMember(m, d.Type))
	}
	saved, ok := img.Group(s.tenant, name)
	if !ok {
		return out, true
	}
	bounds := s.boundsOf(img, lag.Topics(img, saved))
	for t, o := range lag.Partitions(img, saved) {
		line := apitypes.GroupOffset{Topic: t.Name, Partition: o.Partition, Offset: o.Offset, Lag: -1, Metadata: o.Metadata, DeadLettersOwed: o.Owed()}
		if start, end, known := bounds(t.Name, o.Partition); known {
			line.Lag = o.Lag(start, end)
		}
		out.Offsets = append(out.Offsets, line)
	}
	return out, true
}

// boundsOf asks the leaders if it can, because a follower that is behind would show too little lag.
func (s *Node) boundsOf(img *raftmeta.Image, topics []*raftmeta.Topic) lag.Bounds {
	if s.askBounds != nil && len(topics) > 0 {
		names := make([]string, len(topics))
		for i, t := range topics {
			names[i] = t.Name
		}
		return s.askBounds(context.Background(), s.tenant, names) // it has its own timeout
	}
	return func(topic string, number int32) (start, end int64, known bool) {
		t, _ := img.Topic(s.tenant, topic) // it is one of topics
		h := s.host.Get(manager.Key{Topic: t.ID, Number: number})
		if h == nil {
			return 0, 0, false
		}
		has := h.Replica.Offsets()
		return has.Start, has.HighWatermark, true
	}
}

func groupMember(m groups.MemberDescription, groupType string) apitypes.GroupMember {
	out := apitypes.GroupMember{ID: m.MemberID, InstanceID: m.InstanceID, ClientID: m.ClientID, ClientHost: m.ClientHost}
	if x := m.Consumer; x != nil {
		out.Epoch, out.Assigned, out.Target = x.Epoch, partitionsByTopic(x.Assigned), partitionsByTopic(x.Target)
		out.Type = groupType
		if x.Classic {
			out.Type = groups.ClassicType
		}
	}
	return out
}

func partitionsByTopic(topics []groups.TopicPartitions) map[string][]int32 {
	out := map[string][]int32{}
	for _, t := range topics {
		out[t.Topic] = t.Partitions
	}
	return out
}
