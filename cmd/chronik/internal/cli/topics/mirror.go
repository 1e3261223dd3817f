package topics

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/internal/service/mirror"
)

type MirrorCmd struct {
	Add       mirrorAddCmd       `cmd:"" aliases:"create" help:"Create read-only topics that copy those of a source. To remove one, delete the topic."`
	Status    mirrorStatusCmd    `cmd:"" aliases:"list,ls" help:"Show the lag of mirror topics, and why a partition has stopped."`
	MoveGroup mirrorMoveGroupCmd `cmd:"" help:"Copy the offsets of a stopped consumer group from the source."`
	Promote   mirrorPromoteCmd   `cmd:"" help:"Stop copying and make the topics writable, if that loses nothing."`
}

// mirrorFlags are the flags of all mirror commands.
type mirrorFlags struct {
	client.Flags
	client.HTTPOnly

	tenant string
}

// Prepare takes the tenant out of the credentials. The request names it, and comes from a super user of the cluster.
func (f *mirrorFlags) Prepare(a *client.App, cmd any) error {
	f.tenant, f.Tenant = f.Tenant, ""
	return f.Flags.Prepare(a, cmd)
}

// mirrorWait is added to --timeout, because these commands wait for the source.
const mirrorWait = 30 * time.Second

func (f *mirrorFlags) post(a *client.App, path string, req, result any) error {
	return f.Send(a.Ctx, f.Timeout+mirrorWait, http.MethodPost, "/v1/mirrors"+path, req, result)
}

type mirrorAddCmd struct {
	Source string `arg:"" help:"Name of the source: NAME for the file NAME.yaml in the nodes' --mirror-sources."`
	Topics string `arg:"" help:"Regular expression for the whole topic name, such as 'orders.*'."`
	mirrorFlags
	Keep              bool `help:"Keep records that the source has deleted, for the retention.ms and retention.bytes set here." env:"-"`
	ReplicationFactor int  `short:"r" aliases:"replicas" help:"Replicas of each partition. Default: the broker's default." env:"-"`
	client.TopicConfigFlags
}

func (c *mirrorAddCmd) Run(a *client.App) error {
	req := mirror.AddRequest{
		Selection: mirror.Selection{Tenant: c.tenant, Source: c.Source, Topics: c.Topics},
		Keep:      c.Keep, ReplicationFactor: c.ReplicationFactor, Configs: a.ConfigNumbers(c.Config),
	}
	var result mirror.AddResult
	if err := c.post(a, "", req, &result); err != nil {
		return err
	}
	out, failed := client.NewTable("TOPIC", "PARTITIONS", "RESULT"), 0
	for _, t := range result.Topics {
		out.Add(t.Name, t.Partitions, strings.TrimSuffix(t.Result+": "+t.Reason, ": "))
		if t.Result == "failed" {
			failed++
		}
	}
	err := a.PrintEither(result, out)
	a.WarnAll(result.Warnings)
	if failed > 0 {
		return fmt.Errorf("adding %s failed or was not confirmed; fix the cause and repeat the command", client.Counted(failed, "topic"))
	}
	return err
}

type mirrorStatusCmd struct {
	Source string `arg:"" optional:"" help:"Name of a source. Default: all."`
	Topics string `arg:"" optional:"" help:"Regular expression for the whole topic name. Default: all."`
	mirrorFlags
	Partitions bool `help:"Show each partition." env:"-"`
	Check      bool `help:"Exit with 1 if a topic has a problem." env:"-"`
}

func (c *mirrorStatusCmd) Run(a *client.App) error {
	var status mirror.Status
	query := url.Values{"tenant": {c.tenant}, "source": {c.Source}, "topics": {c.Topics}}
	if err := c.Send(a.Ctx, c.Timeout, http.MethodGet, "/v1/mirrors?"+query.Encode(), nil, &status); err != nil {
		return err
	}
	if len(status.Topics) == 0 && c.Source != "" {
		return errors.New("no mirror topic matches; give the source first and then the topics, or create them with `chronik mirror add`")
	} else if len(status.Topics) == 0 && c.Check {
		return errors.New("no mirror topic exists to check; promoted topics are ordinary topics")
	}
	out := client.NewTable("TOPIC", "SOURCE", "PARTITIONS", "STATE", "LAG")
	if c.Partitions {
		out = client.NewTable("TOPIC", "PARTITION", "LEADER", "STATE", "END", "SOURCE END", "LAG")
	}
	var problems, checks []string
	for _, t := range status.Topics {
		problems = append(problems, mirrorProblems(t)...)
		if t.Unchecked > 0 {
			checks = append(checks, fmt.Sprintf("%s: %s still to be checked for missed tombstones", t.Name, client.Counted(t.Unchecked, "partition")))
		}
		if !c.Partitions {
			out.Add(t.Name, t.Source, len(t.Partitions), t.State, ifKnown(t.Lag))
			continue
		}
		for _, p := range t.Partitions {
			out.Add(t.Name, p.Partition, p.Leader, p.State, ifKnown(p.HighWatermark), ifKnown(p.SourceHighWatermark), ifKnown(p.Lag))
		}
	}
	err := a.PrintEither(status, out)
	if lines := slices.Concat(problems, checks); len(lines) > 0 && !a.JSON {
		fmt.Fprintf(a.Stdout, "\n%s\n", client.Escape(strings.Join(lines, "\n"), "\n"))
	}
	if len(problems) > 0 && c.Check {
		return fmt.Errorf("the mirror topics have %s", client.Counted(len(problems), "problem"))
	}
	return err
}

// mirrorProblems returns a line for each problem of a topic. Partitions with the same problem share one.
func mirrorProblems(t mirror.Topic) (lines []string) {
	var reasons []string
	partitions, skipped := map[string][]int32{}, int64(0)
	for _, p := range t.Partitions {
		skipped += p.SkippedOffsets
		if p.Damage != "" {
			lines = append(lines, fmt.Sprintf("%s, partition %d: damaged here: %s", t.Name, p.Partition, p.Damage))
		}
		if !p.State.Stopped() && p.Detail == "" {
			continue
		}
		reason := fmt.Sprintf("%s: %s", p.State, p.Detail)
		if !slices.Contains(reasons, reason) {
			reasons = append(reasons, reason)
		}
		partitions[reason] = append(partitions[reason], p.Partition)
	}
	for _, reason := range reasons {
		which := "partitions " + client.IDs(partitions[reason])
		if len(partitions[reason]) == len(t.Partitions) {
			which = "all partitions"
		}
		lines = append(lines, fmt.Sprintf("%s, %s: %s", t.Name, which, reason))
	}
	if t.SyncError != "" {
		lines = append(lines, fmt.Sprintf("%s does not follow its source: %s", t.Name, t.SyncError))
	}
	if t.Stale {
		lines = append(lines, t.Name+" is stale, and may keep records that the source has deleted: "+t.StaleReason)
	}
	if skipped > 0 {
		lines = append(lines, fmt.Sprintf("%s lacks %d offsets that the source deleted before they were copied", t.Name, skipped))
	}
	return lines
}

type mirrorMoveGroupCmd struct {
	Source string `arg:"" help:"Name of the source."`
	Group  string `arg:"" help:"Consumer group, which must have no members in either cluster."`
	mirrorFlags
	Overwrite bool `help:"Replace the offsets that the group already has here by those that it has at the source." env:"-"`
}

func (c *mirrorMoveGroupCmd) Run(a *client.App) error {
	var result mirror.MoveResult
	req := mirror.MoveRequest{Tenant: c.tenant, Source: c.Source, Group: c.Group, Overwrite: c.Overwrite}
	if err := c.post(a, "/move-group", req, &result); err != nil {
		return err
	}
	out := client.NewTable("TOPIC", "PARTITION", "OFFSET")
	for _, o := range result.Offsets {
		out.Add(o.Topic, o.Partition, o.Offset)
	}
	err := a.PrintEither(result, out)
	a.WarnAll(result.Warnings)
	if len(result.Kept) > 0 {
		a.WarnAll([]string{"the group keeps the offsets that it has here in " + client.Named("topic", result.Kept)})
	}
	if len(result.NotMirrored) > 0 {
		a.WarnAll([]string{"this command did not copy the group's offsets in topics that are promoted or not mirrored: " + strings.Join(result.NotMirrored, ", ")})
	}
	return err
}

type mirrorPromoteCmd struct {
	Source string `arg:"" help:"Name of the source."`
	Topics string `arg:"" help:"Regular expression for the whole topic name, such as 'orders.*'."`
	mirrorFlags
	client.ConfirmFlags
	Force bool `help:"Skip the checks, but copy group offsets if possible. Records that have not been copied are lost, and open transactions are aborted." env:"-"`

	VisibleGroupsOnly bool `help:"Go on although the source's user may not see all groups. The others are neither checked nor copied." env:"-"`

	DryRun bool     `help:"Change nothing. Make every check that does not need stopped clients, and list the configs that will differ from the source's." env:"-"`
	Accept []string `help:"Go on although topics are stale, damaged or diverged, and make all other checks." enum:"stale,damaged,diverged" placeholder:"PROBLEM" env:"-"`
}

func (c *mirrorPromoteCmd) Question() string {
	if c.DryRun {
		return ""
	}
	if c.Force {
		return fmt.Sprintf("Permanently stop mirroring '%s' from %s, and lose what has not been copied", c.Topics, c.Source)
	}
	return fmt.Sprintf("Permanently stop mirroring '%s' from %s", c.Topics, c.Source)
}

func (c *mirrorPromoteCmd) Run(a *client.App) (err error) {
	switch {
	case c.Force:
	case c.DryRun:
		a.Note("checking", "this watches the source for mirror.promote.quiet.ms, 10 s by default")
	default:
		a.Note("checking", "the source must have no writes for mirror.promote.quiet.ms, 10 s by default")
	}
	var result mirror.PromoteResult
	req := mirror.PromoteRequest{
		Selection: mirror.Selection{Tenant: c.tenant, Source: c.Source, Topics: c.Topics},
		Force:     c.Force, VisibleGroupsOnly: c.VisibleGroupsOnly, DryRun: c.DryRun, Accept: c.Accept,
	}
	err = c.post(a, "/promote", req, &result)
	if lost := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, context.DeadlineExceeded); lost && !c.DryRun {
		return fmt.Errorf("%w\nSome topics may have been promoted. Repeat the command, which also checks them for late records", err)
	} else if err != nil {
		return err
	}
	if a.JSON {
		err = a.PrintJSON(result)
	} else {
		err = c.print(a, result)
	}
	a.WarnAll(result.Warnings)
	if late := slices.Concat(result.LateWrites, result.LateCommits); len(late) > 0 {
		return fmt.Errorf("the topics were promoted, but may lack records or commits that reached the source during the cut-over:\n  %s",
			client.Escape(strings.Join(late, "\n  "), "\n"))
	}
	return err
}

func (c *mirrorPromoteCmd) print(a *client.App, result mirror.PromoteResult) error {
	if c.DryRun {
		fmt.Fprintf(a.Stdout, "Would promote %s. Nothing was changed.\n", client.Named("topic", result.Topics))
	} else {
		fmt.Fprintf(a.Stdout, "Promoted %s.\n", client.Named("topic", result.Topics))
	}
	if len(result.Groups) > 0 {
		fmt.Fprintf(a.Stdout, "Copied the offsets of %s.\n", client.Escape(client.Named("group", result.Groups), ""))
	}
	if !c.DryRun || len(result.Differences) == 0 {
		return nil
	}
	fmt.Fprint(a.Stdout, "\nThese settings will differ from the source's:\n")
	out := client.NewTable("CONFIG", "SOURCE", "HERE", "TOPICS")
	for _, d := range result.Differences {
		topics := strings.Join(d.Topics, ", ")
		if len(d.Topics) > 3 {
			topics = client.Counted(len(d.Topics), "topic")
		}
		out.Add(d.Config, d.Source, d.Here, topics)
	}
	return a.PrintTable(out)
}
