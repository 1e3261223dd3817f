// Package cluster has the commands that operate a cluster: cluster, status, health, backup, log and debug.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/deadline"
)

type Cmd struct {
	Brokers            clusterBrokersCmd    `cmd:"" help:"List the brokers with their leaders and replicas. A star marks the controller."`
	Reassign           clusterReassignCmd   `cmd:"" help:"Start, cancel or list partition reassignments."`
	Rebalance          clusterRebalanceCmd  `cmd:"" help:"Spread replicas and leaders evenly over brokers and racks, for example after adding a node."`
	Elect              clusterElectCmd      `cmd:"" help:"Elect the preferred leaders, or force an unclean election."`
	Config             clusterConfigCmd     `cmd:"" help:"Show and change broker configs."`
	MayStop            clusterMayStopCmd    `cmd:"" help:"Check whether a broker can stop without an outage. Exits with 0 if it can."`
	Drain              clusterDrainCmd      `cmd:"" help:"Move all leaders, coordinators and replicas off a broker, to decommission it."`
	Remove             clusterRemoveCmd     `cmd:"" help:"Remove a stopped, drained broker from the cluster."`
	TransferLeadership clusterTransferCmd   `cmd:"" help:"Move the controller role to another node."`
	Features           clusterFeaturesCmd   `cmd:"" help:"Show the cluster's feature level and the levels that each broker supports."`
	Upgrade            clusterUpgradeCmd    `cmd:"" help:"Raise the feature level after all nodes run a new release. It cannot be lowered."`
	AdoptStore         clusterAdoptStoreCmd `cmd:"" help:"Make a recovered or copied cluster the owner of its object store, once the original is gone."`
	Recover            clusterRecoverCmd    `cmd:"" help:"Disaster recovery: rebuild a cluster from one stopped node after losing the quorum permanently."`
}

// waitFlags are the flags of commands whose work continues in the cluster after the response.
type waitFlags struct {
	Wait        bool          `help:"Wait for completion and show progress." env:"-"`
	WaitTimeout time.Duration `default:"1h" help:"Time limit for --wait." env:"-"`
}

// until polls look until it is done, and prints its progress when that changes. The time limit does not interrupt a
// poll, so the last one still reports what is left. Once a poll has succeeded, until also waits for a node that restarts.
func (f *waitFlags) until(a *client.App, look func(context.Context) (left string, done bool, err error)) error {
	ctx, cancel := context.WithTimeout(a.Ctx, f.WaitTimeout)
	defer cancel()
	said := ""
	for {
		left, done, err := look(a.Ctx)
		if said != "" && client.IsUnreachable(err) && a.Ctx.Err() == nil {
			left = "the node does not respond; trying again"
		} else if err != nil || done {
			return err
		}
		if left != said {
			said = left
			fmt.Fprintln(a.Stderr, left)
		}
		if err := deadline.Sleep(ctx, client.PollPause); err != nil {
			return unfinishedError{left}
		}
	}
}

// unfinishedError ends a wait that was interrupted or has timed out.
type unfinishedError struct{ left string }

func (e unfinishedError) Error() string {
	return "not finished yet; it continues in the background: " + e.left
}

type clusterBrokersCmd struct {
	client.Flags
	client.HTTPOnly
}

func (c *clusterBrokersCmd) Run(a *client.App) error {
	state, err := c.Cluster(a.Ctx, c.Timeout)
	if err != nil {
		return err
	}
	if state.Controller < 0 {
		a.Note("warning", "the cluster has no active controller, so a broker that is down may be listed as active; see `chronik status`")
	}
	if a.JSON {
		return a.PrintJSON(map[string]any{"controller": state.Controller, "brokers": state.Brokers})
	}
	return a.PrintTable(state.Table())
}

type clusterElectCmd struct {
	client.Flags
	client.ConfirmFlags
	Partitions []string `arg:"" optional:"" name:"topic" complete:"topic" help:"TOPIC or TOPIC:PARTITION. Default: all partitions that are not on their preferred leader."`
	Unclean    bool     `help:"For partitions without a leader, elect any live replica. Records that it lacks are lost." env:"-"`
}

type electedPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Result    string `json:"result"`
	failed    bool
}

func (c *clusterElectCmd) Question() string {
	if !c.Unclean {
		return ""
	}
	return "Elect leaders that may lack acknowledged records"
}

func (c *clusterElectCmd) Run(a *client.App) error {
	if c.Unclean && len(c.Partitions) == 0 {
		return cmdline.WrongUse("--unclean loses records: name the topics or partitions")
	}
	if c.Tenant != "" && len(c.Partitions) == 0 {
		return cmdline.WrongUse("with --tenant, name the topics or partitions")
	}
	how := kadm.ElectPreferredReplica
	if c.Unclean {
		how = kadm.ElectLiveReplica
	}
	return c.Admin(a, func(ctx context.Context, adm *kadm.Client) error {
		var set kadm.TopicsSet
		if len(c.Partitions) > 0 {
			named, err := namedPartitions(ctx, adm, c.Partitions)
			if err != nil {
				return err
			}
			set = named
		}
		return c.Overall(ctx, a, adm, func(ctx context.Context, adm *kadm.Client) error {
			results, err := adm.ElectLeaders(ctx, how, client.FromOutside(c.Tenant, set))
			if err != nil {
				return err
			}
			return printElected(a, results)
		})
	})
}

func printElected(a *client.App, results kadm.ElectLeadersResults) error {
	list, failed := []electedPartition{}, 0
	for topic, partitions := range results {
		for number, r := range partitions {
			e := electedPartition{topic, number, "elected", false}
			switch {
			case errors.Is(r.Err, kerr.ElectionNotNeeded):
				e.Result = "not needed"
			case r.Err != nil:
				e.Result, e.failed = client.Detailed(r.Err, r.ErrMessage).Error(), true
				failed++
			}
			list = append(list, e)
		}
	}
	sortPartitions(list, func(e electedPartition) (string, int32) { return e.Topic, e.Partition })
	var err error
	if a.JSON {
		err = a.PrintJSON(list)
	} else if len(list) == 0 {
		_, err = fmt.Fprintln(a.Stdout, "All partitions are led by their preferred leaders.")
	} else {
		t := client.NewTable("TOPIC", "PARTITION", "RESULT")
		for _, e := range list {
			t.Add(e.Topic, e.Partition, e.Result)
		}
		err = a.PrintTable(t)
	}
	if err == nil && failed > 0 {
		err = fmt.Errorf("%d of %d partitions did not get a leader", failed, len(list))
	}
	return err
}

type clusterRemoveCmd struct {
	client.Flags
	client.ConfirmFlags
	ID int32 `arg:"" help:"Id of the broker."`
}

func (c *clusterRemoveCmd) Question() string { return fmt.Sprint("Remove broker ", c.ID) }

func (c *clusterRemoveCmd) Run(a *client.App) error {
	return c.OnCluster(a, func(ctx context.Context, cl *kgo.Client) error {
		req := kmsg.NewPtrUnregisterBrokerRequest()
		req.BrokerID = c.ID
		resp, _, err := c.Ask(ctx, cl, req)
		if err != nil {
			return err
		}
		removed := resp.(*kmsg.UnregisterBrokerResponse)
		if err := kerr.ErrorForCode(removed.ErrorCode); err != nil {
			err = client.Detailed(err, client.StringOf(removed.ErrorMessage))
			if removed.ErrorCode == kerr.InvalidRequest.Code {
				err = fmt.Errorf("%w\nDrain it with `chronik cluster drain %d --wait`, stop it, and try again. If replicas stay, add a broker first", err, c.ID)
			}
			return err
		}
		if a.JSON {
			return a.PrintJSON(map[string]int32{"removed": c.ID})
		}
		_, err = fmt.Fprintf(a.Stdout, "Removed broker %d.\n", c.ID)
		return err
	})
}

// parsePartition reads TOPIC or TOPIC:PARTITION; the partition is -1 if none is given.
func parsePartition(s string) (topic string, partition int32, err error) {
	topic, number, given := strings.Cut(s, ":")
	if !given {
		return topic, -1, nil
	}
	n, err := strconv.ParseInt(number, 10, 32)
	if err != nil || n < 0 || topic == "" {
		return "", 0, cmdline.WrongUse("%q is not TOPIC or TOPIC:PARTITION", s)
	}
	return topic, int32(n), nil
}

// namedPartitions returns the partitions that the arguments name. A topic alone means all its partitions.
func namedPartitions(ctx context.Context, adm *kadm.Client, args []string) (kadm.TopicsSet, error) {
	set := kadm.TopicsSet{}
	for _, arg := range args {
		topic, partition, err := parsePartition(arg)
		if err != nil {
			return nil, err
		}
		if partition >= 0 {
			set.Add(topic, partition)
			continue
		}
		described, err := adm.ListTopics(ctx, topic)
		if err != nil {
			return nil, err
		}
		if err := described[topic].Err; err != nil {
			return nil, client.TopicError(topic, err)
		}
		for _, p := range described[topic].Partitions.Numbers() {
			set.Add(topic, p)
		}
	}
	return set, nil
}
