package console

import (
	"context"
	"time"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/service/leaderstats"
	"github.com/chronik-stream/chronik/raftmeta"
)

// topicLine has null for a figure unless the leaders of all partitions have responded.
type topicLine struct {
	Name            string `json:"name"`
	ID              string `json:"id"`
	Partitions      int    `json:"partitions"`
	Replicas        int    `json:"replicas"`
	UnderReplicated int    `json:"under_replicated"`
	Offline         int    `json:"offline"`
	Searchable      bool   `json:"searchable"`
	Records         *int64 `json:"records"`  // an upper bound: compaction and transaction markers leave gaps
	Bytes           *int64 `json:"bytes"`    // of one replica
	Produced        *int64 `json:"produced"` // the sum of the end offsets, from which the app derives a rate

	IsMirror bool        `json:"is_mirror"`
	Mirror   *mirrorLine `json:"mirror"` // null for an ordinary topic, and without figures

	Can topicPermissions `json:"can"`
}

type topicPermissions struct {
	Read         bool `json:"read"`
	Write        bool `json:"write"`
	Alter        bool `json:"alter"` // add partitions
	Delete       bool `json:"delete"`
	SeeConfigs   bool `json:"see_configs"`
	AlterConfigs bool `json:"alter_configs"`
}

type topicList struct {
	Topics []topicLine `json:"topics"`
	Total  int         `json:"total"` // that match
}

// listTopics leaves out the figures with figures=false, which asks no other broker.
func (c *Console) listTopics(ctx context.Context, q *request) (any, error) {
	l, err := q.listing("partitions", "records", "bytes")
	if err != nil {
		return nil, err
	}
	values, began := q.URL.Query(), time.Now()
	onlySearchable := values.Get("searchable") == "true"
	var topics []*raftmeta.Topic
	for t := range q.image.Topics(q.login.Tenant) {
		if onlySearchable && !(config.Searchable(t.Config) && q.has(acl.Read, acl.Topic, t.Name)) {
			continue
		}
		if l.matches(t.Name) && q.may.Sees(acl.Topic, t.Name) {
			topics = append(topics, t)
		}
	}
	if err := q.memory.Add(int64(len(topics)) * lineBytes); err != nil {
		return nil, err
	}
	q.charge(began)

	var sums leaderstats.Tally
	value := func(t *raftmeta.Topic) (string, int64) { return t.Name, int64(len(t.Partitions)) }
	if l.sort == "records" || l.sort == "bytes" {
		sums, err = c.leaders.Ask(ctx, leaderstats.Request{Tenant: q.login.Tenant, By: leaderstats.ByTopic}, q.memory)
		if err != nil {
			return nil, err
		}
		sizes := sizesOf(topics, sums, l.sort)
		value = func(t *raftmeta.Topic) (string, int64) { return t.Name, sizes[t] }
	}
	page := pageOf(l, topics, value)
	if sums == nil && len(page) > 0 && values.Get("figures") != "false" {
		s := leaderstats.Request{Tenant: q.login.Tenant, By: leaderstats.ByTopic}
		for _, t := range page {
			s.Topics = append(s.Topics, t.Name)
		}
		sums, err = c.leaders.Ask(ctx, s, q.memory)
		if err != nil {
			return nil, err
		}
	}
	var mirrors map[string]*mirrorLine
	if values.Get("figures") != "false" {
		mirrors, err = c.describeMirrors(ctx, q, page...)
		if err != nil {
			return nil, err
		}
	}
	list := topicList{Topics: []topicLine{}, Total: len(topics)}
	for _, t := range page {
		list.Topics = append(list.Topics, c.topicLine(q, t, sums[leaderstats.KeyOf(t.Name)], mirrors[t.Name]))
	}
	return list, nil
}

func sizesOf(topics []*raftmeta.Topic, sums leaderstats.Tally, column string) map[*raftmeta.Topic]int64 {
	sizes := make(map[*raftmeta.Topic]int64, len(topics))
	for _, t := range topics {
		f := sums[leaderstats.KeyOf(t.Name)]
		sizes[t] = f.Bytes
		if column == "records" {
			sizes[t] = f.End - f.Start
		}
	}
	return sizes
}

func (c *Console) topicLine(q *request, t *raftmeta.Topic, f leaderstats.Figures, status *mirrorLine) topicLine {
	can := func(o acl.Operation) bool { return q.can(o, acl.Topic, t.Name) }
	isMirror := config.IsMirror(t.Config)
	line := topicLine{
		Name: t.Name, ID: t.ID.String(), Partitions: len(t.Partitions), Replicas: len(t.Partitions[0].Replicas) - len(t.Partitions[0].Adding),
		Searchable: config.Searchable(t.Config), IsMirror: isMirror, Mirror: status,
		Can: topicPermissions{
			Read: q.has(acl.Read, acl.Topic, t.Name), Write: can(acl.Write) && c.acceptsRecords() && !isMirror,
			Alter: can(acl.Alter) && !isMirror, Delete: can(acl.Delete) || q.can(acl.Delete, acl.Cluster, acl.TheCluster),
			SeeConfigs: q.has(acl.DescribeConfigs, acl.Topic, t.Name), AlterConfigs: can(acl.AlterConfigs),
		},
	}
	for i := range t.Partitions {
		switch p := &t.Partitions[i]; {
		case p.Leader == raftmeta.NoLeader:
			line.Offline++
		case len(p.ISR) < len(p.Replicas)-len(p.Adding):
			line.UnderReplicated++
		}
	}
	if f.Partitions == len(t.Partitions) {
		line.Records, line.Bytes, line.Produced = new(f.End-f.Start), &f.Bytes, &f.End
	}
	return line
}

type topicDetail struct {
	Topic      topicLine       `json:"topic"`
	Partitions []partitionLine `json:"partitions"`
}

// partitionLine has null for its figures if the leader has not responded.
type partitionLine struct {
	Partition int32   `json:"partition"`
	Leader    int32   `json:"leader"` // -1 if there is none
	Replicas  []int32 `json:"replicas"`
	ISR       []int32 `json:"isr"`
	Start     *int64  `json:"start"`
	End       *int64  `json:"end"`
	Bytes     *int64  `json:"bytes"`
}

func (c *Console) describeTopic(ctx context.Context, q *request) (any, error) {
	t, err := c.topic(ctx, q, acl.Describe, q.PathValue("topic"))
	if err != nil {
		return nil, err
	}
	found, err := c.partitionsOf(ctx, q, t)
	if err != nil {
		return nil, err
	}
	mirrors, err := c.describeMirrors(ctx, q, t)
	if err != nil {
		return nil, err
	}
	var detail topicDetail
	sum := leaderstats.Tally{}
	for i := range t.Partitions {
		p := &t.Partitions[i]
		line := partitionLine{Partition: int32(i), Leader: p.Leader, Replicas: p.Replicas, ISR: append([]int32{}, p.ISR...)}
		if f := found[leaderstats.PartitionKey(t.Name, line.Partition)]; f.Partitions == 1 {
			line.Start, line.End, line.Bytes = &f.Start, &f.End, &f.Bytes
			sum.Add(0, f)
		}
		detail.Partitions = append(detail.Partitions, line)
	}
	detail.Topic = c.topicLine(q, t, sum[0], mirrors[t.Name])
	return detail, nil
}

// partitionsOf surveys each partition of one topic.
func (c *Console) partitionsOf(ctx context.Context, q *request, t *raftmeta.Topic) (leaderstats.Tally, error) {
	return c.leaders.Ask(ctx, leaderstats.Request{Tenant: t.Tenant, By: leaderstats.ByPartition, Topics: []string{t.Name}}, q.memory)
}
