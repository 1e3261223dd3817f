package search

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// catchUpTime is the time that a restarted node has to bring its indexes up to date.
const catchUpTime = time.Minute

// batchRecords is the most that the indexer puts into an index at once, unless it is far behind.
const batchRecords = 1000

// TestSearchSurvives kills nodes and corrupts their indexes while records are produced and every node is searched. Each
// kind of fault occurs once. CHRONIK_SEARCH_FAULTS=200 runs more faults, and CHRONIK_SEED changes them.
func TestSearchSurvives(t *testing.T) {
	seed, count := testutil.Seed(t), int(setting(t, "CHRONIK_SEARCH_FAULTS", uint64(len(faults))))
	rng := rand.New(rand.NewPCG(seed, 1))
	l := &load{cluster: startCluster(t, 3, numbered, "search.cpu.percent=200"), whole: map[int32]int{}}
	if err := l.append(t.Context(), partitions*3*batchRecords); err != nil {
		t.Fatal(err)
	}
	l.replays(t, l.Node(1+rng.Int32N(3)))

	ctx, stop := context.WithCancel(t.Context())
	var work sync.WaitGroup
	work.Go(func() { l.produce(ctx) })
	for _, n := range l.Nodes() {
		asks := rand.New(rand.NewPCG(seed, uint64(2+n.ID)))
		work.Go(func() { l.search(ctx, n, asks) })
	}
	for i := range count {
		f, n := faults[i%len(faults)], l.Node(1+rng.Int32N(3))
		if err := l.suffer(ctx, f, n, rng); err != nil {
			t.Errorf("%s of node %d: %v\n%s", f.name, n.ID, err, n.LogTail(20))
			break
		}
	}
	stop()
	work.Wait()
	l.loseAll(t)
	for _, mistake := range l.mistakes {
		t.Error(mistake)
	}
	t.Logf("%d records; whole answers by node %v, %d incomplete ones that said so", len(l.places), l.whole, l.flagged)
	l.complete(t)
}

// suffer kills a node, applies the fault, checks that the other nodes still answer, and restarts the node.
func (l *load) suffer(ctx context.Context, f fault, n *fleet.Node, rng *rand.Rand) error {
	ctx, cancel := context.WithTimeout(ctx, catchUpTime)
	defer cancel()
	if err := fleet.Eventually(ctx, func() error { return onDisk(n) }); err != nil {
		return err
	}
	if err := errors.Join(n.Kill(), f.apply(n, rng)); err != nil {
		return err
	}
	before := l.wholeOf(l.Others(n.ID))
	err := fleet.Eventually(ctx, func() error {
		if l.wholeOf(l.Others(n.ID)) < before+10 {
			return fmt.Errorf("the others do not answer without node %d", n.ID)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := n.Start(ctx); err != nil {
		return err
	}
	if err := fleet.Eventually(ctx, func() error { return f.bit(n) }); err != nil {
		return err
	}
	_, err = l.caughtUp(ctx, n, batchRecords)
	return err
}

// caughtUp waits until each of a node's indexes lags by at most the given number of records, and returns what they hold.
func (l *load) caughtUp(ctx context.Context, n *fleet.Node, lag int64) (docs int, err error) {
	err = fleet.Eventually(ctx, func() error {
		var status struct {
			Shards []struct {
				Partition, Node int32
				Docs            int
				Lag             int64
				Active          bool
				Missing         []struct{ From int64 }
			}
		}
		if err := n.Get(ctx, "/"+topic+"/_chronik/status", &status); err != nil {
			return err
		}
		have := 0
		docs = 0
		for _, s := range status.Shards {
			if s.Node == n.ID && len(s.Missing) == 0 && (s.Lag <= lag || !s.Active) {
				have, docs = have+1, docs+s.Docs
			}
		}
		if have < partitions {
			return fmt.Errorf("node %d has caught up in %d partitions: %+v", n.ID, have, status.Shards)
		}
		return nil
	})
	return docs, err
}

// replays kills a node that has just indexed everything. After the restart it must reindex only the end, at most one
// batch per partition in total. A single partition may have two batches that are not on disk yet.
func (l *load) replays(t *testing.T, n *fleet.Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), catchUpTime)
	defer cancel()
	life := func() (records, docs int) {
		docs, err := l.caughtUp(ctx, n, 0) // or it would keep indexing after the count is taken
		if err == nil {
			records, err = indexed(ctx, n)
		}
		if err != nil {
			t.Fatal(err)
		}
		return records, docs
	}
	before, _ := life()
	if err := n.Kill(); err != nil {
		t.Fatal(err)
	}
	if err := n.Start(ctx); err != nil {
		t.Fatal(err)
	}
	after, docs := life() // it now also has to index the partitions that it led
	again := before + after - docs
	t.Logf("node %d indexed %d records, was killed, and indexed %d of them again", n.ID, before, again)
	if before <= partitions*batchRecords || again < 0 || again > partitions*batchRecords {
		t.Error("that is more than a batch for each partition, or too little to tell")
	}
}

// loseAll removes the indexes of all nodes at once. No node can then serve a search, and each must report that.
func (l *load) loseAll(t *testing.T) {
	t.Helper()
	for _, n := range l.Nodes() {
		if err := errors.Join(n.Kill(), os.RemoveAll(indexDir(n))); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), catchUpTime)
	defer cancel()
	if err := l.Start(ctx); err != nil {
		t.Fatal(err)
	}
	before := l.flagged
	if err := l.countAll(ctx, l.Node(1)); err != nil {
		t.Error(err)
	} else if l.flagged == before {
		t.Error("no index is left, and the answer claims to be whole")
	}
}

// complete searches every node for all records. Each record of the log must appear exactly once.
func (l *load) complete(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*catchUpTime)
	defer cancel()
	log, err := l.scan(ctx)
	if err != nil {
		t.Fatal(err)
	}
	ends := map[int32]int{}
	for _, r := range log {
		ends[r.Partition]++
	}
	for _, n := range l.Nodes() {
		for p := range partitions {
			ids, err := l.ids(ctx, n, p)
			if err != nil {
				t.Error(err)
				continue
			}
			for offset, id := range ids {
				if id != fmt.Sprintf("%d-%d", p, offset) {
					t.Errorf("node %d: hit %d of partition %d is %s", n.ID, offset, p, id)
					break
				}
			}
			if len(ids) != ends[int32(p)] {
				t.Errorf("node %d finds %d records of partition %d, and the log has %d", n.ID, len(ids), p, ends[int32(p)])
			}
		}
	}
}
