package index

import (
	"context"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/index/exec"
)

// gatherExactly is gather, with up to two more rounds if the first leaves the top terms in doubt (see exec.Doubt). Each round is a
// whole search, and one of them is the result. If the later ones fail, the first has error bounds.
func (d *distributedSearch) gatherExactly(ctx context.Context, deadline time.Time) (*exec.Partial, error) {
	found, err := d.gather(ctx, deadline)
	if err != nil || d.timedOut {
		return found, err
	}
	doubt := found.Doubt(d.search)
	if doubt == nil {
		return found, nil
	}
	if exact := d.gatherAgain(ctx, deadline.Add(-time.Until(deadline)/2), nil); exact != nil {
		return exact, nil
	}
	if recounted := d.gatherAgain(ctx, deadline, doubt.Candidates); recounted != nil {
		doubt.Bound(d.search, recounted)
		return recounted, nil
	}
	return found, nil
}

// gatherAgain runs a round in which no part drops a bucket. If that lacks anything that the previous round had, as when memory or time
// runs out or a node of release 0.6 takes part, it changes nothing and returns nil.
func (d *distributedSearch) gatherAgain(ctx context.Context, deadline time.Time, candidates map[string][]string) *exec.Partial {
	memory, again := d.settings.Chunk.Memory, *d
	used := memory.Used()
	again.settings.Chunk.AllTerms, again.settings.Chunk.Candidates = true, candidates
	again.targets = nil
	for _, t := range d.targets {
		again.targets = append(again.targets, new(*t))
	}
	found, err := again.gather(ctx, deadline)
	noWorse := func(now, before *target) bool {
		return now.Failure == "" || before.Failure != "" && now.Absent == before.Absent
	}
	if err != nil || again.timedOut || !slices.EqualFunc(again.targets, d.targets, noWorse) {
		memory.Rewind(used)
		return nil
	}
	d.targets = again.targets
	return found
}
