package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-stream/chronik/raftmeta"
)

// hashes returns a moveHash for each group that has offsets in a topic.
func (all *sourceGroups) hashes(topic string) map[string]string {
	hashes := map[string]string{}
	for group, committed := range all.offsets {
		if committed[topic] != nil {
			hashes[group] = moveHash(group, committed[topic])
		}
	}
	for group, listed := range all.shares {
		starts := map[int32]kadm.Offset{}
		for number, o := range listed[topic] {
			starts[number] = kadm.Offset{At: o.StartOffset}
		}
		if len(starts) > 0 {
			hashes[group] = moveHash(group, starts)
		}
	}
	return hashes
}

// finish looks for what has reached the source since the checks, also in the topics that an earlier command promoted.
// A finding leaves the check pending, because the response may get lost.
func (p *promotion) finish(ctx context.Context, earlier []*raftmeta.Topic) {
	p.Topics = append(namesOf(earlier), p.Topics...)
	pending := earlier
	if p.req.Force {
		for _, t := range earlier {
			p.Warnings = append(p.Warnings, t.Name+" was promoted earlier, and is no longer checked for late writes at the source")
		}
	} else {
		pending = p.node.current(slices.Concat(earlier, p.topics)) // the promotion has stored the offsets that its checks saw
		p.LateWrites = append(p.LateWrites, p.lateWrites(ctx, pending)...)
		p.LateCommits = append(p.LateCommits, p.lateCommits(ctx, pending)...)
	}
	if len(p.LateWrites)+len(p.LateCommits) > 0 {
		return
	}
	for _, t := range pending {
		if err := p.node.apply(ctx, t, markCopied()); err != nil {
			p.Warnings = append(p.Warnings, fmt.Sprintf("the next promotion that matches %s will check it again: %v", t.Name, err))
		}
	}
}

func (p *promotion) lateWrites(ctx context.Context, topics []*raftmeta.Topic) (list []string) {
	after, found, err := p.remote.ends(ctx, topics)
	if err != nil {
		return []string{fmt.Sprintf("the source's end offsets are unknown, so it may have new records; repeat the command: %v", err)}
	}
	for _, t := range topics {
		if err := found.checkOrigin(t); err != nil {
			list = append(list, fmt.Sprintf("%s cannot be checked for new records: %v", t.Name, err))
			continue
		}
		list = append(list, found.movedEnds(t, storedIn(t).promotedEnds, after[t.Name])...)
	}
	return list
}

func (p *promotion) lateCommits(ctx context.Context, topics []*raftmeta.Topic) (list []string) {
	after, err := p.remote.groups(ctx)
	switch {
	case err != nil:
		return []string{fmt.Sprintf("the source's groups are unknown, so they may have read on; repeat the command: %v", err)}
	case after.hidden != "" && !p.req.VisibleGroupsOnly:
		list = append(list, after.hidden)
	}
	for _, t := range topics {
		checked, hashes := storedIn(t).moved, after.hashes(t.Name)
		for _, group := range slices.Sorted(maps.Keys(hashes)) {
			if !slices.Contains(checked, hashes[group]) {
				list = append(list, fmt.Sprintf("group %s has committed offsets in %s at the source that were not copied", group, t.Name))
			}
		}
	}
	return append(list, after.readersOf(namesOf(topics))...)
}
