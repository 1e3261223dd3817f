package parity

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/wire/record"
)

// oddBatch is a batch of three records, a second apart, of which any field can be wrong.
type oddBatch struct {
	attributes       int16
	baseTime, newest int64
	count, lastDelta int32
	deltas           []int64
}

func (o oddBatch) bytes(s *session, codec record.Codec) []byte {
	var records []byte
	for i, delta := range o.deltas {
		body := binary.AppendVarint(binary.AppendVarint([]byte{0}, int64(i)*1000), delta)
		body = append(body, 2, 'k', 2, 'v', 0)
		records = append(binary.AppendVarint(records, int64(len(body))), body...)
	}
	if codec != record.None {
		packed, err := record.Compress(codec, 0, records, nil)
		if err != nil {
			s.t.Fatal(err)
		}
		records = packed
	}
	header := kmsg.RecordBatch{
		Length: int32(record.HeaderSize - record.PrefixSize + len(records)), PartitionLeaderEpoch: -1, Magic: 2,
		Attributes: o.attributes | int16(codec), LastOffsetDelta: o.lastDelta, FirstTimestamp: o.baseTime, MaxTimestamp: o.newest,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: o.count, Records: records,
	}
	b := record.Batch(header.AppendTo(nil))
	b.Seal()
	return b
}

var oddities = []struct {
	name   string
	change func(*oddBatch)
}{
	{"nothing odd", func(*oddBatch) {}},
	{"a largest timestamp that is too low", func(o *oddBatch) { o.newest = o.baseTime }},
	{"an unset largest timestamp", func(o *oddBatch) { o.newest = -1 }},
	{"a largest timestamp of 0", func(o *oddBatch) { o.newest = 0 }},
	{"a largest timestamp that is too high", func(o *oddBatch) { o.newest += 5000 }},
	{"a largest timestamp in the far future", func(o *oddBatch) { o.newest = 1 << 60 }},
	{"an unset last offset delta", func(o *oddBatch) { o.lastDelta = 0 }},
	{"a count that is too low", func(o *oddBatch) { o.count, o.lastDelta = 2, 1 }},
	{"a count that is too high", func(o *oddBatch) { o.count, o.lastDelta = 4, 3 }},
	{"a count of 0", func(o *oddBatch) { o.count, o.lastDelta = 0, -1 }},
	{"the attribute LogAppendTime", func(o *oddBatch) { o.attributes = 0x08 }},
	{"the attribute control", func(o *oddBatch) { o.attributes = 0x20 }},
	{"an unknown attribute", func(o *oddBatch) { o.attributes = 0x100 }},
	// Chronik renumbers these. Kafka stores them as they are, or fails if they are compressed. So the logs differ from here on.
	{"offset deltas of 0", func(o *oddBatch) { o.deltas = []int64{0, 0, 0} }},
	{"offset deltas from 1", func(o *oddBatch) { o.deltas = []int64{1, 2, 3} }},
	{"falling offset deltas", func(o *oddBatch) { o.deltas = []int64{2, 1, 0} }},
}

// askAboutOddBatches sends batches as old and unusual clients write them, with every codec, and looks each up by time.
func askAboutOddBatches(s *session) {
	for codec := record.None; codec <= record.Zstd; codec++ {
		topic := s.name(fmt.Sprint("odd-", codec))
		s.create(configured(topic, "retention.ms", "-1"))
		for i, oddity := range oddities {
			base := written + int64(i)*10_000
			o := oddBatch{baseTime: base, newest: base + 2000, count: 3, lastDelta: 2, deltas: []int64{0, 1, 2}}
			oddity.change(&o)
			what, batch := fmt.Sprintf("%s, %v", oddity.name, codec), o.bytes(s, codec)
			s.askEach(what, func(p *peer) kmsg.Request {
				req := kmsg.NewPtrProduceRequest()
				req.Acks, req.TimeoutMillis = -1, patience
				parts := []kmsg.ProduceRequestTopicPartition{{Records: bytes.Clone(batch)}}
				req.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, TopicID: p.id(topic), Partitions: parts}}
				return req
			})
			if !slices.Equal(o.deltas, []int64{0, 1, 2}) {
				continue
			}
			const newest = -3
			for _, time := range []int64{base + 1500, newest} {
				req := kmsg.NewPtrListOffsetsRequest()
				req.ReplicaID = -1
				parts := []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: time}}
				req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: parts}}
				s.ask(fmt.Sprintf("at %d after %s", time, what), req)
			}
		}
	}
}
