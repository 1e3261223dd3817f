package kafka

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// DeleteRecords (21), v0-v2. KIP-107. Offset -1 stands for the high watermark.
//
// Success means that the records can no longer be read, whichever replica leads next: every replica that is up, or may
// lead without catching up first, has durably deleted them. Any other replica deletes them when it returns, before it
// rejoins the ISR. A deletion that is unfinished at the request's timeout gets REQUEST_TIMED_OUT, and continues.
func (a *API) deleteRecords(r *wire.Request) {
	req := r.Body.(*kmsg.DeleteRecordsRequest)
	resp := kmsg.NewDeleteRecordsResponse()
	img, who := a.meta.Image(), a.caller(r)
	ctx, cancel := a.bounded(r, req.TimeoutMillis)
	defer cancel()
	var deletions []recordDeletion
	for _, rt := range req.Topics {
		topic, topicErr := a.resolve(img, who, acl.Delete, topicRef{name: rt.Topic})
		for _, rp := range rt.Partitions {
			d := recordDeletion{number: rp.Partition, low: -1, err: topicErr}
			if d.err == nil {
				d.topic = topic
				d.host, d.low, d.err = a.deleteBefore(ctx, topic, rp.Partition, rp.Offset)
			}
			deletions = append(deletions, d)
		}
	}
	for _, rt := range req.Topics {
		t := kmsg.NewDeleteRecordsResponseTopic()
		t.Topic = rt.Topic
		for range rt.Partitions {
			d := &deletions[0]
			deletions = deletions[1:]
			if d.err == nil {
				d.err = a.awaitDeletion(ctx, d)
			}
			t.Partitions = append(t.Partitions, kmsg.DeleteRecordsResponseTopicPartition{
				Partition: d.number, LowWatermark: d.low, ErrorCode: a.codeOf(d.err),
			})
		}
		resp.Topics = append(resp.Topics, t)
	}
	r.Reply(&resp)
}

// recordDeletion is one partition of a request.
type recordDeletion struct {
	topic  *raftmeta.Topic
	number int32
	host   *manager.Partition
	low    int64 // the leader's log start, -1 if nothing was deleted
	err    error
}

// deletionPoll is how often a request checks whether the followers have also deleted the records. They are notified
// immediately, and need two writes.
const deletionPoll = 5 * time.Millisecond

// awaitDeletion waits until every replica that could become the leader has deleted the records.
func (a *API) awaitDeletion(ctx context.Context, d *recordDeletion) error {
	ticker := time.NewTicker(deletionPoll)
	defer ticker.Stop()
	for {
		if done, err := a.deletedEverywhere(d); done || err != nil {
			return err
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (a *API) deletedEverywhere(d *recordDeletion) (bool, error) {
	img := a.meta.Image()
	topic, ok := img.TopicByID(d.topic.ID)
	if !ok {
		return false, errUnknownTopic
	}
	p := &topic.Partitions[d.number]
	for _, id := range p.Replicas {
		other, known := img.Broker(id)
		up := known && other.State == raftmeta.Active
		if id == a.nodeID || !up && !slices.Contains(p.ISR, id) && !slices.Contains(p.ELR, id) {
			continue
		}
		if done, err := d.host.Replica.HasDeleted(id, d.low); !done || err != nil {
			return false, err
		}
	}
	return true, nil
}

// deleteBefore raises the log start of the leader and returns it, or -1 with an error.
func (a *API) deleteBefore(
	ctx context.Context, topic *raftmeta.Topic, number int32, offset int64,
) (*manager.Partition, int64, error) {
	h, err := a.lookup(topic, number)
	if err != nil {
		return nil, -1, err
	}
	if err := checkWritable(topic); err != nil {
		return nil, -1, err
	}
	if !h.Config().CleanupDelete {
		return nil, -1, refuse(kerr.PolicyViolation, "cleanup.policy does not contain delete")
	}
	offsets, err := h.Replica.LeaderOffsets(partition.AnyEpoch)
	if err != nil {
		return nil, -1, err
	}
	if offset == -1 {
		offset = offsets.HighWatermark
	}
	if offset < 0 || offset > offsets.HighWatermark {
		return nil, -1, fmt.Errorf("%w: delete before %d, high watermark is %d", log.ErrOffsetOutOfRange, offset, offsets.HighWatermark)
	}
	if err := a.host.DeleteBefore(ctx, h, offset, offsets.LeaderEpoch); err != nil {
		return nil, -1, err
	}
	return h, h.Replica.History().StartOffset(), nil
}
