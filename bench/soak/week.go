package main

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
)

const (
	weekHours = 7 * 24
	// leastSamples is the minimum number of each kind of fault for a bootstrap estimate.
	leastSamples = 5
)

// week is the projection of one commit's slices to seven days.
type week struct {
	slice           // the sum of all slices; hours and stalls count from the last unexplained failure
	elapsed float64 // the same in wall-clock hours, which is less if clusters ran at once
	known   float64 // seconds: an upper bound for a week's faults
}

func weekOf(ledger []slice, commit string) week {
	w := week{slice: slice{commit: commit}}
	for _, s := range ledger {
		if s.commit != commit {
			continue
		}
		w.hours, w.stalls, w.elapsed = w.hours+s.hours, w.stalls+s.stalls, w.elapsed+s.hours/float64(s.clusters)
		if s.unexplained > 0 {
			w.hours, w.stalls, w.elapsed = 0, 0, 0
		}
		for kind := range s.costs {
			w.costs[kind] = append(w.costs[kind], s.costs[kind]...)
		}
	}
	w.known = w.bootstrap(rand.New(rand.NewPCG(1, 1)))
	return w
}

// bootstrap resamples the costs many times, and returns the 97.5th percentile of what a week's faults cost.
func (w week) bootstrap(chance *rand.Rand) float64 {
	sums := make([]float64, 10_000)
	for i := range sums {
		for kind, costs := range w.costs {
			for range costs {
				sums[i] += costs[chance.IntN(len(costs))] / float64(len(costs)) * faults[kind].weekly
			}
		}
	}
	slices.Sort(sums)
	return sums[len(sums)*975/1000]
}

func (w week) String() string {
	samples := 0
	for kind, costs := range w.costs {
		samples += len(costs)
		if len(costs) < leastSamples {
			return fmt.Sprintf("Nothing can be said of commit %s yet: it has met the fault %q %d times, and %d are needed.", w.commit, faults[kind].name, len(costs), leastSamples)
		}
	}
	if w.hours == 0 {
		return fmt.Sprintf("Nothing can be said of commit %s: it has no hours after the last gap or failure that nothing explains.", w.commit)
	}
	text := fmt.Sprintf("Commit %s ran for %.1f cluster hours without an unexplained gap.\n", w.commit, math.Floor(w.hours*10)/10)
	if w.elapsed < w.hours {
		text += fmt.Sprintf("Several clusters ran at once, so those hours took %.1f hours by the clock.\n", math.Floor(w.elapsed*10)/10)
	}
	return text + fmt.Sprintf("Judging by %d injected faults, a week of them would cost about %.0f s.\nStalls of the machine would add %.0f s.",
		samples, math.Ceil(w.known), math.Ceil(w.stalls*weekHours/w.hours))
}
