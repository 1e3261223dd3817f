package index

import (
	"cmp"
	"encoding/binary"
	"hash/fnv"
	"io"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/message"
)

// replica is an in-sync replica of a partition, with the known state of its index.
type replica struct {
	node  int32
	known bool // the node reported that it has an index
	slow  bool // the node has recently delayed a search
	indexer.Status
}

// choice holds the criteria for choosing among a partition's replicas.
type choice struct {
	self       int32
	id         indexer.ID
	need       int64  // the index must have all offsets below it
	preference string // of the client; empty: none
	tiered     bool   // a replica downloads the tiered chunks that it searches
	latest     bool   // search.start: an index begins where its log ended when it was made
}

// order sorts replicas, best first, and drops those without an index. The criteria are, in this order:
//
//	has everything below need
//	will have it: a leader that has stopped indexing never will
//	has no gaps, and not much to catch up with
//	will not stay outdated: a leader that has stopped does not rebuild for a new config or schema
//	begins first, where indexes do not begin with the log: one that was lost, or came later, lacks records
//	is still indexing, or is complete: the leader stops once a follower has caught up
//	has not recently delayed a search
//	preference, where the client has one, so that the same pages come from the same index
//	lags least, in steps of a second, so that a search does not lack much that the previous one found on another replica
//	is this node, unless the topic is tiered: only one replica should download its chunks, whichever node is asked
//	hash of the partition and the node, so that one partition always warms the same caches
func (c *choice) order(replicas []replica) []replica {
	replicas = slices.DeleteFunc(replicas, func(r replica) bool { return !r.known })
	slices.SortFunc(replicas, func(a, b replica) int {
		by := cmp.Or(
			trueFirst(a.has(c.need), b.has(c.need)),
			trueFirst(a.has(c.need) || a.Active, b.has(c.need) || b.Active),
			trueFirst(a.whole(), b.whole()),
			trueFirst(a.Active || !a.Degraded, b.Active || !b.Degraded),
			c.compareStart(a.From, b.From),
			trueFirst(a.current(), b.current()),
			trueFirst(!a.slow, !b.slow),
		)
		if by == 0 && c.preference != "" {
			by = cmp.Compare(c.hash(a.node), c.hash(b.node))
		}
		return cmp.Or(by,
			cmp.Compare(a.Lag/time.Second, b.Lag/time.Second),
			trueFirst(a.node == c.self && !c.tiered, b.node == c.self && !c.tiered),
			cmp.Compare(c.hash(a.node), c.hash(b.node)),
			cmp.Compare(a.node, b.node),
		)
	})
	return replicas
}

func (c *choice) compareStart(a, b int64) int {
	if !c.latest {
		return 0 // they differ only briefly, while old records are deleted
	}
	return cmp.Compare(a, b)
}

func (r *replica) has(need int64) bool {
	return r.IndexedTo >= need && !slices.ContainsFunc(r.Missing, func(gap chunk.Range) bool { return gap.From < need })
}

func (r *replica) whole() bool   { return len(r.Missing) == 0 && r.Lag <= message.TolerableLag }
func (r *replica) current() bool { return r.Active || r.IndexedTo >= r.HighWatermark }

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

func (c *choice) hash(node int32) uint64 {
	h := fnv.New64a()
	io.WriteString(h, c.preference)
	h.Write(c.id.Topic[:])
	h.Write(binary.BigEndian.AppendUint32(nil, uint32(c.id.Partition)))
	h.Write(binary.BigEndian.AppendUint32(nil, uint32(node)))
	return h.Sum64()
}
