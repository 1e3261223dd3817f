package hosting

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/limits/budget"
	"github.com/chronik-stream/chronik/internal/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// newSharedRig has the tenant acme, beside an active default tenant.
func newSharedRig(t *testing.T) *rig {
	r := newRig(t)
	r.commit(&raftmeta.RaiseFeatureLevel{Level: raftmeta.ComparisonLevel})
	r.commit(&raftmeta.PutTenant{Tenant: raftmeta.Tenant{Name: "acme"}})
	r.reconciler.turns = budget.New(budget.Options{}).Turns
	return r
}

func (r *rig) queueTopic(id byte, partitions int, replicas ...int32) {
	r.commit(&raftmeta.CreateTopic{
		ID: uuid.ID{id}, Tenant: "acme", Name: "t", Assignments: slices.Repeat([][]int32{replicas}, partitions),
	})
	r.reconciler.turns.Active("")
	r.CatchUp()
}

func (r *rig) runCreations(topics ...byte) {
	ctx, stop := context.WithTimeout(r.t.Context(), time.Minute)
	var worker sync.WaitGroup
	defer worker.Wait()
	defer stop()
	worker.Go(func() { _ = r.reconciler.runCreations(ctx) })
	for _, id := range topics {
		if r.AwaitReplicas(ctx, uuid.ID{id}); ctx.Err() != nil {
			r.t.Fatalf("topic %d is still queued", id)
		}
	}
}

func TestAQueuedReplicaFollowsTheNewestMetadata(t *testing.T) {
	remove := func(r *rig) { r.commit(&raftmeta.DeleteTopic{ID: uuid.ID{7}}) }
	for name, c := range map[string]struct {
		change func(*rig)
		want   string
	}{
		"unchanged":      {func(*rig) {}, "7: follower of 2, in sync true; log 7"},
		"queued again":   {func(r *rig) { r.Registered() }, "7: follower of 2, in sync true; log 7"},
		"opened already": {func(r *rig) { r.reconciler.turns = nil; r.Registered() }, "7: follower of 2, in sync true; log 7"},
		"takes over":     {func(r *rig) { r.fence(2) }, "7: leader; log 7"},
		"moved away":     {func(r *rig) { r.commit(&raftmeta.Reassign{TopicID: uuid.ID{7}, Replicas: []int32{2}}) }, ""},
		"deleted":        {remove, ""},
		"recreated":      {func(r *rig) { remove(r); r.queueTopic(8, 1, 1) }, "8: leader; log 8"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newSharedRig(t)
			if r.queueTopic(7, 1, 2, 1); r.state() != "" {
				t.Fatalf("not queued: %q", r.state())
			}
			c.change(r)
			if r.runCreations(7, 8); r.state() != c.want {
				t.Errorf("%q, want %q", r.state(), c.want)
			}
		})
	}
}

func TestQueuedReplicasDoNotDelayAFailover(t *testing.T) {
	r := newSharedRig(t)
	r.create(6, 2, 1)
	r.queueTopic(7, 100, 1)
	r.fence(2)
	if r.CatchUp(); r.state() != "6: leader; log 6" {
		t.Errorf("after the failover: %q", r.state())
	}
	if r.runCreations(7); len(r.All()) != 101 {
		t.Errorf("%d replicas, want 101", len(r.All()))
	}
}

func TestStepsOfCreations(t *testing.T) {
	all, since := newCreations(), time.Unix(1, 0)
	for number := range int32(100) {
		all.add(creation{Key{uuid.ID{7}, number}, "greedy", since})
	}
	for _, c := range []struct {
		waited time.Duration
		size   int
		pause  bool
	}{{0, 1, true}, {creationPatience / 2, 1, false}, {creationPatience, parallelOpens, false}} {
		if step, pause := all.take(since.Add(c.waited)); len(step) != c.size || pause != c.pause {
			t.Errorf("after %v: %d replicas and pause %t, want %d and %t", c.waited, len(step), pause, c.size, c.pause)
		}
	}
	quiet := creation{Key{Topic: uuid.ID{8}}, "quiet", since}
	all.add(quiet)
	first, _ := all.take(since)
	if second, _ := all.take(since); first[0] != quiet && second[0] != quiet {
		t.Error("another tenant waits for the whole queue")
	}
}

func TestAReplicaIsCreatedAtOnceIfTheQueueIsFull(t *testing.T) {
	r := newSharedRig(t)
	for number := range int32(maxCreations) { // of a deleted topic
		r.reconciler.creations.add(creation{Key{uuid.ID{6}, number}, "acme", time.Now()})
	}
	r.queueTopic(7, 1, 1)
	if queued := r.reconciler.creations.queue.Len(); queued != maxCreations || r.state() != "7: leader; log 7" {
		t.Errorf("%d replicas are queued, and the node has %q", queued, r.state())
	}
}
