package manager

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/chronik-stream/chronik/partition/core"
	"github.com/chronik-stream/chronik/raftmeta"
)

// isrKeeper proposes ISR changes for the partitions that this node leads (replication.md 9, AlterPartition). The result
// takes effect only through the reconciler. Until then, the high watermark waits for both the old and the new members.
type isrKeeper struct {
	self
	replicas    *replicaSet
	sharesStore func(*raftmeta.Broker) bool // see Options
	brokenLinks func() []int32              // see Options
	slots       *semaphore.Weighted         // proposals in flight

	mu   sync.Mutex // guards due
	due  map[*Partition]struct{}
	news chan struct{} // signaled when due may be non-empty

	running sync.WaitGroup
}

const (
	// isrChecks is how many times per replica.lag.time.max.ms the followers' lag is checked.
	isrChecks = 5
	// brokenLinkLag is how long a follower may lag if the link to it is known to be broken.
	brokenLinkLag   = time.Second
	maxISRProposals = 256
	retryISR        = 100 * time.Millisecond
)

func newISRKeeper(self self, replicas *replicaSet) *isrKeeper {
	return &isrKeeper{self: self, replicas: replicas, slots: semaphore.NewWeighted(maxISRProposals), due: map[*Partition]struct{}{}, news: make(chan struct{}, 1)}
}

// look marks a partition in which a follower may have caught up. It does not block.
func (k *isrKeeper) look(h *Partition) {
	k.mu.Lock()
	k.due[h] = struct{}{}
	k.mu.Unlock()
	select {
	case k.news <- struct{}{}:
	default:
	}
}

// run proposes changes until ctx ends, and then waits for the proposals in flight.
func (k *isrKeeper) run(ctx context.Context) error {
	defer k.running.Wait()
	for checked := time.Now(); ; { // frequent joins must not postpone the lag check
		timer := time.NewTimer(k.settings.Broker().ReplicaLagTimeMax/isrChecks - time.Since(checked))
		select {
		case <-ctx.Done():
			timer.Stop()
			return nil
		case <-k.news:
			timer.Stop()
			k.propose(ctx, k.take())
		case <-timer.C:
			k.propose(ctx, k.replicas.all())
			checked = time.Now()
		}
	}
}

func (k *isrKeeper) take() []*Partition {
	k.mu.Lock()
	defer k.mu.Unlock()
	list := make([]*Partition, 0, len(k.due))
	for h := range k.due {
		list = append(list, h)
	}
	clear(k.due)
	return list
}

func (k *isrKeeper) propose(ctx context.Context, list []*Partition) {
	img, limit := k.meta.Image(), k.settings.Broker().ReplicaLagTimeMax
	var broken []int32
	if k.brokenLinks != nil {
		broken = k.brokenLinks()
	}
	lag := func(follower int32) time.Duration {
		if slices.Contains(broken, follower) {
			return min(limit, brokenLinkLag)
		}
		return limit
	}
	for _, h := range list {
		broker := func(id int32) (core.BrokerEpoch, bool) {
			known, ok := img.Broker(id)
			if !ok {
				return 0, false
			}
			return core.BrokerEpoch(known.Epoch), known.State == raftmeta.Active && k.mayJoin(img, h, known) && !staysOutOfISR(img, h.Key, id)
		}
		change, due := h.Replica.ProposeISR(k.now(), lag, broker)
		if !due {
			continue
		}
		if k.slots.Acquire(ctx, 1) != nil {
			return // the node is stopping, so the proposal stays pending
		}
		k.running.Go(func() {
			defer k.slots.Release(1)
			k.send(ctx, h, change)
		})
	}
}

// withdrawRefused withdraws a rejected proposal, if the partition is unchanged. If it has changed, adopting that change
// ends the proposal, and a newer one may already be in flight.
func (k *isrKeeper) withdrawRefused(h *Partition, change core.Change, p *raftmeta.Partition) {
	if p != nil && p.PartitionEpoch == int32(change.PartitionEpoch) {
		h.Replica.ProposalRefused(change)
		k.look(h) // triggers the withdrawal; until then the proposed members still count
	}
}

// send repeats a proposal until its outcome is definite or it has become pointless. Its epochs make it take
// effect at most once (replication.md 9.4).
func (k *isrKeeper) send(ctx context.Context, h *Partition, change core.Change) {
	cmd := &raftmeta.AlterPartition{
		TopicID: h.Key.Topic, Partition: h.Key.Number, Leader: k.id, BrokerEpoch: k.epoch(),
		LeaderEpoch: int32(change.LeaderEpoch), PartitionEpoch: int32(change.PartitionEpoch),
	}
	for _, m := range change.ISR {
		cmd.ISR = append(cmd.ISR, raftmeta.ISRMember{ID: m.ID, BrokerEpoch: int64(m.BrokerEpoch)})
	}
	for {
		bounded, cancel := context.WithTimeout(ctx, proposalWait)
		result, err := k.meta.Propose(bounded, cmd)
		cancel()
		var rejected raftmeta.Rejection
		switch {
		case err == nil:
			k.logger.Info("in-sync replicas changed", "log", h.Replica.Log().Ident().String(), "isr", result.Partition.ISR, "leader_epoch", result.Partition.LeaderEpoch)
			k.withdrawRefused(h, change, result.Partition)
			return
		case errors.As(err, &rejected):
			k.logger.Debug("a change of the in-sync replicas was refused", "log", h.Replica.Log().Ident().String(), "err", err)
			k.withdrawRefused(h, change, result.Partition)
			return
		}
		if view, leads := h.Replica.Leading(); !leads || view.PartitionEpoch != change.PartitionEpoch {
			return
		}
		timer := time.NewTimer(retryISR)
		select {
		case <-ctx.Done():
			timer.Stop()
			return
		case <-timer.C:
		}
	}
}
