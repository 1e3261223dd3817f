package parity

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/integration/fleet"
)

// rule is one ACL about alice.
type rule struct {
	kind      kmsg.ACLResourceType
	operation kmsg.ACLOperation
	deny      bool
}

func (r rule) String() string {
	verb := "ALLOW"
	if r.deny {
		verb = "DENY"
	}
	return fmt.Sprintf("%s %v %v", verb, r.operation, r.kind)
}

// operationsOf lists Kafka's operations for each resource type.
var operationsOf = map[kmsg.ACLResourceType][]kmsg.ACLOperation{
	kmsg.ACLResourceTypeTopic: {
		kmsg.ACLOperationRead, kmsg.ACLOperationWrite, kmsg.ACLOperationCreate, kmsg.ACLOperationDescribe, kmsg.ACLOperationDelete, kmsg.ACLOperationAlter,
		kmsg.ACLOperationDescribeConfigs, kmsg.ACLOperationAlterConfigs,
	},
	kmsg.ACLResourceTypeGroup: {
		kmsg.ACLOperationRead, kmsg.ACLOperationDescribe, kmsg.ACLOperationDelete, kmsg.ACLOperationDescribeConfigs, kmsg.ACLOperationAlterConfigs,
	},
	kmsg.ACLResourceTypeCluster: {
		kmsg.ACLOperationCreate, kmsg.ACLOperationClusterAction, kmsg.ACLOperationDescribeConfigs, kmsg.ACLOperationAlterConfigs,
		kmsg.ACLOperationIdempotentWrite, kmsg.ACLOperationAlter, kmsg.ACLOperationDescribe,
	},
	kmsg.ACLResourceTypeTransactionalId: {kmsg.ACLOperationDescribe, kmsg.ACLOperationWrite},
}

// ruleSets are: no permissions, all permissions, each one alone, and all except each one.
func ruleSets() (sets [][]rule) {
	var everything []rule
	kinds := slices.Sorted(maps.Keys(operationsOf))
	for _, kind := range kinds {
		everything = append(everything, rule{kind, kmsg.ACLOperationAll, false})
	}
	sets = [][]rule{nil, everything}
	for _, kind := range kinds {
		for _, operation := range operationsOf[kind] {
			sets = append(sets, []rule{{kind, operation, false}}, append(slices.Clip(everything), rule{kind, operation, true}))
		}
	}
	return sets
}

// TestPermissions sends every API to both brokers as alice, under all kinds of ACLs, and compares what they deny. Kafka uses
// its StandardAuthorizer.
func TestPermissions(t *testing.T) {
	if filepath.Base(os.Getenv("CHRONIK_BIN")) == "reference.sh" {
		t.Skip("Kafka has no differences to itself")
	}
	forClients, err := fleet.FreeAddress("127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	s := startBoth(t, []string{
		"--listener", "CLIENTS=" + forClients, "--set", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"--set", "super.users=User:ANONYMOUS", "--set", "sasl.enabled.mechanisms=PLAIN", "--set", "delegation.token.secret.key=x",
		"--set", `listener.name.clients.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="right";`,
	}, []string{"--set", "chronik.security=enforcing", "--set", "super.users=User:ANONYMOUS"})
	s.age = "newest"
	s.create(newTopic("there"))
	s.awaitCoordinator()
	s.transaction("there", 10*aMinute).ask("for alice to look at", writer.enrol)
	addAlice(t, s.chronik)
	alice := &session{t: t, age: "newest", kafka: s.kafka.as("alice", forClients), chronik: s.chronik.as("alice", s.chronik.addr)}
	t.Cleanup(alice.kafka.hangUp)
	t.Cleanup(alice.chronik.hangUp)

	questions := aliceAsks(alice)
	for key := range s.chronik.ranges {
		asks := func(q question) bool { return q.build(s.kafka).Key() == key }
		if _, both := s.kafka.ranges[key]; both && !slices.ContainsFunc(questions, asks) && !withoutRights[key] {
			t.Errorf("nobody asks %s", kmsg.NameForKey(key))
		}
	}
	asked := 0
	for _, rules := range ruleSets() {
		s.rule(rules)
		for _, q := range questions {
			key := q.build(s.kafka).Key()
			version := min(q.version, alice.version(key))
			if _, both := s.kafka.ranges[key]; !both {
				continue
			}
			var answers [2]kmsg.Response
			for i, p := range []*peer{alice.kafka, alice.chronik} {
				req := q.build(p)
				req.SetVersion(version)
				answers[i], err = p.ask(req)
				if err != nil {
					t.Fatalf("%s, %s with %v: %v", p.name, kmsg.NameForKey(key), rules, err)
				}
			}
			asked++
			if refusal(answers[0]) != 0 && refusal(answers[0]) == refusal(answers[1]) {
				continue // the other fields do not matter
			}
			for _, d := range compare(answers[0], answers[1]) {
				d.where = fmt.Sprintf("%s v%d: with %v: %s", kmsg.NameForKey(key), version, rules, d.where)
				if aboutRights(d) && !s.isKnown(d) {
					t.Error(d)
				}
			}
		}
	}
	t.Logf("%d questions", asked)
}

// refusal returns the top-level error code of a response, or 0.
func refusal(resp kmsg.Response) int64 {
	if code := reflect.ValueOf(resp).Elem().FieldByName("ErrorCode"); code.IsValid() {
		return code.Int()
	}
	return 0
}

// aboutRights reports whether a difference concerns alice's permissions. TestParity covers the others.
func aboutRights(d difference) bool {
	return strings.Contains(d.kafka+d.chronik, "AUTHORIZATION_FAILED") || strings.Contains(d.where, "AuthorizedOperations") ||
		strings.HasSuffix(d.kafka, "has not") != strings.HasSuffix(d.chronik, "has not")
}

// withoutRights are APIs that need no permission, or that return values that each broker generates.
var withoutRights = map[int16]bool{
	int16(kmsg.ApiVersions): true, int16(kmsg.SASLHandshake): true, int16(kmsg.SASLAuthenticate): true,
	int16(kmsg.CreateDelegationToken): true, int16(kmsg.RenewDelegationToken): true, int16(kmsg.ExpireDelegationToken): true,
}

// addAlice creates her user in Chronik. Kafka has her in its configuration.
func addAlice(t *testing.T, p *peer) {
	t.Helper()
	salt := []byte("salt")
	salted, err := pbkdf2.Key(sha256.New, "right", salt, 4096, sha256.Size)
	if err != nil {
		t.Fatal(err)
	}
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	req.Upsertions = []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{Name: "alice", Mechanism: 1, Iterations: 4096, Salt: salt, SaltedPassword: salted}}
	resp, err := p.ask(req)
	if err != nil || resp.(*kmsg.AlterUserSCRAMCredentialsResponse).Results[0].ErrorCode != 0 {
		t.Fatalf("%+v, %v", resp, err)
	}
}

// rule gives alice exactly these ACLs, and waits until both brokers enforce them.
func (s *session) rule(rules []rule) {
	s.t.Helper()
	who, host := "User:alice", "*"
	remove := kmsg.NewPtrDeleteACLsRequest()
	remove.Filters = []kmsg.DeleteACLsRequestFilter{{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Principal: &who,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}}
	create := kmsg.NewPtrCreateACLsRequest()
	for _, r := range rules {
		name := "*"
		if r.kind == kmsg.ACLResourceTypeCluster {
			name = "kafka-cluster"
		}
		permission := kmsg.ACLPermissionTypeAllow
		if r.deny {
			permission = kmsg.ACLPermissionTypeDeny
		}
		create.Creations = append(create.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: r.kind, ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: who, Host: host, Operation: r.operation, PermissionType: permission,
		})
	}
	list := kmsg.NewPtrDescribeACLsRequest()
	list.ResourceType, list.ResourcePatternType, list.Principal = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny, &who
	list.Operation, list.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	for _, p := range []*peer{s.kafka, s.chronik} {
		for _, req := range []kmsg.Request{remove, create} {
			req.SetVersion(3)
			if _, err := p.ask(req); err != nil {
				s.t.Fatalf("%s: %v", p.name, err)
			}
		}
		deadline := time.Now().Add(answerDeadline)
		for there := -1; there != len(rules); time.Sleep(2 * time.Millisecond) { // Kafka does not signal when the ACLs take effect
			list.Version = 3
			resp, err := p.ask(list)
			if err != nil || time.Now().After(deadline) {
				s.t.Fatalf("%s has %d ACLs of %d: %v", p.name, there, len(rules), err)
			}
			there = 0
			for _, r := range resp.(*kmsg.DescribeACLsResponse).Resources {
				there += len(r.ACLs)
			}
		}
	}
}

// question is a request, and the highest version to send it in.
type question struct {
	version int16
	build   func(*peer) kmsg.Request
}

const newest = 1<<15 - 1

// aliceAsks returns a request for each API. No request changes anything that another one reads.
func aliceAsks(s *session) []question {
	const topic, group = "there", "team"
	same := func(req kmsg.Request) func(*peer) kmsg.Request { return func(*peer) kmsg.Request { return req } }
	questions := aliceAsksAboutTransactions(s, topic, group)
	add := func(build func(*peer) kmsg.Request) { questions = append(questions, question{newest, build}) }

	add(func(p *peer) kmsg.Request {
		req := kmsg.NewPtrProduceRequest()
		req.Acks, req.TimeoutMillis = -1, patience
		req.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, TopicID: p.id(topic), Partitions: []kmsg.ProduceRequestTopicPartition{{Records: s.batch("a")}}}}
		return req
	})
	add(func(p *peer) kmsg.Request {
		part := kmsg.NewFetchRequestTopicPartition()
		part.PartitionMaxBytes = 1000
		req := kmsg.NewPtrFetchRequest()
		req.MaxBytes, req.SessionEpoch = 1000, -1
		req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: p.id(topic), Partitions: []kmsg.FetchRequestTopicPartition{part}}}
		return req
	})
	ends := kmsg.NewPtrListOffsetsRequest()
	ends.ReplicaID = -1
	ends.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: -2}}}}
	add(same(ends))
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Topics = []kmsg.MetadataRequestTopic{{Topic: text(topic)}, {Topic: text(unknownTopic)}}
	metadata.IncludeTopicAuthorizedOperations = true
	add(same(metadata))
	add(func(p *peer) kmsg.Request {
		part := kmsg.NewOffsetCommitRequestTopicPartition()
		req := kmsg.NewPtrOffsetCommitRequest()
		req.Group = group
		req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: topic, TopicID: p.id(topic), Partitions: []kmsg.OffsetCommitRequestTopicPartition{part}}}
		return req
	})
	add(func(p *peer) kmsg.Request {
		req := kmsg.NewPtrOffsetFetchRequest()
		of := kmsg.NewOffsetFetchRequestGroup()
		of.Group, of.Topics = group, []kmsg.OffsetFetchRequestGroupTopic{{Topic: topic, TopicID: p.id(topic), Partitions: []int32{0}}}
		req.Groups = []kmsg.OffsetFetchRequestGroup{of}
		return req
	})
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorKeys = []string{group}
	add(same(find))
	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.SessionTimeoutMillis, join.RebalanceTimeoutMillis, join.ProtocolType = group, 10_000, 10_000, "consumer"
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
	add(same(join))
	beat := kmsg.NewPtrHeartbeatRequest()
	beat.Group, beat.MemberID = group, "nobody"
	add(same(beat))
	leave := kmsg.NewPtrLeaveGroupRequest()
	leave.Group, leave.Members = group, []kmsg.LeaveGroupRequestMember{{MemberID: "nobody"}}
	add(same(leave))
	sync := kmsg.NewPtrSyncGroupRequest()
	sync.Group, sync.MemberID, sync.ProtocolType, sync.Protocol = group, "nobody", text("consumer"), text("range")
	add(same(sync))
	groups := kmsg.NewPtrDescribeGroupsRequest()
	groups.Groups, groups.IncludeAuthorizedOperations = []string{group}, true
	add(same(groups))
	add(same(&heartbeat{Group: unknownGroup, MemberID: "nobody", MemberEpoch: 1, RebalanceTimeoutMillis: -1, SubscribedTopicNames: []string{topic}}))
	add(same(&kmsg.ConsumerGroupDescribeRequest{Groups: []string{unknownGroup}}))
	add(same(&kmsg.ShareGroupHeartbeatRequest{GroupID: unknownGroup, MemberID: "nobody", MemberEpoch: 1, SubscribedTopicNames: []string{topic}}))
	add(same(&kmsg.ShareGroupDescribeRequest{GroupIDs: []string{unknownGroup}}))
	add(func(p *peer) kmsg.Request { // it opens the session that the next request continues
		return &kmsg.ShareFetchRequest{GroupID: new(unknownGroup), MemberID: new("alice"), MaxBytes: 1000, MaxRecords: 1, BatchSize: 1, Topics: []kmsg.ShareFetchRequestTopic{{
			TopicID: p.id(topic), Partitions: []kmsg.ShareFetchRequestTopicPartition{{}},
		}}}
	})
	add(func(p *peer) kmsg.Request {
		return acknowledgment(unknownGroup, "alice", -1, p.id(topic), acks(0, 0, accept))
	})
	add(same(&kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: unknownGroup}}}))
	add(same(&kmsg.AlterShareGroupOffsetsRequest{GroupID: group}))
	add(same(&kmsg.DeleteShareGroupOffsetsRequest{GroupID: unknownGroup, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: topic}}}))
	add(same(kmsg.NewPtrListGroupsRequest()))
	add(same(createTopics(true, newTopic("imagined"))))
	remove := kmsg.NewPtrDeleteTopicsRequest()
	remove.TimeoutMillis, remove.Topics = patience, []kmsg.DeleteTopicsRequestTopic{{Topic: text(unknownTopic)}}
	add(same(remove))
	cut := kmsg.NewPtrDeleteRecordsRequest()
	cut.TimeoutMillis, cut.Topics = patience, []kmsg.DeleteRecordsRequestTopic{{Topic: topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 0}}}}
	add(same(cut))
	ids := kmsg.NewPtrInitProducerIDRequest()
	ids.TransactionTimeoutMillis = 60_000
	add(same(ids))
	epochs := kmsg.NewPtrOffsetForLeaderEpochRequest()
	epochs.ReplicaID = -1
	epochs.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1}}}}
	add(same(epochs))
	nobody := "User:nobody"
	list := kmsg.NewPtrDescribeACLsRequest()
	list.ResourceType, list.ResourcePatternType, list.Principal = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny, &nobody
	list.Operation, list.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	add(same(list))
	allow := kmsg.NewPtrCreateACLsRequest()
	allow.Creations = []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "*", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: "User:somebody", Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
	}}
	add(same(allow))
	revoke := kmsg.NewPtrDeleteACLsRequest()
	revoke.Filters = []kmsg.DeleteACLsRequestFilter{{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Principal: &nobody,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}}
	add(same(revoke))
	resource := func(kind kmsg.ConfigResourceType, name string) kmsg.DescribeConfigsRequestResource {
		return kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: name, ConfigNames: []string{"retention.ms", "log.retention.ms"}}
	}
	add(same(describe(resource(topicResource, topic), resource(brokerResource, "1"))))
	replace := kmsg.NewPtrAlterConfigsRequest()
	replace.ValidateOnly = true
	replace.Resources = []kmsg.AlterConfigsRequestResource{
		{ResourceType: topicResource, ResourceName: topic}, {ResourceType: brokerResource, ResourceName: ""},
	}
	add(same(replace))
	add(same(alter(true, changes(topicResource, topic, set("retention.ms", "-1")), changes(brokerResource, "", set("log.retention.ms", "-1")))))
	add(same(kmsg.NewPtrDescribeLogDirsRequest()))
	put := kmsg.NewPtrAlterReplicaLogDirsRequest()
	put.Dirs = []kmsg.AlterReplicaLogDirsRequestDir{{Dir: "/elsewhere", Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: topic, Partitions: []int32{0}}}}}
	add(same(put))
	grow := kmsg.NewPtrCreatePartitionsRequest()
	grow.Topics, grow.TimeoutMillis, grow.ValidateOnly = []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: 5}}, patience, true
	add(same(grow))
	add(same(kmsg.NewPtrDescribeDelegationTokenRequest()))
	forget := kmsg.NewPtrDeleteGroupsRequest()
	forget.Groups = []string{unknownGroup}
	add(same(forget))
	elect := kmsg.NewPtrElectLeadersRequest()
	elect.Topics, elect.TimeoutMillis = []kmsg.ElectLeadersRequestTopic{{Topic: topic, Partitions: []int32{0}}}, patience
	add(same(elect))
	move := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	move.TimeoutMillis = patience
	move.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{}}}}
	add(same(move))
	moves := kmsg.NewPtrListPartitionReassignmentsRequest()
	moves.TimeoutMillis = patience
	add(same(moves))
	drop := kmsg.NewPtrOffsetDeleteRequest()
	drop.Group, drop.Topics = group, []kmsg.OffsetDeleteRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: 7}}}}
	add(same(drop))
	quotas := kmsg.NewPtrDescribeClientQuotasRequest()
	add(same(quotas))
	limit := kmsg.NewPtrAlterClientQuotasRequest()
	limit.ValidateOnly = true
	limit.Entries = []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: text("nobody")}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1000}},
	}}
	add(same(limit))
	users := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	users.Users = []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: "nobody"}} // Kafka does not respond to an unauthorized request for all of them
	add(same(users))
	password := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	password.Deletions = []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "nobody", Mechanism: 1}}
	add(same(password))
	quorum := kmsg.NewPtrDescribeQuorumRequest()
	quorum.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
	add(same(quorum))
	features := kmsg.NewPtrUpdateFeaturesRequest()
	features.TimeoutMillis, features.ValidateOnly = patience, true
	add(same(features))
	cluster := kmsg.NewPtrDescribeClusterRequest()
	cluster.EndpointType, cluster.IncludeClusterAuthorizedOperations = 1, true
	add(same(cluster))
	producers := kmsg.NewPtrDescribeProducersRequest()
	producers.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: topic, Partitions: []int32{0}}}
	add(same(producers))
	unregister := kmsg.NewPtrUnregisterBrokerRequest()
	unregister.BrokerID = 99
	add(same(unregister))
	add(same(kmsg.NewPtrListConfigResourcesRequest()))
	pages := kmsg.NewPtrDescribeTopicPartitionsRequest()
	pages.ResponsePartitionLimit = 10
	pages.Topics = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: topic}, {Topic: unknownTopic}}
	add(same(pages))
	return questions
}

// as returns a copy of p that authenticates as a user at an address.
func (p *peer) as(user, addr string) *peer {
	return &peer{name: p.name, addr: addr, user: user, ids: p.ids, ranges: p.ranges, format: p.format}
}

// logIn authenticates p's new connection.
func (p *peer) logIn() error {
	asked := p.asked
	defer func() { p.asked = asked }()
	handshake := kmsg.NewPtrSASLHandshakeRequest()
	handshake.Version, handshake.Mechanism = 1, "PLAIN"
	token := kmsg.NewPtrSASLAuthenticateRequest()
	token.Version, token.SASLAuthBytes = 1, []byte("\x00"+p.user+"\x00right")
	for _, req := range []kmsg.Request{handshake, token} {
		resp, err := p.ask(req)
		if err != nil {
			return err
		}
		code := int16(0)
		switch resp := resp.(type) {
		case *kmsg.SASLHandshakeResponse:
			code = resp.ErrorCode
		case *kmsg.SASLAuthenticateResponse:
			code = resp.ErrorCode
		}
		if code != 0 {
			return fmt.Errorf("%s does not let %s in: %w", p.name, p.user, kerr.ErrorForCode(code))
		}
	}
	return nil
}
