package mirror

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/raftmeta"
)

// listing says which offset a ListOffsets request asks for.
type listing struct {
	timestamp int64
	replicaID int32
	isolation int8
}

var (
	logStart      = listing{timestamp: -2, replicaID: -1}
	highWatermark = listing{timestamp: -1, replicaID: -1}
	lastStable    = listing{timestamp: -1, replicaID: -1, isolation: 1}
	logEnd        = listing{timestamp: -1, replicaID: -2} // Kafka's debugging replica, which needs no further permission
)

// partitionOffsets has an offset for each topic and partition. Those that the source has not listed are absent.
type partitionOffsets map[string]map[int32]int64

// list asks for an offset of each partition, from its leader in the epoch that c shows. The error says why some are absent.
func (c catalog) list(ctx context.Context, r kmsg.Requestor, which listing) (partitionOffsets, error) {
	offsets := partitionOffsets{}
	req := kmsg.ListOffsetsRequest{ReplicaID: which.replicaID, IsolationLevel: which.isolation, TimeoutMillis: int32(requestWait.Milliseconds())}
	for name, t := range c.topics {
		offsets[name] = map[int32]int64{}
		asked := kmsg.ListOffsetsRequestTopic{Topic: name}
		for _, p := range t.Partitions {
			asked.Partitions = append(asked.Partitions,
				kmsg.ListOffsetsRequestTopicPartition{Partition: p.Partition, CurrentLeaderEpoch: p.LeaderEpoch, Timestamp: which.timestamp})
		}
		req.Topics = append(req.Topics, asked)
	}
	resp, err := req.RequestWith(ctx, timed{r})
	if resp == nil { // with an error, it still has what the other brokers have listed
		return nil, err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
			if p.ErrorCode == 0 && p.Offset >= 0 && offsets[t.Topic] != nil {
				offsets[t.Topic][p.Partition] = p.Offset
			}
		}
	}
	return offsets, err
}

// ends returns the source's log end offsets, and later metadata that shows which topics they belong to. The high watermarks would
// not do: they stop while a follower is down, or while too few replicas are in sync, and producers with acks=1 go on. But
// followers list their log ends too, so only a high watermark shows that the client knows the leader.
func (r remote) ends(ctx context.Context, topics []*raftmeta.Topic) (partitionOffsets, catalog, error) {
	found, err := r.describe(ctx, namesOf(topics))
	if err != nil {
		return nil, found, err
	}
	ends, _ := found.list(ctx, r, highWatermark)
	logEnds, _ := found.list(ctx, r, logEnd)
	for name, partitions := range ends {
		for number, watermark := range partitions {
			end, known := logEnds[name][number]
			partitions[number] = max(watermark, end)
			if !known {
				delete(partitions, number)
			}
		}
	}
	found, err = r.describe(ctx, namesOf(topics))
	return ends, found, err
}

// checkRetained rejects an offset of a group if it would skip records here that the source still has, or may have.
func checkRetained(group string, t Topic, number int32, offset int64, starts partitionOffsets) error {
	if from := max(offset, starts[t.Name][number]); int(number) < len(t.Partitions) && from < t.Partitions[number].LogStartOffset {
		return reject("group %s has not read offsets %d to %d of %s:%d, which were deleted here; let it read them at the source, "+
			"reset it there, or copy the topic again", group, from, t.Partitions[number].LogStartOffset-1, t.Name, number)
	}
	return nil
}
