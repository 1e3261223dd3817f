package topics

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

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/partition/lag"
)

type GroupCmd struct {
	List     groupListCmd     `cmd:"" aliases:"ls,get" help:"List groups with their lag."`
	Describe groupDescribeCmd `cmd:"" aliases:"show" help:"Show members, offsets and lag of a group."`
	Alter    groupAlterCmd    `cmd:"" help:"Change the configs of a group."`
	Reset    groupResetCmd    `cmd:"" aliases:"seek" help:"Reset the offsets of an empty group."`
	Delete   groupDeleteCmd   `cmd:"" aliases:"rm" help:"Delete empty groups and their offsets."`
}

type groupListCmd struct{ client.Flags }

func (c *groupListCmd) Run(a *client.App) error {
	return c.InTime(a, func(ctx context.Context, cl *kgo.Client) error {
		adm := kadm.NewClient(cl)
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
		addShareLags(ctx, a, cl, slices.DeleteFunc(groups.Groups(), func(name string) bool { return !isShare(name) }), lags)
		for _, g := range groups.Sorted() {
			lines = append(lines, line{g.Group, g.State, g.ProtocolType, groupType(consumers, g.Group), lags[g.Group]})
		}
		if a.JSON {
			return a.PrintJSON(lines)
		}
		t := client.NewTable("GROUP", "STATE", "PROTOCOL", "TYPE", "LAG")
		for _, l := range lines {
			t.Add(l.Group, l.State, l.Protocol, l.Type, ifKnown(l.Lag))
		}
		return a.PrintTable(t)
	})
}

// lagWait is how long a list of groups waits for the offsets of partitions, which may have no leader.
const lagWait = 5 * time.Second

// totalLags returns the lag of each group, or -1 unless that of all its partitions is known.
func totalLags(ctx context.Context, a *client.App, adm *kadm.Client, groups []string) map[string]int64 {
	totals := map[string]int64{}
	if len(groups) == 0 { // kadm would describe all groups
		return totals
	}
	bounded, cancel := context.WithTimeout(ctx, lagWait)
	defer cancel()
	described, failed := adm.Lag(bounded, slices.Clone(groups)...) // it overwrites the slice
	failed = cmp.Or(failed, AddUnlisted(ctx, adm, described))
	for _, name := range groups {
		group, found := described[name]
		err := group.Error()
		for _, l := range group.Lag.Sorted() {
			totals[name] += LagOf(l)
			if err == nil && l.Err != nil {
				err = fmt.Errorf("%s:%d: %w", l.Topic, l.Partition, l.Err)
			}
		}
		if !found || err != nil {
			totals[name], failed = -1, cmp.Or(failed, err)
		}
	}
	if failed != nil {
		a.Note("warning", fmt.Sprint("the lag of some groups is unknown: ", failed))
	}
	return totals
}

// AddUnlisted gives an error to each partition that kadm leaves out, because it has neither a leader nor a committed offset.
func AddUnlisted(ctx context.Context, adm *kadm.Client, groups kadm.DescribedGroupLags) error {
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

// LagOf returns the lag in one partition, or -1 if it is unknown.
func LagOf(l kadm.GroupMemberLag) int64 {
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
	client.Flags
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

func (c *groupDescribeCmd) Run(a *client.App) error {
	return c.InTime(a, func(ctx context.Context, cl *kgo.Client) error {
		adm := kadm.NewClient(cl)
		switch share, err := findShareGroup(ctx, adm, c.Name); {
		case err != nil:
			return err
		case share != nil:
			return c.describeShare(ctx, a, cl, share)
		}
		lags, err := adm.Lag(ctx, c.Name)
		if err == nil {
			err = AddUnlisted(ctx, adm, lags)
		}
		if err != nil {
			return err
		}
		group := lags[c.Name]
		if err := group.Error(); err != nil || group.State == "Dead" {
			err = cmp.Or[error](err, kerr.GroupIDNotFound)
			if overrides, _ := client.GroupOverrides(ctx, cl, c.Name); len(overrides) > 0 && errors.Is(err, kerr.GroupIDNotFound) {
				return fmt.Errorf("group %s does not exist until a consumer joins it; its configs are %s", c.Name, a.Inline(configLine(overrides)))
			}
			return groupError(c.Name, err)
		}
		consumers, _ := consumerGroups(ctx, adm) // the group's coordinator has just answered; other brokers need not
		kind := groupType(consumers, c.Name)
		group.State = cmp.Or(consumers[c.Name].State, group.State)
		positions, deleted := []groupPosition{}, client.DeletedEnds{}
		for _, l := range group.Lag.Sorted() {
			p := groupPosition{Topic: l.Topic, Partition: l.Partition, Offset: l.Commit.At, End: l.End.Offset, Lag: LagOf(l)}
			if l.Err != nil {
				p.End = -1
				a.Note("warning", fmt.Sprintf("the end and the lag of %s:%d are unknown: %v", a.Inline(l.Topic), l.Partition, l.Err))
			}
			p.Missed = deleted.Missed(ctx, cl, l.Start, l.Commit.At)
			if p.Missed > 0 {
				a.Note("warning", client.MissedText(c.Name, l.Topic, l.Partition, l.Commit.At, l.Commit.At+p.Missed))
			}
			if l.Member != nil {
				p.Member, p.Host = l.Member.MemberID, l.Member.ClientHost
			}
			positions = append(positions, p)
		}
		t := client.NewTable("TOPIC", "PARTITION", "OFFSET", "END", "LAG", "MEMBER", "HOST")
		for _, p := range positions {
			t.Add(p.Topic, p.Partition, p.Offset, p.End, p.Lag, p.Member, p.Host)
		}
		return c.print(ctx, a, cl, groupSummary{kind, group.State, group.Protocol, len(group.Members)}, positions, t)
	})
}

type groupSummary struct {
	kind, state, protocol string
	members               int
}

// print shows the configs of a share group. Those of other groups are only in JSON, because scripts parse the text.
func (c *groupDescribeCmd) print(ctx context.Context, a *client.App, cl *kgo.Client, g groupSummary, positions any, t *client.Table) error {
	if a.JSON {
		overrides, err := client.GroupOverrides(ctx, cl, c.Name)
		fields := map[string]any{"group": c.Name, "type": g.kind, "state": g.state, "protocol": g.protocol, "members": g.members, "offsets": positions}
		if g.kind == shareType || len(overrides) > 0 || err != nil {
			fields["configs"] = overrides // null if they are unknown
		}
		return a.PrintJSON(fields)
	}
	fmt.Fprintf(a.Stdout, "Group:     %s\nState:     %s\nProtocol:  %s\nMembers:   %d\nType:      %s\n",
		a.Inline(c.Name), g.state, a.Inline(g.protocol), g.members, g.kind)
	if g.kind == shareType {
		overrides, err := client.GroupOverrides(ctx, cl, c.Name)
		configs := configLine(overrides)
		if errors.Is(err, kerr.GroupAuthorizationFailed) {
			configs = "hidden without the DescribeConfigs permission"
		} else if err != nil {
			configs = fmt.Sprint("unknown: ", err)
		}
		fmt.Fprintf(a.Stdout, "Configs:   %s\n", a.Inline(configs))
	}
	fmt.Fprintln(a.Stdout)
	return a.PrintTable(t)
}

type groupDeleteCmd struct {
	client.Flags
	client.ConfirmFlags
	Names []string `arg:"" name:"name" complete:"group" help:"Names of the groups."`
}

func (c *groupDeleteCmd) Question() string {
	return "Delete " + client.Named("group", c.Names) + " with all offsets"
}

func (c *groupDeleteCmd) Run(a *client.App) error {
	return c.InTime(a, func(ctx context.Context, cl *kgo.Client) error {
		deleted, err := kadm.NewClient(cl).DeleteGroups(ctx, c.Names...)
		if err != nil {
			return err
		}
		var failed []error
		done := []string{}
		for _, r := range deleted.Sorted() {
			if r.Err != nil {
				failed = append(failed, cmp.Or(explainOwed(ctx, cl, r.Group, r.Err), groupError(r.Group, r.Err)))
				continue
			}
			done = append(done, r.Group)
		}
		if a.JSON {
			if err := a.PrintJSON(map[string]any{"deleted": done}); err != nil {
				return err
			}
		} else {
			for _, name := range done {
				fmt.Fprintf(a.Stdout, "Deleted group %s.\n", name)
			}
		}
		return errors.Join(failed...)
	})
}
