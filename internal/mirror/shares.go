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

// addShareGroups adds the source's share groups to all. Their start offsets are the most that another cluster can learn
// of their progress.
func (r remote) addShareGroups(ctx context.Context, all *sourceGroups, names []string) error {
	if len(names) == 0 { // kadm would describe all groups
		return nil
	}
	adm := kadm.NewClient(r.Client)
	described, describeError := adm.DescribeShareGroups(ctx, names...)
	offsets, offsetsError := adm.DescribeShareGroupOffsets(ctx, names...)
	err := errors.Join(describeError, offsetsError)
	if _, denied := errors.AsType[*kadm.AuthError](err); denied {
		all.hidden = "the source does not describe all share groups, because its user lacks the permission Describe on them or on their topics"
		return nil
	}
	for _, name := range names {
		err = errors.Join(err, described[name].Err, offsets[name].Err)
		for _, m := range described[name].Members {
			all.reading[name] = append(all.reading[name], m.SubscribedTopicNames...)
		}
		all.shares[name] = offsets[name].Offsets
	}
	if err != nil {
		return fmt.Errorf("the share groups: %w", err)
	}
	return nil
}

// copyShares restarts each share group of the source at its start offsets there. It replaces any progress here, which
// can only be that of a trial, because no command moves a share group earlier.
func (p *promotion) copyShares(ctx context.Context, tenant string, force bool) error {
	for _, group := range slices.Sorted(maps.Keys(p.groups.shares)) {
		reset := &raftmeta.ResetShares{Tenant: tenant, Group: group, Step: raftmeta.ShareReset}
		var err error
		for i, t := range p.topics {
			_, foreign := p.found.origin(t)
			for number, o := range p.groups.shares[group][t.Name] {
				err = errors.Join(err, o.Err)
				if foreign == nil && o.Err == nil && o.StartOffset >= 0 && t.Has(number) {
					at := raftmeta.TopicPartition{TopicID: t.ID, Partition: number}
					next := min(o.StartOffset, max(p.status[i].Partitions[number].HighWatermark, 0)) // by force, the topic may end earlier
					reset.Positions = append(reset.Positions, raftmeta.SharePosition{TopicPartition: at, Next: next})
				}
			}
		}
		if err == nil && len(reset.Positions) == 0 {
			continue
		}
		if err == nil {
			proposing, cancel := context.WithTimeout(ctx, proposalWait)
			_, err = p.node.o.Meta.Propose(proposing, reset)
			cancel()
		}
		switch {
		case err == nil:
			p.Groups = append(p.Groups, group)
		case force:
			p.Warnings = append(p.Warnings, fmt.Sprintf("the start offsets of share group %s were not copied: %v", group, err))
		default:
			return reject("no topic was promoted, because the start offsets of share group %s could not be copied: %v. "+
				"Stop its consumers here, or delete the group in one cluster", group, err)
		}
	}
	return nil
}
