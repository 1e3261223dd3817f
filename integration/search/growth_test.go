package search

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// TestSearchWhileTheClusterGrows adds a node and moves replicas to it while another one restarts, under writes and with the default
// sizes. Each search is right or says that it is incomplete, and the new node copies its indexes although no chunk was sealed.
func TestSearchWhileTheClusterGrows(t *testing.T) {
	const stored = partitions * 66_000
	seed := testutil.Seed(t)
	o := fleet.Options{Nodes: 4, Founders: 3, Settings: []string{"search.cpu.percent=200"}}
	l := &load{cluster: startFleet(t, o, numbered), whole: map[int32]int{}}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	testutil.Must(t, l.append(ctx, stored))
	for _, n := range l.Nodes()[:3] {
		_, err := l.caughtUp(ctx, n, 0)
		testutil.Must(t, err)
	}

	running, stop := context.WithCancel(ctx)
	var work sync.WaitGroup
	defer work.Wait()
	defer stop()
	work.Go(func() { l.produce(running) })
	for _, n := range l.Nodes() {
		asks := rand.New(rand.NewPCG(seed, uint64(n.ID)))
		work.Go(func() {
			for deadline.Sleep(running, 20*time.Millisecond) == nil { // an error means that the node is down
				_ = l.findOne(running, n, asks)
				_ = l.countAll(running, n)
				_ = l.sumFirst(running, n, stored)
			}
		})
	}
	restarted, added := l.Node(2), l.Node(4)
	testutil.Must(t, added.Start(ctx))
	var restart sync.WaitGroup
	restart.Go(func() {
		if err := restarted.Stop(ctx); err != nil {
			t.Error(err)
		} else if err := restarted.Start(ctx); err != nil {
			t.Error(err)
		}
	})
	defer restart.Wait()
	for p := range int32(partitions) {
		l.assign(ctx, t, p, 1+p%3, 1+(p+1)%3, added.ID)
	}
	restart.Wait()
	_, err := l.caughtUp(ctx, added, batchRecords)
	testutil.Must(t, err)
	for _, n := range l.Nodes() {
		before := l.wholeOf([]*fleet.Node{n})
		testutil.Eventually(t, time.Minute, "every node gives complete answers", func() bool { return l.wholeOf([]*fleet.Node{n}) > before+6 })
	}
	stop()
	work.Wait()
	for _, mistake := range l.mistakes {
		t.Error(mistake)
	}
	built, err := indexed(ctx, added)
	testutil.Must(t, err)
	t.Logf("%d records, of which the new node indexed %d; complete answers by node %v, and %d incomplete ones", len(l.places), built, l.whole, l.flagged)
	if built >= stored {
		t.Error("the new node copied no index")
	}
}

// sumFirst aggregates the first records, which all replicas had indexed. It names no offsets to wait for, as most clients do not.
func (l *load) sumFirst(ctx context.Context, n *fleet.Node, count int) error {
	const body = `{"size":0,"track_total_hits":true,"query":{"range":{"n":{"lt":%d}}},"aggs":{"n":{"sum":{"field":"n"}}}}`
	a, err := ask(ctx, n, "", fmt.Appendf(nil, body, count))
	if err != nil || !l.answered(n, a) {
		return err
	}
	if sum := *a.Aggregations["n"].Value; a.Hits.Total.Value != count || sum != float64(count*(count-1)/2) {
		l.mistake("node %d: %d of the first %d records, with the sum %.0f", n.ID, a.Hits.Total.Value, count, sum)
	}
	return nil
}
