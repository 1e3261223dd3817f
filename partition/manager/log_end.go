package manager

import (
	"context"
	"encoding/binary"
	"encoding/json"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/twmb/franz-go/pkg/kerr"
)

// LogEnd returns the end of a replica's log to the controller, which needs it to choose among replicas that may all have
// lost records (replication.md 11.4).
func (h *Host) LogEnd(_ context.Context, body []byte) ([]byte, error) {
	if len(body) != len(uuid.ID{})+4 {
		return nil, kerr.InvalidRequest
	}
	topic, number := uuid.ID(body), int32(binary.BigEndian.Uint32(body[len(uuid.ID{}):]))
	p, err := h.Find(Key{topic, number})
	switch {
	case err != nil:
		return nil, err
	case p == nil:
		return nil, kerr.UnknownTopicOrPartition // not opened yet
	}
	l := p.Replica.Log()
	if err := l.Failed(); err != nil {
		return nil, err
	}
	h.reconciler.mu.Lock() // for Partition.lack
	defer h.reconciler.mu.Unlock()
	end := l.EndOffset()
	if p.mayBeElsewhere() {
		end = -1
	}
	answer := binary.BigEndian.AppendUint32(nil, uint32(l.LatestEpoch()))
	return binary.BigEndian.AppendUint64(answer, uint64(end)), nil
}

// comparedEpochs is how far back a comparison can follow the history of a log.
const comparedEpochs = 16

// LogExtents describes logs for the controller's comparison (replication.md 11.6); see cluster.MethodLogExtents.
func (h *Host) LogExtents(ctx context.Context, body []byte) ([]byte, error) {
	var req cluster.LogExtentsRequest
	if err := json.Unmarshal(body, &req); err != nil {
		return nil, kerr.InvalidRequest
	}
	if err := h.meta.Reach(ctx, req.Known); err != nil {
		return nil, err
	}
	h.CatchUp()
	h.reconciler.mu.Lock() // for Partition.lack
	defer h.reconciler.mu.Unlock()
	extents := make([]*raftmeta.LogExtent, len(req.Partitions))
	for i, key := range req.Partitions {
		p, err := h.Find(Key{key.TopicID, key.Partition})
		if p == nil && err == nil {
			continue // not opened yet
		}
		extents[i] = &raftmeta.LogExtent{Broker: h.id, BrokerEpoch: h.epoch(), Unusable: true}
		if err == nil {
			p.describe(extents[i])
		}
	}
	return json.Marshal(extents)
}

func (h *Partition) describe(extent *raftmeta.LogExtent) {
	l := h.Replica.Log()
	if l.Failed() != nil || h.lack != nil && h.lack.Hole {
		return
	}
	extent.Unusable, extent.Start, extent.End = false, l.StartOffset(), l.EndOffset()
	for end := extent.End; end > extent.Start && len(extent.Epochs) < comparedEpochs; {
		epoch := l.EpochAt(end - 1)
		if epoch < 0 {
			return
		}
		extent.Epochs = append(extent.Epochs, raftmeta.EpochExtent{Epoch: epoch, End: end})
		_, end = l.EpochEnd(epoch - 1)
	}
}
