package mirror

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/raftmeta"
)

// obstacleKind says what removes an obstacle. The doubts are kinds too, which the operator can accept one by one.
type obstacleKind string

const (
	lasting  obstacleKind = "lasting"  // the operator has to act
	passing  obstacleKind = "passing"  // it can go away by itself
	clients  obstacleKind = "clients"  // the operator has to stop clients, which a dry run does not expect yet
	draining obstacleKind = "draining" // it goes away by itself once they have stopped
	noted    obstacleKind = "noted"    // it is usual, but the operator should check it
)

// The doubts that PromoteRequest.Accept can name.
var doubts = []obstacleKind{"stale", "damaged", "diverged"}

// needOperator are the kinds that waiting does not remove. Lists of obstacles are cut, so these come first.
var needOperator = slices.Concat([]obstacleKind{lasting}, doubts, []obstacleKind{clients, noted})

// obstacles describes what speaks against a promotion.
type obstacles map[obstacleKind][]string

func (o obstacles) add(kind obstacleKind, format string, args ...any) {
	o[kind] = append(o[kind], fmt.Sprintf(format, args...))
}

// split returns the obstacles of some kinds that stop the command, and those that it only warns of.
func (o obstacles) split(req PromoteRequest, kinds []obstacleKind) (stop, warn []string) {
	for _, kind := range kinds {
		for _, text := range o[kind] {
			switch {
			case req.Force || slices.Contains(req.Accept, string(kind)):
				warn = append(warn, "ignored: "+text)
			case kind == noted || (req.DryRun && (kind == clients || kind == draining)):
				warn = append(warn, "for the cut-over: "+text)
			default:
				stop = append(stop, text)
			}
		}
	}
	return shorten(stop), shorten(warn)
}

func shorten(list []string) []string {
	const maxListed = 30
	if len(list) <= maxListed {
		return list
	}
	return append(list[:maxListed], fmt.Sprintf("and %d more", len(list)-maxListed))
}

// check rejects a cut-over that could lose or repeat records. It waits for mirror.promote.quiet.ms, unless waiting cannot help. A dry
// run waits too, because a consumer that is no member shows only while its offsets advance.
func (p *promotion) check(ctx context.Context) error {
	matching, err := p.remote.matching(ctx, p.req.Selection)
	if err != nil && !p.req.Force {
		return err
	}
	found := p.obstacles(matching)
	if stop, _ := found.split(p.req, needOperator); len(stop) == 0 && !p.req.Force {
		before := *p
		if err := deadline.Sleep(ctx, p.node.quietTime()); err != nil {
			return err
		}
		if err := p.inspect(ctx); err != nil {
			return err
		}
		found = p.obstacles(matching)
		p.addActivity(found, &before)
	}
	stop, warn := found.split(p.req, slices.Concat(needOperator, []obstacleKind{passing, draining}))
	p.Warnings = append(p.Warnings, warn...)
	if len(stop) > 0 {
		return reject("the cut-over is not safe, so nothing was promoted:\n  %s", strings.Join(stop, "\n  "))
	}
	return nil
}

// addUnmirrored adds the selected topics of the source that have no copy here.
func (p *promotion) addUnmirrored(list obstacles, matching catalog) {
	for _, name := range slices.Sorted(maps.Keys(matching.topics)) {
		switch t, exists := p.node.o.Meta.Image().Topic(p.req.Tenant, name); {
		case !exists:
			list.add(lasting, "%s matches at the source, but is not mirrored; add it, or use a narrower pattern", name)
		case storedIn(t).source != p.req.Source && config.IsMirror(t.Config):
			list.add(lasting, "%s matches at the source, but is mirrored from source %s; promote it with that name", name, storedIn(t).source)
		case storedIn(t).source != p.req.Source && storedIn(t).clusterID != p.found.clusterID:
			list.add(lasting, "%s matches at the source, but the topic of that name here is not a copy of it; "+
				"delete it here and add it, or use a narrower pattern", name)
		}
	}
}

// addActivity adds the clients that have written to the source since an earlier inspection. In a dry run, it adds the partitions
// that still lack records of that time, for which the stopped producers would have to wait.
func (p *promotion) addActivity(list obstacles, before *promotion) {
	for _, group := range slices.Sorted(maps.Keys(p.groups.offsets)) { // a consumer that assigns its partitions is not a member
		changed := func(t *raftmeta.Topic) bool {
			return !maps.Equal(before.groups.offsets[group][t.Name], p.groups.offsets[group][t.Name])
		}
		if slices.ContainsFunc(p.topics, changed) {
			list.add(clients, "group %s still commits offsets at the source; stop its consumers", group)
		}
	}
	for i, t := range p.topics {
		for _, moved := range p.found.movedEnds(t, before.ends[t.Name], p.ends[t.Name]) {
			list.add(clients, "%s; stop its producers", moved)
		}
		for _, part := range p.status[i].Partitions {
			if end := before.ends[t.Name][part.Partition]; p.req.DryRun && part.State == Copying && part.HighWatermark < end {
				list.add(passing, "%s:%d has not caught up: it ends at offset %d here, and the source had reached %d when the check began",
					t.Name, part.Partition, part.HighWatermark, end)
			}
		}
	}
}

// obstacles returns those that the last inspection shows.
func (p *promotion) obstacles(matching catalog) obstacles {
	list := obstacles{}
	p.addUnmirrored(list, matching)
	for i, t := range p.topics {
		_, unusable := p.node.configChanges(t, p.configs[t.Name])
		switch err := cmp.Or(p.found.checkOrigin(t), unusable); {
		case err != nil:
			list.add(lasting, "%s: %v", t.Name, strings.Split(err.Error(), "\n")[0])
			continue
		case p.found.partitions(t.Name) != len(t.Partitions):
			list.add(lasting, "%s has %d partitions at the source, and %d here; retry when `chronik mirror status` shows the new ones",
				t.Name, p.found.partitions(t.Name), len(t.Partitions))
		}
		if p.status[i].Stale {
			list.add("stale", "%s is stale: it may keep records that the source has deleted; delete it here and add it again, or add --accept stale", t.Name)
		}
		p.addPartitions(list, storedIn(t), p.status[i])
	}
	if p.groups.hidden != "" && !p.req.VisibleGroupsOnly {
		list.add(lasting, "%s; grant Describe on the cluster, on all groups and on the topic %s, "+
			"or add --visible-groups-only if the user may describe every group that reads these topics", p.groups.hidden, offsetsTopic)
	}
	p.addUnusableOffsets(list)
	p.addUnusableShares(list)
	for _, group := range p.unstable {
		list.add(draining, "group %s is still committing offsets at the source, perhaps in an open transaction", group)
	}
	for _, readers := range p.groups.readersOf(namesOf(p.topics)) {
		list.add(clients, "%s; stop them", readers)
	}
	return list
}

func (p *promotion) addPartitions(list obstacles, s stored, t Topic) {
	for _, part := range t.Partitions {
		name := fmt.Sprintf("%s:%d", t.Name, part.Partition)
		if part.Damage != "" {
			list.add("damaged", "%s is damaged here: %s; unless a replica repairs it, delete the topic and add it again, or add --accept damaged", name, part.Damage)
		}
		start, knowsStart := p.starts[t.Name][part.Partition]
		switch end, known := p.ends[t.Name][part.Partition]; {
		case part.State == Diverged:
			list.add("diverged", "%s is in state %s, and ends at offset %d here and at %d at the source: %s", name, part.State, part.HighWatermark, end, part.Detail)
		case part.State != Copying:
			list.add(passing, "%s", strings.TrimSuffix(fmt.Sprintf("%s is in state %s: %s", name, part.State, part.Detail), ": "))
		case s.unchecked[part.Partition]:
			list.add(passing, "%s has not been checked for missed tombstones yet", name)
		case !known || !knowsStart:
			list.add(passing, "%s: the source does not list its offsets", name)
		case part.LogStartOffset > start && !t.Keep:
			list.add(passing, "%s begins at offset %d here, and at %d at the source; delete the topic here and add it again", name, part.LogStartOffset, start)
		case part.Lag == 0 && part.HighWatermark < end:
			list.add(draining, "%s ends at offset %d here, and at %d at the source, whose last records are new or not replicated yet", name, part.HighWatermark, end)
		case part.HighWatermark != end:
			list.add(draining, "%s ends at offset %d here, and at %d at the source", name, part.HighWatermark, end)
		case part.OpenTransactions > 0:
			list.add(draining, "%s has an open transaction", name)
		}
	}
}

// addUnusableOffsets adds the groups that would not continue here where they stopped at the source.
func (p *promotion) addUnusableOffsets(list obstacles) {
	img := p.node.o.Meta.Image()
	for _, group := range slices.Sorted(maps.Keys(p.groups.offsets)) {
		for i, t := range p.topics {
			var missing, lower, higher bool // what some of its offsets are here
			for _, o := range offsetsIn(t, p.groups.offsets[group]) {
				here, moved := img.Offset(t.Tenant, group, t.ID, o.Partition)
				missing = missing || !moved
				lower = lower || (moved && here.Offset < min(o.Offset, p.ends[t.Name][o.Partition]))
				higher = higher || (moved && here.Offset > o.Offset)
				if err := checkRetained(group, p.status[i], o.Partition, o.Offset, p.starts); err != nil && !moved {
					list.add(lasting, "%v", err)
				}
			}
			here, exists := img.Group(t.Tenant, group)
			switch trial := checkNoTrial(img, t, group, p.groups.offsets[group]); {
			case trial != nil:
				list.add(lasting, "%v", trial)
			case higher && !wasMoved(t, group, p.groups.offsets[group][t.Name]): // as after a trial
				list.add(lasting, "group %s has higher offsets in %s here, and its last ones at the source were not moved; "+
					"copy them with `chronik mirror move-group --overwrite`, or delete the group in one cluster", group, t.Name)
			case lower:
				list.add(lasting, "group %s has lower offsets in %s here than at the source; "+
					"copy them again with `chronik mirror move-group --overwrite`, or delete the group in one cluster", group, t.Name)
			case missing && here.IsShare():
				list.add(lasting, "group %s is a share group here, but not at the source; delete it in one cluster", group)
			case missing && exists && here.HasMembers():
				list.add(lasting, "group %s has members here, so its offsets in %s cannot be copied; "+
					"stop them, or delete these offsets at the source", group, t.Name)
			case higher: // the mark of a move outlives the group
				list.add(noted, "group %s was moved, and keeps its higher offsets in %s; "+
					"if those are from a later trial, set them with `chronik group reset`", group, t.Name)
			}
		}
	}
}

// movedEnds describes the partitions of a topic whose end at the source has changed.
func (c catalog) movedEnds(t *raftmeta.Topic, before, after map[int32]int64) (list []string) {
	for number := range int32(max(len(t.Partitions), c.partitions(t.Name))) {
		switch end, known := after[number]; {
		case !known:
			list = append(list, fmt.Sprintf("%s:%d: the source does not list its end offset, so it may have new records", t.Name, number))
		case end != before[number]:
			list = append(list, fmt.Sprintf("%s:%d has new records at the source, from offset %d to %d", t.Name, number, before[number], end-1))
		}
	}
	return list
}
