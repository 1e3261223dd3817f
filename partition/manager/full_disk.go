package manager

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/cluster/placement"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/raftmeta"
)

// A node whose disk is full announces that in the metadata, and then leaves each ISR that can do without it. Where it was
// the leader, that elects another. It does not wait to be dropped as a lagging follower, because acks=all would stall for
// replica.lag.time.max.ms. Leaders do not take it back unless they need it for min.insync.replicas, and the controller
// gives it no leaderships. It keeps replicating as long as it can. When it has room it withdraws the announcement, rejoins
// and gets its leaderships back like a node that has restarted (replication.md 15).

// spaceCheck is how often a node compares the state of its disk with the metadata.
const spaceCheck = 250 * time.Millisecond

// watchSpace runs until ctx ends.
func (r *reconciler) watchSpace(ctx context.Context) error {
	for range deadline.Ticks(ctx, spaceCheck) {
		full, _ := r.logs.Full()
		if err := r.followSpace(ctx, full); err != nil && ctx.Err() == nil {
			r.logger.Warn("failed to report the state of the disk to the cluster; will retry", "full", full, "err", err)
		}
	}
	return nil
}

// followSpace proposes what the state of the disk calls for.
func (r *reconciler) followSpace(ctx context.Context, full bool) error {
	img := r.meta.Image()
	announced := placement.HasFullDisk(img, r.id)
	if !full && !announced {
		return nil
	}
	if self, ok := img.Broker(r.id); !ok || self.Epoch != r.epoch() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, proposalWait)
	defer cancel()
	if full != announced {
		_, err := r.meta.Propose(ctx, placement.AnnounceDisk(r.id, full))
		return err
	}
	var work errgroup.Group
	work.SetLimit(maxISRProposals)
	for t := range img.AllTopics() {
		for i := range t.Partitions {
			if p := &t.Partitions[i]; shouldLeaveISR(img, t, p, r.id) {
				work.Go(func() error {
					_, err := r.meta.Propose(ctx, &raftmeta.ReportDamage{
						TopicID: t.ID, Partition: int32(i), Broker: r.id, BrokerEpoch: r.epoch(), LeaderEpoch: p.LeaderEpoch,
						Intact: true,
					})
					if errors.As(err, new(raftmeta.Rejection)) {
						return nil // the partition has changed, and the next check decides again
					}
					return err
				})
			}
		}
	}
	return work.Wait()
}

// shouldLeaveISR decides for a broker whose disk is full. A leader hands over to any replica that has room. A follower
// leaves only if enough of those are in sync.
func shouldLeaveISR(img *raftmeta.Image, t *raftmeta.Topic, p *raftmeta.Partition, broker int32) bool {
	if !slices.Contains(p.ISR, broker) {
		return false
	}
	withRoom := 0
	for _, id := range p.ISR {
		if !placement.HasFullDisk(img, id) {
			withRoom++
		}
	}
	return withRoom >= img.MinInSyncOf(t, p) || p.Leader == broker && withRoom > 0
}

// staysOutOfISR reports whether a follower must not join because its disk is full.
func staysOutOfISR(img *raftmeta.Image, key Key, broker int32) bool {
	if !placement.HasFullDisk(img, broker) {
		return false
	}
	t, ok := img.TopicByID(key.Topic)
	if !ok {
		return false
	}
	p := &t.Partitions[key.Number]
	return !slices.Contains(p.ISR, broker) && len(p.ISR) >= img.MinInSyncOf(t, p)
}
