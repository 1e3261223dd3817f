package broker

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/partition/lag"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
)

// startAt sets the start offset of a share group in one partition.
func startAt(group, topic string, partition int32, offset int64) *kmsg.AlterShareGroupOffsetsRequest {
	return &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
		Topic: topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: partition, StartOffset: offset}},
	}}}
}

// wantCode checks the first error code in the response to a request.
func (n *testNode) wantCode(what string, req kmsg.Request, version int16, want *kerr.Error) {
	n.t.Helper()
	var got *kerr.Error
	walkErrorCodes(n.raw().ask(req, version), func(code int16) {
		if got == nil {
			got = kerr.TypedErrorForCode(code)
		}
	})
	if got != want {
		n.t.Fatalf("%s: %v, want %v", what, got, want)
	}
}

// shareOffsets returns the start offset, the lag and the owed dead letters of each partition of a share group.
func (n *testNode) shareOffsets(group string) (lines []string) {
	req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}}}
	for _, t := range n.raw().ask(req, 1).(*kmsg.DescribeShareGroupOffsetsResponse).Groups[0].Topics {
		for _, p := range t.Partitions {
			var owed uint64
			p.UnknownTags.Each(func(tag uint32, value []byte) {
				if tag == lag.OwedTag {
					owed = binary.BigEndian.Uint64(value)
				}
			})
			lines = append(lines, fmt.Sprint(p.StartOffset, p.Lag, owed))
		}
	}
	return lines
}

func (n *testNode) wantShareOffsets(group string, want ...string) {
	n.t.Helper()
	until(n.t, fmt.Sprintf("start offset, lag and owed dead letters are not %q", want), func() bool {
		return slices.Equal(n.shareOffsets(group), want) // the leaders choose start offsets in the background
	})
}

func TestShareGroupOffsetsAreResetAndDeleted(t *testing.T) {
	n := startNode(t, nil)
	n.createTopic("there", 2)
	n.raw().produce(9, -1, "there", 0, testBatch(t, nil, "a", "b", "c"))
	remove := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: "q", Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "there"}}}
	n.wantCode("no such group", remove, 0, kerr.GroupIDNotFound)
	n.wantCode("no group id", startAt("", "there", 0, 1), 0, kerr.InvalidGroupID)
	n.wantCode("no such topic", startAt("q", "gone", 0, 1), 0, kerr.UnknownTopicOrPartition)
	n.wantCode("no such partition", startAt("q", "there", 2, 1), 0, kerr.UnknownTopicOrPartition)
	n.wantCode("a negative offset", startAt("q", "there", 0, -1), 0, kerr.InvalidRequest)
	n.wantCode("a long group id", testutil.WithLongString(startAt(testutil.Long, "there", 0, 1), 1<<15), 0, kerr.InvalidRequest)
	n.wantShareOffsets("q")
	n.wantCode("a new group", startAt("q", "there", 0, 1), 0, nil)
	n.wantShareOffsets("q", "1 2 0", "0 0 0")

	widen := &kmsg.CreatePartitionsRequest{TimeoutMillis: 10_000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "there", Count: 3}}}
	n.wantCode("more partitions", widen, 3, nil)
	n.raw().produce(9, -1, "there", 2, testBatch(t, nil, "d"))
	n.wantShareOffsets("q", "1 2 0", "0 0 0", "0 1 0")

	beat := &kmsg.ShareGroupHeartbeatRequest{GroupID: "q", MemberID: "a", SubscribedTopicNames: []string{"there"}}
	n.wantCode("join", beat, 1, nil)
	n.wantCode("reset with a member", startAt("q", "there", 0, 0), 0, kerr.NonEmptyGroup)
	n.wantCode("delete with a member", remove, 0, kerr.NonEmptyGroup)
	n.wantCode("DescribeGroups", &kmsg.DescribeGroupsRequest{Groups: []string{"q"}}, 6, kerr.GroupIDNotFound)
	n.wantCode("ConsumerGroupDescribe", &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"q"}}, 1, kerr.GroupIDNotFound)
	beat.MemberEpoch = -1
	n.wantCode("leave", beat, 1, nil)
	n.wantCode("delete", remove, 0, nil)
	n.wantShareOffsets("q")
	n.wantCode("delete again", remove, 0, kerr.UnknownTopicOrPartition)

	n.wantCode("reset", startAt("q", "there", 0, 0), 0, nil)
	n.wantCode("DeleteGroups", &kmsg.DeleteGroupsRequest{Groups: []string{"q"}}, 2, nil)
	if left := slices.Collect(n.b.meta.Image().AllShares()); len(left) > 0 {
		t.Errorf("the deleted group has left %+v", left[0])
	}
	n.wantCode("a commit", plausible(n, int16(kmsg.OffsetCommit), 9), 9, nil)
	n.wantCode("a consumer group", startAt("simple", "there", 0, 0), 0, kerr.GroupIDNotFound)
	n.wantCode("ShareGroupDescribe", &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{"simple"}}, 1, kerr.GroupIDNotFound)
}

func TestTheLagOfAShareGroupIsTheSameEverywhere(t *testing.T) {
	n := startNode(t, nil)
	n.createTopic("there", 2)
	n.raw().produce(9, -1, "there", 0, testBatch(t, nil, slices.Repeat([]string{"job"}, 10)...))
	n.wantCode("reset", startAt("q", "there", 0, 0), 0, nil)
	// The dead letter topic does not exist, so the dead letters stay owed.
	target := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: "errors.deadletterqueue.topic.name", Value: new("dlq.q")}
	n.wantCode("config", &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "q", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{target},
	}}}, 1, nil)
	w := n.worker("a", "there")
	w.expect(8, "0-7/1")
	w.ack(0, 7, ackAccept, ackRelease, ackAccept, ackAccept, ackReject, ackReject, ackAccept, ackAccept)

	n.wantShareOffsets("q", "1 5 2", "0 0 0")
	var detail apitypes.GroupDetail
	if err := json.Unmarshal(n.askWeb(http.MethodGet, "/v1/groups/q", "").Body.Bytes(), &detail); err != nil {
		t.Fatal(err)
	}
	want := []apitypes.GroupOffset{{Topic: "there", Offset: 1, Lag: 5, DeadLettersOwed: 2}, {Topic: "there", Partition: 1}}
	if detail.Type != "share" || !slices.Equal(detail.Offsets, want) {
		t.Errorf("/v1/groups/q: %+v", detail)
	}
	for path, want := range map[string]string{
		"/metrics":                  `chronik_group_lag_records{group="q",tenant="",topic="there"} 5` + "\n",
		"/v1/cluster":               `"dead_letters_owed":2`,
		"/console/api/groups":       `"lag":5`,
		"/console/api/group?name=q": `"lag":5,"owed":2`,
	} {
		body := n.askWeb(http.MethodGet, "http://localhost"+path, "").Body.String()
		if !strings.Contains(strings.ReplaceAll(body, `": `, `":`), want) {
			t.Errorf("%s lacks %s: %.500s", path, want, body)
		}
	}
	n.deleteBefore("there", 10)
	until(t, "the lag lacks the dead letters of deleted records", func() bool { return slices.Equal(n.shareOffsets("q"), []string{"4 2 2", "0 0 0"}) })
}

func TestShareLagComesFromTheLeaders(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, nil)
	placed := kmsg.CreateTopicsRequestTopic{Topic: "there", NumPartitions: -1, ReplicationFactor: -1}
	for i, n := range nodes {
		placed.ReplicaAssignment = append(placed.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: []int32{n.b.nodeID}})
	}
	nodes[0].wantCode("create", &kmsg.CreateTopicsRequest{TimeoutMillis: 10_000, Topics: []kmsg.CreateTopicsRequestTopic{placed}}, 7, nil)
	coordinator, reset := nodes[0], &raftmeta.ResetShares{Group: "q", Step: raftmeta.ShareReset}
	for i := range nodes {
		p := raftmeta.TopicPartition{TopicID: coordinator.topicID("there"), Partition: int32(i)}
		reset.Positions = append(reset.Positions, raftmeta.SharePosition{TopicPartition: p})
	}
	coordinator.propose(reset)
	for i, n := range nodes {
		until(t, "the leader is not ready", func() bool {
			return n.b.host.Get(manager.Key{Topic: reset.Positions[0].TopicID, Number: int32(i)}) != nil
		})
		n.raw().produce(9, -1, "there", int32(i), testBatch(t, nil, slices.Repeat([]string{"job"}, i+1)...))
	}
	shows := func(want ...string) func() bool { // only the coordinator lists partitions
		return func() bool {
			var detail apitypes.GroupDetail
			testutil.Must(t, json.Unmarshal(nodes[0].askWeb(http.MethodGet, "/v1/groups/q", "").Body.Bytes(), &detail))
			sameLine := func(o apitypes.GroupOffset, line string) bool {
				return fmt.Sprint(o.Offset, o.Lag, o.DeadLettersOwed) == line
			}
			return slices.EqualFunc(detail.Offsets, want, sameLine) &&
				slices.ContainsFunc(nodes, func(n *testNode) bool { return slices.Equal(n.shareOffsets("q"), want) })
		}
	}
	until(t, "the lag is not that of the leaders", shows("0 1 0", "0 2 0", "0 3 0"))
	exportsLag := func() bool {
		return strings.Contains(nodes[0].askWeb(http.MethodGet, "/metrics", "").Body.String(), `chronik_group_lag_records{group="q"`)
	}
	until(t, "the metrics lack the lag", exportsLag)
	nodes[2].stop()
	nodes = nodes[:2]
	until(t, "the lag without a leader is not unknown", shows("0 1 0", "0 2 0", "0 -1 0"))
	until(t, "the metrics show a part of the lag", func() bool { return !exportsLag() })
}
