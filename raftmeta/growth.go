package raftmeta

import (
	"fmt"
	"slices"

	"github.com/chronik-stream/chronik/internal/base/invariant"
	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// maxGroupBytes bounds the members of one group. Earlier releases, which may share the log, cannot read a snapshot
// with a group of 256 MiB.
const maxGroupBytes = 128 << 20

// growth is the most that a command adds to the usage of its tenant.
type growth struct {
	usage
	// ongoing marks work on something that exists, such as a rebalance or an open transaction. It may go on for a
	// while after new things are rejected.
	ongoing bool
}

// growthOf returns what a command may add to im. It fails if the command would make one object too large. Every
// command has a case here.
func (im *Image) growthOf(cmd Command) (growth, error) {
	switch x := cmd.(type) {
	case *CreateTopic:
		return growth{usage: replicasOf(x.Assignments).plus(configUsage("", x.Config))}, nil
	case *RestoreTopic:
		return x.growth(im)
	case *CreatePartitions:
		u := replicasOf(x.Assignments)
		for _, g := range shareGroupsOf(x.ID, im.offsetGroups.Root(), im.Group) {
			u[groupBytes] += int64(len(x.Assignments)) * (&Share{Group: g.ID}).usage()[groupBytes]
		}
		return growth{usage: u}, nil
	case *SetTopicConfig:
		if t, ok := im.TopicByID(x.ID); ok {
			return configGrowth("", t.Config, &x.Change)
		}
		return configGrowth("", nil, &x.Change)
	case *SetConfig:
		g, err := configGrowth(x.Name, im.ConfigOf(ConfigKey{x.Type, x.Name, x.Tenant}), &x.Change)
		if x.Type == BrokerResource || x.Type == BackupResource { // few, and needed most when the cluster is full
			return growth{}, err
		}
		return g, err
	case *PutGroup:
		old, _ := im.Group(x.Group.Tenant, x.Group.ID)
		u := x.Group.headUsage().minus(old.headUsage())
		u[memberBytes] = x.Group.memberWeight() - old.memberWeight()
		return growth{u, true}, nil // its members were admitted when they joined
	case *AlterConsumerGroup:
		return x.growth(im)
	case *CommitOffsets:
		return x.growth(im), nil
	case *StageOffsets:
		return x.growth(im), nil
	case *ResetShares:
		return x.growth(im), nil
	case *InitTxn:
		if im.Transaction(x.Tenant, x.ID) == nil {
			return growth{usage: txnIDUsage(x.ID)}, nil
		}
	case *EnrolTxn:
		return growth{enrolledUsage(x.Partitions, x.Groups), true}, nil
	case *AlterUser:
		if _, exists := im.User(x.Tenant, x.Name); exists || len(x.Put) == 0 {
			return growth{saltUsage(x.Put), true}, nil
		}
		return growth{usage: emptyUserUsage(x.Name).plus(saltUsage(x.Put))}, nil
	case *PutToken:
		old, exists := im.Token(x.Token.Tenant, x.Token.ID)
		return growth{x.Token.usage().minus(old.usage()), exists}, nil
	case *AlterACLs:
		return x.growth(im), nil
	case *AlterQuotas:
		return x.growth(im), nil
	case *RegisterSchema:
		return x.growth(im), nil
	case *SetSubjectSettings:
		return x.growth(im), nil
	case *PutTenant:
		if _, exists := im.Tenant(x.Tenant.Name); !exists {
			return growth{usage: tenantUsage}, nil
		}

	case *DeleteTopic, *ConfirmDeletion, *DeleteGroup, *DeleteOffsets, *RemoveTokens, *RemoveTenant, *RemoveBroker,
		*DeleteSchemas:
		// These only remove metadata.
	case *EndTxn, *TendTxns:
		// These commit or drop offsets that StageOffsets has already reserved space for.
	case *AlterTier:
		// A partition's head has a bounded size, and a full disk needs uploads in order to free space.
	case *PutShare, *PatchShare:
		// The leader bounds the unfinished records, and an acknowledgment must not be rejected.
	case *Reassign:
		// A partition has at most one replica on each broker, and a full cluster must be able to drain one.
	case *InitCluster, *RaiseFeatureLevel, *AllocateProducerIDs, *MoveShard, *AlterPartition, *ElectLeader,
		*RecoverLeader, *ReportDamage, *ActivateBroker, *FenceBroker, *BeginShutdown, *SetDraining, *ElectCompared,
		*BeginBackup:
		// These change fields in place.
	case *RegisterBroker, *RegisterAfterCrash, *SetEndpoints:
		// Only brokers propose these, each for itself.
	default:
		invariant.Check(false, "%T has no case in growthOf", cmd)
	}
	return growth{}, nil
}

func replicasOf(assignments [][]int32) (u usage) {
	for _, replicas := range assignments {
		u[partitionReplicas] += int64(len(replicas))
	}
	return u
}

func configGrowth(name string, old map[string]string, change *ConfigChange) (growth, error) {
	next := change.Applied(old)
	if !encodable(next) {
		return growth{}, fmt.Errorf("%w: a config value would have more than %d bytes", ErrTooLarge, maxBlob)
	}
	return growth{configUsage(name, next).minus(configUsage(name, old)), len(old) > 0}, nil
}

func (x *AlterConsumerGroup) growth(im *Image) (growth, error) {
	old, exists := im.Group(x.Tenant, x.ID)
	var was ConsumerGroup
	if exists && old.Consumer != nil {
		was = *old.Consumer
	}
	head := Group{ID: x.ID, Protocol: x.Assignor, Consumer: &ConsumerGroup{Patterns: was.Patterns}}
	if x.SetPatterns {
		head.Consumer.Patterns = x.Patterns
	}
	u := head.headUsage().minus(old.headUsage())
	// A member takes only partitions that were already admitted as its target. Rejecting them would stall the rebalance.
	const admitted = ProfilePart | TargetPart
	gone := make(map[string]ConsumerParts, len(x.Remove)+len(x.Put))
	for _, id := range x.Remove {
		gone[id] = AllParts
	}
	for i := range x.Put {
		gone[x.Put[i].ID] |= x.Put[i].Parts & admitted
		u[memberBytes] += x.Put[i].weight(x.Put[i].Parts & admitted)
	}
	for id, parts := range gone {
		if i, ok := was.find(id); ok {
			u[memberBytes] -= was.Members[i].weight(parts)
		}
	}
	return growth{u, exists}, im.checkGroupSize(x.Tenant, x.ID, u[memberBytes])
}

// checkGroupSize fails if more bytes of members would make the group too large.
func (im *Image) checkGroupSize(tenant, id string, more int64) error {
	if more <= 0 || im.usageOf(tenant)[memberBytes]+more <= maxGroupBytes { // this shortcut avoids summing the members
		return nil
	}
	if g, _ := im.Group(tenant, id); g.memberWeight()+more <= maxGroupBytes {
		return nil
	}
	return fmt.Errorf("%w: the members of a group may take %d MiB; use fewer members or shorter subscriptions",
		ErrLimitExceeded, maxGroupBytes>>20)
}

func (x *CommitOffsets) growth(im *Image) (g growth) {
	_, g.ongoing = im.Group(x.Tenant, x.Group)
	if !g.ongoing {
		g.usage = emptyGroupUsage(x.Group)
	}
	var topic uuid.ID
	for i := range x.Offsets {
		o := &x.Offsets[i]
		if old, ok := im.Offset(x.Tenant, x.Group, o.TopicID, o.Partition); ok {
			// Shorter metadata gives no credit, because a request that repeats a partition would get it each time.
			g.usage[groupBytes] += max(coarse(len(o.Metadata))-coarse(len(old.Metadata)), 0)
			continue
		}
		g.usage = g.plus(offsetUsage(x.Group, o))
		if o.TopicID != topic {
			topic, g.usage = o.TopicID, g.plus(topicOfGroupUsage(x.Group))
		}
	}
	return g
}

func (x *StageOffsets) growth(im *Image) growth {
	g := x.CommitOffsets.growth(im)
	g.usage = g.plus(enrolledUsage(nil, []string{x.Group}))
	for i := range x.Offsets {
		g.usage = g.plus(stagedUsage(x.TxnID, x.Group, &x.Offsets[i]))
	}
	return g
}

func (x *AlterACLs) growth(im *Image) (g growth) {
	for i := range x.Add {
		if _, exists := im.acls.Root().Get(appendACLKey(nil, &x.Add[i])); !exists {
			g.usage = g.plus(x.Add[i].usage())
		}
	}
	return g
}

func (x *AlterQuotas) growth(im *Image) (g growth) {
	for _, change := range x.Changes {
		if _, exists := im.Quotas().Of(change.Entity); !exists && change.setsLimit() {
			g.usage = g.plus(change.Entity.usage())
		}
	}
	return g
}

func (q Quota) setsLimit() bool {
	return slices.ContainsFunc(q.Limits, func(l QuotaLimit) bool { return l.Value > 0 })
}
