package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/raftmeta"
)

// PromoteRequest makes the selected mirror topics writable.
type PromoteRequest struct {
	Selection
	Force bool `json:"force"` // skip the checks, and accept the loss of what has not been copied
	// VisibleGroupsOnly accepts that the source may have groups which its user cannot see.
	VisibleGroupsOnly bool `json:"visible_groups_only"`
	// DryRun changes nothing, and makes only the checks that do not need stopped clients.
	DryRun bool     `json:"dry_run,omitempty"`
	Accept []string `json:"accept,omitempty"` // doubts to ignore
}

// PromoteResult says what was done.
type PromoteResult struct {
	Topics []string `json:"topics"`
	Groups []string `json:"groups"` // whose offsets were copied
	// LateWrites lists the partitions that may have been written to at the source after the checks.
	LateWrites []string `json:"late_writes"`
	// LateCommits lists the groups that may have read on at the source after the checks.
	LateCommits []string     `json:"late_commits"`
	Warnings    []string     `json:"warnings"`
	Differences []Difference `json:"differences"`
}

// Difference is a setting that some topics have with another value here than at the source.
type Difference struct {
	Config string   `json:"config"`
	Source string   `json:"source"`
	Here   string   `json:"here"`
	Topics []string `json:"topics"`
}

// Promote copies the offsets of groups that have none here, and then removes the mirror state from each topic. It can be
// repeated after a crash at any step, and then also checks the source of the topics that are promoted already.
func (n *Node) Promote(ctx context.Context, req PromoteRequest) (PromoteResult, error) {
	if slices.ContainsFunc(req.Accept, func(name string) bool { return !slices.Contains(doubts, obstacleKind(name)) }) {
		return PromoteResult{}, reject("only these can be accepted: %v", doubts)
	}
	mirrors, earlier, err := n.begin(ctx, req.Selection)
	if err != nil {
		return PromoteResult{}, err
	}
	if len(mirrors) == 0 && (len(earlier) == 0 || req.DryRun) { // a dry run does not look for late writes
		return PromoteResult{}, reject("no mirror topic of source %s matches '%s'; unless one of the two is misspelled, "+
			"the topics have been promoted already", req.Source, req.Topics)
	}
	r, err := n.open(req.Source)
	switch {
	case err == nil:
		defer r.Close()
	case !req.Force:
		return PromoteResult{}, err
	}
	p := &promotion{
		node: n, req: req, remote: r, topics: mirrors,
		PromoteResult: PromoteResult{[]string{}, []string{}, []string{}, []string{}, []string{}, []Difference{}},
	}
	if len(mirrors) > 0 {
		if err := p.promote(ctx, err); err != nil {
			return p.PromoteResult, r.explain(err)
		}
	}
	if !req.DryRun {
		p.finish(ctx, earlier)
	}
	return p.PromoteResult, nil
}

// promote makes p.topics writable. err is that of the connection to the source.
func (p *promotion) promote(ctx context.Context, err error) error {
	if err == nil {
		err = p.inspect(ctx)
	}
	switch {
	case err == nil:
		if err := p.check(ctx); err != nil {
			return err
		}
	case p.req.Force:
		p.Warnings = append(p.Warnings, fmt.Sprintf("the lag is unknown, and no group's offsets were copied: %v", err))
		p.groups = sourceGroups{}
	default:
		return err
	}
	if p.groups.hidden != "" && p.req.VisibleGroupsOnly {
		p.Warnings = append(p.Warnings, "only the visible groups were checked and copied: "+p.groups.hidden)
	}
	for _, group := range p.groups.undescribed {
		p.Warnings = append(p.Warnings, "group "+group+" has members at the source, which does not say what they read; check that it is not these topics")
	}
	for i, t := range p.topics {
		p.compareConfigs(t)
		p.warnOfTopic(i)
	}
	p.warnOfSchemas(ctx)
	if err := p.copyOffsets(ctx); err != nil {
		return err
	}
	if err := p.copyShares(ctx); err != nil {
		return err
	}
	if p.req.DryRun {
		p.Topics = namesOf(p.topics)
		return nil
	}
	return p.detach(ctx)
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
	req    PromoteRequest

	// What inspect last found.
	found    catalog
	groups   sourceGroups
	unstable []string // groups
	configs  map[string]sourceConfigs
	ends     partitionOffsets
	starts   partitionOffsets
	status   []Topic // in the order of topics
}

func (p *promotion) inspect(ctx context.Context) (err error) {
	p.topics = p.node.current(p.topics)
	p.groups, err = p.remote.groups(ctx)
	if err != nil {
		return reject("cannot read the groups at the source: %v", err)
	}
	p.unstable = p.remote.unstable(ctx, slices.Sorted(maps.Keys(p.groups.offsets)), p.topics)
	p.configs = readConfigs(ctx, p.remote, namesOf(p.topics), nil)
	p.ends, p.found, err = p.remote.ends(ctx, p.topics)
	if err != nil {
		return reject("cannot read the end offsets at the source: %v", err)
	}
	p.status = p.node.Describe(ctx, p.topics)
	p.starts, _ = p.found.list(ctx, p.remote, logStart) // afterward, because the starts here follow them
	return nil
}

// copyOffsets commits the offsets of each group in the topics where it has none here. A dry run only gives the warnings.
func (p *promotion) copyOffsets(ctx context.Context) error {
	for _, group := range slices.Sorted(maps.Keys(p.groups.offsets)) {
		var offsets []raftmeta.CommittedOffset
		for i := range p.topics {
			offsets = append(offsets, p.offsetsToCopy(group, i)...)
		}
		if len(offsets) == 0 {
			continue
		}
		img := p.node.o.Meta.Image()
		p.Warnings = append(p.Warnings, warnOfUncommitted(img, group, p.topics, p.groups.offsets[group])...)
		if _, exists := img.Group(p.req.Tenant, group); exists { // it outlives the offsets in a deleted topic
			p.Warnings = append(p.Warnings, "group "+group+" exists here, and gets offsets from the source; if it had read further here "+
				"in a topic that you have copied again, set its offsets with `chronik group reset`")
		}
		if p.req.DryRun {
			continue
		}
		switch err := p.node.commit(ctx, p.req.Tenant, group, offsets); {
		case errors.Is(err, errHasMembers) && p.req.Force:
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

func (p *promotion) offsetsToCopy(group string, topic int) (offsets []raftmeta.CommittedOffset) {
	t, img := p.topics[topic], p.node.o.Meta.Image()
	for _, o := range offsetsIn(t, p.groups.offsets[group]) {
		if p.found.checkOrigin(t) != nil || !t.Has(o.Partition) { // with an error, they belong to another topic
			continue
		}
		_, moved := img.Offset(t.Tenant, group, t.ID, o.Partition)
		switch part := p.status[topic].Partitions[o.Partition]; {
		case moved:
		case part.State == Diverged || part.HighWatermark < 0:
			p.Warnings = append(p.Warnings, fmt.Sprintf("the offset of group %s in %s:%d was not copied, because of state %s",
				group, t.Name, o.Partition, part.State))
		case p.req.DryRun && o.Offset <= p.ends[t.Name][o.Partition]: // the mirror will have reached it
			offsets = append(offsets, o)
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

// overrides is atPromotion, if the source still has the topic.
func (p *promotion) overrides(t *raftmeta.Topic) (taken []raftmeta.ConfigOp, left []string) {
	if p.found.checkOrigin(t) != nil {
		return nil, nil
	}
	return p.configs[t.Name].atPromotion(t, p.node.o.Settings.Layers())
}

// compareConfigs adds the settings in which a topic will differ from its source.
func (p *promotion) compareConfigs(t *raftmeta.Topic) {
	origin := p.found.topics[t.Name]
	if p.found.checkOrigin(t) != nil || len(origin.Partitions) == 0 {
		return
	}
	all := []Difference{{"replication factor", fmt.Sprint(len(origin.Partitions[0].Replicas)), fmt.Sprint(t.ReplicationFactor()), nil}}
	taken, left := p.overrides(t)
	if len(left) > 0 {
		p.Warnings = append(p.Warnings, fmt.Sprintf("%s does not get these configs of its source: %s; set those that you need with `chronik topic alter`",
			t.Name, strings.Join(left, ", ")))
	}
	change := raftmeta.ConfigChange{Ops: taken}
	for _, v := range config.ResolveTopic(change.Applied(t.Config), p.node.o.Settings.Layers()).Values() {
		if there, known := p.configs[t.Name].values[v.Name]; known && !config.FollowsSource(t.Config, v.Name) {
			all = append(all, Difference{v.Name, there, v.Value, nil})
		}
	}
	for _, d := range slices.DeleteFunc(all, func(d Difference) bool { return d.Source == d.Here }) {
		i := slices.IndexFunc(p.Differences, func(o Difference) bool { return o.Config == d.Config && o.Source == d.Source && o.Here == d.Here })
		if i < 0 {
			i = len(p.Differences)
			p.Differences = append(p.Differences, d)
		}
		p.Differences[i].Topics = append(p.Differences[i].Topics, t.Name)
	}
}

func (p *promotion) warnOfTopic(i int) {
	t := p.topics[i]
	beginsLater := func(part Partition) bool { return part.LogStartOffset > p.starts[t.Name][part.Partition] }
	if !p.req.Force && p.status != nil && p.status[i].has(beginsLater) {
		p.Warnings = append(p.Warnings, t.Name+" lacks old records that the source still has, because its own retention has deleted them")
	}
	if len(storedIn(t).skipped) > 0 {
		p.Warnings = append(p.Warnings, t.Name+" lacks records that the source deleted before they were copied")
	}
	if p.holdsRetention(i) {
		p.Warnings = append(p.Warnings, fmt.Sprintf("%s may have the only copy of its records, so it gets no retention; to apply the last one known from the source, run "+
			"`chronik topic alter %[1]s -c retention.ms=%s -c retention.bytes=%s`", t.Name, t.Config["retention.ms"], t.Config["retention.bytes"]))
	}
}

// holdsRetention reports whether a topic must continue to expire nothing. A mirror deletes only what its source has deleted, so a
// stopped one may have records that the source's retention would delete at once. So may one whose configs are outdated.
func (p *promotion) holdsRetention(i int) bool {
	t := p.topics[i]
	c := config.ResolveTopic(t.Config, p.node.o.Settings.Layers()).Topic()
	changes, err := p.node.configChanges(t, p.configs[t.Name])
	unsure := p.found.checkOrigin(t) != nil || p.status == nil || p.status[i].State.Stopped() ||
		(p.req.Force && (err != nil || len(changes) > 0)) // otherwise detach takes the source's
	return unsure && !storedIn(t).keep && c.CleanupDelete && (c.Retention >= 0 || c.RetentionBytes >= 0)
}

// detach makes the topics writable, and returns when all nodes that respond know it.
func (p *promotion) detach(ctx context.Context) error {
	for i, t := range p.topics {
		ops := markCopied()
		if !p.req.Force {
			ops = storedIn(t).promote(p.ends[t.Name], slices.Sorted(maps.Values(p.groups.hashes(t.Name))))
			if err := p.node.takeConfigs(ctx, p.remote, t, p.configs[t.Name]); err != nil {
				return fmt.Errorf("%d of %d topics were promoted, but %s could not take its source's configs; repeat the command: %w",
					len(p.Topics), len(p.topics), t.Name, err)
			}
		}
		taken, _ := p.overrides(t)
		ops = append(ops, taken...)
		if p.holdsRetention(i) {
			ops = append(ops, raftmeta.ConfigOp{Key: "retention.ms", Value: "-1"}, raftmeta.ConfigOp{Key: "retention.bytes", Value: "-1"})
		}
		if err := p.node.apply(ctx, t, ops); err != nil {
			return fmt.Errorf("%d of %d topics were promoted, and %s perhaps; repeat the command: %w", len(p.Topics), len(p.topics), t.Name, err)
		}
		p.Topics = append(p.Topics, t.Name)
		p.node.o.Logger.Info("mirror topic promoted", "tenant", t.Tenant, "topic", t.Name, "force", p.req.Force)
	}
	p.node.askAll(ctx, append(p.node.peers.Others(), p.node.o.NodeID), &peerRequest{CatchUp: true}, func(int32, peerResponse) {})
	return nil
}
