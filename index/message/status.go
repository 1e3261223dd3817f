package message

import (
	"time"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/internal/coder"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// StatusRequest asks a node for the state of its partitions.
type StatusRequest struct {
	Topic uuid.ID // zero means all topics; release 0.6 rejects any other
}

func (q *StatusRequest) code(c *coder.Coder) {
	if c.Optional(q.Topic != uuid.ID{}) {
		c.Raw(q.Topic[:])
	}
}

// StatusResponse has the progress of a node's indexes, and the commit points of its replicas.
type StatusResponse struct {
	Shards  []ShardReport
	Learned []LearnedFields // for topics that learn fields from their records
	Commits []indexer.Commit
}

// ShardReport is the progress of one partition's index.
type ShardReport struct {
	indexer.ID
	indexer.Status
}

// LearnedFields has the fields that any of a node's indexes of a topic has learned.
type LearnedFields struct {
	Topic  uuid.ID
	Fields []mapping.Field
}

func (r *StatusResponse) code(c *coder.Coder) {
	coder.List(c, &r.Shards, func(s *ShardReport) {
		codeID(c, &s.ID)
		codeStatus(c, &s.Status)
	})
	coder.List(c, &r.Learned, func(l *LearnedFields) {
		c.Raw(l.Topic[:])
		codeFields(c, &l.Fields)
	})
	for i := range r.Shards {
		c.Bool(&r.Shards[i].Degraded)
		c.Int64(&r.Shards[i].Outdated)
	}
	coder.List(c, &r.Commits, func(one *indexer.Commit) {
		codeID(c, &one.ID)
		coder.Int(c, &one.LeaderEpoch)
		c.Int64(&one.LastStable)
		c.Bool(&one.Confirmed)
	})
	for i := range r.Shards { // release 0.6 expects this a second time
		c.Bool(&r.Shards[i].Degraded)
	}
}

func codeID(c *coder.Coder, id *indexer.ID) {
	c.Raw(id.Topic[:])
	coder.Int(c, &id.Partition)
}

func codeStatus(c *coder.Coder, s *indexer.Status) {
	c.Int64(&s.From)
	c.Int64(&s.IndexedTo)
	c.Int64(&s.HighWatermark)
	coder.Int(c, &s.Lag)
	c.Bool(&s.Active)
	coder.List(c, &s.Missing, func(r *chunk.Range) {
		c.Int64(&r.From)
		c.Int64(&r.End)
	})
	coder.Int(c, &s.Chunks)
	c.Int64(&s.Docs)
	c.Int64(&s.IndexBytes)
	c.Int64(&s.InputBytes)
}

// TolerableLag is how old the oldest unindexed record may be before a result counts as incomplete. It is greater than
// every search.linger.ms, so younger records are simply not visible yet.
const TolerableLag = 15 * time.Second

// maxLearned bounds the fields that a node lists for one topic, give or take one partition.
const maxLearned = 4000

// UnionFields merges two lists of fields that are sorted by path, unless the first one is already too long for a message.
func UnionFields(fields, more []mapping.Field) []mapping.Field {
	if len(fields) >= maxLearned {
		return fields
	}
	return mapping.Union(fields, more)
}

// MaxWait bounds a WaitRequest.
const MaxWait = time.Second

// WaitRequest asks a node to respond once its indexes have reached the given offsets, or after Left at the latest.
type WaitRequest struct {
	Left    time.Duration
	Offsets []PartitionOffset
}

// PartitionOffset is an offset of a partition.
type PartitionOffset struct {
	indexer.ID
	Offset int64
}

func (w *WaitRequest) code(c *coder.Coder) {
	coder.Int(c, &w.Left)
	coder.List(c, &w.Offsets, func(p *PartitionOffset) {
		codeID(c, &p.ID)
		c.Int64(&p.Offset)
	})
}

// WaitResponse reports whether all of them were reached.
type WaitResponse struct{ All bool }

func (w *WaitResponse) code(c *coder.Coder) { c.Bool(&w.All) }

// HiddenRequest asks whether an open transaction hides records of other producers in any of some partitions.
type (
	HiddenRequest  struct{ Partitions []indexer.ID }
	HiddenResponse struct{ Some bool }
)

func (q *HiddenRequest) code(c *coder.Coder) {
	coder.List(c, &q.Partitions, func(id *indexer.ID) { codeID(c, id) })
}

func (h *HiddenResponse) code(c *coder.Coder) { c.Bool(&h.Some) }
