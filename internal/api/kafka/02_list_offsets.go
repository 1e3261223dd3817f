package kafka

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/lag"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// Special timestamps that select a position instead of a time, with the version that added each.
const (
	latestTimestamp        = -1
	earliestTimestamp      = -2
	maxTimestamp           = -3 // v7, KIP-734
	earliestLocalTimestamp = -4 // v8, KIP-405
	latestTieredTimestamp  = -5 // v9, KIP-1005
	earliestPendingUpload  = -6 // v11, KIP-1023
)

// debuggingReplica is the replica id with which Kafka lists the log end offset instead of the high watermark.
const debuggingReplica = -2

// ListOffsets (2), v0-v11. KIP-79, 207, 405, 734, 1005, 1023, 1075.
func (a *API) listOffsets(r *wire.Request) {
	req := r.Body.(*kmsg.ListOffsetsRequest)
	resp := kmsg.NewListOffsetsResponse()
	img, who := a.meta.Image(), a.caller(r)
	times := timeLookups{api: a, r: r}
	defer times.close()
	asked := map[string]map[int32]int{}
	for _, rt := range req.Topics {
		for _, rp := range rt.Partitions {
			if asked[rt.Topic] == nil {
				asked[rt.Topic] = map[int32]int{}
			}
			asked[rt.Topic][rp.Partition]++
		}
	}
	for _, rt := range req.Topics {
		t := kmsg.NewListOffsetsResponseTopic()
		t.Topic, t.Partitions = rt.Topic, slices.Grow(t.Partitions, len(rt.Partitions)) // preallocated, so that pointers to its entries stay valid
		topic, topicErr := a.resolve(img, who, acl.Describe, topicRef{name: rt.Topic})
		for _, rp := range rt.Partitions {
			err := topicErr
			switch asked[rt.Topic][rp.Partition] {
			case 0:
				continue // a duplicate, already handled with its first occurrence
			case 1:
			default:
				asked[rt.Topic][rp.Partition] = 0
				err = refuse(kerr.InvalidRequest, "the request names a partition twice")
			}
			t.Partitions = append(t.Partitions, kmsg.NewListOffsetsResponseTopicPartition())
			p := &t.Partitions[len(t.Partitions)-1]
			p.Partition = rp.Partition
			if err != nil {
				p.ErrorCode = a.codeOf(err)
			} else if times.mayDownload(img, topic, &rp) {
				times.running.Go(func() error {
					a.answerOffset(p, &times, topic, req, &rp)
					return nil
				})
			} else {
				a.answerOffset(p, &times, topic, req, &rp)
			}
		}
		resp.Topics = append(resp.Topics, t)
	}
	_ = times.running.Wait() // each partition reports its own error
	r.Reply(&resp)
}

func (a *API) answerOffset(
	p *kmsg.ListOffsetsResponseTopicPartition, times *timeLookups, topic *raftmeta.Topic, req *kmsg.ListOffsetsRequest,
	rp *kmsg.ListOffsetsRequestTopicPartition,
) {
	if found, err := a.listOffset(times, topic, req, rp); err != nil {
		p.ErrorCode = a.codeOf(err)
	} else {
		*p = found
		p.Partition = rp.Partition
	}
}

func (a *API) listOffset(
	times *timeLookups, topic *raftmeta.Topic, req *kmsg.ListOffsetsRequest, rp *kmsg.ListOffsetsRequestTopicPartition,
) (kmsg.ListOffsetsResponseTopicPartition, error) {
	p := kmsg.NewListOffsetsResponseTopicPartition() // offset, timestamp and epoch are -1: nothing found
	h, err := a.lookup(topic, rp.Partition)
	if err != nil {
		return p, err
	}
	current := partition.AnyEpoch
	if req.Version >= 4 {
		current = rp.CurrentLeaderEpoch
	}
	offsets, err := h.Replica.LeaderOffsets(current)
	if err != nil {
		return p, err
	}
	visible := offsets.Visible(partition.Isolation(req.IsolationLevel))
	if req.Version == 0 && !offsets.KnowsHW {
		return p, endNotKnown(req.Version)
	}
	if req.Version == 0 {
		p.OldStyleOffsets, err = oldStyleOffsets(times, h, rp, visible)
		return p, err
	}
	history, head := h.Replica.History(), a.meta.Image().Tier(topic.ID, rp.Partition)
	switch rp.Timestamp {
	case latestTimestamp:
		if !offsets.KnowsHW {
			return p, endNotKnown(req.Version)
		}
		p.Offset, p.LeaderEpoch = visible, offsets.LeaderEpoch
		if req.ReplicaID == debuggingReplica {
			p.Offset = offsets.End
		}
	case earliestTimestamp:
		p.Offset, p.LeaderEpoch = offsets.Start, history.EpochAt(offsets.Start)
	case lag.DeletedEndTimestamp:
		p.Offset = h.Replica.Log().DeletedEnd(offsets.Start)
	case maxTimestamp:
		return listMaxTimestamp(times, p, h, req.Version, visible)
	case earliestLocalTimestamp:
		p.Offset = max(offsets.Start, h.Replica.Log().StartOffset())
		p.LeaderEpoch = history.EpochAt(p.Offset)
		return p, needVersion(req.Version, 8, rp.Timestamp)
	case latestTieredTimestamp:
		if head.HasRecords() {
			p.Offset, p.LeaderEpoch = head.End-1, history.EpochAt(head.End-1)
		}
		return p, needVersion(req.Version, 9, rp.Timestamp)
	case earliestPendingUpload:
		if head.HasRecords() {
			p.Offset, p.LeaderEpoch = head.End, history.EpochAt(head.End)
		} else if h.Config().Tier.Enabled {
			p.Offset, p.LeaderEpoch = offsets.Start, history.EpochAt(offsets.Start)
		}
		return p, needVersion(req.Version, 11, rp.Timestamp)
	default:
		if rp.Timestamp < 0 {
			return p, needVersion(req.Version, 1<<15-1, rp.Timestamp)
		}
		at, found, err := times.offsetFor(h, rp.Timestamp, visible)
		if err != nil || !found {
			return p, err
		}
		p.Offset, p.Timestamp, p.LeaderEpoch = at.Offset, at.Timestamp, at.LeaderEpoch
	}
	return p, nil
}

// endNotKnown returns the error for asking a new leader for its end offset, which may be lower than what the previous
// leader exposed (KIP-207, replication.md 8.3).
func endNotKnown(version int16) error {
	code := kerr.OffsetNotAvailable
	if version < 5 {
		code = kerr.LeaderNotAvailable // older clients do not know the newer error code
	}
	return refuse(code, "the new leader does not know yet how far the records are committed")
}

func listMaxTimestamp(
	times *timeLookups, p kmsg.ListOffsetsResponseTopicPartition, h *manager.Partition, version int16, visible int64,
) (kmsg.ListOffsetsResponseTopicPartition, error) {
	if err := needVersion(version, 7, maxTimestamp); err != nil {
		return p, err
	}
	at, found, err := times.largest(h, visible)
	if err == nil && found {
		p.Offset, p.Timestamp, p.LeaderEpoch = at.Offset, at.Timestamp, at.LeaderEpoch
	}
	return p, err
}

func needVersion(have int16, need int, timestamp int64) error {
	if int(have) >= need {
		return nil
	}
	return refuse(kerr.UnsupportedVersion, fmt.Sprintf("timestamp %d has no meaning in this version", timestamp))
}

// oldStyleOffsets serves v0. It returns the segment base offsets and the visible end, newest first, up to the requested
// number. A timestamp other than -1 and -2 selects segments by their modification time.
func oldStyleOffsets(
	times *timeLookups, h *manager.Partition, rp *kmsg.ListOffsetsRequestTopicPartition, visible int64,
) ([]int64, error) {
	var list []int64
	switch rp.Timestamp {
	case latestTimestamp:
		list = append(list, visible)
		fallthrough
	case earliestTimestamp:
		starts := h.Replica.Log().SegmentOffsets()
		if start := h.Replica.History().StartOffset(); start < starts[0] {
			starts = slices.Insert(starts, 0, start)
		}
		if rp.Timestamp == earliestTimestamp {
			starts = starts[:1]
		}
		for i := len(starts) - 1; i >= 0; i-- {
			if starts[i] < visible || rp.Timestamp == earliestTimestamp {
				list = append(list, starts[i])
			}
		}
	default:
		at, found, err := times.offsetFor(h, rp.Timestamp, visible)
		if err != nil {
			return nil, err
		}
		if found {
			list = append(list, at.Offset)
		}
	}
	if n := int(rp.MaxNumOffsets); n >= 0 && n < len(list) {
		list = list[:n]
	}
	return list, nil
}

// timeLookups finds offsets by timestamp for one request. Those in tiered storage run side by side (KIP-1075), and share
// its deadline.
type timeLookups struct {
	api     *API
	r       *wire.Request
	running errgroup.Group
	begin   sync.Once
	ctx     context.Context // nil until a partition is tiered
	cancel  context.CancelFunc
}

const (
	// tieredWait is below the request timeout of common clients, so that they get an error that explains the failure.
	tieredWait      = 20 * time.Second
	parallelLookups = 8
)

func (t *timeLookups) mayDownload(img *raftmeta.Image, topic *raftmeta.Topic, rp *kmsg.ListOffsetsRequestTopicPartition) bool {
	if rp.Timestamp < 0 && rp.Timestamp != maxTimestamp || !img.Tier(topic.ID, rp.Partition).HasRecords() {
		return false
	}
	t.begin.Do(t.start)
	return true
}

func (t *timeLookups) tiered(h *manager.Partition) bool {
	if !h.Config().Tier.Enabled && !t.api.meta.Image().Tier(h.Key.Topic, h.Key.Number).HasRecords() {
		return false
	}
	t.begin.Do(t.start)
	return true
}

func (t *timeLookups) start() {
	wait := int32(tieredWait.Milliseconds())
	if req := t.r.Body.(*kmsg.ListOffsetsRequest); req.Version >= 10 && req.TimeoutMillis > 0 {
		wait = min(wait, req.TimeoutMillis)
	}
	t.ctx, t.cancel = t.api.bounded(t.r, wait)
	t.running.SetLimit(parallelLookups)
}

func (t *timeLookups) offsetFor(h *manager.Partition, ts, limit int64) (log.TimedOffset, bool, error) {
	if t.tiered(h) {
		return t.api.tier.OffsetForTime(t.ctx, h.Replica.Log(), ts, limit)
	}
	return h.Replica.Log().OffsetForTime(ts, limit)
}

func (t *timeLookups) largest(h *manager.Partition, limit int64) (log.TimedOffset, bool, error) {
	if t.tiered(h) {
		return t.api.tier.MaxTimestamp(t.ctx, h.Replica.Log(), limit)
	}
	return h.Replica.Log().MaxTimestamp(limit)
}

func (t *timeLookups) close() {
	if t.cancel != nil {
		t.cancel()
	}
}
