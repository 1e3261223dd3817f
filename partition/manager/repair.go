package manager

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/logread"
	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	// repairPause is the time between two attempts to repair a log. Each reads the corrupt segments again.
	repairPause = 30 * time.Second
	// repairWait is how long another replica has to send batches.
	repairWait = 5 * time.Second
)

// batchesRequest is the body of cluster.MethodBatches.
type batchesRequest struct {
	Key  Key
	From int64
	Size int
}

// Batches returns a replica's committed batches from an offset on, as many as fit the requested size. Followers serve it
// too, because the corrupt replica may be the leader.
func (h *Host) Batches(_ context.Context, body []byte) (data []byte, _ error) {
	var req batchesRequest
	if json.Unmarshal(body, &req) != nil || req.Size > log.MaxRepairBytes {
		return nil, kerr.InvalidRequest
	}
	p, err := h.Find(req.Key)
	if err != nil || p == nil {
		return nil, errors.Join(err, kerr.UnknownTopicOrPartition)
	}
	l := p.Replica.Log()
	read := func(from int64) (log.View, error) { return l.Read(from, l.HighWatermark(), req.Size-len(data), false) }
	for b, err := range logread.Batches(read, req.From, math.MaxInt64) {
		if err != nil {
			return nil, err
		}
		data = append(data, b.Batch...)
		if len(data) >= req.Size { // the batch after the requested ones may be corrupt here
			break
		}
	}
	return data, nil
}

// repair replaces the corrupt batches of a replica with those of other replicas, and reports whether none is left. Unlike
// a rebuild, that needs no disk space, and works when every replica is corrupt somewhere.
func (r *reconciler) repair(ctx context.Context, h *Partition) bool {
	img := r.meta.Image()
	t, ok := img.TopicByID(h.Key.Topic)
	if !ok || r.call == nil || int(h.Key.Number) >= len(t.Partitions) || r.now().Sub(h.repairFailed).Abs() < repairPause {
		return false
	}
	var errs []error
	for _, id := range t.Partitions[h.Key.Number].Replicas {
		peer, ok := img.Broker(id)
		if !ok || id == r.id || peer.State != raftmeta.Active {
			continue
		}
		err := h.Replica.Log().Repair(func(from int64, size int) ([]byte, error) {
			body, _ := json.Marshal(batchesRequest{h.Key, from, size}) // an ID and numbers cannot fail
			bounded, cancel := context.WithTimeout(ctx, repairWait)
			defer cancel()
			return r.call(bounded, peer.PeerAddress, cluster.MethodBatches, body)
		})
		if err == nil {
			r.logger.Warn("repaired corrupt batches from another replica; check this node's disk", "topic", t.Name, "partition", h.Key.Number)
			return true
		}
		errs = append(errs, fmt.Errorf("broker %d: %w", id, err))
	}
	if len(errs) > 0 && h.repairFailed.IsZero() {
		r.logger.Warn("failed to repair corrupt batches from the other replicas", "topic", t.Name, "partition", h.Key.Number, "err", errors.Join(errs...))
	}
	h.repairFailed = r.now()
	return false
}
