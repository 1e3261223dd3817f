package main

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

	"github.com/chronik-stream/chronik/internal/lag"
)

type groupCmd struct {
	List     groupListCmd     `cmd:"" aliases:"ls,get" help:"List groups."`
	Describe groupDescribeCmd `cmd:"" aliases:"show" help:"Show members, offsets and lag of a group."`
	Reset    groupResetCmd    `cmd:"" help:"Reset the offsets of an empty group."`
	Delete   groupDeleteCmd   `cmd:"" aliases:"rm" help:"Delete empty groups and their offsets."`
}

type groupListCmd struct{ clientFlags }

func (c *groupListCmd) Run(a *app) error {
	return c.admin(a, func(ctx context.Context, adm *kadm.Client) error {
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
		}
		lines := []line{}
		for _, g := range groups.Sorted() {
			lines = append(lines, line{g.Group, g.State, g.ProtocolType, groupType(consumers, g.Group)})
		}
		if a.json {
			return a.printJSON(lines)
		}
		t := newTable("GROUP", "STATE", "PROTOCOL", "TYPE")
		for _, l := range lines {
			t.add(l.Group, l.State, l.Protocol, l.Type)
		}
		return a.printTable(t)
	})
}

// consumerGroups lists the groups of the consumer protocol.
func consumerGroups(ctx context.Context, adm *kadm.Client) (kadm.ListedGroups, error) {
	return adm.ListGroupsByType(ctx, []string{"consumer"})
}

func groupType(consumers kadm.ListedGroups, name string) string {
	if _, ok := consumers[name]; ok {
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
	Member    string `json:"member,omitempty"`
	Host      string `json:"host,omitempty"`
}

func (c *groupDescribeCmd) Run(a *app) error {
	return c.admin(a, func(ctx context.Context, adm *kadm.Client) error {
		lags, err := adm.Lag(ctx, c.Name)
		if err != nil {
			return err
		}
		group := lags[c.Name]
		if err := group.Error(); err != nil {
			return err
		}
		if group.State == "Dead" {
			return fmt.Errorf("group %s does not exist", c.Name)
		}
		consumers, _ := consumerGroups(ctx, adm) // the group's coordinator has just answered; other brokers need not
		kind := groupType(consumers, c.Name)
		group.State = cmp.Or(consumers[c.Name].State, group.State)
		positions := []groupPosition{}
		for _, l := range group.Lag.Sorted() {
			p := groupPosition{Topic: l.Topic, Partition: l.Partition, Offset: l.Commit.At, End: l.End.Offset, Lag: -1}
			if l.Err == nil {
				p.Lag = lag.Records(l.Commit.At, max(l.Start.Offset, 0), l.End.Offset)
			}
			if l.Member != nil {
				p.Member, p.Host = l.Member.MemberID, l.Member.ClientHost
			}
			positions = append(positions, p)
		}
		if a.json {
			return a.printJSON(map[string]any{"group": c.Name, "type": kind, "state": group.State, "protocol": group.Protocol, "members": len(group.Members), "offsets": positions})
		}
		fmt.Fprintf(a.stdout, "Group:     %s\nState:     %s\nProtocol:  %s\nMembers:   %d\nType:      %s\n\n", a.inline(c.Name), group.State, a.inline(group.Protocol), len(group.Members), kind)
		t := newTable("TOPIC", "PARTITION", "OFFSET", "END", "LAG", "MEMBER", "HOST")
		for _, p := range positions {
			t.add(p.Topic, p.Partition, p.Offset, p.End, p.Lag, p.Member, p.Host)
		}
		return a.printTable(t)
	})
}

type groupResetCmd struct {
	clientFlags
	confirmFlags
	Name      string `arg:"" complete:"group" help:"Name of the group; created if it does not exist."`
	Topic     string `complete:"topic" help:"Topic whose offsets to reset." env:"-"`
	AllTopics bool   `help:"Reset the offsets of every topic that the group has committed offsets for." env:"-"`
	Partition int32  `default:"-1" help:"Partition of --topic; -1: all." env:"-"`
	To        string `required:"" help:"earliest, latest, an offset, or a time such as 2026-01-31, '2026-01-31 12:00', yesterday or -1h." env:"-"`
	DryRun    bool   `help:"Show the result without changing anything." env:"-"`
}

func (c *groupResetCmd) question() string {
	if c.DryRun {
		return ""
	}
	return fmt.Sprintf("Move the offsets of group %s to %s", c.Name, c.To)
}

func (c *groupResetCmd) Run(a *app) error {
	if c.AllTopics == (c.Topic != "") || c.AllTopics && c.Partition >= 0 {
		return wrongUse("give either --topic, optionally with --partition, or --all-topics")
	}
	if _, err := readPlace(c.To, time.Now()); err != nil {
		return wrongUse("--to %w", err)
	}
	return c.admin(a, func(ctx context.Context, adm *kadm.Client) error {
		offsets, err := c.targets(ctx, a, adm)
		if err != nil {
			return err
		}
		positions := []groupPosition{}
		for _, t := range offsets.Sorted() {
			positions = append(positions, groupPosition{Topic: t.Topic, Partition: t.Partition, Offset: t.At, End: -1, Lag: -1})
		}
		if !c.DryRun {
			committed, err := adm.CommitOffsets(ctx, c.Name, offsets)
			if err := errors.Join(err, committed.Error()); errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.RebalanceInProgress) {
				return fmt.Errorf("%w: offsets can be moved only while the group has no members", err)
			} else if err != nil {
				return fmt.Errorf("group %s: %w", c.Name, err)
			}
		}
		if a.json {
			return a.printJSON(map[string]any{"group": c.Name, "dry_run": c.DryRun, "offsets": positions})
		}
		t := newTable("TOPIC", "PARTITION", "NEW OFFSET")
		for _, p := range positions {
			t.add(p.Topic, p.Partition, p.Offset)
		}
		return a.printTable(t)
	})
}

// targets returns the offsets that --to selects.
func (c *groupResetCmd) targets(ctx context.Context, a *app, adm *kadm.Client) (kadm.Offsets, error) {
	topics := []string{c.Topic}
	if c.AllTopics {
		committed, err := adm.FetchOffsets(ctx, c.Name)
		if err := errors.Join(err, committed.Error()); err != nil {
			return nil, fmt.Errorf("group %s: %w", c.Name, err)
		}
		topics = slices.Sorted(maps.Keys(committed))
		if len(topics) == 0 {
			return nil, fmt.Errorf("group %s has no committed offsets: name a topic with --topic", c.Name)
		}
	}
	all, now := kadm.Offsets{}, time.Now()
	for _, topic := range topics {
		offsets, err := resolvePlace(ctx, a, adm, placeRequest{"--to", c.To, topic, c.Partition, now})
		if err != nil {
			return nil, err
		}
		maps.Copy(all, offsets)
	}
	return all, nil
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
	return c.admin(a, func(ctx context.Context, adm *kadm.Client) error {
		deleted, err := adm.DeleteGroups(ctx, c.Names...)
		if err != nil {
			return err
		}
		var failed []error
		done := []string{}
		for _, r := range deleted.Sorted() {
			if r.Err != nil {
				failed = append(failed, fmt.Errorf("%s: %w", r.Group, r.Err))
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
