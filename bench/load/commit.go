package load

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

// CommitOptions configures a Committer.
type CommitOptions struct {
	Addr   string
	Topic  string // offsets are committed for its partition 0
	Groups int
	Rate   float64 // commits per second for each group; 0 commits as fast as possible
	Limit  time.Duration
}

// Committer runs many consumer groups that commit offsets repeatedly. Each has its own connection to its coordinator.
type Committer struct {
	run
	groups []*committingGroup
}

type committingGroup struct {
	coordinated
	req       *kmsg.OffsetCommitRequest
	committed atomic.Int64 // the number of commits, which is also the last offset
	latency   Hist         // owned by the goroutine until it ends
}

// StartCommitter starts the groups, and returns when each has committed once. The caller must call Stop.
func StartCommitter(ctx context.Context, o CommitOptions) (*Committer, error) {
	all := &Committer{}
	all.run.init(ctx)
	starting, cancel := context.WithTimeout(all.ctx, controlDeadline)
	defer cancel()
	var first errgroup.Group // many at once: Kafka may need half a second for each, and has to create its topic for offsets
	first.SetLimit(connectAtOnce)
	for i := range o.Groups {
		g := newCommittingGroup(o, fmt.Sprintf("%s-group-%d", o.Topic, i))
		all.groups = append(all.groups, g)
		first.Go(func() error { return g.follow(starting, g.commit) })
	}
	if err := first.Wait(); err != nil {
		return nil, errors.Join(err, all.close())
	}
	began := Now()
	for i, g := range all.groups {
		all.wg.Go(func() { all.settle(all.live(g, o.Rate, began, float64(i)/float64(o.Groups))) })
	}
	return all, nil
}

func (all *Committer) close() (err error) {
	for _, g := range all.groups {
		err = errors.Join(err, g.hangUp())
	}
	return errors.Join(err, all.abandon())
}

func newCommittingGroup(o CommitOptions, name string) *committingGroup {
	t := kmsg.NewOffsetCommitRequestTopic()
	t.Topic, t.Partitions = o.Topic, append(t.Partitions, kmsg.NewOffsetCommitRequestTopicPartition())
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Version, req.Group, req.Generation, req.Topics = 7, name, -1, append(req.Topics, t)
	return &committingGroup{coordinated: coordinated{group: name, any: o.Addr}, req: req}
}

// commit commits the next offset.
func (g *committingGroup) commit(ctx context.Context) error {
	next := g.committed.Load() + 1
	g.req.Topics[0].Partitions[0].Offset = next
	resp, err := g.c.Do(ctx, g.req)
	if err != nil {
		return err
	}
	code := resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
	if err := kerr.ErrorForCode(code); err != nil {
		return fmt.Errorf("group %s commits: %w", g.group, err)
	}
	g.committed.Store(next)
	return nil
}

// live runs one group. With a rate, the groups' commits are spread evenly over the interval.
func (all *Committer) live(g *committingGroup, rate float64, began int64, phase float64) error {
	for n := 0; !all.stopping(); n++ {
		if rate > 0 {
			due := began + int64((float64(n)+phase)/rate*float64(time.Second))
			time.Sleep(time.Duration(due - Now()))
		}
		sent := Now()
		if err := g.follow(all.ctx, g.commit); err != nil {
			return err
		}
		if all.measuring() {
			g.latency.Record(time.Duration(Now() - sent))
		}
	}
	return nil
}

// Committed counts the commits that were acknowledged.
func (all *Committer) Committed() Progress {
	var sum Progress
	for _, g := range all.groups {
		sum.Records += g.committed.Load()
	}
	return sum
}

// Stop ends all groups, and checks that each has the offset that it committed last.
func (all *Committer) Stop() (*Hist, error) {
	all.stop.Store(true)
	all.wg.Wait()
	latency := &Hist{}
	for _, g := range all.groups {
		latency.Merge(&g.latency)
		all.settle(g.follow(all.ctx, g.verify))
	}
	cause := context.Cause(all.ctx)
	return latency, errors.Join(cause, all.close())
}

func (g *committingGroup) verify(ctx context.Context) error {
	t := kmsg.NewOffsetFetchRequestTopic()
	t.Topic, t.Partitions = g.req.Topics[0].Topic, []int32{0}
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Version, req.Group, req.Topics = 5, g.group, append(req.Topics, t)
	resp, err := g.c.Do(ctx, req)
	if err != nil {
		return err
	}
	got := resp.(*kmsg.OffsetFetchResponse)
	if err := kerr.ErrorForCode(got.ErrorCode); err != nil {
		return fmt.Errorf("offset of group %s: %w", g.group, err)
	}
	if at := got.Topics[0].Partitions[0].Offset; at != g.committed.Load() {
		return fmt.Errorf("%w: group %s is at %d, committed %d", ErrVerify, g.group, at, g.committed.Load())
	}
	return nil
}
