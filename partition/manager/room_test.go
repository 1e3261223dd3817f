package manager

import (
	"encoding/binary"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
)

func TestNewReplicaIsCopiedOnlyIfItFits(t *testing.T) {
	r, topic := newRig(t), uuid.ID{7}
	r.commit(&raftmeta.CreateTopic{ID: topic, Name: "t", Assignments: [][]int32{{2}, {2, 1}}})
	r.commit(&raftmeta.Reassign{TopicID: topic, Replicas: []int32{2, 1}})
	r.CatchUp()
	usage, err := r.logs.Usage()
	testutil.Must(t, err)
	room := budget.RoomForCopies(usage.Free, usage.Total)
	for _, c := range []struct {
		partition   int32
		leaderBytes int64
		waits       bool
	}{{0, room + 1<<20, true}, {0, room - 1<<20, false}, {1, room + 1<<20, false}} {
		response := kmsg.FetchResponseTopicPartition{RecordBatches: []byte{1}}
		response.UnknownTags.Set(sizeTag, binary.BigEndian.AppendUint64(nil, uint64(c.leaderBytes)))
		err := r.fetchers.admitCopy(Key{topic, c.partition}, &response)
		if waiting := r.WaitingForRoom(); errors.Is(err, log.ErrDiskFull) != c.waits || len(waiting) > 0 != c.waits {
			t.Errorf("%+v: %v, waiting: %v", c, err, waiting)
		}
	}
}

func TestCopiesThatDoNotFitTogetherTakeTurns(t *testing.T) {
	r, topic := newRig(t), uuid.ID{7}
	r.commit(&raftmeta.CreateTopic{ID: topic, Name: "t", Assignments: [][]int32{{2}, {2}, {2}}})
	for partition := range int32(3) {
		r.commit(&raftmeta.Reassign{TopicID: topic, Partition: partition, Replicas: []int32{2, 1}})
	}
	r.CatchUp()
	usage, err := r.logs.Usage()
	testutil.Must(t, err)
	room := budget.RoomForCopies(usage.Free, usage.Total)
	expect := func(partition int32, percent int64, admitted bool) {
		t.Helper()
		response := kmsg.FetchResponseTopicPartition{RecordBatches: []byte{1}}
		response.UnknownTags.Set(sizeTag, binary.BigEndian.AppendUint64(nil, uint64(room/100*percent)))
		if err := r.fetchers.admitCopy(Key{topic, partition}, &response); (err == nil) != admitted {
			t.Errorf("partition %d with %d %% of the room: %v", partition, percent, err)
		}
	}
	for range 2 {
		expect(1, 60, true)
		expect(0, 60, false)
		expect(2, 30, true)
	}
	r.commit(&raftmeta.Reassign{TopicID: topic, Partition: 1}) // cancels it
	expect(0, 60, true)
}
