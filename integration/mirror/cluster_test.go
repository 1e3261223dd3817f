package mirror

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// cluster is a client of Kafka or Chronik.
type cluster struct {
	addresses []string
	raw       *kgo.Client
	admin     *kadm.Client
}

func connect(addresses []string) (*cluster, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(addresses...), kgo.MetadataMinAge(50*time.Millisecond), kgo.DisableClientMetrics())
	return &cluster{addresses, client, kadm.NewClient(client)}, err
}

// poll repeats try until it returns nil. If ctx ends first, it returns the last error from before that.
func poll(ctx context.Context, try func() error) error {
	for err := try(); err != nil; {
		time.Sleep(200 * time.Millisecond)
		next := try()
		if ctx.Err() != nil {
			return err
		}
		err = next
	}
	return nil
}

// isolation is the isolation level of a Fetch.
type isolation int8

const (
	uncommitted isolation = iota
	committed
)

// partition is all that a consumer sees of one. For read_committed, End is the last stable offset.
type partition struct {
	Start, End int64
	Records    []record
}

type record struct {
	Offset, Timestamp int64
	TimestampType     int8
	Codec             uint8
	Key, Value        []byte
	Headers           []kgo.RecordHeader
}

// read returns the partitions of a topic. It sends its own Fetch requests, to know when it has reached the end of a log
// whose last offsets have no records.
func (c *cluster) read(ctx context.Context, topic string, level isolation) ([]partition, error) {
	topics, err := c.admin.ListTopics(ctx, topic)
	starts, listError := c.admin.ListStartOffsets(ctx, topic)
	if err := errors.Join(err, topics.Error(), listError, starts.Error()); err != nil {
		return nil, err
	}
	var all []partition
	for _, p := range topics[topic].Partitions.Sorted() {
		start := starts[topic][p.Partition].Offset
		got := partition{Start: start, End: start + 1}
		for next := start; next < got.End; {
			fetched, err := c.fetch(ctx, topics[topic], p, next, level)
			if err != nil {
				return nil, err
			}
			options := kgo.ProcessFetchPartitionOpts{Offset: next, IsolationLevel: kgo.ReadUncommitted()}
			got.End = fetched.HighWatermark
			if level == committed {
				options.IsolationLevel, got.End = kgo.ReadCommitted(), fetched.LastStableOffset
			}
			var decoded kgo.FetchPartition
			decoded, next = kgo.ProcessFetchPartition(options, fetched, kgo.DefaultDecompressor(), nil)
			if decoded.Err != nil {
				return nil, fmt.Errorf("%s:%d at offset %d: %w", topic, p.Partition, next, decoded.Err)
			}
			for _, r := range decoded.Records {
				got.Records = append(got.Records, record{r.Offset, r.Timestamp.UnixMilli(), r.Attrs.TimestampType(), r.Attrs.CompressionType(), r.Key, r.Value, r.Headers})
			}
		}
		all = append(all, got)
	}
	return all, nil
}

func (c *cluster) fetch(ctx context.Context, t kadm.TopicDetail, p kadm.PartitionDetail, offset int64, level isolation) (*kmsg.FetchResponseTopicPartition, error) {
	want := kmsg.NewFetchRequestTopicPartition()
	want.Partition, want.FetchOffset, want.PartitionMaxBytes = p.Partition, offset, 8<<20
	req := kmsg.NewPtrFetchRequest()
	req.IsolationLevel = int8(level)
	req.Topics = []kmsg.FetchRequestTopic{{Topic: t.Topic, TopicID: t.ID, Partitions: []kmsg.FetchRequestTopicPartition{want}}}
	resp, err := req.RequestWith(ctx, c.raw.Broker(int(p.Leader)))
	if err != nil || len(resp.Topics) != 1 {
		return nil, errors.Join(fmt.Errorf("cannot fetch %s:%d", t.Topic, p.Partition), err)
	}
	return &resp.Topics[0].Partitions[0], nil
}

func values(partitions []partition) (all []string) {
	for _, p := range partitions {
		for _, r := range p.Records {
			all = append(all, string(r.Value))
		}
	}
	return all
}
