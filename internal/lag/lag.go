// Package lag defines how far a consumer group is behind. The metrics, the HTTP API, the console and the command line all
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

// Partitions yields the partitions that count toward the lag of a group, topic by topic: all of each topic in which it
// has committed an offset or has an assignment. If only committed ones counted, a consumer that is stuck on its first
// record would have no lag.
func Partitions(img *raftmeta.Image, g *raftmeta.Group) iter.Seq2[*raftmeta.Topic, raftmeta.CommittedOffset] {
	return func(yield func(*raftmeta.Topic, raftmeta.CommittedOffset) bool) {
		for _, t := range topicsOf(img, g) {
			for p := range int32(len(t.Partitions)) {
				o, committed := img.Offset(g.Tenant, g.ID, t.ID, p)
				if !committed || o.Offset < 0 {
					o = raftmeta.CommittedOffset{TopicID: t.ID, Partition: p, Offset: NotCommitted}
				}
				if !yield(t, o) {
					return
				}
			}
		}
	}
}

func topicsOf(img *raftmeta.Image, g *raftmeta.Group) []*raftmeta.Topic {
	byName := map[string]*raftmeta.Topic{}
	add := func(t *raftmeta.Topic, exists bool) {
		if exists {
			byName[t.Name] = t
		}
	}
	for o := range img.Offsets(g.Tenant, g.ID) {
		add(img.TopicByID(o.TopicID))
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
