package hosting

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// damageCheck is how often the replicas are asked whether a scrub has found damage.
const damageCheck = time.Second

// watchDamage has others take over from replicas whose log is damaged (replication.md 14.5). Until the metadata say that
// they have, such a replica goes on with all but the damaged batches; then the reconciler has it copied anew. It also
// rebuilds outdated replicas, and ends with ctx.
func (r *reconciler) watchDamage(ctx context.Context) error {
	tick := time.NewTicker(damageCheck)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		r.losses.look()
		for _, h := range r.replicas.all() {
			if h.Replica.Log().Damaged() != nil {
				r.reportDamage(ctx, h)
			}
			if h.Replica.Outdated() {
				r.rebuild(h)
			}
		}
	}
}

// reportDamage takes a replica out of the in-sync set, and out of the lead, if somebody else is in sync. Otherwise it is
// tried again with the next look.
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
