package raftmeta

import "slices"

// RestoreTopic creates a topic that its leaders then fill from a backup. Everything that a client could otherwise find
// missing comes in the same entry: the committed offsets, the heads of tiered storage, and the state that keeps the
// partitions closed until they are filled.
type RestoreTopic struct {
	Topic CreateTopic
	// LeaderEpoch is the first leader epoch of each partition. It is above the epochs of the tiered records.
	LeaderEpoch int32
	Tiers       []Tier
	// Offsets are stored even if their groups have members, so the proposer checks that. Only Group and Offsets count.
	Offsets []CommitOffsets
	// State becomes the BackupResource named StateName.
	StateName string
	State     map[string]string
}

func (*RestoreTopic) kind() kind { return kindRestoreTopic }

func (x *RestoreTopic) fields(c *coder) {
	x.Topic.fields(c)
	c.int32(&x.LeaderEpoch)
	list(c, &x.Tiers, 16, func(c *coder, t *Tier) { t.fields(c) })
	list(c, &x.Offsets, 6, func(c *coder, o *CommitOffsets) { o.fields(c) })
	c.name(&x.StateName)
	c.strings(&x.State)
}

func (x *RestoreTopic) apply(e *edit) (Result, error) {
	if t, repeated := e.topic(x.Topic.ID); repeated {
		return Result{Topic: t}, nil
	}
	foreign := func(t Tier) bool {
		return t.TopicID != x.Topic.ID || t.Partition < 0 || int(t.Partition) >= len(x.Topic.Assignments)
	}
	if x.LeaderEpoch < 0 || x.StateName == "" || slices.ContainsFunc(x.Tiers, foreign) {
		return Result{}, ErrInvalidRequest
	}
	for _, commit := range x.Offsets {
		if g, _ := e.group(x.Topic.Tenant, commit.Group); g.IsShare() {
			return Result{}, ErrGroupType
		}
	}
	created, err := x.Topic.apply(e)
	if err != nil {
		return Result{}, err
	}
	t := *created.Topic
	t.Partitions = slices.Clone(t.Partitions)
	for i := range t.Partitions {
		t.Partitions[i].LeaderEpoch = x.LeaderEpoch
	}
	e.putTopic(&t)
	for _, head := range x.Tiers {
		e.putTier(&head)
	}
	for _, commit := range x.Offsets {
		commit.Tenant = t.Tenant
		commit.store(e, e.base.index)
	}
	e.putConfig(ConfigKey{Type: BackupResource, Name: x.StateName}, cloneStrings(x.State))
	return Result{Topic: &t}, nil
}

func (x *RestoreTopic) growth(im *Image) (growth, error) {
	g, err := im.growthOf(&x.Topic)
	for _, commit := range x.Offsets {
		commit.Tenant = x.Topic.Tenant
		g.usage = g.plus(commit.growth(im).usage)
	}
	return g, err
}
