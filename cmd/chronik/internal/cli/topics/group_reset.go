package topics

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/groups/offsetreset"
	"github.com/chronik-stream/chronik/partition/lag"
)

type groupResetCmd struct {
	client.Flags
	client.ConfirmFlags
	Name      string `arg:"" complete:"group" help:"Name of the group; created if it does not exist."`
	Topic     string `complete:"topic" help:"Topic whose offsets to reset." env:"-"`
	AllTopics bool   `help:"Reset the offsets of every topic that the group has committed offsets for." env:"-"`
	Partition int32  `short:"p" default:"-1" help:"Partition of --topic; -1: all." env:"-"`
	To        string `help:"earliest, latest, an offset, or a time such as 2026-01-31, '2026-01-31 12:00', yesterday or -1h." placeholder:"WHERE" env:"-"`
	ShiftBy   *int64 `help:"Instead of --to, move each committed offset by this much: -10 reads ten again, 10 skips ten." placeholder:"N" env:"-"`
	Share     bool   `help:"If the group does not exist, create it as a share group. That is the default if it has configs of a share group." env:"-"`
	DryRun    bool   `help:"Show the result without changing anything." env:"-"`
}

func (c *groupResetCmd) Question() string {
	switch {
	case c.DryRun:
		return ""
	case c.ShiftBy != nil:
		return fmt.Sprintf("Move the offsets of group %s by %d", c.Name, *c.ShiftBy)
	}
	return fmt.Sprintf("Move the offsets of group %s to %s", c.Name, c.To)
}

// Validate is kong's hook, so that a wrong command line fails before the question.
func (c *groupResetCmd) Validate() error {
	if (c.To != "") == (c.ShiftBy != nil) {
		return errors.New("give either --to or --shift-by")
	}
	return nil
}

func (c *groupResetCmd) Run(a *client.App) error {
	if c.AllTopics == (c.Topic != "") || c.AllTopics && c.Partition >= 0 {
		return cmdline.WrongUse("give either --topic, optionally with --partition, or --all-topics")
	}
	if _, err := client.ReadPlace(c.To, time.Now()); err != nil && c.ShiftBy == nil {
		if _, notNumber := strconv.Atoi(c.To); notNumber == nil {
			return cmdline.WrongUse("--to %w. To move the offsets by a number, write --shift-by %s", err, c.To)
		}
		return cmdline.WrongUse("--to %w", err)
	}
	return c.InTime(a, func(ctx context.Context, cl *kgo.Client) error {
		adm := kadm.NewClient(cl)
		switch share, err := findShareGroup(ctx, adm, c.Name); {
		case err != nil:
			return err
		case share != nil || client.IsMissingGroup(ctx, adm, c.Name) && (c.Share || client.HasShareConfigs(ctx, cl, c.Name)):
			c.Share = true
			return c.resetShare(ctx, a, cl, share == nil)
		case c.Share:
			return fmt.Errorf("group %s is not a share group: leave out --share, or choose another name", c.Name)
		}
		old, err := adm.FetchOffsets(ctx, c.Name)
		err = errors.Join(err, old.Error())
		if err != nil && (c.AllTopics || c.ShiftBy != nil) {
			return groupError(c.Name, err)
		} else if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			a.Note("warning", fmt.Sprint("the old offsets are unknown: ", err))
		}
		offsets, err := c.targets(ctx, a, adm, old)
		if err != nil {
			return err
		}
		creates := len(old) == 0 && client.IsMissingGroup(ctx, adm, c.Name)
		if !c.DryRun {
			committed, err := adm.CommitOffsets(ctx, c.Name, offsets)
			if err := errors.Join(err, committed.Error()); errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.RebalanceInProgress) {
				return fmt.Errorf("%w: offsets can be moved only while the group has no members", err)
			} else if err != nil {
				return groupError(c.Name, err)
			}
		}
		return c.print(ctx, a, adm, old, offsets, creates)
	})
}

func (c *groupResetCmd) print(ctx context.Context, a *client.App, adm *kadm.Client, old kadm.OffsetResponses, offsets kadm.Offsets, creates bool) error {
	type line struct {
		groupPosition
		Old     int64  `json:"old_offset"` // -1: none committed
		Skipped *int64 `json:"skipped"`    // see offsetreset.Log.Skipped; null if it is unknown
	}
	topics := slices.Collect(maps.Keys(offsets))
	starts, _ := adm.ListStartOffsets(ctx, topics...) // the offsets are moved already, so a failure only leaves -1
	ends, _ := adm.ListEndOffsets(ctx, topics...)
	lines, skipped, repeated := []line{}, int64(0), int64(0)
	for _, o := range offsets.Sorted() {
		l := line{groupPosition: groupPosition{Topic: o.Topic, Partition: o.Partition, Offset: o.At, End: -1, Lag: -1}, Old: committedAt(old, o)}
		log := offsetreset.Log{Start: client.OffsetOf(starts, o.Topic, o.Partition), End: client.OffsetOf(ends, o.Topic, o.Partition)}
		if log.Start < 0 || log.End < 0 {
			a.Note("warning", fmt.Sprintf("the end and the lag of %s:%d are unknown", l.Topic, l.Partition))
			lines = append(lines, l)
			continue
		}
		l.End, l.Lag = log.End, lag.Records(o.At, log.Start, log.End)
		if l.Old >= 0 || !c.Share { // a share group has no lag before it has started
			l.Skipped = new(log.Skipped(l.Old, o.At))
			skipped, repeated = skipped+max(*l.Skipped, 0), repeated+max(-*l.Skipped, 0)
		}
		lines = append(lines, l)
	}
	if a.JSON {
		return a.PrintJSON(map[string]any{"group": c.Name, "dry_run": c.DryRun, "new_group": creates, "offsets": lines})
	}
	if creates && c.DryRun {
		a.Note("warning", fmt.Sprintf("group %s does not exist, and would be created", c.Name))
	} else if creates {
		a.Note("warning", fmt.Sprintf("group %s did not exist, and was created; if its name or type (see --share) is wrong, "+
			"remove it with `chronik group delete`", c.Name))
	}
	if c.DryRun {
		a.Note("dry run", fmt.Sprintf("no offset was changed; the group would skip %s, and read %d again", client.Counted(int(skipped), "record"), repeated))
	}
	t := client.NewTable("TOPIC", "PARTITION", "NEW OFFSET", "OLD OFFSET") // scripts read the new offset from the third column
	for _, l := range lines {
		t.Add(l.Topic, l.Partition, l.Offset, ifKnown(l.Old))
	}
	return a.PrintTable(t)
}

// committedAt returns the committed offset in the partition of o, or -1.
func committedAt(committed kadm.OffsetResponses, o kadm.Offset) int64 {
	if found, ok := committed.Lookup(o.Topic, o.Partition); ok && found.Err == nil {
		return found.At
	}
	return -1
}

// targets returns the offsets that --to or --shift-by selects.
func (c *groupResetCmd) targets(ctx context.Context, a *client.App, adm *kadm.Client, old kadm.OffsetResponses) (kadm.Offsets, error) {
	topics := []string{c.Topic}
	if c.AllTopics {
		topics = slices.Sorted(maps.Keys(old))
		if len(topics) == 0 {
			return nil, fmt.Errorf("group %s has no committed offsets: name a topic with --topic", c.Name)
		}
	}
	all, now := kadm.Offsets{}, time.Now()
	for _, topic := range topics {
		resolve := func(text string) (kadm.Offsets, error) {
			return resolvePlace(ctx, a, adm, placeRequest{"--to", text, topic, c.Partition, now})
		}
		var offsets kadm.Offsets
		var err error
		if c.ShiftBy == nil {
			offsets, err = resolve(c.To)
		} else {
			offsets, err = c.shifted(a, old, resolve)
		}
		if err != nil {
			return nil, err
		}
		maps.Copy(all, offsets)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("group %s has no committed offset there to shift: set one with --to", c.Name)
	}
	return all, nil
}

// shifted moves the committed offsets of one topic, and keeps them within what the partitions hold.
func (c *groupResetCmd) shifted(a *client.App, old kadm.OffsetResponses, resolve func(string) (kadm.Offsets, error)) (kadm.Offsets, error) {
	starts, err := resolve("earliest")
	if err != nil {
		return nil, err
	}
	ends, err := resolve("latest")
	if err != nil {
		return nil, err
	}
	offsets := kadm.Offsets{}
	for _, end := range ends.Sorted() {
		at := committedAt(old, end)
		if at < 0 {
			a.Note("warning", fmt.Sprintf("%s:%d has no committed offset, and is left as it is", end.Topic, end.Partition))
			continue
		}
		log := offsetreset.Log{Start: starts[end.Topic][end.Partition].At, End: end.At}
		offsets.AddOffset(end.Topic, end.Partition, log.Shift(at, *c.ShiftBy), -1)
	}
	return offsets, nil
}
