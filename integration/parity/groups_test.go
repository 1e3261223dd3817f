package parity

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const unknownGroup = "nobody-met-here"

func askAboutGroups(s *session) {
	topic := s.name("consumed")
	two := newTopic(topic)
	two.NumPartitions = 2
	s.create(two)
	s.awaitCoordinator()
	askForCoordinators(s)
	askToCommit(s, topic)
	askForCommits(s, topic)
	askToJoin(s, topic)
	askAboutMembers(s)
	askToForget(s, topic)
	askAboutConsumers(s, topic)
	askAboutShareGroups(s, topic)
	askForProducerIDs(s)
}

// awaitCoordinator waits until Kafka has created its offsets topic.
func (s *session) awaitCoordinator() {
	for deadline := time.Now().Add(answerDeadline); ; time.Sleep(50 * time.Millisecond) { // Kafka does not signal when it is ready
		req := kmsg.NewPtrOffsetFetchRequest()
		req.Version, req.Group = 7, s.name("any")
		find := kmsg.NewPtrFindCoordinatorRequest()
		find.Version, find.CoordinatorKey = 2, req.Group
		_, findErr := s.kafka.ask(find)
		resp, err := s.kafka.ask(req)
		ids := kmsg.NewPtrInitProducerIDRequest()
		ids.Version, ids.TransactionTimeoutMillis = 2, 60_000
		_, _ = s.chronik.ask(ids) // so that producer id 0 is assigned, too
		drawn, idErr := s.kafka.ask(ids)
		if findErr == nil && err == nil && idErr == nil && resp.(*kmsg.OffsetFetchResponse).ErrorCode == 0 && drawn.(*kmsg.InitProducerIDResponse).ErrorCode == 0 {
			return
		}
		if time.Now().After(deadline) {
			s.t.Fatalf("Kafka has no coordinator after %v: %v, %v, %+v", answerDeadline, findErr, err, resp)
		}
	}
}

func askForCoordinators(s *session) {
	find := func(what string, kind int8, keys ...string) {
		req := kmsg.NewPtrFindCoordinatorRequest()
		req.CoordinatorType, req.CoordinatorKeys = kind, keys
		if len(keys) > 0 {
			req.CoordinatorKey = keys[0]
		}
		s.ask("coordinator of "+what, req)
	}
	find("one", 0, s.name("g"))
	find("one twice", 0, s.name("g"), s.name("g"))
	find("the empty group", 0, "")
	find("none", 0)
	find("a kind that is not there", 9, s.name("g"))
}

func askToCommit(s *session, topic string) {
	type partition = kmsg.OffsetCommitRequestTopicPartition
	commit := func(what, group string, change func(*kmsg.OffsetCommitRequest), parts ...partition) {
		s.askEach(what, func(p *peer) kmsg.Request {
			req := kmsg.NewPtrOffsetCommitRequest()
			req.Group = group
			req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: topic, TopicID: p.id(topic), Partitions: parts}}
			if change != nil {
				change(req)
			}
			return req
		})
	}
	at := func(number int32, offset int64, metadata *string) partition {
		p := kmsg.NewOffsetCommitRequestTopicPartition()
		p.Partition, p.Offset, p.Metadata = number, offset, metadata
		return p
	}
	group := s.name("commits")
	commit("an offset", group, nil, at(0, 5, text("note")))
	commit("odd offsets", s.name("odd"), nil, at(0, -1, nil), at(1, 1<<62, text("")))
	commit("one partition twice", group, nil, at(1, 6, nil), at(1, 7, nil))
	commit("partitions that are not there", group, nil, at(9, 1, nil), at(-1, 1, nil))
	commit("no partition", group, nil)
	commit("no topic", group, func(req *kmsg.OffsetCommitRequest) { req.Topics = nil })
	commit("for the empty group", "", nil, at(0, 1, nil))
	commit("as a member that is not there", group, func(req *kmsg.OffsetCommitRequest) { req.Generation, req.MemberID = 1, "m" }, at(0, 8, nil))
	commit("as nobody in a generation", group, func(req *kmsg.OffsetCommitRequest) { req.Generation = 3 }, at(0, 8, nil))
	commit("to a topic that is not there", group, func(req *kmsg.OffsetCommitRequest) {
		req.Topics[0].Topic, req.Topics[0].TopicID = unknownTopic, [16]byte{1, 2, 3}
	}, at(0, 1, nil))
}

func askForCommits(s *session, topic string) {
	type ref = kmsg.OffsetFetchRequestTopic
	fetch := func(what, group string, topics ...ref) {
		s.askEach("offsets of "+what, func(p *peer) kmsg.Request {
			req := kmsg.NewPtrOffsetFetchRequest()
			req.Group, req.Topics = group, topics
			if s.version(req.Key()) < 8 {
				return req
			}
			g := kmsg.NewOffsetFetchRequestGroup()
			g.Group = group
			if topics != nil {
				g.Topics = []kmsg.OffsetFetchRequestGroupTopic{}
			}
			for _, t := range topics {
				g.Topics = append(g.Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: t.Topic, TopicID: p.id(t.Topic), Partitions: t.Partitions})
			}
			req.Groups = []kmsg.OffsetFetchRequestGroup{g}
			return req
		})
	}
	group := s.name("commits")
	fetch("partitions, one twice, one without, one that is not there", group, ref{Topic: topic, Partitions: []int32{0, 0, 1, 9, -1}})
	fetch("everything", group)
	fetch("nothing", group, []ref{}...)
	fetch("a group that is not there", unknownGroup, ref{Topic: topic, Partitions: []int32{0}})
	fetch("everything of a group that is not there", unknownGroup)
	fetch("the empty group", "", ref{Topic: topic, Partitions: []int32{0}})
	fetch("a topic that is not there", group, ref{Topic: unknownTopic, Partitions: []int32{0}})
	fetch("odd ones", s.name("odd"), ref{Topic: topic, Partitions: []int32{0, 1}})
}

func joining(group, member string, session int32, protocols ...string) *kmsg.JoinGroupRequest {
	req := kmsg.NewPtrJoinGroupRequest()
	req.Group, req.MemberID, req.ProtocolType = group, member, "consumer"
	req.SessionTimeoutMillis, req.RebalanceTimeoutMillis = session, 1000
	for _, p := range protocols {
		req.Protocols = append(req.Protocols, kmsg.JoinGroupRequestProtocol{Name: p, Metadata: []byte{}})
	}
	return req
}

func askToJoin(s *session, topic string) {
	group := s.name("joined")
	s.ask("the empty group", joining("", "", 10_000, "range"))
	s.ask("with a session of 0", joining(group, "", 0, "range"))
	s.ask("with a session that is too long", joining(group, "", 1<<31-1, "range"))
	s.ask("without a protocol", joining(group, "", 10_000))
	s.ask("as a member that is not there", joining(group, "stranger", 10_000, "range"))
	untyped := joining(group, "", 10_000, "range")
	untyped.ProtocolType = ""
	s.ask("without a type", untyped)

	// The whole life of a member, from join to leave.
	members := map[*peer]string{}
	for range 2 { // the first response may only assign a member id
		s.remember(members, func(p *peer) kmsg.Request { return joining(group, members[p], 10_000, "range", "sticky") })
	}
	s.askEach("sync", func(p *peer) kmsg.Request {
		req := kmsg.NewPtrSyncGroupRequest()
		req.Group, req.MemberID, req.Generation, req.ProtocolType, req.Protocol = group, members[p], 1, text("consumer"), text("range")
		req.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: members[p], MemberAssignment: []byte("a")}, {MemberID: "stranger"}}
		return req
	})
	for _, generation := range []int32{1, 0, -1, 2} {
		s.askEach(fmt.Sprintf("heartbeat in generation %d", generation), func(p *peer) kmsg.Request {
			req := kmsg.NewPtrHeartbeatRequest()
			req.Group, req.MemberID, req.Generation = group, members[p], generation
			return req
		})
	}
	described := kmsg.NewPtrDescribeGroupsRequest()
	described.Groups, described.IncludeAuthorizedOperations = []string{group, unknownGroup, "", group}, true
	s.ask("groups, one twice", described)
	s.ask("delete a group with members", deleting(group))
	s.ask("delete offsets of a group with members", deletingOffsets(group, topic, 0))
	s.askEach("leave twice", func(p *peer) kmsg.Request {
		req := kmsg.NewPtrLeaveGroupRequest()
		req.Group, req.MemberID = group, members[p]
		req.Members = []kmsg.LeaveGroupRequestMember{{MemberID: members[p]}, {MemberID: members[p]}}
		return req
	})
	s.ask("a group that was left", described)
}

// remember joins the group and saves the member ids that the brokers assign.
func (s *session) remember(members map[*peer]string, build func(*peer) kmsg.Request) {
	kafka, chronik := s.askEach("join", build)
	for p, resp := range map[*peer]kmsg.Response{s.kafka: kafka, s.chronik: chronik} {
		if joined, ok := resp.(*kmsg.JoinGroupResponse); ok && (joined.ErrorCode == 0 || joined.ErrorCode == kerr.MemberIDRequired.Code) {
			members[p] = joined.MemberID
		}
	}
}

func askAboutMembers(s *session) {
	for _, group := range []string{unknownGroup, ""} {
		heartbeat := kmsg.NewPtrHeartbeatRequest()
		heartbeat.Group, heartbeat.MemberID, heartbeat.Generation = group, "m", 1
		s.ask("in a group that is not there", heartbeat)
		sync := kmsg.NewPtrSyncGroupRequest()
		sync.Group, sync.MemberID, sync.Generation, sync.ProtocolType, sync.Protocol = group, "m", 1, text("consumer"), text("range")
		s.ask("in a group that is not there", sync)
		leave := kmsg.NewPtrLeaveGroupRequest()
		leave.Group, leave.MemberID, leave.Members = group, "m", []kmsg.LeaveGroupRequestMember{{MemberID: "m"}, {InstanceID: text("i")}}
		s.ask("a group that is not there", leave)
	}
	for _, states := range [][]string{nil, {"Empty"}, {"empty"}, {"NoSuchState"}, {"Empty", "Empty"}, {""}} {
		list := kmsg.NewPtrListGroupsRequest()
		list.StatesFilter = states
		s.ask(fmt.Sprintf("in states %q", states), list)
	}
	for _, types := range [][]string{{"classic"}, {"Classic"}, {"consumer"}, {"nonsense"}} {
		list := kmsg.NewPtrListGroupsRequest()
		list.TypesFilter = types
		s.ask(fmt.Sprintf("of types %q", types), list)
	}
}

func deleting(groups ...string) *kmsg.DeleteGroupsRequest {
	req := kmsg.NewPtrDeleteGroupsRequest()
	req.Groups = groups
	return req
}

func deletingOffsets(group, topic string, partitions ...int32) *kmsg.OffsetDeleteRequest {
	req := kmsg.NewPtrOffsetDeleteRequest()
	req.Group = group
	t := kmsg.OffsetDeleteRequestTopic{Topic: topic}
	for _, p := range partitions {
		t.Partitions = append(t.Partitions, kmsg.OffsetDeleteRequestTopicPartition{Partition: p})
	}
	req.Topics = []kmsg.OffsetDeleteRequestTopic{t}
	return req
}

func askToForget(s *session, topic string) {
	group := s.name("commits")
	s.ask("one partition twice, one that is not there", deletingOffsets(group, topic, 1, 1, 9))
	s.ask("what has no offset", deletingOffsets(group, topic, 1))
	s.ask("in a topic that is not there", deletingOffsets(group, unknownTopic, 0))
	s.ask("in a group that is not there", deletingOffsets(unknownGroup, topic, 0))
	s.ask("in the empty group", deletingOffsets("", topic, 0))
	s.ask("no group", deleting())
	s.ask("groups, one twice", deleting(group, unknownGroup, group, ""))
	s.ask("a group that was deleted", deleting(group))
}

func askForProducerIDs(s *session) {
	for _, producer := range []struct {
		id    int64
		epoch int16
	}{{-1, -1}, {5, 1}, {5, -1}, {-1, 5}, {1 << 62, 32767}} {
		req := kmsg.NewPtrInitProducerIDRequest()
		req.TransactionTimeoutMillis, req.ProducerID, req.ProducerEpoch = 60_000, producer.id, producer.epoch
		s.ask(fmt.Sprintf("as producer %d in epoch %d", producer.id, producer.epoch), req)
	}
}
