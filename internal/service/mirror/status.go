package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// Status lists mirror topics.
type Status struct {
	Topics []Topic `json:"topics"`
}

// Topic is the status of a mirror topic.
type Topic struct {
	Name   string `json:"name"`
	Source string `json:"source"`
	State  State  `json:"state"` // of its first stopped partition, if there is one
	Lag    int64  `json:"lag"`   // the sum of its partitions; -1 if any is unknown
	Keep   bool   `json:"keep"`
	// Stale means that the source may have removed tombstones or markers before they were copied.
	Stale       bool   `json:"stale"`
	StaleReason string `json:"stale_reason,omitempty"`
	// Unchecked counts the partitions that are still to be checked for missed tombstones.
	Unchecked int `json:"unchecked"`
	// SourcePartitions is the partition count at the source, or 0 if it is unknown.
	SourcePartitions int `json:"source_partitions"`
	// SyncError says why the configs or the partition count do not follow the source.
	SyncError  string      `json:"sync_error,omitempty"`
	Partitions []Partition `json:"partitions"`
}

// Partition is the status of a mirrored partition. Offsets and the lag are -1 where they are unknown.
type Partition struct {
	Partition           int32  `json:"partition"`
	Leader              int32  `json:"leader"`
	State               State  `json:"state"`
	Detail              string `json:"detail,omitempty"`
	LogStartOffset      int64  `json:"log_start_offset"`
	HighWatermark       int64  `json:"high_watermark"`
	SourceHighWatermark int64  `json:"source_high_watermark"`
	Lag                 int64  `json:"lag"`
	OpenTransactions    int    `json:"open_transactions"`
	SkippedOffsets      int64  `json:"skipped_offsets"` // that the source deleted before they were copied
	// CaughtUpMS is when the leader last had all records of the source, since the epoch. It is 0 if this leader never had.
	CaughtUpMS int64 `json:"caught_up_ms"`
	// HiddenForMS is how long open transactions have kept a record from searches, as far as this leader has seen.
	HiddenForMS int64 `json:"hidden_for_ms"`
	// Damage describes the records that were copied, and that the leader knows it cannot read.
	Damage string `json:"damage,omitempty"`

	lastingDamage bool // known only on the leader; see damageOf
}

// Status describes the selected mirror topics.
func (n *Node) Status(ctx context.Context, s Selection) (Status, error) {
	topics, _, err := s.find(n.o.Meta.Image())
	return Status{n.Describe(ctx, topics)}, err
}

const (
	// statusWait is how long a leader may take to report.
	statusWait = 3 * time.Second
	// lagKnownFor is how long after a fetch the source's high watermark counts as current.
	lagKnownFor = 3 * time.Second
)

// Describe asks the leaders of mirror topics for their status, which it returns in the same order.
func (n *Node) Describe(ctx context.Context, topics []*raftmeta.Topic) []Topic {
	list, req, leaders := make([]Topic, len(topics)), &peerRequest{}, map[int32]bool{}
	for i, t := range topics {
		s := storedIn(t)
		list[i] = Topic{
			Name: t.Name, Source: s.source, Keep: s.keep, Stale: s.stale != "", StaleReason: s.stale, Unchecked: len(s.unchecked),
			Partitions: n.unknownPartitions(t, s),
		}
		req.Describe = append(req.Describe, t.ID)
		for _, p := range t.Partitions {
			leaders[p.Leader] = true
		}
	}
	n.askAll(ctx, slices.Collect(maps.Keys(leaders)), req, func(leader int32, resp peerResponse) {
		for i, id := range req.Describe {
			t, part := &list[i], resp.Topics[id]
			t.SyncError, t.SourcePartitions = t.SyncError+part.SyncError, max(t.SourcePartitions, part.SourcePartitions)
			for _, p := range part.Partitions {
				if int(p.Partition) < len(t.Partitions) && t.Partitions[p.Partition].Leader == leader {
					t.Partitions[p.Partition] = p
				}
			}
		}
	})
	for i := range list {
		list[i].summarize()
		if list[i].lacksPartitions() {
			list[i].Lag = -1
		}
	}
	return list
}

func (t *Topic) lacksPartitions() bool { return t.SourcePartitions > len(t.Partitions) }

func (t *Topic) summarize() {
	t.State = Copying
	for _, p := range t.Partitions {
		if !t.State.Stopped() && p.State != Copying || p.State == Diverged {
			t.State = p.State
		}
		if p.Lag < 0 || t.Lag < 0 {
			t.Lag = -1
		} else {
			t.Lag += p.Lag
		}
	}
}

// unknownPartitions returns what the metadata alone shows.
func (n *Node) unknownPartitions(t *raftmeta.Topic, s stored) []Partition {
	list := make([]Partition, len(t.Partitions))
	for number := range int32(len(list)) {
		p := Partition{
			Partition: number, Leader: t.Partitions[number].Leader, LogStartOffset: -1, HighWatermark: -1, SourceHighWatermark: -1, Lag: -1,
			State: Unknown, Detail: "the partition has no leader in this cluster that responds; see `chronik status`",
			SkippedOffsets: n.skippedOffsets(t, s.skipped[number]),
		}
		if s.diverged[number] {
			p.State, p.Detail = Diverged, "the source has lost or replaced records that were copied from it, or the marker of their transaction, "+
				"and the copy lacks all that the source has received since; delete the topic here, with its group offsets and kept records, "+
				"and add it again, or give up those records and promote it with --accept diverged"
		}
		list[number] = p
	}
	return list
}

// describeLed returns the partitions of a topic that this node leads, and the earliest time up to which all were current.
func (n *Node) describeLed(t *raftmeta.Topic) (part Topic, current time.Time) {
	current = n.o.Now()
	s := storedIn(t)
	unknown, lost := n.unknownPartitions(t, s), n.o.Host.Lost()
	for _, number := range n.ledPartitions(t) {
		led, p := leadershipOf(t, number), unknown[number]
		r := n.progressOf(led).snapshot()
		if n.o.Sources == "" {
			r.state, r.detail = SourceFile, fmt.Sprintf("node %d: %v", n.o.NodeID, errNoSources)
		}
		if h := n.o.Host.Get(led.Key); h != nil {
			if offsets, err := h.Replica.LeaderOffsets(led.epoch); err == nil {
				p.LogStartOffset, p.HighWatermark = offsets.Start, offsets.HighWatermark
				p.OpenTransactions = len(h.Replica.Log().OpenTransactions())
				p.Damage, p.lastingDamage = n.damageOf(t, s, h, lost)
			}
		}
		if p.State != Diverged && p.HighWatermark >= 0 {
			p.State, p.Detail = r.state, r.detail
		}
		if p.State == Copying && r.checkError != nil && s.unchecked[p.Partition] {
			p.Detail = fmt.Sprintf("the check for missed tombstones does not advance: %.400s", r.checkError)
		}
		if p.State == Copying && n.o.Now().Sub(r.heard) < lagKnownFor {
			p.SourceHighWatermark, p.Lag = r.sourceEnd, max(r.sourceEnd-p.HighWatermark, 0)
		}
		if p.OpenTransactions > 0 && r.hiddenEnd > 0 {
			p.HiddenForMS = n.o.Now().Sub(r.hiddenSince).Milliseconds()
		}
		if !r.caughtUp.IsZero() {
			p.CaughtUpMS, r.since = r.caughtUp.UnixMilli(), r.caughtUp
		}
		if r.since.Before(current) {
			current = r.since
		}
		part.Partitions, part.SyncError = append(part.Partitions, p), part.SyncError+r.syncError
		part.SourcePartitions = max(part.SourcePartitions, r.sourcePartitions)
	}
	return part, current
}
