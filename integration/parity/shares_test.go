package parity

import "github.com/twmb/franz-go/pkg/kmsg"

// askAboutShareGroups covers the members and offsets of a share group, and the APIs of other group types on it.
func askAboutShareGroups(s *session, topic string) {
	group, other := s.name("sharers"), s.name("not-sharers")
	beat := func(what string, change func(*kmsg.ShareGroupHeartbeatRequest)) {
		req := &kmsg.ShareGroupHeartbeatRequest{GroupID: group, MemberID: "a", SubscribedTopicNames: []string{"nobody-made-this"}}
		change(req)
		s.ask(what, req)
	}
	reset := func(what, group, topic string, partition int32) {
		s.ask(what, &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
			Topic: topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: partition}},
		}}})
	}
	remove := func(what, group, topic string) {
		s.ask(what, &kmsg.DeleteShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: topic}}})
	}
	offsets := func(what, group string, topics ...string) {
		asked := kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: group}
		for _, name := range topics {
			asked.Topics = append(asked.Topics, kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: name, Partitions: []int32{0}})
		}
		s.ask(what, &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{asked}})
	}
	describe := func(what, group string) {
		s.ask(what, &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{group}, IncludeAuthorizedOperations: true})
	}
	commit := func(what, group string) {
		s.askEach(what, func(p *peer) kmsg.Request {
			return &kmsg.OffsetCommitRequest{Group: group, Generation: -1, RetentionTimeMillis: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
				Topic: topic, TopicID: p.id(topic), Partitions: []kmsg.OffsetCommitRequestTopicPartition{{LeaderEpoch: -1}},
			}}}
		})
	}
	asAnotherType := func(what string) {
		commit(what, group)
		for _, req := range []kmsg.Request{
			&kmsg.JoinGroupRequest{
				Group: group, SessionTimeoutMillis: 30_000, RebalanceTimeoutMillis: 30_000, ProtocolType: "consumer",
				Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: []byte{}}},
			},
			&kmsg.HeartbeatRequest{Group: group, MemberID: "a"},
			&kmsg.SyncGroupRequest{Group: group, MemberID: "a", ProtocolType: new("consumer"), Protocol: new("range")},
			&kmsg.LeaveGroupRequest{Group: group, MemberID: "a", Members: []kmsg.LeaveGroupRequestMember{{MemberID: "a"}}},
			&heartbeat{Group: group, MemberID: "b", SubscribedTopicNames: []string{topic}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}},
			&kmsg.OffsetFetchRequest{
				Group: group, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{0}}},
				Groups: []kmsg.OffsetFetchRequestGroup{{Group: group, MemberEpoch: -1}},
			},
			&kmsg.OffsetDeleteRequest{Group: group},
			&kmsg.DescribeGroupsRequest{Groups: []string{group}},
			&kmsg.ConsumerGroupDescribeRequest{Groups: []string{group}},
			&kmsg.ListGroupsRequest{TypesFilter: []string{"share"}},
		} {
			s.ask(what, req)
		}
	}

	describe("a share group that is not there", group)
	describe("no group", "")
	offsets("a share group that is not there", group)
	remove("a share group that is not there", group, topic)
	beat("no group", func(r *kmsg.ShareGroupHeartbeatRequest) { r.GroupID = "" })
	beat("no member id", func(r *kmsg.ShareGroupHeartbeatRequest) { r.MemberID = "" })
	beat("a group that is not there", func(r *kmsg.ShareGroupHeartbeatRequest) { r.MemberEpoch = 1 })
	beat("no subscription", func(r *kmsg.ShareGroupHeartbeatRequest) { r.SubscribedTopicNames = []string{} })
	beat("an empty rack", func(r *kmsg.ShareGroupHeartbeatRequest) { r.RackID = new("") })
	beat("join", func(*kmsg.ShareGroupHeartbeatRequest) {})
	describe("one member", group)
	beat("an epoch to come", func(r *kmsg.ShareGroupHeartbeatRequest) { r.MemberEpoch = 99 })
	beat("no epoch", func(r *kmsg.ShareGroupHeartbeatRequest) { r.MemberEpoch = -2 })
	beat("a stranger", func(r *kmsg.ShareGroupHeartbeatRequest) { r.MemberID, r.MemberEpoch = "b", 1 })
	asAnotherType("a share group with a member")
	reset("with a member", group, topic, 0)
	remove("with a member", group, topic)
	s.ask("a share group with a member", &kmsg.DeleteGroupsRequest{Groups: []string{group}})
	beat("leave", func(r *kmsg.ShareGroupHeartbeatRequest) { r.MemberEpoch = -1 })
	describe("no member is left", group)
	asAnotherType("an empty share group")
	reset("no group", "", topic, 0)
	reset("no such topic", group, "nobody-made-this", 0)
	reset("no such partition", group, topic, 99)
	remove("no offsets", group, topic)
	remove("no such topic", group, "nobody-made-this")
	offsets("no such topic", group, "nobody-made-this")
	s.ask("an empty share group", &kmsg.DeleteGroupsRequest{Groups: []string{group}})

	commit("a classic group", other)
	beat("a classic group", func(r *kmsg.ShareGroupHeartbeatRequest) { r.GroupID = other })
	describe("a classic group", other)
	offsets("a classic group", other)
	reset("a classic group", other, topic, 0)
	remove("a classic group", other, topic)
	s.ask("a classic group", &kmsg.DeleteGroupsRequest{Groups: []string{other}})
}
