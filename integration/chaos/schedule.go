package chaos

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

// Step is one planned cycle.
type Step struct {
	Kind FaultKind
	Seed uint64 // for the fault's random choices, such as its target and size
	Hold time.Duration
}

const (
	shortestHold = 500 * time.Millisecond
	longestHold  = 3 * time.Second
)

// Schedule plans n steps. Each block of len(kinds) steps has every kind once, in random order. Each step has its own
// seed, so it does not depend on the steps before it.
func Schedule(seed uint64, kinds []FaultKind, n int) []Step {
	rng := rand.New(rand.NewPCG(seed, 1))
	var steps []Step
	for len(steps) < n {
		for _, k := range rng.Perm(len(kinds)) {
			steps = append(steps, Step{kinds[k], rng.Uint64(), shortestHold + time.Duration(rng.Int64N(int64(longestHold-shortestHold)))})
		}
	}
	return steps[:n]
}

func (s Step) String() string { return fmt.Sprintf("%s for %v", s.Kind.Name, ms(s.Hold)) }

// describe formats a schedule.
func describe(steps []Step) string {
	var lines []string
	for i, s := range steps {
		lines = append(lines, fmt.Sprintf("%4d  %v", i+1, s))
	}
	return strings.Join(lines, "\n")
}
