// Package lag defines how far a group is behind. The metrics, the HTTP API, the console and the command line all
// use it, so that they agree.
package lag

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/raftmeta"
)

// NotCommitted is the offset of a partition for which a group has committed nothing.
const NotCommitted = -1

// Records returns how many offsets of a partition [start, end) a group has yet to read. Deleted ones do not count, and
// without a committed offset all do.
func Records(committed, start, end int64) int64 { return max(end-max(committed, start), 0) }

// DeletedEndTimestamp is Chronik's own special timestamp for ListOffsets. It lists the offset after the last committed record
// that was deleted. That is below the partition's start if transaction markers followed the record.
const DeletedEndTimestamp = -1000

// Missed returns how many offsets below start were deleted before a group had read them.
func Missed(committed, start int64) int64 {
	if committed < 0 {
		return 0
	}
	return max(start-committed, 0)
}

// Unknown is the lag of a share group in a partition for which no leader has applied share.auto.offset.reset yet. It
// makes a total unknown too.
const Unknown = -1

// Position is how far a group is in a partition. For a share group, Offset is the start offset.
type Position struct {
	raftmeta.CommittedOffset
	share *raftmeta.Share // nil for other groups
}

// Lag returns how many offsets of a partition [start, end) the group has not finished, or Unknown.
func (p Position) Lag(start, end int64) int64 {
	switch {
	case p.share == nil:
		return Records(p.Offset, start, end)
	case p.share.Next < 0:
		return Unknown
	}
	return p.share.Lag(start, end)
}

// Missed is like the function Missed. For a share group, it omits the offsets that are finished or only owe a dead letter.
func (p Position) Missed(start int64) int64 {
	if p.share == nil {
		return Missed(p.Offset, start)
	}
	return p.share.Lag(0, start) - p.share.Lag(start, start)
}

// Oldest returns the first offset from start on that the group has not finished.
func (p Position) Oldest(start int64) int64 {
	if p.share == nil {
		return max(p.Offset, start)
	}
	for _, r := range p.share.Unfinished {
		if r.End > start {
			return max(r.First, start)
		}
	}
	return max(p.share.Next, start)
}

// Partitions yields the partitions that count toward the lag of a group: all of each of its Topics.
func Partitions(img *raftmeta.Image, g *raftmeta.Group) iter.Seq2[*raftmeta.Topic, Position] {
	return func(yield func(*raftmeta.Topic, Position) bool) {
		for _, t := range Topics(img, g) {
			for number := range int32(len(t.Partitions)) {
				if !yield(t, positionOf(img, g, raftmeta.TopicPartition{TopicID: t.ID, Partition: number})) {
					return
				}
			}
		}
	}
}

func positionOf(img *raftmeta.Image, g *raftmeta.Group, p raftmeta.TopicPartition) Position {
	if g.IsShare() {
		return InShareGroup(img, g.Tenant, g.ID, p)
	}
	o, committed := img.Offset(g.Tenant, g.ID, p.TopicID, p.Partition)
	if !committed || o.Offset < 0 {
		o = raftmeta.CommittedOffset{TopicID: p.TopicID, Partition: p.Partition, Offset: NotCommitted}
	}
	return Position{CommittedOffset: o}
}

// Topics returns the topics in which a group has offsets or an assignment, by name. If only committed offsets counted, a
// consumer that is stuck on its first record would have no lag.
func Topics(img *raftmeta.Image, g *raftmeta.Group) []*raftmeta.Topic {
	byName := map[string]*raftmeta.Topic{}
	add := func(t *raftmeta.Topic, exists bool) {
		if exists {
			byName[t.Name] = t
		}
	}
	for o := range img.Offsets(g.Tenant, g.ID) {
		add(img.TopicByID(o.TopicID))
	}
	for s := range img.Shares(g.Tenant, g.ID) {
		add(img.TopicByID(s.TopicID))
	}
	if g.Consumer != nil {
		for _, m := range g.Consumer.Members {
			for _, held := range m.Held {
				add(img.TopicByID(held.TopicID))
			}
		}
	}
	for i := range g.Members {
		var assignment kmsg.ConsumerMemberAssignment // only consumers are known to use this format
		if g.ProtocolType == "consumer" && assignment.ReadFrom(g.Members[i].Assignment) == nil {
			for _, assigned := range assignment.Topics {
				add(img.Topic(g.Tenant, assigned.Topic))
			}
		}
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b *raftmeta.Topic) int { return cmp.Compare(a.Name, b.Name) })
}
