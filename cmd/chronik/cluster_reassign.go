package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
)

type clusterReassignCmd struct {
	clientFlags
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
		return wrongUse("give one of --replicas, --file, --cancel and --list")
	case len(c.Replicas) > 0 && c.Partition == "":
		return wrongUse("--replicas needs a TOPIC or TOPIC:PARTITION")
	case c.File != "" && c.Partition != "":
		return wrongUse("--file names the partitions itself")
	}
	return nil
}

func (c *clusterReassignCmd) Run(a *app) error {
	if err := c.check(); err != nil {
		return err
	}
	return c.admin(a, func(ctx context.Context, adm *kadm.Client) error {
		if c.List {
			return c.list(ctx, a, adm)
		}
		req, err := c.request(ctx, adm)
		if err != nil {
			return err
		}
		send := func(ctx context.Context, adm *kadm.Client) error {
			return c.send(ctx, a, adm, fromOutside(c.Tenant, req))
		}
		if err := c.overall(ctx, a, adm, send); err != nil || !c.Wait {
			return err
		}
		set, asked := kadm.TopicsSet{}, 0
		for topic, partitions := range req {
			for number := range partitions {
				set.Add(topic, number)
				asked++
			}
		}
		return c.until(a, func(ctx context.Context) (string, bool, error) {
			moving, err := adm.ListPartitionReassignments(ctx, set)
			n := len(moving.Sorted())
			return fmt.Sprintf("%d of %d partitions are still being reassigned", n, asked), n == 0, err
		})
	})
}

// request returns the requested replicas of each partition. An empty list cancels a reassignment.
func (c *clusterReassignCmd) request(ctx context.Context, adm *kadm.Client) (kadm.AlterPartitionAssignmentsReq, error) {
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
	case c.Cancel && c.Partition == "":
		moving, err := adm.ListPartitionReassignments(ctx, nil)
		if err != nil {
			return nil, err
		}
		for _, p := range moving.Sorted() {
			req.Assign(p.Topic, p.Partition, nil)
		}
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

func (c *clusterReassignCmd) send(ctx context.Context, a *app, adm *kadm.Client, req kadm.AlterPartitionAssignmentsReq) error {
	answers, err := adm.AlterPartitionAssignments(ctx, req)
	if err != nil {
		return err
	}
	var failed []error
	done := []plannedPartition{}
	for _, r := range answers.Sorted() {
		if r.Err != nil {
			failed = append(failed, fmt.Errorf("%s:%d: %w", r.Topic, r.Partition, detailed(r.Err, r.ErrMessage)))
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
	if a.json {
		err = a.printJSON(map[string]any{what: done})
	} else {
		_, err = fmt.Fprintf(a.stdout, "Moves %s: %d.%s\n", what, len(done), hint)
	}
	return errors.Join(append(failed, err)...)
}

func (c *clusterReassignCmd) list(ctx context.Context, a *app, adm *kadm.Client) error {
	type line struct {
		Topic     string  `json:"topic"`
		Partition int32   `json:"partition"`
		Replicas  []int32 `json:"replicas"`
		Adding    []int32 `json:"adding"`
		Removing  []int32 `json:"removing"`
	}
	var set kadm.TopicsSet
	if c.Partition != "" {
		named, err := namedPartitions(ctx, adm, []string{c.Partition})
		if err != nil {
			return err
		}
		set = named
	}
	moving, err := adm.ListPartitionReassignments(ctx, set)
	if err != nil {
		return err
	}
	lines := []line{}
	for _, p := range moving.Sorted() {
		lines = append(lines, line{p.Topic, p.Partition, p.Replicas, p.AddingReplicas, p.RemovingReplicas})
	}
	if a.json {
		return a.printJSON(lines)
	}
	t := newTable("TOPIC", "PARTITION", "REPLICAS", "ADDING", "REMOVING")
	for _, l := range lines {
		t.add(l.Topic, l.Partition, ids(l.Replicas), ids(l.Adding), ids(l.Removing))
	}
	return a.printTable(t)
}

// sortPartitions orders a list by topic and partition.
func sortPartitions[T any](list []T, key func(T) (topic string, partition int32)) {
	slices.SortFunc(list, func(a, b T) int {
		topicA, a0 := key(a)
		topicB, b0 := key(b)
		return cmp.Or(cmp.Compare(topicA, topicB), cmp.Compare(a0, b0))
	})
}
