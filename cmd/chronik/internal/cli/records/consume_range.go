package records

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
)

// endAt limits the unread range to the records before a position.
func (u *Unread) endAt(ctx context.Context, adm *kadm.Client, to client.Place) error {
	var ends kadm.ListedOffsets
	if !to.At.IsZero() {
		var err error
		ends, err = client.ListAll(ctx, client.OffsetsAfter(adm, to.At), u.Topic)
		if err != nil {
			return client.TopicError(u.Topic, err)
		}
	}
	for p, s := range u.Left {
		switch {
		case to.Earliest:
			s.End = s.next
		case to.Offset >= 0:
			s.End = min(s.End, to.Offset)
		case ends != nil:
			s.End = min(s.End, ends[u.Topic][p].Offset)
		}
		u.Left[p] = s
		u.advance(p, s.next)
	}
	return nil
}

// recordPlace is where a record is, and its timestamp in ms.
type recordPlace struct{ offset, time int64 }

// keepLast limits the unread records to the newest n, by timestamp across partitions. It returns the new start offset of
// every partition, including partitions with none of those records.
func (u *Unread) keepLast(ctx context.Context, cl *kgo.Client, n int) (map[int32]int64, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &u.Topic}}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	begins, last := map[int32]int64{}, map[int32][]recordPlace{}
	for _, topic := range resp.Topics {
		if err := kerr.ErrorForCode(topic.ErrorCode); err != nil {
			return nil, err
		}
		for _, p := range topic.Partitions {
			if s, ok := u.Left[p.Partition]; ok {
				begins[p.Partition] = s.End
				last[p.Partition], err = u.lastRecords(ctx, cl, topic.TopicID, p, n)
				if err != nil {
					return nil, fmt.Errorf("partition %d: %w", p.Partition, err)
				}
			}
		}
	}
	for range n {
		newest, at := recordPlace{offset: -1}, int32(-1)
		for p, records := range last {
			if len(records) > 0 && (at < 0 || records[len(records)-1].time > newest.time) {
				newest, at = records[len(records)-1], p
			}
		}
		if at < 0 {
			break
		}
		begins[at], last[at] = newest.offset, last[at][:len(last[at])-1]
	}
	for p, begin := range begins {
		u.advance(p, begin)
	}
	return begins, nil
}

// lastRecords finds at least n of the last unread records of a partition, or all. Markers, aborted and compacted records
// take up offsets too, so it goes back in growing steps.
func (u *Unread) lastRecords(
	ctx context.Context, cl *kgo.Client, topicID [16]byte, p kmsg.MetadataResponseTopicPartition, n int,
) (records []recordPlace, _ error) {
	s := u.Left[p.Partition]
	for end, step := s.End, int64(n); end > s.next && len(records) < n; step *= 2 {
		begin := max(s.next, end-step)
		var earlier []recordPlace
		for at := begin; at < end; {
			found, next, err := u.look(ctx, cl, topicID, p, at)
			if err != nil {
				return nil, err
			}
			for _, r := range found.Records {
				if r.Offset < end {
					earlier = append(earlier, recordPlace{r.Offset, timestampOf(r)})
				}
			}
			if next <= at { // blocked by an open transaction
				break
			}
			at = next
		}
		records, end = slices.Concat(earlier, records), begin
	}
	return records, nil
}
