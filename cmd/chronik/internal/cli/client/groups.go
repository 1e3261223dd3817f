package client

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/partition/lag"
)

// DeletedEnds has the offsets of lag.DeletedEndTimestamp, for the topics that have needed them.
type DeletedEnds map[string]map[int32]int64

// Missed returns how many offsets from a commit on were deleted, up to the last deleted record.
func (d DeletedEnds) Missed(ctx context.Context, client *kgo.Client, start kadm.ListedOffset, committed int64) int64 {
	if lag.Missed(committed, start.Offset) == 0 {
		return 0
	}
	if _, asked := d[start.Topic]; !asked {
		d[start.Topic] = listDeletedEnds(ctx, client, start.Topic)
	}
	if end, ok := d[start.Topic][start.Partition]; ok {
		return lag.Missed(committed, min(start.Offset, end))
	}
	return lag.Missed(committed, start.Offset)
}

// listDeletedEnds leaves out the partitions that fail, which are all of them on Apache Kafka. It builds the request itself,
// because kadm replaces a negative timestamp.
func listDeletedEnds(ctx context.Context, client *kgo.Client, topic string) map[int32]int64 {
	topics, _ := kadm.NewClient(client).ListTopics(ctx, topic)
	wanted := kmsg.ListOffsetsRequestTopic{Topic: topic}
	for number := range topics[topic].Partitions {
		wanted.Partitions = append(wanted.Partitions,
			kmsg.ListOffsetsRequestTopicPartition{Partition: number, CurrentLeaderEpoch: -1, Timestamp: lag.DeletedEndTimestamp})
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = append(req.Topics, wanted)
	ends := map[int32]int64{}
	resp, _ := req.RequestWith(ctx, client) // after an error, it has the responses of the other leaders
	if resp == nil {
		return ends
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 && p.Offset >= 0 {
				ends[p.Partition] = p.Offset
			}
		}
	}
	return ends
}

// MissedText describes the offsets [from, start), which a group has not read.
func MissedText(group, topic string, partition int32, from, start int64) string {
	return fmt.Sprintf("%s of %s:%d (offsets %d to %d) were deleted before group %s read them",
		Counted(int(start-from), "record"), topic, partition, from, start-1, Escape(group, ""))
}

// GroupOverrides returns the configs that are set on a group.
func GroupOverrides(ctx context.Context, client *kgo.Client, name string) (map[string]string, error) {
	req := kmsg.DescribeConfigsRequest{
		Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name}},
	}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	overrides := map[string]string{}
	for _, r := range resp.Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return nil, err
		}
		for _, c := range r.Configs {
			if c.Source == kmsg.ConfigSourceGroupConfig {
				overrides[c.Name] = StringOf(c.Value)
			}
		}
	}
	return overrides, nil
}

// HasShareConfigs reports whether a group was prepared for share consumers, as far as the user may see.
func HasShareConfigs(ctx context.Context, client *kgo.Client, name string) bool {
	overrides, _ := GroupOverrides(ctx, client, name)
	for key := range overrides {
		if !strings.HasPrefix(key, "consumer.") {
			return true
		}
	}
	return false
}

// IsMissingGroup reports whether the coordinator says that a group does not exist. It is false after any other error.
func IsMissingGroup(ctx context.Context, adm *kadm.Client, name string) bool {
	described, _ := adm.DescribeGroups(ctx, name)
	return described[name].State == "Dead" || errors.Is(described[name].Err, kerr.GroupIDNotFound)
}
