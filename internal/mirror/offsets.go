package mirror

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	latest, earliest = -1, -2 // timestamps of ListOffsets
	// debuggingReplica is the replica id with which ListOffsets returns the log end offset, and needs no further permission.
	debuggingReplica = -2
)

func offsetOf(listed kadm.ListedOffsets, topic string, number int32) (int64, bool) {
	o, ok := listed.Lookup(topic, number)
	return o.Offset, ok && o.Err == nil && o.Offset >= 0
}

// offsetsOf returns the offsets of a topic's partitions, and fails if one is unknown.
func offsetsOf(listed kadm.ListedOffsets, topic string, partitions int) (map[int32]int64, error) {
	offsets := map[int32]int64{}
	for number := range int32(partitions) {
		offset, known := offsetOf(listed, topic, number)
		if !known {
			return nil, fmt.Errorf("the source does not list the offsets of partition %d, which may have no leader", number)
		}
		offsets[number] = offset
	}
	return offsets, nil
}

// starts returns the source's log start offsets. Those that it does not list are unknown to offsetOf.
func (r remote) starts(ctx context.Context, names []string) kadm.ListedOffsets {
	ctx, cancel := context.WithTimeout(ctx, requestWait)
	defer cancel()
	starts, _ := kadm.NewClient(r.Client).ListStartOffsets(ctx, names...)
	return starts
}

// ends returns the source's log end offsets, and metadata that shows which topics they belong to.
func (r remote) ends(ctx context.Context, topics []*raftmeta.Topic) (kadm.ListedOffsets, catalog, error) {
	bounded, cancel := context.WithTimeout(ctx, requestWait)
	defer cancel()
	ends, listError := kadm.NewClient(r.Client).ListEndOffsets(bounded, namesOf(topics)...)
	if len(ends) > 0 { // the partitions that failed are missing, or have their own error
		ends, listError = r.raiseToLogEnds(bounded, ends)
	}
	found, err := r.describe(ctx, namesOf(topics))
	return ends, found, errors.Join(listError, err)
}

// raiseToLogEnds adds the records above the high watermarks, which do not advance while a follower is down, or while too
// few replicas are in sync. Producers with acks=1 go on meanwhile. Followers respond to this request too, so only the high
// watermarks show that the client knows the leaders.
func (r remote) raiseToLogEnds(ctx context.Context, watermarks kadm.ListedOffsets) (kadm.ListedOffsets, error) {
	req, ends := kmsg.NewPtrListOffsetsRequest(), kadm.ListedOffsets{}
	req.ReplicaID = debuggingReplica
	for topic, partitions := range watermarks {
		asked := kmsg.ListOffsetsRequestTopic{Topic: topic}
		for number := range partitions {
			if _, known := offsetOf(watermarks, topic, number); known {
				p := kmsg.NewListOffsetsRequestTopicPartition()
				p.Partition, p.Timestamp = number, latest
				asked.Partitions = append(asked.Partitions, p)
			}
		}
		req.Topics, ends[topic] = append(req.Topics, asked), map[int32]kadm.ListedOffset{}
	}
	resp, err := req.RequestWith(ctx, r)
	if err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if o, asked := watermarks.Lookup(t.Topic, p.Partition); asked {
				o.Offset, o.Err = max(o.Offset, p.Offset), kerr.ErrorForCode(p.ErrorCode)
				ends[t.Topic][p.Partition] = o
			}
		}
	}
	return ends, nil
}

// checkRetained rejects an offset of a group if it would skip records here that the source still has.
func checkRetained(group string, t Topic, number int32, offset int64, starts kadm.ListedOffsets) error {
	start, _ := offsetOf(starts, t.Name, number) // if it is unknown, the source may have them
	if from := max(offset, start); int(number) < len(t.Partitions) && from < t.Partitions[number].LogStartOffset {
		return reject("group %s has not read offsets %d to %d of %s:%d, which were deleted here; let it read them at the source, "+
			"reset it there, or copy the topic again", group, from, t.Partitions[number].LogStartOffset-1, t.Name, number)
	}
	return nil
}
