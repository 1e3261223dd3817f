package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/partition/lag"
)

type groupCmd struct {
	List     groupListCmd     `cmd:"" aliases:"ls,get" help:"List groups with their lag."`
	Describe groupDescribeCmd `cmd:"" aliases:"show" help:"Show members, offsets and lag of a group."`
	Alter    groupAlterCmd    `cmd:"" help:"Change the configs of a group."`
	Reset    groupResetCmd    `cmd:"" aliases:"seek" help:"Reset the offsets of an empty group."`
	Delete   groupDeleteCmd   `cmd:"" aliases:"rm" help:"Delete empty groups and their offsets."`
}

type groupListCmd struct{ clientFlags }

func (c *groupListCmd) Run(a *app) error {
	return c.inTime(a, func(ctx context.Context, client *kgo.Client) error {
		adm := kadm.NewClient(client)
		groups, err := adm.ListGroups(ctx)
		if err != nil {
			return err
		}
		consumers, err := consumerGroups(ctx, adm)
		if err != nil {
			return err
		}
		type line struct {
			Group    string `json:"group"`
			State    string `json:"state"`
			Protocol string `json:"protocol_type"`
			Type     string `json:"type"`
			Lag      int64  `json:"lag"` // -1: unknown
		}
		isShare := func(name string) bool { return groupType(consumers, name) == shareType }
		lines, lags := []line{}, totalLags(ctx, a, adm, slices.DeleteFunc(groups.Groups(), isShare))
		addShareLags(ctx, a, client, slices.DeleteFunc(groups.Groups(), func(name string) bool { return !isShare(name) }), lags)
		for _, g := range groups.Sorted() {
			lines = append(lines, line{g.Group, g.State, g.ProtocolType, groupType(consumers, g.Group), lags[g.Group]})
		}
		if a.json {
			return a.printJSON(lines)
		}
		t := newTable("GROUP", "STATE", "PROTOCOL", "TYPE", "LAG")
		for _, l := range lines {
			t.add(l.Group, l.State, l.Protocol, l.Type, ifKnown(l.Lag))
		}
		return a.printTable(t)
	})
}

// lagWait is how long a list of groups waits for the offsets of partitions, which may have no leader.
const lagWait = 5 * time.Second

// totalLags returns the lag of each group, or -1 unless that of all its partitions is known.
func totalLags(ctx context.Context, a *app, adm *kadm.Client, groups []string) map[string]int64 {
	totals := map[string]int64{}
	if len(groups) == 0 { // kadm would describe all groups
		return totals
	}
	bounded, cancel := context.WithTimeout(ctx, lagWait)
	defer cancel()
	described, failed := adm.Lag(bounded, slices.Clone(groups)...) // it overwrites the slice
	failed = cmp.Or(failed, addUnlisted(ctx, adm, described))
	for _, name := range groups {
		group, found := described[name]
		err := group.Error()
		for _, l := range group.Lag.Sorted() {
			totals[name] += lagOf(l)
			if err == nil && l.Err != nil {
				err = fmt.Errorf("%s:%d: %w", l.Topic, l.Partition, l.Err)
			}
		}
		if !found || err != nil {
			totals[name], failed = -1, cmp.Or(failed, err)
		}
	}
	if failed != nil {
		a.note("warning", fmt.Sprint("the lag of some groups is unknown: ", failed))
	}
	return totals
}

// addUnlisted gives an error to each partition that kadm leaves out, because it has neither a leader nor a committed offset.
func addUnlisted(ctx context.Context, adm *kadm.Client, groups kadm.DescribedGroupLags) error {
	topics := map[string]bool{}
	for _, group := range groups {
		for topic := range group.Lag {
			topics[topic] = true
		}
	}
	if len(topics) == 0 { // kadm would describe all topics
		return nil
	}
	meta, err := adm.Metadata(ctx, slices.Collect(maps.Keys(topics))...)
	if errors.Is(err, kerr.TopicAuthorizationFailed) { // a member has it, and its partitions have that error
		return nil
	}
	for _, group := range groups {
		for topic, lags := range group.Lag {
			for number := range meta.Topics[topic].Partitions {
				if _, listed := lags[number]; !listed {
					lags[number] = kadm.GroupMemberLag{Topic: topic, Partition: number, Commit: kadm.Offset{At: lag.NotCommitted}, Err: kerr.LeaderNotAvailable}
				}
			}
		}
	}
	return err
}

// lagOf returns the lag in one partition, or -1 if it is unknown.
func lagOf(l kadm.GroupMemberLag) int64 {
	if l.Err != nil {
		return -1
	}
	return lag.Records(l.Commit.At, max(l.Start.Offset, 0), l.End.Offset)
}

// ifKnown returns a table's cell for a number that is -1 if it is unknown.
func ifKnown(n int64) string {
	if n < 0 {
		return "-"
	}
	return fmt.Sprint(n)
}

// groupError names the group of an error.
func groupError(group string, err error) error {
	if errors.Is(err, kerr.GroupIDNotFound) {
		return fmt.Errorf("group %s does not exist; `chronik group list` shows the groups", group)
	}
	return fmt.Errorf("group %s: %w", group, err)
}

// consumerGroups lists the share groups and the groups of the consumer protocol.
func consumerGroups(ctx context.Context, adm *kadm.Client) (kadm.ListedGroups, error) {
	return adm.ListGroupsByType(ctx, []string{"consumer", shareType})
}

func groupType(consumers kadm.ListedGroups, name string) string {
	switch g, ok := consumers[name]; {
	case g.ProtocolType == shareType:
		return shareType
	case ok:
		return "consumer"
	}
	return "classic"
}

type groupDescribeCmd struct {
	clientFlags
	Name string `arg:"" complete:"group" help:"Name of the group."`
}

type groupPosition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"` // -1: none committed
	End       int64  `json:"end_offset"`
	Lag       int64  `json:"lag"`
	Missed    int64  `json:"missed,omitempty"` // deleted before the group read them; not a part of the lag
	Member    string `json:"member,omitempty"`
	Host      string `json:"host,omitempty"`
}

func (c *groupDescribeCmd) Run(a *app) error {
	return c.inTime(a, func(ctx context.Context, client *kgo.Client) error {
		adm := kadm.NewClient(client)
		switch share, err := findShareGroup(ctx, adm, c.Name); {
		case err != nil:
			return err
		case share != nil:
			return c.describeShare(ctx, a, client, share)
		}
		lags, err := adm.Lag(ctx, c.Name)
		if err == nil {
			err = addUnlisted(ctx, adm, lags)
		}
		if err != nil {
			return err
		}
		group := lags[c.Name]
		if err := group.Error(); err != nil || group.State == "Dead" {
			err = cmp.Or[error](err, kerr.GroupIDNotFound)
			if overrides, _ := groupOverrides(ctx, client, c.Name); len(overrides) > 0 && errors.Is(err, kerr.GroupIDNotFound) {
				return fmt.Errorf("group %s does not exist until a consumer joins it; its configs are %s", c.Name, a.inline(configLine(overrides)))
			}
			return groupError(c.Name, err)
		}
		consumers, _ := consumerGroups(ctx, adm) // the group's coordinator has just answered; other brokers need not
		kind := groupType(consumers, c.Name)
		group.State = cmp.Or(consumers[c.Name].State, group.State)
		positions, deleted := []groupPosition{}, deletedEnds{}
		for _, l := range group.Lag.Sorted() {
			p := groupPosition{Topic: l.Topic, Partition: l.Partition, Offset: l.Commit.At, End: l.End.Offset, Lag: lagOf(l)}
			if l.Err != nil {
				p.End = -1
				a.note("warning", fmt.Sprintf("the end and the lag of %s:%d are unknown: %v", a.inline(l.Topic), l.Partition, l.Err))
			}
			p.Missed = deleted.missed(ctx, adm, l.Start, l.Commit.At)
			if p.Missed > 0 {
				a.note("warning", missedText(c.Name, l.Topic, l.Partition, l.Commit.At, l.Commit.At+p.Missed))
			}
			if l.Member != nil {
				p.Member, p.Host = l.Member.MemberID, l.Member.ClientHost
			}
			positions = append(positions, p)
		}
		t := newTable("TOPIC", "PARTITION", "OFFSET", "END", "LAG", "MEMBER", "HOST")
		for _, p := range positions {
			t.add(p.Topic, p.Partition, p.Offset, p.End, p.Lag, p.Member, p.Host)
		}
		return c.print(ctx, a, client, groupSummary{kind, group.State, group.Protocol, len(group.Members)}, positions, t)
	})
}

// deletedEnds has the offsets of lag.DeletedEndTimestamp, for the topics that have needed them.
type deletedEnds map[string]map[int32]kadm.ListedOffset

// missed returns how many offsets from a commit on were deleted, up to the last deleted record.
func (d deletedEnds) missed(ctx context.Context, adm *kadm.Client, start kadm.ListedOffset, committed int64) int64 {
	if lag.Missed(committed, start.Offset) == 0 {
		return 0
	}
	if _, asked := d[start.Topic]; !asked {
		listed, _ := adm.ListOffsetsAfterMilli(ctx, lag.DeletedEndTimestamp, start.Topic) // Kafka and release 0.5 do not know it
		d[start.Topic] = listed[start.Topic]
	}
	if end, ok := d[start.Topic][start.Partition]; ok && end.Err == nil && end.Offset >= 0 {
		return lag.Missed(committed, min(start.Offset, end.Offset))
	}
	return lag.Missed(committed, start.Offset)
}

// missedText describes the offsets [from, start), which a group has not read.
func missedText(group, topic string, partition int32, from, start int64) string {
	return fmt.Sprintf("%s of %s:%d (offsets %d to %d) were deleted before group %s read them",
		counted(int(start-from), "record"), topic, partition, from, start-1, escape(group, ""))
}

type groupSummary struct {
	kind, state, protocol string
	members               int
}

// print shows the configs of a share group. Those of other groups are only in JSON, because scripts parse the text.
func (c *groupDescribeCmd) print(ctx context.Context, a *app, client *kgo.Client, g groupSummary, positions any, t *table) error {
	if a.json {
		overrides, err := groupOverrides(ctx, client, c.Name)
		fields := map[string]any{"group": c.Name, "type": g.kind, "state": g.state, "protocol": g.protocol, "members": g.members, "offsets": positions}
		if g.kind == shareType || len(overrides) > 0 || err != nil {
			fields["configs"] = overrides // null if they are unknown
		}
		return a.printJSON(fields)
	}
	fmt.Fprintf(a.stdout, "Group:     %s\nState:     %s\nProtocol:  %s\nMembers:   %d\nType:      %s\n",
		a.inline(c.Name), g.state, a.inline(g.protocol), g.members, g.kind)
	if g.kind == shareType {
		overrides, err := groupOverrides(ctx, client, c.Name)
		configs := configLine(overrides)
		if errors.Is(err, kerr.GroupAuthorizationFailed) {
			configs = "hidden without the DescribeConfigs permission"
		} else if err != nil {
			configs = fmt.Sprint("unknown: ", err)
		}
		fmt.Fprintf(a.stdout, "Configs:   %s\n", a.inline(configs))
	}
	fmt.Fprintln(a.stdout)
	return a.printTable(t)
}

type groupDeleteCmd struct {
	clientFlags
	confirmFlags
	Names []string `arg:"" name:"name" complete:"group" help:"Names of the groups."`
}

func (c *groupDeleteCmd) question() string {
	return "Delete " + named("group", c.Names) + " with all offsets"
}

func (c *groupDeleteCmd) Run(a *app) error {
	return c.inTime(a, func(ctx context.Context, client *kgo.Client) error {
		deleted, err := kadm.NewClient(client).DeleteGroups(ctx, c.Names...)
		if err != nil {
			return err
		}
		var failed []error
		done := []string{}
		for _, r := range deleted.Sorted() {
			if r.Err != nil {
				failed = append(failed, cmp.Or(explainOwed(ctx, client, r.Group, r.Err), groupError(r.Group, r.Err)))
				continue
			}
			done = append(done, r.Group)
		}
		if a.json {
			if err := a.printJSON(map[string]any{"deleted": done}); err != nil {
				return err
			}
		} else {
			for _, name := range done {
				fmt.Fprintf(a.stdout, "Deleted group %s.\n", name)
			}
		}
		return errors.Join(failed...)
	})
}
