package main

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
)

const (
	weekHours = 7 * 24
	allowed   = weekHours * 3600 / 1000.0 // seconds that 99.9 % leave
	// unseen: with 97.5 % confidence, what has not happened in H hours happens less often than so many times in H hours. It is -ln 0.025.
	unseen = 3.69
	// unknownSeconds is what a fault that nobody has seen is assumed to cost.
	unknownSeconds = 10
	// leastSamples of each kind of fault make a bootstrap.
	leastSamples = 5
)

// week is what the slices of one commit say about seven days.
type week struct {
	slice           // all of them together; hours and stalls are those after the last that had something unexplained
	elapsed float64 // those hours by the clock: less, if clusters ran at once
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

// bootstrap draws the samples anew many times, and returns what the faults of an average week cost at most in 97.5 % of the draws.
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
		if samples += len(costs); len(costs) < leastSamples {
			return fmt.Sprintf("Nothing can be said of commit %s yet: it has met the fault %q %d times, and %d are needed.", w.commit, faults[kind].name, len(costs), leastSamples)
		}
	}
	if w.hours == 0 {
		return fmt.Sprintf("Nothing can be said of commit %s: it has no hours after the last gap or failure that nothing explains.", w.commit)
	}
	const unknownInOneHour = unseen * weekHours * unknownSeconds
	known, stalls, unknown := math.Ceil(w.known), math.Ceil(w.stalls*weekHours/w.hours), math.Ceil(unknownInOneHour/w.hours)
	total := known + stalls + unknown
	text := fmt.Sprintf("With 95 %% confidence an average week of commit %s, under this load and these faults, has less than %.0f s of gaps (%.2f %% uptime).\n"+
		"That is from %d faults and %.1f cluster hours: %.0f s for the faults, %.0f s while the machine stalls, and %.0f s for faults not yet seen, at %d s each.\n",
		w.commit, total, math.Floor(10_000-10*total/allowed)/100, samples, math.Floor(w.hours*10)/10, known, stalls, unknown, unknownSeconds)
	if w.elapsed < w.hours {
		text += fmt.Sprintf("Several clusters ran at once, so those hours took %.1f hours by the clock.\n", math.Floor(w.elapsed*10)/10)
	}
	switch left := allowed - known - stalls; {
	case total <= allowed:
		return text + "So 99.9 % holds."
	case left <= 0:
		return text + "99.9 % is not shown, and what was seen alone costs more than it allows."
	default:
		return text + fmt.Sprintf("99.9 %% is not shown: that takes %.0f such hours.", math.Ceil(unknownInOneHour/left))
	}
}
