package search

import (
	runtime "runtime/metrics"
	"slices"
	"sync"
	"time"
)

// schedulerWaits measures how long goroutines waited for a processor. Requests are served by goroutines, so this is
// also how long they wait before being served.
type schedulerWaits struct {
	mu   sync.Mutex // guards last
	last []uint64   // the counts at the last call
}

// p99 returns the 99th percentile of the waits since the last call, or 0 if there were none.
func (w *schedulerWaits) p99() time.Duration {
	sample := []runtime.Sample{{Name: "/sched/latencies:seconds"}}
	runtime.Read(sample)
	h := sample[0].Value.Float64Histogram()
	w.mu.Lock()
	defer w.mu.Unlock()
	before := w.last
	w.last = slices.Clone(h.Counts)
	if before == nil {
		return 0
	}
	return p99(h.Buckets, before, h.Counts)
}

// p99 returns the lower bound of the bucket that holds the 99th percentile of the counts added between before and now.
// Bucket i covers bounds[i] to bounds[i+1], in seconds.
func p99(bounds []float64, before, now []uint64) time.Duration {
	total := uint64(0)
	for i := range now {
		total += now[i] - before[i]
	}
	above := uint64(0)
	for i := len(now) - 1; i >= 0; i-- {
		above += now[i] - before[i]
		if above*100 > total {
			return time.Duration(max(0, bounds[i]) * float64(time.Second))
		}
	}
	return 0
}
