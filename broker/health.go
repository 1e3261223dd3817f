package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/internal/deadline"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
)

// health is what orchestrators ask for.
type health struct {
	serving atomic.Bool
	logs    *log.Dir     // there while it serves
	behind  atomic.Int64 // replicas that have not been in sync in this run
}

// Alive implements httpapi.Health.
func (h *health) Alive() error {
	if !h.serving.Load() {
		return nil // starting or stopping is being alive
	}
	if err := h.logs.Failed(); err != nil {
		return fmt.Errorf("the data directory has failed, the node must be restarted: %w", err)
	}
	return nil
}

// Ready implements httpapi.Health.
func (h *health) Ready() error {
	if !h.serving.Load() {
		return errors.New("the node is starting or stopping")
	}
	return h.Alive()
}

// Settled implements httpapi.Health.
func (h *health) Settled() error {
	if err := h.Ready(); err != nil {
		return err
	}
	if n := h.behind.Load(); n > 0 {
		return fmt.Errorf("replicas of this node that are not in sync yet: %d", n)
	}
	return nil
}

// settlePoll is how often a node looks which of its replicas have caught up.
const settlePoll = 100 * time.Millisecond

// settle counts the replicas of a node that are not in sync, and returns what counts them down until none is left or ctx ends. One that falls behind
// later does not count again: an orchestrator would take the node for broken, and replace it.
func (h *health) settle(ctx context.Context, node int32, image func() *raftmeta.Image) (countDown func() error) {
	lags := func(p *raftmeta.Partition) bool {
		return slices.Contains(p.Replicas, node) && !slices.Contains(p.Adding, node) && !slices.Contains(p.ISR, node)
	}
	var behind []raftmeta.TopicPartition
	for t := range image().AllTopics() {
		for i := range t.Partitions {
			if lags(&t.Partitions[i]) {
				behind = append(behind, raftmeta.TopicPartition{TopicID: t.ID, Partition: int32(i)})
			}
		}
	}
	h.behind.Store(int64(len(behind)))
	return func() error {
		for len(behind) > 0 && deadline.Sleep(ctx, settlePoll) == nil {
			im := image()
			behind = slices.DeleteFunc(behind, func(p raftmeta.TopicPartition) bool {
				t, ok := im.TopicByID(p.TopicID)
				return !ok || !lags(&t.Partitions[p.Partition])
			})
			h.behind.Store(int64(len(behind)))
		}
		return nil
	}
}
