package lag

import (
	"github.com/chronik-stream/chronik/raftmeta"
)

// OwedTag is the tagged field in which DescribeShareGroupOffsets gives Position.Owed for a partition, as a big-endian
// int64. It is left out if that is 0.
const OwedTag = 10_000

// DiscardedTag and ExpiredTag give the results of Position.Lost in the same way.
const DiscardedTag, ExpiredTag = 10_001, 10_002

// Bounds returns the log start offset and the high watermark of a partition, or false if its leader has not responded.
type Bounds func(topic string, partition int32) (start, end int64, known bool)

// InShareGroup returns the position of a share group in a partition. The group need not exist.
func InShareGroup(img *raftmeta.Image, tenant, group string, p raftmeta.TopicPartition) Position {
	s := img.Share(tenant, group, p)
	if s == nil {
		s = &raftmeta.Share{Next: NotCommitted}
	}
	return Position{raftmeta.CommittedOffset{TopicID: p.TopicID, Partition: p.Partition, Offset: s.Start()}, s}
}

// Owed returns how many dead letters of a share group are not written yet. They are a part of its lag.
func (p Position) Owed() int64 {
	if p.share == nil {
		return 0
	}
	return p.share.Owed()
}

// Lost returns how many records a share group has given up since its last reset.
func (p Position) Lost() (discarded, expired int64) {
	if p.share == nil {
		return 0, 0
	}
	return p.share.Discarded.Records, p.share.Expired.Records
}
