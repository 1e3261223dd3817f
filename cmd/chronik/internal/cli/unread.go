package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/deadline"
)

// unread is the range that a bounded read of a topic still has to cover.
//
// The last offsets of a partition may hold no readable record: they may be compacted, deleted, aborted, or behind an
// open transaction. A franz-go consumer is silent in that case, just as when a leader is down, so a caller that
// receives nothing uses dropEmpty to ask the leaders.
type unread struct {
	topic       string
	group       string // or ""
	uncommitted bool
	left        map[int32]stretch             // by partition; none is empty
	ends        map[int32]int64               // the end offsets when the read began
	stood       map[int32]kadm.OffsetResponse // the group's committed offsets when the read began
	missed      []string                      // a warning for each partition whose start has passed the group's offset
}

// stretch is the offset range [next, end).
type stretch struct{ next, end int64 }

// lookBytes is the fetch size of one probe.
const lookBytes = 256 << 10

// begin determines the range from a position to the current end, in one partition or, with -1, in all. A group continues
// from its committed offsets. It rejects a position that no partition has reached.
func (u *unread) begin(ctx context.Context, adm *kadm.Client, only int32, from place) (err error) {
	u.stood, err = u.committed(ctx, adm)
	if err != nil { // before the ends, which another member could pass meanwhile
		return err
	}
	ends, err := ofAll(ctx, adm.ListEndOffsets, u.topic)
	if err != nil {
		return topicError(u.topic, err)
	}
	if _, ok := ends.Lookup(u.topic, only); !ok && only >= 0 {
		return fmt.Errorf("topic %s has no partition %d, only 0 to %d", u.topic, only, len(ends[u.topic])-1)
	}
	starts, err := ofAll(ctx, adm.ListStartOffsets, u.topic)
	firsts := starts
	if from.latest {
		firsts = ends
	} else if err == nil && !from.at.IsZero() {
		firsts, err = ofAll(ctx, offsetsAfter(adm, from.at), u.topic)
	}
	if err != nil {
		return topicError(u.topic, err)
	}
	u.left, u.ends = map[int32]stretch{}, map[int32]int64{}
	furthest := int64(0)
	deleted := deletedEnds{}
	for p, end := range ends[u.topic] {
		if only >= 0 && p != only {
			continue
		}
		furthest = max(furthest, end.Offset)
		next := max(firsts[u.topic][p].Offset, from.offset)
		if c, ok := u.stood[p]; ok && starts[u.topic][p].Offset <= c.At && c.At <= end.Offset {
			next = c.At
		}
		if c, ok := u.stood[p]; ok {
			if missed := deleted.missed(ctx, adm, starts[u.topic][p], c.At); missed > 0 {
				u.missed = append(u.missed, missedText(u.group, u.topic, p, c.At, c.At+missed))
			}
		}
		u.left[p], u.ends[p] = stretch{end: end.Offset}, end.Offset
		u.advance(p, next)
	}
	if from.offset > furthest {
		return from.beyond("--from", u.topic, furthest, time.Now())
	}
	return nil
}

// offsetLister is a method of kadm.Client that lists offsets.
type offsetLister func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error)

func offsetsAfter(adm *kadm.Client, at time.Time) offsetLister {
	return func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
		return adm.ListOffsetsAfterMilli(ctx, at.UnixMilli(), topics...)
	}
}

// ofAll lists an offset of each partition of a topic, or returns the first error. It waits for a new leader to learn its end
// offset, which franz-go does not.
func ofAll(ctx context.Context, list offsetLister, topic string) (kadm.ListedOffsets, error) {
	for {
		listed, err := list(ctx, topic)
		if err == nil {
			err = listed.Error()
		}
		moving := errors.Is(err, kerr.OffsetNotAvailable) || errors.Is(err, kerr.NotLeaderForPartition)
		if !moving || deadline.Sleep(ctx, pollPause) != nil {
			return listed, err
		}
	}
}

// committed returns the group's committed offsets by partition.
func (u *unread) committed(ctx context.Context, adm *kadm.Client) (map[int32]kadm.OffsetResponse, error) {
	if u.group == "" {
		return nil, nil
	}
	offsets, err := adm.FetchOffsets(ctx, u.group)
	if err == nil {
		err = offsets.Error()
	}
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil, fmt.Errorf("group %s: %w", u.group, err)
	}
	return offsets[u.topic], nil
}

// take advances past a record, and reports whether the record is before the end.
func (u *unread) take(r *kgo.Record) bool {
	s, ok := u.left[r.Partition]
	u.advance(r.Partition, r.Offset+1)
	return ok && r.Offset < s.end
}

func (u *unread) advance(partition int32, next int64) {
	if s, ok := u.left[partition]; ok && next < s.end {
		u.left[partition] = stretch{max(s.next, next), s.end}
	} else {
		delete(u.left, partition)
	}
}

// dropEmpty drops the partitions that have no record left for this reader. Those that it cannot ask stay, and the error says why.
func (u *unread) dropEmpty(ctx context.Context, client *kgo.Client) error {
	committed, failure := u.committed(ctx, kadm.NewClient(client))
	for p, c := range committed {
		if was, ok := u.stood[p]; !ok || c.At != was.At { // an old commit may be beyond the end of the log
			u.advance(p, c.At) // another member has read those records
		}
	}
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &u.topic}}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, topic := range resp.Topics {
		failure = cmp.Or(failure, kerr.ErrorForCode(topic.ErrorCode))
		for _, p := range topic.Partitions {
			if err := u.skipEmpty(ctx, client, topic.TopicID, p); err != nil && failure == nil {
				failure = fmt.Errorf("partition %d: %w", p.Partition, err)
			}
		}
	}
	return failure
}

// skipEmpty advances in one partition to its next record, or to the end.
func (u *unread) skipEmpty(ctx context.Context, client *kgo.Client, topicID [16]byte, p kmsg.MetadataResponseTopicPartition) error {
	for s, ok := u.left[p.Partition]; ok; s, ok = u.left[p.Partition] {
		found, next, err := u.look(ctx, client, topicID, p, s.next)
		switch {
		case errors.Is(err, kerr.OffsetOutOfRange):
			starts, _ := kadm.NewClient(client).ListStartOffsets(ctx, u.topic) // a missing start offset counts as 0
			next = starts[u.topic][p.Partition].Offset
			if next <= s.next {
				return err
			}
		case err != nil:
			return err
		case len(found.Records) > 0:
			u.advance(p.Partition, found.Records[0].Offset)
			return nil
		case next > s.next: // past aborted records and markers
		case found.HighWatermark < s.end:
			return errors.New("its leader has not caught up")
		default:
			next = s.end
		}
		u.advance(p.Partition, next)
	}
	return nil
}

// look fetches once from the leader of p, without waiting. The next fetch would begin at next.
func (u *unread) look(ctx context.Context, client *kgo.Client, topicID [16]byte, p kmsg.MetadataResponseTopicPartition, offset int64) (found kgo.FetchPartition, next int64, err error) {
	if p.Leader < 0 {
		return found, 0, kerr.LeaderNotAvailable
	}
	wanted := kmsg.NewFetchRequestTopicPartition()
	wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = p.Partition, offset, lookBytes
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{Topic: u.topic, TopicID: topicID, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	reading := kgo.ProcessFetchPartitionOpts{Offset: offset}
	if !u.uncommitted {
		req.IsolationLevel, reading.IsolationLevel = 1, kgo.ReadCommitted()
	}
	resp, err := req.RequestWith(ctx, client.Broker(int(p.Leader)))
	if err != nil {
		return found, 0, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 { // as for a client that is over its quota
		return found, 0, cmp.Or(kerr.ErrorForCode(resp.ErrorCode), errors.New("its leader is delaying the response"))
	}
	found, next = kgo.ProcessFetchPartition(reading, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	return found, next, found.Err
}
