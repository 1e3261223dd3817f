package records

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

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
)

// Unread is the range that a bounded read of a topic still has to cover.
//
// The last offsets of a partition may hold no readable record: they may be compacted, deleted, aborted, or behind an
// open transaction. A franz-go consumer is silent in that case, just as when a leader is down, so a caller that
// receives nothing uses DropEmpty to ask the leaders.
type Unread struct {
	Topic       string
	group       string // or ""
	uncommitted bool
	Left        map[int32]Stretch             // by partition; none is empty
	ends        map[int32]int64               // the end offsets when the read began
	stood       map[int32]kadm.OffsetResponse // the group's committed offsets when the read began
	missed      []string                      // a warning for each partition whose start has passed the group's offset
}

// Stretch is the offset range [next, end).
type Stretch struct{ next, End int64 }

// lookBytes is the fetch size of one probe.
const lookBytes = 256 << 10

// Begin determines the range from a position to the current end, in one partition or, with -1, in all. A group continues
// from its committed offsets. It rejects a position that no partition has reached.
func (u *Unread) Begin(ctx context.Context, cl *kgo.Client, only int32, from client.Place) (err error) {
	adm := kadm.NewClient(cl)
	u.stood, err = u.committed(ctx, adm)
	if err != nil { // before the ends, which another member could pass meanwhile
		return err
	}
	ends, err := client.ListAll(ctx, adm.ListEndOffsets, u.Topic)
	if err != nil {
		return client.TopicError(u.Topic, err)
	}
	if _, ok := ends.Lookup(u.Topic, only); !ok && only >= 0 {
		return fmt.Errorf("topic %s has no partition %d, only 0 to %d", u.Topic, only, len(ends[u.Topic])-1)
	}
	starts, err := client.ListAll(ctx, adm.ListStartOffsets, u.Topic)
	firsts := starts
	if from.Latest {
		firsts = ends
	} else if err == nil && !from.At.IsZero() {
		firsts, err = client.ListAll(ctx, client.OffsetsAfter(adm, from.At), u.Topic)
	}
	if err != nil {
		return client.TopicError(u.Topic, err)
	}
	u.Left, u.ends = map[int32]Stretch{}, map[int32]int64{}
	furthest := int64(0)
	deleted := client.DeletedEnds{}
	for p, end := range ends[u.Topic] {
		if only >= 0 && p != only {
			continue
		}
		furthest = max(furthest, end.Offset)
		next := max(firsts[u.Topic][p].Offset, from.Offset)
		if c, ok := u.stood[p]; ok && starts[u.Topic][p].Offset <= c.At && c.At <= end.Offset {
			next = c.At
		}
		if c, ok := u.stood[p]; ok {
			if missed := deleted.Missed(ctx, cl, starts[u.Topic][p], c.At); missed > 0 {
				u.missed = append(u.missed, client.MissedText(u.group, u.Topic, p, c.At, c.At+missed))
			}
		}
		u.Left[p], u.ends[p] = Stretch{End: end.Offset}, end.Offset
		u.advance(p, next)
	}
	if from.Offset > furthest {
		return from.Beyond("--from", u.Topic, furthest, time.Now())
	}
	return nil
}

// committed returns the group's committed offsets by partition.
func (u *Unread) committed(ctx context.Context, adm *kadm.Client) (map[int32]kadm.OffsetResponse, error) {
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
	return offsets[u.Topic], nil
}

// take advances past a record, and reports whether the record is before the end.
func (u *Unread) take(r *kgo.Record) bool {
	s, ok := u.Left[r.Partition]
	u.advance(r.Partition, r.Offset+1)
	return ok && r.Offset < s.End
}

func (u *Unread) advance(partition int32, next int64) {
	if s, ok := u.Left[partition]; ok && next < s.End {
		u.Left[partition] = Stretch{max(s.next, next), s.End}
	} else {
		delete(u.Left, partition)
	}
}

// DropEmpty drops the partitions that have no record left for this reader. Those that it cannot ask stay, and the error says why.
func (u *Unread) DropEmpty(ctx context.Context, cl *kgo.Client) error {
	committed, failure := u.committed(ctx, kadm.NewClient(cl))
	for p, c := range committed {
		if was, ok := u.stood[p]; !ok || c.At != was.At { // an old commit may be beyond the end of the log
			u.advance(p, c.At) // another member has read those records
		}
	}
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &u.Topic}}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	for _, topic := range resp.Topics {
		failure = cmp.Or(failure, kerr.ErrorForCode(topic.ErrorCode))
		for _, p := range topic.Partitions {
			if err := u.skipEmpty(ctx, cl, topic.TopicID, p); err != nil && failure == nil {
				failure = fmt.Errorf("partition %d: %w", p.Partition, err)
			}
		}
	}
	return failure
}

// skipEmpty advances in one partition to its next record, or to the end.
func (u *Unread) skipEmpty(ctx context.Context, cl *kgo.Client, topicID [16]byte, p kmsg.MetadataResponseTopicPartition) error {
	for s, ok := u.Left[p.Partition]; ok; s, ok = u.Left[p.Partition] {
		found, next, err := u.look(ctx, cl, topicID, p, s.next)
		switch {
		case errors.Is(err, kerr.OffsetOutOfRange):
			starts, _ := kadm.NewClient(cl).ListStartOffsets(ctx, u.Topic) // a missing start offset counts as 0
			next = starts[u.Topic][p.Partition].Offset
			if next <= s.next {
				return err
			}
		case err != nil:
			return err
		case len(found.Records) > 0:
			u.advance(p.Partition, found.Records[0].Offset)
			return nil
		case next > s.next: // past aborted records and markers
		case found.HighWatermark < s.End:
			return errors.New("its leader has not caught up")
		default:
			next = s.End
		}
		u.advance(p.Partition, next)
	}
	return nil
}

// look fetches once from the leader of p, without waiting. The next fetch would begin at next.
func (u *Unread) look(ctx context.Context, cl *kgo.Client, topicID [16]byte, p kmsg.MetadataResponseTopicPartition, offset int64) (found kgo.FetchPartition, next int64, err error) {
	if p.Leader < 0 {
		return found, 0, kerr.LeaderNotAvailable
	}
	wanted := kmsg.NewFetchRequestTopicPartition()
	wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = p.Partition, offset, lookBytes
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{Topic: u.Topic, TopicID: topicID, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	reading := kgo.ProcessFetchPartitionOpts{Offset: offset}
	if !u.uncommitted {
		req.IsolationLevel, reading.IsolationLevel = 1, kgo.ReadCommitted()
	}
	resp, err := req.RequestWith(ctx, cl.Broker(int(p.Leader)))
	if err != nil {
		return found, 0, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 { // as for a client that is over its quota
		return found, 0, cmp.Or(kerr.ErrorForCode(resp.ErrorCode), errors.New("its leader is delaying the response"))
	}
	found, next = kgo.ProcessFetchPartition(reading, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	return found, next, found.Err
}
