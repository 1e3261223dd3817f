package console

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/service/leaderstats"
	"github.com/chronik-stream/chronik/partition/lag"
	"github.com/chronik-stream/chronik/raftmeta"
)

func coordinatorOf(img *raftmeta.Image, g *raftmeta.Group) int32 {
	return img.Shard(raftmeta.ShardOf(g.Tenant, g.ID)).Owner
}

// groupLine describes a group as its coordinator last saved it.
type groupLine struct {
	Name    string   `json:"name"`
	Share   bool     `json:"share"` // it is a share group
	Members int      `json:"members"`
	Topics  []string `json:"topics"` // the first few
	More    int      `json:"more"`   // topics beyond those
	// Lag is null if a leader has not responded, or if the user may not describe all topics of the group.
	Lag   *int64  `json:"lag"`
	Trend []int64 `json:"trend"` // the lag in the last minutes; -1 is unknown

	group   *raftmeta.Group
	offsets int
	hidden  bool // it has offsets in topics that the user may not describe
}

type groupList struct {
	Groups []*groupLine `json:"groups"`
	Total  int          `json:"total"` // that match
}

// listGroups lists only the groups with offsets in a topic if the parameter topic names one.
func (c *Console) listGroups(ctx context.Context, q *request) (any, error) {
	l, err := q.listing("members", "lag")
	if err != nil {
		return nil, err
	}
	lines, err := q.groupLines(l, q.URL.Query().Get("topic"))
	if err != nil {
		return nil, err
	}
	list, s := groupList{Total: len(lines)}, leaderstats.Request{Tenant: q.login.Tenant, By: leaderstats.ByGroup}
	if l.sort != "lag" { // then only the lag of one page is needed
		lines = pageOf(l, lines, func(g *groupLine) (string, int64) { return g.Name, int64(g.Members) })
		s.Groups = map[leaderstats.Key]bool{}
		for _, line := range lines {
			s.Groups[leaderstats.KeyOf(line.Name)] = true
		}
	}
	sums, err := c.leaders.Ask(ctx, s, q.memory)
	if err != nil {
		return nil, err
	}
	for _, line := range lines {
		if f := sums[leaderstats.KeyOf(line.Name)]; f.Partitions == line.offsets && !line.hidden {
			line.Lag = &f.Lag
		}
	}
	if l.sort == "lag" {
		lines = pageOf(l, lines, func(g *groupLine) (string, int64) { return g.Name, orLowest(g.Lag) })
	}
	for _, line := range lines {
		line.Trend = []int64{}
		if !line.hidden {
			line.Trend = c.history.trend(line.group)
		}
	}
	list.Groups = lines
	return list, nil
}

func (q *request) groupLines(l listing, topic string) ([]*groupLine, error) {
	defer q.charge(time.Now())
	lines := []*groupLine{}
	for g := range q.image.Groups(q.login.Tenant) {
		if !l.matches(g.ID) || !q.may.Sees(acl.Group, g.ID) {
			continue
		}
		line := &groupLine{Name: g.ID, Share: g.IsShare(), Members: memberCount(g), group: g}
		topics := q.topicsOf(line)
		if topic != "" && !slices.Contains(topics, topic) {
			continue
		}
		const listed = 3
		line.Topics, line.More = append([]string{}, topics[:min(len(topics), listed)]...), max(len(topics)-listed, 0)
		lines = append(lines, line)
		if err := q.memory.Add(lineBytes); err != nil {
			return nil, err
		}
	}
	return lines, nil
}

// topicsOf returns the topics of a group that the user may describe, sorted, and counts its offsets in line.
func (q *request) topicsOf(line *groupLine) (names []string) {
	var last *raftmeta.Topic
	for t := range lag.Partitions(q.image, line.group) {
		line.offsets++
		switch {
		case t == last:
		case q.has(acl.Describe, acl.Topic, t.Name):
			names = append(names, t.Name)
		default:
			line.hidden = true
		}
		last = t
	}
	slices.Sort(names)
	return slices.Compact(names)
}

type groupDetail struct {
	Name        string `json:"name"`
	Share       bool   `json:"share"` // it is a share group
	Coordinator int32  `json:"coordinator"`
	// Failure is the reason why the coordinator did not describe the group. The next three fields are then empty.
	Failure  string   `json:"failure"`
	State    string   `json:"state"`
	Protocol string   `json:"protocol"`
	Members  []member `json:"members"`

	Offsets []offsetLine `json:"offsets"`
	Omitted int          `json:"omitted"` // offsets beyond maxOffsets
	History *lagHistory  `json:"history"` // null if it is not kept, or covers topics that the user may not describe

	CanReset  bool `json:"can_reset"`
	CanDelete bool `json:"can_delete"`
}

// offsetLine has null for End and Lag if the leader has not responded. For a share group, Committed is the start
// offset, and Lag is also null while that is not set.
type offsetLine struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	Committed   int64  `json:"committed,string"` // -1 if none; a client may commit more than a JavaScript number holds
	CommittedAt int64  `json:"committed_at"`
	End         *int64 `json:"end"`
	Lag         *int64 `json:"lag"`
	Owed        int64  `json:"owed"` // dead letters of a share group that are not written yet
	// The records that a share group has given up since its last reset.
	Discarded int64 `json:"discarded,omitempty"`
	Expired   int64 `json:"expired,omitempty"`
}

// maxOffsets bounds the offsets of a group that are shown, or reset at once.
const maxOffsets = 10_000

// group checks the permission first, so that a user without it cannot tell whether the group exists.
func (c *Console) group(ctx context.Context, q *request, o acl.Operation, name string) (*raftmeta.Group, error) {
	if err := q.require(o, acl.Group, name); err != nil {
		return nil, err
	}
	g, ok := find(ctx, c, q, (*raftmeta.Image).Group, name)
	if !ok {
		return nil, refuse(http.StatusNotFound, "no such group: %.255s", name)
	}
	return g, nil
}

func (c *Console) describeGroup(ctx context.Context, q *request) (any, error) {
	g, err := c.group(ctx, q, acl.Describe, q.URL.Query().Get("name"))
	if err != nil {
		return nil, err
	}
	detail := groupDetail{
		Name: g.ID, Share: g.IsShare(), Coordinator: coordinatorOf(q.image, g), Members: []member{}, Offsets: []offsetLine{},
		CanReset: q.can(acl.Read, acl.Group, g.ID), CanDelete: q.can(acl.Delete, acl.Group, g.ID),
	}
	line := groupLine{group: g}
	topics := append([]string{}, q.topicsOf(&line)...) // nil would survey all
	if !line.hidden {
		detail.History = c.history.of(g)
	}
	found, err := c.leaders.Ask(ctx, leaderstats.Request{Tenant: g.Tenant, By: leaderstats.ByPartition, Topics: topics}, q.memory)
	if err != nil {
		return nil, err
	}
	for t, o := range lag.Partitions(q.image, g) {
		switch _, visible := slices.BinarySearch(topics, t.Name); {
		case !visible:
		case len(detail.Offsets) == maxOffsets:
			detail.Omitted++
		default:
			detail.Offsets = append(detail.Offsets, offsetLineOf(t, o, found))
		}
	}
	slices.SortFunc(detail.Offsets, func(a, b offsetLine) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	if err := c.describeMembers(ctx, q, g, &detail); err != nil {
		detail.Failure = err.Error()
	}
	return detail, nil
}

func offsetLineOf(t *raftmeta.Topic, o lag.Position, found leaderstats.Tally) offsetLine {
	line := offsetLine{Topic: t.Name, Partition: o.Partition, Committed: o.Offset, CommittedAt: o.CommittedAt, Owed: o.Owed()}
	line.Discarded, line.Expired = o.Lost()
	if f := found[leaderstats.PartitionKey(t.Name, o.Partition)]; f.Partitions == 1 {
		line.End = &f.End
		if records := o.Lag(f.Start, f.End); records != lag.Unknown {
			line.Lag = &records
		}
	}
	return line
}
