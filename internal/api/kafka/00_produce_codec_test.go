package kafka

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
	"github.com/chronik-stream/chronik/wire/record"
)

// TestProduceCodec compares the hand-written codec with kmsg, in every version.
func TestProduceCodec(t *testing.T) {
	leader := &raftmeta.Broker{ID: 7, KafkaHost: "seven", KafkaPort: 9092, Rack: "r"}
	for version := range kmsg.NewPtrProduceRequest().MaxVersion() + 1 {
		t.Run(fmt.Sprint(version), func(t *testing.T) {
			req := kmsg.NewPtrProduceRequest()
			req.Version, req.Acks, req.TimeoutMillis = version, -1, 1234
			for i, name := range []string{"first", "second"} {
				topic := kmsg.NewProduceRequestTopic()
				topic.Topic, topic.TopicID = name, uuid.ID{byte(i + 1)}
				for number := range int32(2 + i) {
					p := kmsg.NewProduceRequestTopicPartition()
					p.Partition, p.Records = number, []byte(fmt.Sprint(name, number))
					topic.Partitions = append(topic.Partitions, p)
				}
				req.Topics = append(req.Topics, topic)
			}
			op := &produceOp{r: &wire.Request{Version: version}}
			op.read(req.AppendTo(nil))
			if op.acks != -1 || op.timeout.Milliseconds() != 1234 || len(op.topics) != 2 || len(op.parts) != 5 || string(op.parts[4].records) != "second2" {
				t.Fatalf("read %+v", op)
			}

			want := kmsg.NewPtrProduceResponse()
			want.Version = version
			next := 0
			for i := range op.topics {
				topic := kmsg.NewProduceResponseTopic()
				topic.Topic, topic.TopicID = req.Topics[i].Topic, req.Topics[i].TopicID
				for range op.topics[i].parts {
					p, slot := &op.parts[next], kmsg.NewProduceResponseTopicPartition()
					p.code, p.base, p.start, p.appendTime = int16(next), int64(next)<<40, int64(next), int64(next)+100
					slot.Partition, slot.ErrorCode, slot.BaseOffset, slot.LogStartOffset, slot.LogAppendTime = p.number, p.code, p.base, p.start, p.appendTime
					next++
					topic.Partitions = append(topic.Partitions, slot)
				}
				want.Topics = append(want.Topics, topic)
			}
			message, one := "it is bad", "this one"
			op.parts[1].refused = &producedError{message, []record.RecordError{{Index: 3, Message: one}}}
			want.Topics[0].Partitions[1].ErrorMessage = &message
			want.Topics[0].Partitions[1].ErrorRecords = []kmsg.ProduceResponseTopicPartitionErrorRecord{{RelativeOffset: 3, ErrorMessage: &one}}
			if version >= produceEndpoints {
				op.parts[2].leader, op.brokers = &raftmeta.Partition{Leader: 7, LeaderEpoch: 8}, []*raftmeta.Broker{leader}
				moved := &want.Topics[1].Partitions[0].CurrentLeader
				moved.LeaderID, moved.LeaderEpoch = 7, 8
				want.Brokers = []kmsg.ProduceResponseBroker{{NodeID: 7, Host: "seven", Port: 9092, Rack: &leader.Rack}}
			}
			if got, want := op.AppendTo(nil), want.AppendTo(nil); !bytes.Equal(got, want) {
				t.Errorf("an answer differs from kmsg's\n%s", cmp.Diff(want, got))
			}
		})
	}
}
