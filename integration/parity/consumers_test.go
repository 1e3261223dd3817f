package parity

import "github.com/twmb/franz-go/pkg/kmsg"

type heartbeat = kmsg.ConsumerGroupHeartbeatRequest

// askAboutConsumers takes a static member of the consumer protocol through its life, with every mistake that it can make.
func askAboutConsumers(s *session, topic string) {
	group := s.name("consumers")
	beat := func(what string, change func(*heartbeat)) {
		req := &heartbeat{
			Group: group, MemberID: "a", InstanceID: new("i"), RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: []string{topic},
			Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
		change(req)
		s.ask(what, req)
	}
	describe := func(what string) {
		s.ask(what, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{group}, IncludeAuthorizedOperations: true})
	}
	s.ask("a session below the bounds", alter(true, changes(groupResource, group, set("consumer.session.timeout.ms", "44999"))))
	s.ask("heartbeats above the bounds", alter(true, changes(groupResource, group, set("consumer.heartbeat.interval.ms", "15001"))))
	describe("a consumer group that is not there")
	beat("no group", func(r *heartbeat) { r.Group = "" })
	beat("a group that is not there", func(r *heartbeat) { r.MemberEpoch = 1 })
	beat("no subscription", func(r *heartbeat) { r.SubscribedTopicNames = nil })
	beat("no list of partitions", func(r *heartbeat) { r.Topics = nil })
	beat("no rebalance timeout", func(r *heartbeat) { r.RebalanceTimeoutMillis = -1 })
	beat("an empty instance id", func(r *heartbeat) { r.InstanceID = new("") })
	beat("an empty rack", func(r *heartbeat) { r.RackID = new("") })
	beat("an unknown assignor", func(r *heartbeat) { r.ServerAssignor = new("mine") })
	beat("join", func(*heartbeat) {})
	beat("join again", func(*heartbeat) {})
	describe("one consumer")
	beat("an epoch to come", func(r *heartbeat) { r.MemberEpoch = 99 })
	beat("no epoch", func(r *heartbeat) { r.MemberEpoch = -3 })
	beat("a stranger", func(r *heartbeat) { r.MemberID, r.InstanceID, r.MemberEpoch = "b", nil, 1 })
	beat("an instance in use", func(r *heartbeat) { r.MemberID = "b" })
	beat("away without an instance id", func(r *heartbeat) { r.InstanceID, r.MemberEpoch = nil, -2 })
	beat("away", func(r *heartbeat) { r.MemberEpoch = -2 })
	describe("a consumer that is away")
	beat("its successor", func(r *heartbeat) { r.MemberID = "b" })
	beat("its former self", func(r *heartbeat) { r.MemberEpoch = 1 })
	s.ask("a group with a consumer", &kmsg.DeleteGroupsRequest{Groups: []string{group}})
	beat("leave", func(r *heartbeat) { r.MemberID, r.MemberEpoch = "b", -1 })
	describe("no consumer is left")
	s.ask("a group without consumers", &kmsg.DeleteGroupsRequest{Groups: []string{group}})
}
