package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
)

const (
	probePace = 100 * time.Millisecond
	leastGap  = time.Second // a longer time between two successes of a probe counts in full as a gap
	// machine is the probe that does not use the cluster. It only sleeps and syncs a file.
	machine    = "machine"
	leastStall = 3 * probePace
)

type gap struct {
	probe    string
	from, to time.Time
}

func (g gap) length() time.Duration { return g.to.Sub(g.from) }

func (g gap) String() string {
	return fmt.Sprintf("%s for %.2f s from %s", g.probe, g.length().Seconds(), g.from.Format("15:04:05.000"))
}

// watch records each success of each probe. Its methods may be called from any goroutine.
type watch struct {
	mu   sync.Mutex // guards the fields below
	last map[string]time.Time
	gaps []gap
}

// add registers a probe, and returns the function to call after each success.
func (w *watch) add(probe string) (succeeded func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.last[probe] = time.Now()
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		g := gap{probe, w.last[probe], time.Now()}
		w.last[probe] = g.to
		if g.length() > leastGap || probe == machine && g.length() > leastStall {
			w.gaps = append(w.gaps, g)
		}
	}
}

// take returns the gaps since the last call. It waits for a success of each probe first, so that none is left open.
func (w *watch) take(ctx context.Context) (gaps []gap, err error) {
	began := time.Now()
	err = fleet.Eventually(ctx, func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		for probe, last := range w.last {
			if last.Before(began) || time.Since(last) > leastGap {
				return fmt.Errorf("no success of %v", gap{probe, last, time.Now()})
			}
		}
		gaps, w.gaps = w.gaps, nil
		return nil
	})
	return gaps, err
}

// cost returns the total gap seconds of the worst probe.
func cost(gaps []gap) (worst float64) {
	sums := map[string]float64{}
	for _, g := range gaps {
		if g.probe != machine {
			sums[g.probe] += g.length().Seconds()
			worst = max(worst, sums[g.probe])
		}
	}
	return worst
}

// explained reports whether every gap would be too short to count without the time during which the machine stalled.
func explained(gaps []gap) bool {
	for _, g := range gaps {
		left := g.length()
		for _, stall := range gaps {
			if stall.probe == machine {
				left -= max(0, min(g.length(), stall.length(), g.to.Sub(stall.from), stall.to.Sub(g.from)))
			}
		}
		if left > leastGap {
			return false
		}
	}
	return true
}
