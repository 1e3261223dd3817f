package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/service/preview"
)

type clusterReassignCmd struct {
	client.Flags
	waitFlags
	Partition string  `arg:"" optional:"" name:"topic" complete:"topic" help:"TOPIC or TOPIC:PARTITION."`
	Replicas  []int32 `help:"Broker ids of the new replicas, preferred leader first. For a whole topic, the list is rotated for each partition to spread the leaders." placeholder:"ID,…" env:"-"`
	File      string  `help:"JSON file in the format of kafka-reassign-partitions.sh." placeholder:"FILE" env:"-"`
	Cancel    bool    `help:"Cancel the reassignments of the topic, partition or file. Default: all." env:"-"`
	List      bool    `help:"List the reassignments in progress." env:"-"`
}

func (c *clusterReassignCmd) check() error {
	given := 0
	for _, set := range []bool{len(c.Replicas) > 0, c.Cancel, c.List, c.File != "" && !c.Cancel} {
		if set {
			given++
		}
	}
	switch {
	case given != 1:
		return cmdline.WrongUse("give one of --replicas, --file, --cancel and --list")
	case len(c.Replicas) > 0 && c.Partition == "":
		return cmdline.WrongUse("--replicas needs a TOPIC or TOPIC:PARTITION")
	case c.File != "" && c.Partition != "":
		return cmdline.WrongUse("--file names the partitions itself")
	}
	return nil
}

func (c *clusterReassignCmd) Run(a *client.App) error {
	if err := c.check(); err != nil {
		return err
	}
	return c.InTime(a, func(ctx context.Context, cl *kgo.Client) error {
		adm := kadm.NewClient(cl)
		if c.List && c.Wait {
			return c.until(a, func(ctx context.Context) (string, bool, error) { return c.lookAtAll(ctx, cl) })
		}
		if c.List {
			return c.list(ctx, a, cl)
		}
		req, err := c.request(ctx, a, cl)
		if err != nil {
			return err
		}
		send := func(ctx context.Context, adm *kadm.Client) error {
			return c.send(ctx, a, adm, client.FromOutside(c.Tenant, req))
		}
		if err := c.Overall(ctx, a, adm, send); err != nil || !c.Wait {
			return err
		}
		return c.until(a, func(ctx context.Context) (string, bool, error) { return c.look(ctx, cl, req) })
	})
}

// lookAtAll reports how far the reassignments are that --list would show.
func (c *clusterReassignCmd) lookAtAll(ctx context.Context, cl *kgo.Client) (string, bool, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	moves, err := c.inProgress(ctx, cl)
	return client.Counted(len(moves), "reassignment") + " in progress" + copyProgress(ctx, cl, moves), len(moves) == 0, err
}

// look reports how far the requested reassignments are. It fails if one has ended without the requested replicas.
func (c *clusterReassignCmd) look(ctx context.Context, cl *kgo.Client, req kadm.AlterPartitionAssignmentsReq) (string, bool, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	set, asked := kadm.TopicsSet{}, 0
	for topic, partitions := range req {
		for number := range partitions {
			set.Add(topic, number)
			asked++
		}
	}
	moves, err := listMoves(ctx, cl, set)
	if err != nil || len(moves) > 0 {
		return fmt.Sprintf("%d of %d partitions are still being reassigned%s", len(moves), asked, copyProgress(ctx, cl, moves)), false, err
	}
	resp, _, err := c.Ask(ctx, cl, kmsg.NewPtrMetadataRequest()) // other brokers may not know the result yet
	if err != nil {
		return "", false, err
	}
	for _, t := range resp.(*kmsg.MetadataResponse).Topics {
		for _, p := range t.Partitions {
			set.Delete(client.StringOf(t.Topic), p.Partition)
			if wanted := req[client.StringOf(t.Topic)][p.Partition]; wanted != nil && !slices.Equal(wanted, p.Replicas) {
				return "", false, fmt.Errorf("the reassignment of %s:%d was cancelled or replaced: its replicas are %s", client.StringOf(t.Topic), p.Partition, client.IDs(p.Replicas))
			}
		}
	}
	if len(set) > 0 {
		return "", false, fmt.Errorf("topic %s was deleted during its reassignment", set.Sorted()[0].Topic)
	}
	return "", true, nil
}

// request returns the requested replicas of each partition. An empty list cancels a reassignment.
func (c *clusterReassignCmd) request(ctx context.Context, a *client.App, cl *kgo.Client) (kadm.AlterPartitionAssignmentsReq, error) {
	adm := kadm.NewClient(cl)
	req := kadm.AlterPartitionAssignmentsReq{}
	switch {
	case c.File != "":
		planned, err := readPlan(c.File)
		if err != nil {
			return nil, err
		}
		if err := planned.exists(ctx, adm); err != nil {
			return nil, fmt.Errorf("%s: %w", c.File, err)
		}
		for _, p := range planned {
			if c.Cancel {
				p.Replicas = nil
			}
			req.Assign(p.Topic, p.Partition, p.Replicas)
		}
	case c.Cancel && !strings.Contains(c.Partition, ":"): // not all partitions of a topic need to be moving
		moves, err := c.inProgress(ctx, cl)
		if err != nil {
			return nil, err
		}
		for _, p := range moves {
			req.Assign(p.Topic, p.Partition, nil)
		}
		warnOfDrains(ctx, a, adm, moves)
	default:
		set, err := namedPartitions(ctx, adm, []string{c.Partition})
		if err != nil {
			return nil, err
		}
		_, number, _ := parsePartition(c.Partition) // namedPartitions has read it
		set.Each(func(topic string, partition int32) {
			replicas := c.Replicas
			if number < 0 && len(replicas) > 0 {
				at := int(partition) % len(replicas)
				replicas = slices.Concat(replicas[at:], replicas[:at])
			}
			if c.Cancel {
				replicas = nil
			}
			req.Assign(topic, partition, replicas)
		})
	}
	return req, nil
}

func (c *clusterReassignCmd) send(ctx context.Context, a *client.App, adm *kadm.Client, req kadm.AlterPartitionAssignmentsReq) error {
	answers, err := adm.AlterPartitionAssignments(ctx, req)
	if err != nil {
		return err
	}
	var failed []error
	done := []plannedPartition{}
	for _, r := range answers.Sorted() {
		if r.Err != nil {
			failed = append(failed, fmt.Errorf("%s:%d: %w", r.Topic, r.Partition, client.Detailed(r.Err, r.ErrMessage)))
			continue
		}
		done = append(done, plannedPartition{r.Topic, r.Partition, req[r.Topic][r.Partition]})
	}
	what, hint := "started", "\nCheck the progress with `chronik cluster reassign --list`, or wait with --wait."
	if c.Cancel {
		what, hint = "cancelled", ""
	}
	if c.Wait || len(done) == 0 {
		hint = ""
	}
	if a.JSON {
		err = a.PrintJSON(map[string]any{what: done})
	} else {
		_, err = fmt.Fprintf(a.Stdout, "Moves %s: %d.%s\n", what, len(done), hint)
	}
	return errors.Join(append(failed, err)...)
}

func (c *clusterReassignCmd) list(ctx context.Context, a *client.App, cl *kgo.Client) error {
	moves, err := c.inProgress(ctx, cl)
	if err != nil {
		return err
	}
	measureMoves(ctx, cl, moves)
	if a.JSON {
		return a.PrintJSON(moves)
	}
	t := client.NewTable("TOPIC", "PARTITION", "REPLICAS", "ADDING", "REMOVING", "COPIED")
	for _, m := range moves {
		copied := m.Percent()
		if m.Waiting != "" {
			copied += " (" + m.Waiting + ")"
		}
		t.Add(m.Topic, m.Partition, client.IDs(m.Replicas), client.IDs(m.Adding), client.IDs(m.Removing), copied)
	}
	return a.PrintTable(t)
}

// inProgress lists the reassignments of the named topic or partition, or all.
func (c *clusterReassignCmd) inProgress(ctx context.Context, cl *kgo.Client) ([]preview.Move, error) {
	if c.Partition == "" {
		return listMoves(ctx, cl, nil)
	}
	set, err := namedPartitions(ctx, kadm.NewClient(cl), []string{c.Partition})
	if err != nil {
		return nil, err
	}
	return listMoves(ctx, cl, set)
}

// sortPartitions orders a list by topic and partition.
func sortPartitions[T any](list []T, key func(T) (topic string, partition int32)) {
	slices.SortFunc(list, func(a, b T) int {
		topicA, a0 := key(a)
		topicB, b0 := key(b)
		return cmp.Or(cmp.Compare(topicA, topicB), cmp.Compare(a0, b0))
	})
}
