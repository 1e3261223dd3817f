package indexer

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/wire/record"
)

// Indexing, upkeep and scrubbing all update the metrics of a shard. A counter panics if one of them applies an older
// snapshot after a newer one.
func TestConcurrentMetricUpdates(t *testing.T) {
	w := newWorld(t, log.Config{})
	s := w.run(Settings{CPUPercent: 10_000})
	set := s.index()
	var done atomic.Bool
	var callers sync.WaitGroup
	stop := func() { done.Store(true); callers.Wait() }
	defer stop()
	for range 8 {
		callers.Go(func() {
			for !done.Load() {
				s.account(set)
			}
		})
	}
	for range 20 {
		w.wait(s, w.append(record.Spec{}, text("a", "b")...))
	}
	stop()
	w.halt()
	if got, want := testutil.ToFloat64(s.keeper.metrics.input), float64(set.Stats().InputBytes); got != want || got == 0 {
		t.Errorf("chronik_search_input_bytes_total = %v, want %v", got, want)
	}
	if used := s.keeper.memory.Load(); used != 0 {
		t.Errorf("%d bytes count as used after the index is closed", used)
	}
}
