//go:build mutant

package core

import "github.com/chronik-stream/chronik/internal/base/mutant"

// met is like the real one, but ignores the rule that the active seeded bug breaks.
func (r joinRules) met() bool {
	switch {
	case mutant.On(mutant.JoinBelowHW):
		r.reachesHW, r.reachesEpochStart = true, true
	case mutant.On(mutant.JoinBelowEpochStart):
		r.reachesEpochStart = true
	case mutant.On(mutant.JoinOldBrokerEpoch):
		r.sameRun = true
	case mutant.On(mutant.JoinWithoutFetch):
		r.reachesHW, r.reachesEpochStart, r.fetched, r.sameRun = true, true, true, true
	}
	return r.reachesHW && r.reachesEpochStart && r.fetched && r.active && r.sameRun
}
