package manager

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/cluster/liveconfig"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

func TestALaggingFollowerLeavesWhileOtherPartitionsChange(t *testing.T) {
	r := newRig(t)
	r.create(1, 1, 2)
	r.commit(&raftmeta.CreateTopic{ID: uuid.ID{2}, Name: "busy", Assignments: [][]int32{{1}}})
	r.CatchUp()
	self := r.self
	self.settings = liveconfig.New(1, map[string]string{"replica.lag.time.max.ms": "1000"})
	k := newISRKeeper(self, r.replicas)
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	running.Go(func() { _ = k.run(ctx) })
	for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
		k.look(r.Get(Key{Topic: uuid.ID{2}}))
		if topic, _ := r.meta.Image().TopicByID(uuid.ID{1}); len(topic.Partitions[0].ISR) == 1 {
			return
		}
	}
	t.Error("broker 2 has never fetched, and is still in sync")
}
