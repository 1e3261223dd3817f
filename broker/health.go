package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/finding"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
)

// health implements the liveness and readiness probes.
type health struct {
	serving  atomic.Bool
	logs     *log.Dir     // set while the node serves
	excluded func() error // see cluster.Node.Excluded; set while the node serves
	behind   atomic.Int64 // replicas that have not been in sync in this run
	hitBug   atomic.Bool  // see wire.Options.HitBug
}

// Alive implements rest.Health.
func (h *health) Alive() error {
	if !h.serving.Load() {
		return nil // a node that is starting or stopping is alive
	}
	if err := h.logs.Failed(); err != nil {
		return fmt.Errorf("the data directory has failed, the node must be restarted: %w", err)
	}
	return nil
}

// Serving implements rest.Health.
func (h *health) Serving() error {
	if !h.serving.Load() {
		return errors.New("the node is starting or stopping")
	}
	return h.Alive()
}

// Ready implements rest.Health. A node that the cluster has excluded still handles what it can, but a load balancer should
// prefer the others.
func (h *health) Ready() error {
	if err := h.Serving(); err != nil {
		return err
	}
	return h.excluded()
}

// Settled implements rest.Health.
func (h *health) Settled() error {
	if err := h.Ready(); err != nil {
		return err
	}
	if n := h.behind.Load(); n > 0 {
		return fmt.Errorf("replicas of this node that are not in sync yet: %d", n)
	}
	return nil
}

// settlePoll is how often a node checks which of its replicas have caught up.
const settlePoll = 100 * time.Millisecond

// settle counts the node's replicas that are not in sync. The returned function lowers the count as they catch up, until
// it is zero or ctx ends. A replica that falls behind later is not counted again, because an orchestrator would replace
// the node as broken.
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

// inspect adds the findings that belong to no single service.
func (b *Broker) inspect(report finding.Report) {
	if b.health.Serving() != nil || b.health.behind.Load() > 0 {
		report[finding.NotSettled] = finding.Finding{}
	}
	if b.health.hitBug.Load() {
		report[finding.HandlerBug] = finding.Finding{}
	}
	expiries := []time.Time{b.peerTLS.expires}
	for _, port := range b.certificates {
		expiries = append(expiries, port.Expires())
	}
	for _, expires := range expiries {
		switch left := expires.Sub(b.now()); {
		case expires.IsZero():
		case left < 0:
			report[finding.CertificateExpired] = finding.Finding{}
		case left < 14*24*time.Hour:
			report[finding.CertificateExpires] = finding.Finding{}
		}
	}
}
