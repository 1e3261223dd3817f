package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-stream/chronik/internal/config"
	"github.com/chronik-stream/chronik/internal/deadline"
	"github.com/chronik-stream/chronik/raftmeta"
)

// PromoteRequest makes the selected mirror topics writable.
type PromoteRequest struct {
	Selection
	Force bool `json:"force"` // skip the checks, and accept the loss of what has not been copied
	// VisibleGroupsOnly accepts that the source may have groups which its user cannot see.
	VisibleGroupsOnly bool `json:"visible_groups_only"`
}

// PromoteResult says what was done.
type PromoteResult struct {
	Topics []string `json:"topics"`
	Groups []string `json:"groups"` // whose offsets were copied
	// LateWrites lists the partitions that may have been written to at the source after the checks.
	LateWrites []string `json:"late_writes"`
	// LateCommits lists the groups that may have read on at the source after the checks.
	LateCommits []string `json:"late_commits"`
	Warnings    []string `json:"warnings"`
}

// Promote copies the offsets of groups that have none here, and then removes the mirror state from each topic. It can be
// repeated after a crash at any step, and then also checks the source of the topics that are promoted already.
func (n *Node) Promote(ctx context.Context, req PromoteRequest) (PromoteResult, error) {
	p := &promotion{node: n, visibleGroupsOnly: req.VisibleGroupsOnly}
	p.PromoteResult = PromoteResult{[]string{}, []string{}, []string{}, []string{}, []string{}}
	if err := n.begin(ctx, req.Selection); err != nil {
		return p.PromoteResult, err
	}
	p.topics, _ = req.find(n.o.Meta.Image()) // begin has checked it
	earlier, _ := req.findBy(config.MirrorPromotedFrom, n.o.Meta.Image())
	if len(p.topics)+len(earlier) == 0 {
		return p.PromoteResult, reject("no mirror topic of source %s matches '%s'; unless one of the two is misspelled, the topics have been promoted already", req.Source, req.Topics)
	}
	r, err := n.open(req.Source)
	if err == nil {
		defer r.Close()
		p.remote = r
	}
	if len(p.topics) > 0 {
		err = p.promote(ctx, req, err)
	} else if req.Force {
		err = nil
	}
	if err == nil {
		p.finish(ctx, earlier, req.Force)
	}
	return p.PromoteResult, err
}

// promote makes p.topics writable. err is that of the connection to the source.
func (p *promotion) promote(ctx context.Context, req PromoteRequest, err error) error {
	if err == nil {
		err = p.inspect(ctx)
	}
	switch {
	case req.Force:
		p.warnOfForce(err)
		err = nil
	case err == nil:
		err = p.check(ctx, req.Selection)
	}
	if p.groups.hidden != "" && p.visibleGroupsOnly {
		p.Warnings = append(p.Warnings, "only the visible groups were checked and copied: "+p.groups.hidden)
	}
	for _, group := range p.groups.undescribed {
		p.Warnings = append(p.Warnings, "group "+group+" has members at the source, which does not say what they read; check that it is not these topics")
	}
	if err == nil {
		err = p.copyOffsets(ctx, req.Tenant, req.Force)
	}
	if err == nil {
		err = p.copyShares(ctx, req.Tenant, req.Force)
	}
	if err == nil {
		err = p.detach(ctx, req.Force)
	}
	return err
}

func (n *Node) quietTime() time.Duration {
	return n.o.Settings.Resolved().Millis("mirror.promote.quiet.ms")
}

// promotion is one run of Promote.
type promotion struct {
	PromoteResult
	node   *Node
	remote remote
	topics []*raftmeta.Topic

	visibleGroupsOnly bool

	// What inspect last found.
	found    catalog
	groups   sourceGroups
	unstable []string // groups
	configs  map[string]sourceConfigs
	ends     kadm.ListedOffsets
	starts   kadm.ListedOffsets
	status   []Topic // in the order of topics
}

func (p *promotion) inspect(ctx context.Context) (err error) {
	p.topics = p.node.current(p.topics)
	p.groups, err = p.remote.groups(ctx)
	if err != nil {
		p.groups = sourceGroups{}
		return reject("cannot read the groups at the source: %v", err)
	}
	p.unstable = p.remote.unstable(ctx, p.groups, p.topics)
	p.configs = readConfigs(ctx, p.remote, namesOf(p.topics))
	p.ends, p.found, err = p.remote.ends(ctx, p.topics)
	if err != nil {
		p.groups = sourceGroups{}
		return reject("cannot read the end offsets at the source: %v", err)
	}
	p.status = p.node.Describe(ctx, p.topics)
	p.starts = p.remote.starts(ctx, namesOf(p.topics)) // afterward, because the starts here follow them
	return nil
}

// check waits for mirror.promote.quiet.ms, unless waiting cannot help, and rejects a cut-over that could lose or repeat
// records.
func (p *promotion) check(ctx context.Context, s Selection) error {
	_, names, err := p.remote.matching(ctx, s)
	if _, none := errors.AsType[Rejection](err); err != nil && !none {
		return err
	}
	lasting, passing := p.obstacles()
	for _, name := range names {
		switch t, exists := p.node.o.Meta.Image().Topic(s.Tenant, name); {
		case !exists:
			lasting = append(lasting, name+" matches at the source, but is not mirrored; add it, or use a narrower pattern")
		case t.Config[config.MirrorSource] != s.Source && t.Config[config.MirrorClusterID] != p.found.clusterID:
			lasting = append(lasting, name+" matches at the source, but the topic of that name here is not a copy of it; "+
				"delete it here and add it, or use a narrower pattern")
		}
	}
	if len(lasting) == 0 {
		before, committed, quiet := p.ends, p.groups.offsets, p.node.quietTime()
		if err := deadline.Sleep(ctx, quiet); err != nil {
			return err
		}
		if err := p.inspect(ctx); err != nil {
			return err
		}
		lasting, passing = p.obstacles()
		for _, t := range p.topics {
			for _, moved := range movedEnds(t, before, p.ends) {
				lasting = append(lasting, moved+"; stop its producers")
			}
		}
		for _, group := range slices.Sorted(maps.Keys(p.groups.offsets)) { // a consumer that assigns its partitions is not a member
			changed := func(t *raftmeta.Topic) bool {
				return !maps.Equal(committed[group][t.Name], p.groups.offsets[group][t.Name])
			}
			if slices.ContainsFunc(p.topics, changed) {
				lasting = append(lasting, fmt.Sprintf("group %s still commits offsets at the source; stop its consumers", group))
			}
		}
	}
	left := append(lasting, passing...)
	if len(left) == 0 {
		return nil
	}
	const maxListed = 30
	if len(left) > maxListed {
		left = append(left[:maxListed], fmt.Sprintf("and %d more", len(left)-maxListed))
	}
	return reject("the cut-over is not safe, so nothing was promoted:\n  %s", strings.Join(left, "\n  "))
}

// obstacles lists what speaks against the promotion. The passing ones can go away by themselves.
func (p *promotion) obstacles() (lasting, passing []string) {
	for i, t := range p.topics {
		origin, err := p.found.origin(t)
		switch err := errors.Join(err, p.configs[t.Name].err); {
		case err != nil:
			lasting = append(lasting, fmt.Sprintf("%s: %v", t.Name, strings.Split(err.Error(), "\n")[0]))
			continue
		case len(origin.Partitions) != len(t.Partitions):
			lasting = append(lasting, fmt.Sprintf("%s has %d partitions at the source, and %d here; retry when `chronik mirror status` shows the new ones", t.Name, len(origin.Partitions), len(t.Partitions)))
		case p.status[i].Stale:
			lasting = append(lasting, t.Name+" is stale: it may keep records that the source has deleted; delete it here and add it again")
		}
		for _, part := range p.status[i].Partitions {
			name := fmt.Sprintf("%s:%d", t.Name, part.Partition)
			start, knowsStart := offsetOf(p.starts, t.Name, part.Partition)
			switch end, known := offsetOf(p.ends, t.Name, part.Partition); {
			case part.State == Diverged:
				lasting = append(lasting, fmt.Sprintf("%s is in state %s: %s", name, part.State, part.Detail))
			case part.Damage != "":
				lasting = append(lasting, fmt.Sprintf("%s is damaged here: %s; unless a replica repairs it, delete the topic and add it again", name, part.Damage))
			case part.State != Copying:
				passing = append(passing, strings.TrimSuffix(fmt.Sprintf("%s is in state %s: %s", name, part.State, part.Detail), ": "))
			case isListed(t, config.MirrorUnchecked, part.Partition):
				passing = append(passing, name+" has not been checked for missed tombstones yet")
			case !known || !knowsStart:
				passing = append(passing, name+": the source does not list its offsets")
			case part.LogStartOffset > start && !p.status[i].Keep:
				passing = append(passing, fmt.Sprintf("%s begins at offset %d here, and at %d at the source; delete the topic here and add it again",
					name, part.LogStartOffset, start))
			case part.Lag == 0 && part.HighWatermark < end:
				passing = append(passing, fmt.Sprintf("%s ends at offset %d here, and at %d at the source, whose last records are new or not replicated yet",
					name, part.HighWatermark, end))
			case part.HighWatermark != end:
				passing = append(passing, fmt.Sprintf("%s ends at offset %d here, and at %d at the source", name, part.HighWatermark, end))
			case part.OpenTransactions > 0:
				passing = append(passing, name+" has an open transaction")
			}
		}
	}
	if p.groups.hidden != "" && !p.visibleGroupsOnly {
		lasting = append(lasting, p.groups.hidden+"; grant Describe on the cluster, on all groups and on the topic "+offsetsTopic+", "+
			"or add --visible-groups-only if the user may describe every group that reads these topics")
	}
	lasting = append(lasting, p.unusableOffsets()...)
	for _, group := range slices.Sorted(maps.Keys(p.groups.shares)) {
		lasting = append(lasting, p.shareObstacles(group)...)
	}
	for _, group := range p.unstable {
		passing = append(passing, fmt.Sprintf("group %s is still committing offsets at the source, perhaps in an open transaction", group))
	}
	names := namesOf(p.topics)
	for _, group := range slices.Sorted(maps.Keys(p.groups.reading)) {
		if i := slices.IndexFunc(p.groups.reading[group], func(name string) bool { return slices.Contains(names, name) }); i >= 0 {
			lasting = append(lasting, fmt.Sprintf("group %s has members at the source that read %s; stop them", group, p.groups.reading[group][i]))
		}
	}
	return lasting, passing
}

// unusableOffsets describes the groups that would not continue here where they stopped at the source.
func (p *promotion) unusableOffsets() (list []string) {
	img := p.node.o.Meta.Image()
	for _, group := range slices.Sorted(maps.Keys(p.groups.offsets)) {
		for i, t := range p.topics {
			for _, o := range offsetsIn(t, p.groups.offsets[group]) {
				_, moved := img.Offset(t.Tenant, group, t.ID, o.Partition)
				if err := checkRetained(group, p.status[i], o.Partition, o.Offset, p.starts); err != nil && !moved {
					list = append(list, err.Error())
				}
			}
			here, exists := img.Group(t.Tenant, group)
			trial := checkNoTrial(img, t, group, p.groups.offsets[group])
			switch missing, lower, higher := p.compareOffsets(t, group, p.groups.offsets[group]); {
			case trial != nil:
				list = append(list, trial.Error())
			case higher && !wasMoved(t, group, p.groups.offsets[group][t.Name]): // as after a trial
				list = append(list, fmt.Sprintf("group %s has higher offsets in %s here, and its last ones at the source were not moved; "+
					"copy them with `chronik mirror move-group --overwrite`, or delete the group in one cluster", group, t.Name))
			case lower:
				list = append(list, fmt.Sprintf("group %s has lower offsets in %s here than at the source; "+
					"copy them again with `chronik mirror move-group --overwrite`, or delete the group in one cluster", group, t.Name))
			case missing && here.IsShare():
				list = append(list, fmt.Sprintf("group %s is a share group here, but not at the source; delete it in one cluster", group))
			case missing && exists && here.HasMembers():
				list = append(list, fmt.Sprintf("group %s has members here, so its offsets in %s cannot be copied; "+
					"stop them, or delete these offsets at the source", group, t.Name))
			}
		}
	}
	return list
}

// compareOffsets reports whether any of a group's offsets at the source is missing here, lower here, or higher here.
func (p *promotion) compareOffsets(t *raftmeta.Topic, group string, committed groupOffsets) (missing, lower, higher bool) {
	img := p.node.o.Meta.Image()
	for _, o := range offsetsIn(t, committed) {
		here, moved := img.Offset(t.Tenant, group, t.ID, o.Partition)
		end, _ := offsetOf(p.ends, t.Name, o.Partition)
		missing, lower = missing || !moved, lower || moved && here.Offset < min(o.Offset, end)
		higher = higher || moved && here.Offset > o.Offset
	}
	return missing, lower, higher
}

// movedEnds describes the partitions of a topic whose end at the source has changed.
func movedEnds(t *raftmeta.Topic, before, after kadm.ListedOffsets) (list []string) {
	for number := range int32(max(len(t.Partitions), len(after[t.Name]))) {
		was, _ := offsetOf(before, t.Name, number)
		switch is, known := offsetOf(after, t.Name, number); {
		case !known:
			list = append(list, fmt.Sprintf("%s:%d: the source does not list its end offset, so it may have new records", t.Name, number))
		case is != was:
			list = append(list, fmt.Sprintf("%s:%d has new records at the source, from offset %d to %d", t.Name, number, was, is-1))
		}
	}
	return list
}

func (p *promotion) warnOfForce(inspection error) {
	if inspection != nil {
		p.Warnings = append(p.Warnings, fmt.Sprintf("the lag is unknown, and no group's offsets were copied: %v", inspection))
		return
	}
	lasting, passing := p.obstacles()
	for _, obstacle := range append(lasting, passing...) {
		p.Warnings = append(p.Warnings, "ignored: "+obstacle)
	}
}

// copyOffsets commits the offsets of each group in the topics where it has none here.
func (p *promotion) copyOffsets(ctx context.Context, tenant string, force bool) error {
	for _, group := range slices.Sorted(maps.Keys(p.groups.offsets)) {
		var offsets []raftmeta.CommittedOffset
		for i := range p.topics {
			offsets = append(offsets, p.offsetsToCopy(tenant, group, i)...)
		}
		if len(offsets) == 0 {
			continue
		}
		switch err := p.node.commit(ctx, tenant, group, offsets); {
		case errors.Is(err, errHasMembers) && force:
			p.Warnings = append(p.Warnings, fmt.Sprintf("the offsets of group %s were not copied, because it has members here", group))
		case err != nil:
			return fmt.Errorf("no topic was promoted, because the offsets of group %s could not be copied; those of the %d groups before it "+
				"were, so leave their consumers stopped until you have repeated the command: %w", group, len(p.Groups), err)
		default:
			p.Groups = append(p.Groups, group)
		}
	}
	return nil
}

func (p *promotion) offsetsToCopy(tenant, group string, topic int) (offsets []raftmeta.CommittedOffset) {
	t, img := p.topics[topic], p.node.o.Meta.Image()
	if _, err := p.found.origin(t); err != nil {
		return nil // they belong to another topic
	}
	for _, o := range offsetsIn(t, p.groups.offsets[group]) {
		if !t.Has(o.Partition) {
			continue
		}
		_, moved := img.Offset(tenant, group, t.ID, o.Partition)
		switch part := p.status[topic].Partitions[o.Partition]; {
		case moved:
		case part.State == Diverged || part.HighWatermark < 0:
			p.Warnings = append(p.Warnings, fmt.Sprintf("the offset of group %s in %s:%d was not copied, because of state %s",
				group, t.Name, o.Partition, part.State))
		case o.Offset > part.HighWatermark: // new records will take the offsets in between
			p.Warnings = append(p.Warnings, fmt.Sprintf("group %s gets offset %d in %s:%d, where the topic ends, instead of %d",
				group, part.HighWatermark, t.Name, o.Partition, o.Offset))
			o.Offset = part.HighWatermark
			fallthrough
		default:
			offsets = append(offsets, o)
		}
	}
	return offsets
}

func (p *promotion) beginsLater(t Topic) bool {
	return slices.ContainsFunc(t.Partitions, func(part Partition) bool {
		start, _ := offsetOf(p.starts, t.Name, part.Partition)
		return part.LogStartOffset > start
	})
}

// detach makes the topics writable, and returns when all nodes that respond know it.
func (p *promotion) detach(ctx context.Context, force bool) error {
	for i, t := range p.topics {
		ops := removeState()
		if !force && p.beginsLater(p.status[i]) {
			p.Warnings = append(p.Warnings, t.Name+" lacks old records that the source still has, because its own retention has deleted them")
		}
		if t.Config[config.MirrorSkipped] != "" {
			p.Warnings = append(p.Warnings, t.Name+" lacks records that the source deleted before they were copied")
		}
		if !force {
			ops = append(ops, p.pendingCheck(t)...)
			if err := p.node.takeConfigs(ctx, t, p.configs[t.Name]); err != nil {
				p.Warnings = append(p.Warnings, fmt.Sprintf("%s keeps its configs: %v", t.Name, err))
			}
		}
		if err := p.node.changeConfig(ctx, t, ops...); err != nil {
			return fmt.Errorf("%d of %d topics were promoted, and %s perhaps; repeat the command: %w", len(p.Topics), len(p.topics), t.Name, err)
		}
		p.Topics = append(p.Topics, t.Name)
		p.node.o.Logger.Info("mirror topic promoted", "tenant", t.Tenant, "topic", t.Name, "force", force)
	}
	asks := map[int32]*peerRequest{}
	for b := range p.node.o.Meta.Image().Brokers() {
		asks[b.ID] = &peerRequest{CatchUp: true}
	}
	p.node.askAll(ctx, asks, func(int32, peerResponse) {})
	return nil
}
