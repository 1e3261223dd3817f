package shard

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/core"
)

// A version that an unclean election removes no longer hides the one before it, although its offset is used again. That holds for
// saved results too.
func TestTruncatedVersionsHideNothing(t *testing.T) {
	n, random := newNode(t), rand.New(rand.NewPCG(testutil.Seed(t), 0))
	replica := n.Replicas[n.id]
	var log []mapping.Record
	for epoch := core.LeaderEpoch(1); epoch < 40; epoch += 2 {
		for range 8 {
			r := mapping.Record{Key: fmt.Append(nil, random.IntN(12))}
			if random.IntN(4) > 0 {
				r.Value = []byte("{}")
			}
			n.append(r)
			log = append(log, r)
		}
		current := map[string]int64{}
		for offset, r := range log {
			current[string(r.Key)] = int64(offset)
			if r.Value == nil {
				delete(current, string(r.Key))
			}
		}
		want := slices.Sorted(maps.Values(current))
		if random.IntN(3) > 0 {
			n.stop()
			n.start()
		}
		shard := n.Shard(t.Context(), n.id)
		testutil.Eventually(t, 20*time.Second, "the index has the log's records", func() bool { return shard.Status().IndexedTo == int64(len(log)) })
		if random.IntN(3) > 0 && !shard.Compare(t.Context(), chunk.Range{End: int64(len(log))}, indexer.Unlimited{}) {
			t.Fatal("the pass did not run")
		}
		testutil.Eventually(t, 20*time.Second, fmt.Sprint("the hits are ", want), func() bool {
			var got []int64
			for _, h := range n.search(`{"size":100,"sort":"_offset"}`).Hits {
				got = append(got, h.Offset)
			}
			return slices.Equal(got, want)
		})

		kept := len(log) - 1 - random.IntN(7)
		replica.Follow(core.Leadership{Epoch: epoch, Unclean: epoch})
		diverging := &core.EpochEnd{Epoch: epoch - 1, End: int64(kept)}
		testutil.Must(t, replica.Replicate(partition.Answer{Epoch: epoch, From: int64(len(log)), Diverging: diverging}))
		view := core.View{Replicas: []int32{1}, ISR: []int32{1}, MinISR: 1}
		view.LeaderEpoch = epoch + 1
		testutil.Must(t, replica.Lead(1, view, time.Now()))
		log = log[:kept]
	}
}

// A long pass outlives its search.
func TestManyVersions(t *testing.T) {
	n := newNode(t)
	const keys = 1000
	batch := make([]mapping.Record, 10*keys)
	for i := range batch {
		batch[i] = mapping.Record{Key: fmt.Append(nil, i%keys), Value: []byte{}}
	}
	for range indexer.LongPass / len(batch) {
		n.append(batch...)
	}
	n.WaitIndexed()
	for _, wipe := range []bool{false, true} {
		if wipe {
			n.stop()
			n.RemoveIndexes()
			n.start()
			n.WaitIndexed()
		}
		testutil.Eventually(t, time.Minute, "a search of 20 ms is complete", func() bool {
			a := n.search(`{"size":0,"track_total_hits":true,"timeout":"20ms"}`)
			if !a.Partial() && a.Total != keys {
				t.Fatalf("%d documents", a.Total)
			}
			return !a.Partial()
		})
	}
}
