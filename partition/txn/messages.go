package txn

import (
	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/chronik-stream/chronik/raftmeta"
)

// The messages between brokers, in Kafka's primitive types:
//
//	cluster.MethodEnrol    tenant, id, producer id, epoch, [partition], [group]  ->  position
//	cluster.MethodMarkers  tenant, id, begun, position, [partition]              ->  [partition] that still lack theirs
//
// A partition is a topic id and a number, a position an index and a term of the metadata log.

func (e enrolment) appendTo(b []byte) []byte {
	b = kbin.AppendInt16(kbin.AppendInt64(appendKey(b, e.Key), e.producer.ID), e.producer.Epoch)
	b = kbin.AppendArrayLen(appendPartitions(b, e.partitions), len(e.groups))
	for _, group := range e.groups {
		b = kbin.AppendCompactString(b, group)
	}
	return b
}

func readEnrolment(body []byte) (enrolment, error) {
	r := &kbin.Reader{Src: body}
	e := enrolment{Key: readKey(r), producer: raftmeta.Producer{ID: r.Int64(), Epoch: r.Int16()}, partitions: readPartitions(r)}
	for n := r.ArrayLen(); n > 0 && r.Ok(); n-- {
		e.groups = append(e.groups, r.CompactString())
	}
	return e, r.Complete()
}

func readKnown(answer []byte) (raftmeta.Committed, error) {
	r := &kbin.Reader{Src: answer}
	return readPosition(r), r.Complete()
}

func appendOrder(b []byte, o Order, partitions []raftmeta.TopicPartition) []byte {
	b = kbin.AppendInt64(appendKey(b, o.Key), int64(o.Begun))
	return appendPartitions(appendPosition(b, o.Known), partitions)
}

func readOrder(body []byte) (Order, []raftmeta.TopicPartition, error) {
	r := &kbin.Reader{Src: body}
	return Order{readKey(r), uint64(r.Int64()), readPosition(r)}, readPartitions(r), r.Complete()
}

func readMissing(answer []byte) ([]raftmeta.TopicPartition, error) {
	r := &kbin.Reader{Src: answer}
	return readPartitions(r), r.Complete()
}

func appendKey(b []byte, k Key) []byte {
	return kbin.AppendCompactString(kbin.AppendCompactString(b, k.Tenant), k.ID)
}

func readKey(r *kbin.Reader) Key { return Key{r.CompactString(), r.CompactString()} }

func appendPosition(b []byte, at raftmeta.Committed) []byte {
	return kbin.AppendInt64(kbin.AppendInt64(b, int64(at.Index)), int64(at.Term))
}

func readPosition(r *kbin.Reader) raftmeta.Committed {
	return raftmeta.Committed{Index: uint64(r.Int64()), Term: uint64(r.Int64())}
}

func appendPartitions(b []byte, partitions []raftmeta.TopicPartition) []byte {
	b = kbin.AppendArrayLen(b, len(partitions))
	for _, p := range partitions {
		b = kbin.AppendInt32(append(b, p.TopicID[:]...), p.Partition)
	}
	return b
}

func readPartitions(r *kbin.Reader) (partitions []raftmeta.TopicPartition) {
	for n := r.ArrayLen(); n > 0 && r.Ok(); n-- {
		partitions = append(partitions, raftmeta.TopicPartition{TopicID: r.Uuid(), Partition: r.Int32()})
	}
	return partitions
}
