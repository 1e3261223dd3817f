package topics

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/partition/lag"
)

const shareType = "share"

// sharePosition is the progress of a share group in one partition. Its Offset is the start offset.
type sharePosition struct {
	groupPosition
	Owed    int64    `json:"dead_letters_owed"`
	Members []string `json:"members"`
	// The records that the group has given up since its last reset.
	Discarded int64 `json:"discarded,omitempty"`
	Expired   int64 `json:"expired,omitempty"`
}

// findShareGroup returns nil if there is no share group of that name, or if the cluster cannot tell. Its error is that
// of a share group which the user may not describe.
func findShareGroup(ctx context.Context, adm *kadm.Client, name string) (*kadm.DescribedShareGroup, error) {
	described, err := adm.DescribeShareGroups(ctx, name)
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return nil, groupError(name, err)
	}
	if g, ok := described[name]; ok && g.Err == nil {
		return &g, nil
	}
	return nil, nil
}

// sharePositions returns the positions of each group that its coordinator has described, and the first error. It does not
// use kadm, which drops the tagged fields with the owed dead letters and the lost records.
func sharePositions(ctx context.Context, cl *kgo.Client, groups ...string) (map[string][]sharePosition, error) {
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	for _, name := range groups {
		req.Groups = append(req.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: name})
	}
	resp, failed := req.RequestWith(ctx, cl)
	if resp == nil {
		return nil, failed
	}
	found := map[string][]sharePosition{}
	for _, g := range resp.Groups {
		err, positions := kerr.ErrorForCode(g.ErrorCode), []sharePosition{}
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
				at := sharePosition{groupPosition{Topic: t.Topic, Partition: p.Partition, Offset: p.StartOffset, Lag: p.Lag}, 0, []string{}, 0, 0}
				tagged := map[uint32]*int64{lag.OwedTag: &at.Owed, lag.DiscardedTag: &at.Discarded, lag.ExpiredTag: &at.Expired}
				p.UnknownTags.Each(func(tag uint32, value []byte) {
					if tagged[tag] != nil && len(value) == 8 {
						*tagged[tag] = int64(binary.BigEndian.Uint64(value))
					}
				})
				positions = append(positions, at)
			}
		}
		failed = cmp.Or(failed, err)
		if err == nil {
			slices.SortFunc(positions, func(a, b sharePosition) int {
				return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
			})
			found[g.GroupID] = positions
		}
	}
	return found, failed
}

func (p sharePosition) lagIsUnknown() bool { return p.Lag < 0 }

const whyLagIsUnknown = "has no leader that responds, or the group has not fetched from its topic yet"

// addShareLags is totalLags for share groups.
func addShareLags(ctx context.Context, a *client.App, cl *kgo.Client, groups []string, totals map[string]int64) {
	if len(groups) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, lagWait)
	defer cancel()
	found, failed := sharePositions(ctx, cl, groups...)
	for _, name := range groups {
		positions, ok := found[name]
		for _, p := range positions {
			totals[name] += max(p.Lag, 0)
		}
		if !ok || slices.ContainsFunc(positions, sharePosition.lagIsUnknown) {
			totals[name], failed = -1, cmp.Or(failed, errors.New("a partition "+whyLagIsUnknown))
		}
	}
	if failed != nil {
		a.Note("warning", fmt.Sprint("the lag of some share groups is unknown: ", failed))
	}
}

func (c *groupDescribeCmd) describeShare(ctx context.Context, a *client.App, cl *kgo.Client, g *kadm.DescribedShareGroup) error {
	found, err := sharePositions(ctx, cl, c.Name)
	if err != nil {
		return groupError(c.Name, err)
	}
	positions, ends := found[c.Name], kadm.ListedOffsets{}
	var topics []string
	for _, p := range positions {
		topics = append(topics, p.Topic)
	}
	if len(topics) > 0 {
		listing, cancel := context.WithTimeout(ctx, lagWait)
		defer cancel()
		ends, _ = kadm.NewClient(cl).ListEndOffsets(listing, slices.Compact(topics)...) // a failure leaves -1
	}
	for i := range positions {
		p := &positions[i]
		p.End = client.OffsetOf(ends, p.Topic, p.Partition)
		if p.lagIsUnknown() {
			a.Note("warning", fmt.Sprintf("the lag of %s:%d is unknown: it %s", a.Inline(p.Topic), p.Partition, whyLagIsUnknown))
		}
		if p.Discarded+p.Expired > 0 {
			a.Note("warning", fmt.Sprintf("the group has lost %s of %s:%d: %d discarded without a dead letter topic, %d deleted before it had finished them",
				client.Counted(int(p.Discarded+p.Expired), "record"), a.Inline(p.Topic), p.Partition, p.Discarded, p.Expired))
		}
		for _, m := range g.Members {
			if m.Assignment.Lookup(p.Topic, p.Partition) {
				p.Members = append(p.Members, m.MemberID)
			}
		}
	}
	t := client.NewTable("TOPIC", "PARTITION", "START OFFSET", "END", "LAG", "DEAD LETTERS OWED", "MEMBERS")
	for _, p := range positions {
		t.Add(p.Topic, p.Partition, ifKnown(p.Offset), ifKnown(p.End), ifKnown(p.Lag), p.Owed, len(p.Members))
	}
	return c.print(ctx, a, cl, groupSummary{shareType, g.GroupState, g.Assignor, len(g.Members)}, positions, t)
}

// resetShare is Run for a share group, whose start offsets take the place of committed ones.
func (c *groupResetCmd) resetShare(ctx context.Context, a *client.App, cl *kgo.Client, creates bool) error {
	found, err := sharePositions(ctx, cl, c.Name)
	if err != nil {
		return groupError(c.Name, err)
	}
	adm, old := kadm.NewClient(cl), kadm.OffsetResponses{}
	for _, p := range found[c.Name] {
		old.Add(kadm.OffsetResponse{Offset: kadm.Offset{Topic: p.Topic, Partition: p.Partition, At: p.Offset}})
	}
	offsets, err := c.targets(ctx, a, adm, old)
	if err != nil {
		return err
	}
	if !c.DryRun {
		altered, err := adm.AlterShareGroupOffsets(ctx, c.Name, offsets)
		switch err := cmp.Or(err, altered.Error()); {
		case errors.Is(err, kerr.NonEmptyGroup):
			return cmp.Or(explainOwed(ctx, cl, c.Name, err), errors.New("offsets can be moved only while the group has no members"))
		case err != nil:
			return groupError(c.Name, err)
		}
	}
	if c.Partition >= 0 && old[c.Topic] == nil {
		a.Note("warning", fmt.Sprintf("this also starts the group in the other partitions of topic %s, by its current "+
			"share.auto.offset.reset; with the default, latest, it skips their existing records unless you reset them too", c.Topic))
	}
	return c.print(ctx, a, adm, old, offsets, creates)
}

// explainOwed returns a more precise error than NON_EMPTY_GROUP for a share group that owes dead letters, or nil.
func explainOwed(ctx context.Context, cl *kgo.Client, group string, err error) error {
	if !errors.Is(err, kerr.NonEmptyGroup) {
		return nil
	}
	found, _ := sharePositions(ctx, cl, group) // err stands if this fails
	if !slices.ContainsFunc(found[group], func(p sharePosition) bool { return p.Owed > 0 }) {
		return nil
	}
	return fmt.Errorf("group %s has dead letters that are not written yet: repair its dead letter topic, or discard them with "+
		"`chronik group alter --delete errors.deadletterqueue.topic.name`. The group must also have no members", group)
}
