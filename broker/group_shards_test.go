package broker

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/groups"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/raftmeta"
)

// TestLostGroupsAreNotAnsweredFor checks that a broker which is not a group's coordinator returns an error in every
// version. If it reported no committed offsets, a client would reset to one end of the log.
func TestLostGroupsAreNotAnsweredFor(t *testing.T) {
	n := startNode(t, nil)
	n.createTopic("logs", 1)
	found := func() kmsg.FindCoordinatorResponse {
		req := kmsg.NewPtrFindCoordinatorRequest()
		req.CoordinatorKey = "g"
		return *n.raw().ask(req, 3).(*kmsg.FindCoordinatorResponse)
	}
	if c := found(); c.ErrorCode != 0 || c.NodeID != n.b.NodeID() {
		t.Fatalf("coordinator: %+v", c)
	}
	n.b.groups.SetShards(nil)
	for version := int16(1); version <= 10; version++ {
		req := kmsg.NewPtrOffsetFetchRequest()
		req.Group = "g"
		req.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: "logs", Partitions: []int32{0}}}
		group := kmsg.NewOffsetFetchRequestGroup()
		group.Group = "g"
		group.Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: "logs", TopicID: n.topicID("logs"), Partitions: []int32{0}}}
		req.Groups = append(req.Groups, group)
		resp := n.raw().ask(req, version).(*kmsg.OffsetFetchResponse)
		code := resp.ErrorCode
		switch {
		case version < 2:
			code = resp.Topics[0].Partitions[0].ErrorCode
		case version >= 8:
			code = resp.Groups[0].ErrorCode
		}
		if code != kerr.NotCoordinator.Code {
			t.Errorf("OffsetFetch v%d: code %d", version, code)
		}
	}
	beat := kmsg.NewPtrHeartbeatRequest()
	beat.Group, beat.MemberID = "g", "m"
	if code := n.raw().ask(beat, 4).(*kmsg.HeartbeatResponse).ErrorCode; code != kerr.NotCoordinator.Code {
		t.Errorf("Heartbeat: code %d", code)
	}

	// With no active broker, and this one staying fenced, the group has no coordinator at all.
	if _, err := n.b.meta.Propose(t.Context(), &raftmeta.BeginShutdown{ID: n.b.NodeID(), Epoch: n.b.brokerEpoch.Load()}); err != nil {
		t.Fatal(err)
	}
	if c := found(); c.ErrorCode != kerr.CoordinatorNotAvailable.Code || c.NodeID != -1 || c.Port != -1 {
		t.Errorf("coordinator without an active broker: %+v", c)
	}
}

// TestGroupsMoveWhileLogsAreOpened checks that a reconcile in progress does not delay notifying members that their
// group has moved.
func TestGroupsMoveWhileLogsAreOpened(t *testing.T) {
	t.Parallel()
	n := startNode(t, map[string]string{"group.initial.rebalance.delay.ms": "60000"})
	stranger := n.activeStranger()
	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.ProtocolType, join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = "g", "consumer", 60_000, 60_000
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: []byte{0, 1, 0, 0, 0, 0}}}
	conn := n.raw()
	sent := conn.send(join, 2)
	until(t, "the member does not wait", func() bool { return len(n.b.groups.List(defaultTenant, groups.ListFilter{})) == 1 })

	defer n.b.host.Hold()()
	shard := raftmeta.ShardOf(defaultTenant, "g")
	n.propose(&raftmeta.MoveShard{Shard: shard, Epoch: n.b.meta.Image().Shard(shard).Epoch, To: stranger})
	if code := conn.receive(join, sent).(*kmsg.JoinGroupResponse).ErrorCode; code != kerr.NotCoordinator.Code {
		t.Errorf("join of a group that moved away: code %d", code)
	}
	// The stranger falls silent, so the group comes back.
	beat := kmsg.NewPtrHeartbeatRequest()
	beat.Group, beat.MemberID = "g", "m"
	until(t, "the group does not come back", func() bool {
		return n.raw().ask(beat, 3).(*kmsg.HeartbeatResponse).ErrorCode == kerr.UnknownMemberID.Code
	})
}

// TestTheNewCoordinatorKnowsThatItIs checks that a client that learned of a move finds the group at its new
// coordinator, even if that broker has not applied the move yet.
func TestTheNewCoordinatorKnowsThatItIs(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, nil)
	shard := raftmeta.ShardOf(defaultTenant, "g")
	conns := map[int32]*rawConn{}
	for _, n := range nodes {
		conns[n.b.nodeID] = n.raw()
	}
	tried := 0
	for range 60 {
		// The node that proposes the move applies it no later than any other node.
		before := nodes[0].b.meta.Image().Shard(shard)
		to := before.Owner%3 + 1
		_, err := nodes[0].b.meta.Propose(t.Context(), &raftmeta.MoveShard{Shard: shard, Epoch: before.Epoch, To: to})
		if errors.Is(err, raftmeta.ErrStaleCoordinator) {
			continue // the balancer was faster
		}
		if err != nil {
			t.Fatal(err)
		}
		beat := kmsg.NewPtrHeartbeatRequest()
		beat.Group, beat.MemberID = "g", "m"
		code := conns[to].ask(beat, 4).(*kmsg.HeartbeatResponse).ErrorCode
		if slices.ContainsFunc(nodes, func(n *testNode) bool { return n.b.meta.Image().Shard(shard).Epoch > before.Epoch+1 }) {
			continue // the balancer has moved it on, which any node may learn first
		}
		tried++
		if code != kerr.UnknownMemberID.Code {
			t.Fatalf("move %d: node %d answers %v", tried, to, kerr.ErrorForCode(code))
		}
	}
	if tried < 30 {
		t.Errorf("only %d moves were left alone", tried)
	}
}

// TestManyGroupsWaitTogether checks that a request which names many groups of other coordinators asks the controller
// only once. Otherwise it could block its connection indefinitely.
func TestManyGroupsWaitTogether(t *testing.T) {
	n := startNode(t, nil)
	n.b.groups.SetShards(nil)
	describe := kmsg.NewPtrDescribeGroupsRequest()
	for i := range 200 {
		describe.Groups = append(describe.Groups, fmt.Sprint("g", i))
	}
	before := n.b.meta.Image().Index()
	resp := n.raw().ask(describe, 5).(*kmsg.DescribeGroupsResponse)
	for _, g := range resp.Groups {
		if g.ErrorCode != kerr.NotCoordinator.Code {
			t.Fatalf("%s: code %d", g.Group, g.ErrorCode)
		}
	}
	if asked := n.b.meta.Image().Index() - before; len(resp.Groups) != 200 || asked > 20 {
		t.Errorf("%d groups took %d entries of the metadata log", len(resp.Groups), asked)
	}
}

// TestGroupsOfOthersAreShownAsSaved checks that every node describes every group over HTTP.
func TestGroupsOfOthersAreShownAsSaved(t *testing.T) {
	n := startNode(t, nil)
	n.createTopic("logs", 1)
	epoch := n.b.meta.Image().Shard(raftmeta.ShardOf(defaultTenant, "g")).Epoch
	n.propose(&raftmeta.PutGroup{CoordEpoch: epoch, Group: raftmeta.Group{
		ID: "g", Generation: 1, ProtocolType: "consumer", Protocol: "range", Leader: "m",
		Members: []raftmeta.GroupMember{{ID: "m", ClientID: "c", ClientHost: "/h", SessionTimeout: 60_000, Protocols: []raftmeta.GroupProtocol{{Name: "range"}}}},
	}})
	n.propose(&raftmeta.CommitOffsets{CoordEpoch: epoch, Group: "g", MemberID: "m", Generation: 1, Offsets: []raftmeta.CommittedOffset{{TopicID: uuid.ID(n.topicID("logs")), Offset: 7}}})
	line := apitypes.Group{Name: "g", State: "Stable", Type: "classic", ProtocolType: "consumer", Coordinator: 1}
	want := apitypes.GroupDetail{
		Group: line, Protocol: "range", Members: []apitypes.GroupMember{{ID: "m", ClientID: "c", ClientHost: "/h"}},
		Offsets: []apitypes.GroupOffset{{Topic: "logs", Offset: 7}},
	}
	for _, where := range []string{"here", "elsewhere"} {
		if where == "elsewhere" {
			n.b.groups.SetShards(nil)
		}
		if diff := cmp.Diff([]apitypes.Group{line}, n.b.status.Groups()); diff != "" {
			t.Errorf("%s: %s", where, diff)
		}
		got, ok := n.b.status.Group("g")
		if diff := cmp.Diff(want, got); !ok || diff != "" {
			t.Errorf("%s: %v %s", where, ok, diff)
		}
		if _, ok := n.b.status.Group("none"); ok {
			t.Errorf("%s: a group that is not there", where)
		}
	}
}
