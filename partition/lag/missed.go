package lag

import (
	"cmp"
	"slices"
)

// Gap is the offsets [From, Start) that a consumer needed when its partition already began at Start.
type Gap struct{ From, Start int64 }

// Skipped returns how many deleted offsets a group has passed unread by moving its commit from one offset to another. A
// commit below the log's start proves no loss, because the consumer may have read further. So only the gaps count, at which
// a fetch has failed, or at which the group stood without members.
func Skipped(from, to int64, gaps []Gap) (skipped int64) {
	for _, g := range slices.SortedFunc(slices.Values(gaps), func(a, b Gap) int { return cmp.Compare(a.From, b.From) }) {
		if from >= 0 && from <= g.From && g.Start <= to {
			skipped += g.Start - g.From
			from = g.Start
		}
	}
	return skipped
}
