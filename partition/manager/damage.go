package manager

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/raftmeta"
)

// damageCheck is how often the replicas are checked for corruption that a scrub has found.
const damageCheck = time.Second

// watchDamage repairs corrupt logs in place (replication.md 14.5). If that fails, it makes another replica take over.
// Until the metadata shows the takeover, the corrupt replica keeps serving its other batches; then the reconciler
// rebuilds it. watchDamage also rebuilds outdated replicas. It runs until ctx ends.
func (r *reconciler) watchDamage(ctx context.Context) error {
	for range deadline.Ticks(ctx, damageCheck) {
		r.losses.look()
		for _, h := range r.replicas.all() {
			if h.Replica.Log().Damaged() != nil && !r.repair(ctx, h) {
				r.reportDamage(ctx, h)
			}
			if h.Replica.Outdated() {
				r.rebuild(h)
			}
		}
	}
	return nil
}

// reportDamage removes a replica from the ISR, and from leadership, if another replica is in sync. Otherwise the next
// check retries.
func (r *reconciler) reportDamage(ctx context.Context, h *Partition) {
	t, ok := r.meta.Image().TopicByID(h.Key.Topic)
	if !ok || int(h.Key.Number) >= len(t.Partitions) {
		return
	}
	p := &t.Partitions[h.Key.Number]
	alone := !slices.ContainsFunc(p.ISR, func(id int32) bool { return id != r.id })
	if alone || r.hasLeft(h, p) {
		return
	}
	bounded, cancel := context.WithTimeout(ctx, proposalWait)
	defer cancel()
	_, err := r.meta.Propose(bounded, &raftmeta.ReportDamage{
		TopicID: h.Key.Topic, Partition: h.Key.Number, Broker: r.id, BrokerEpoch: r.epoch(), LeaderEpoch: p.LeaderEpoch,
	})
	var rejected raftmeta.Rejection
	if err != nil && !errors.As(err, &rejected) && ctx.Err() == nil {
		r.logger.Warn("failed to report corrupt replica; will retry", "topic", t.Name, "partition", h.Key.Number, "err", err)
	}
}
