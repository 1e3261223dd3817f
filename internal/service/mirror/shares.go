package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-stream/chronik/raftmeta"
)

// addShareGroups adds the start offsets of share groups, which are the most that another cluster can learn of their progress.
func (all *sourceGroups) addShareGroups(ctx context.Context, adm *kadm.Client, listed kadm.ListedGroups) error {
	described, describeError := describeVisible(ctx, listed.Groups(), adm.DescribeShareGroups)
	offsets, offsetsError := describeVisible(ctx, listed.Groups(), adm.DescribeShareGroupOffsets)
	err := errors.Join(describeError, offsetsError)
	for _, g := range listed.Sorted() {
		start, visible := offsets[g.Group]
		if !visible {
			all.denied = append(all.denied, g.Group)
			continue
		}
		err = errors.Join(err, described[g.Group].Err, start.Err)
		all.shares[g.Group] = start.Offsets
		var topics []string
		for _, m := range described[g.Group].Members {
			topics = append(topics, m.SubscribedTopicNames...)
		}
		if isActive(g) || len(topics) > 0 {
			all.addReader(g, topics, maps.Keys(start.Offsets))
		}
	}
	if err != nil {
		return fmt.Errorf("the share groups: %w", err)
	}
	return nil
}

// sharePositions returns where a share group of the source must continue here and its lag from there, and adds why it cannot.
// A source shows no start offset for a partition in which the group has acknowledged nothing. The group may then be at either
// end, and the position is the one that skips nothing.
func (p *promotion) sharePositions(img *raftmeta.Image, group string, list obstacles) (positions []raftmeta.SharePosition, lag int64) {
	for i, t := range p.topics {
		listed := p.groups.shares[group][t.Name]
		if p.found.checkOrigin(t) != nil {
			continue // the offsets belong to another topic
		}
		if len(listed) == 0 {
			if img.Share(t.Tenant, group, raftmeta.TopicPartition{TopicID: t.ID}) != nil {
				list.add(lasting, "share group %s has read %s here, but not at the source; delete the group in one cluster", group, t.Name)
			}
			continue
		}
		for number, here := range p.status[i].Partitions {
			o, ok := listed[int32(number)]
			if !ok || o.Err != nil || o.StartOffset < 0 {
				start, known := p.starts[t.Name][int32(number)]
				o.StartOffset = start
				if !known || start < here.HighWatermark {
					list.add(lasting, "share group %s has no start offset in %s:%d at the source; "+
						"set one there with kafka-share-groups.sh --reset-offsets", group, t.Name, number)
				}
			}
			if err := checkRetained(group, p.status[i], int32(number), o.StartOffset, p.starts); err != nil {
				list.add(lasting, "%v", err)
			}
			at := raftmeta.TopicPartition{TopicID: t.ID, Partition: int32(number)}
			next := min(o.StartOffset, max(here.HighWatermark, 0)) // by force, the topic may end earlier
			if s := img.Share(t.Tenant, group, at); s != nil && s.Next > next {
				list.add(lasting, "share group %s has read %s:%d up to offset %d here, and starts at %d at the source; delete the group "+
					"at the source to keep its progress here, or delete it here to get those records again", group, t.Name, number, s.Next, next)
				continue
			}
			positions = append(positions, raftmeta.SharePosition{TopicPartition: at, Next: next})
			lag += max(here.HighWatermark-next, 0)
		}
	}
	return positions, lag
}

// addUnusableShares adds the share groups that would not continue here where they stopped at the source.
func (p *promotion) addUnusableShares(list obstacles) {
	img := p.node.o.Meta.Image()
	for _, group := range slices.Sorted(maps.Keys(p.groups.shares)) {
		positions, _ := p.sharePositions(img, group, list)
		here, exists := img.Group(p.req.Tenant, group)
		owes := slices.ContainsFunc(slices.Collect(img.Shares(p.req.Tenant, group)), func(s *raftmeta.Share) bool { return s.Owed() > 0 })
		if exists && len(positions) > 0 && (!here.IsShare() || here.HasMembers() || owes) {
			list.add(lasting, "the start offsets of share group %s cannot be copied while the group of that name here "+
				"has members, owes dead letters or is of another type; "+
				"stop its consumers here, repair its dead letter topic, or delete it in one cluster", group)
		}
	}
}

// copyShares restarts each share group of the source at its start offsets there. A dry run only gives the warnings.
func (p *promotion) copyShares(ctx context.Context) error {
	for _, group := range slices.Sorted(maps.Keys(p.groups.shares)) {
		positions, lag := p.sharePositions(p.node.o.Meta.Image(), group, obstacles{}) // check has reported those
		if len(positions) == 0 {
			continue
		}
		if p.req.DryRun {
			p.warnOfShareGroup(group, lag)
			continue
		}
		err := p.node.propose(ctx, &raftmeta.ResetShares{Tenant: p.req.Tenant, Group: group, Step: raftmeta.ShareReset, Positions: positions})
		switch {
		case err == nil:
			p.Groups = append(p.Groups, group)
			p.warnOfShareGroup(group, lag)
		case p.req.Force:
			p.Warnings = append(p.Warnings, fmt.Sprintf("the start offsets of share group %s were not copied: %v", group, err))
		default:
			return reject("no topic was promoted, because the start offsets of share group %s could not be copied: %v. "+
				"Stop its consumers here, or delete the group in one cluster", group, err)
		}
	}
	return nil
}

// warnOfShareGroup warns if a share group has no configs here, or continues before the end of a partition.
func (p *promotion) warnOfShareGroup(group string, lag int64) {
	if len(p.node.o.Meta.Image().ConfigOf(raftmeta.ConfigKey{Type: raftmeta.GroupResource, Name: group, Tenant: p.req.Tenant})) == 0 {
		p.Warnings = append(p.Warnings, "the configs of share group "+group+" are not copied; if it has any at the source, set them with `chronik group alter`")
	}
	if lag > 0 {
		p.Warnings = append(p.Warnings, fmt.Sprintf("share group %s restarts at its start offsets with lag %d, "+
			"which may include records that it has finished at the source, even if its lag is 0 there; if it has finished them all, "+
			"reset it to the end: at the source before the promotion, or here before its consumers start", group, lag))
	}
}
