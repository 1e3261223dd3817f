package manager

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cluster/liveconfig"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
)

// TestAFailedPartitionIsForgottenAtTheLeader checks that a partition which is dropped after an error also leaves the
// fetch session. Otherwise every fetch would return at once, and the follower would spin.
func TestAFailedPartitionIsForgottenAtTheLeader(t *testing.T) {
	dir, err := log.OpenDir(log.DirOptions{Path: "/log", FS: memfs.New()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := dir.Close(); err != nil {
			t.Error(err)
		}
	}()
	var wants []partition.Want
	for i := range int32(2) {
		l, err := dir.Open(log.Ident{Topic: "t", TopicID: uuid.ID{1}, Partition: i}, log.Config{Retention: -1, RetentionBytes: -1})
		if err != nil {
			t.Fatal(err)
		}
		wants = append(wants, partition.Want{Replica: partition.New(l)})
	}
	self := self{id: 2, epoch: func() int64 { return 5 }, settings: liveconfig.New(2, nil)}
	s := newLeaderSource(newFetchers(t.Context(), self, newReplicaSet(), nil), streamKey{leader: 1})
	s.request(wants, 0, false)
	p := kmsg.NewFetchResponseTopicPartition()
	p.Partition, p.ErrorCode = 1, kerr.NotLeaderForPartition.Code
	answer := kmsg.NewFetchResponse()
	answer.Topics = []kmsg.FetchResponseTopic{{TopicID: uuid.ID{1}, Partitions: []kmsg.FetchResponseTopicPartition{p}}}
	s.unpack(&answer, wants)

	again := s.request(wants[:1], 0, false)
	if len(again.ForgottenTopics) != 1 || len(again.ForgottenTopics[0].Partitions) != 1 || again.ForgottenTopics[0].Partitions[0] != 1 {
		t.Errorf("the next fetch forgets %+v, want partition 1", again.ForgottenTopics)
	}
	if back := s.request(wants, 0, false); len(back.Topics) != 1 || len(back.Topics[0].Partitions) != 1 || back.Topics[0].Partitions[0].Partition != 1 {
		t.Errorf("when it is wanted again the fetch names %+v, want partition 1", back.Topics)
	}
}

// TestALateProducerIsToldAtOnce checks that a producer which reaches a former leader gets its error without a wait.
func TestALateProducerIsToldAtOnce(t *testing.T) {
	now := time.Unix(1000, 0)
	h := &Host{self: self{now: func() time.Time { return now }}, replicas: newReplicaSet()}
	p := &Partition{Key: Key{Topic: uuid.ID{1}}}
	p.config.Store(liveconfig.New(1, nil).Topic(&raftmeta.Topic{}))
	h.replicas.put(p)
	p.became(true, now)
	p.became(false, now)
	if h.awaitLead(t.Context(), p.Key, now.Add(time.Hour)) { // it would read the metadata, which this test lacks
		t.Error("the old leader waits to lead again")
	}
}
