package cluster

import (
	"context"
	"errors"
	"fmt"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cluster/placement"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/units"
)

// clusterRebalanceCmd gets its plan from a node, which sees the topics of all tenants, and carries it out with
// ordinary reassignments, so that ACLs and the audit log cover it.
type clusterRebalanceCmd struct {
	client.Flags
	client.BothPorts
	DryRun      bool          `help:"Show the reassignments without starting them." env:"-"`
	Throttle    string        `help:"Bytes per second that each broker may copy meanwhile, such as 50MB. Default: no limit." placeholder:"BYTES" env:"-"`
	Parallel    int           `default:"10" help:"Partitions that move at a time. Default: ${default}." env:"-"`
	WaitTimeout time.Duration `default:"24h" help:"Time limit for the whole rebalance. Default: ${default}." env:"-"`
}

const throttleConfig = "follower.replication.throttled.rate"

func (c *clusterRebalanceCmd) Run(a *client.App) error {
	rate, err := strconv.ParseInt(units.ConfigNumber("throttle.bytes", c.Throttle), 10, 64)
	switch {
	case c.Throttle != "" && (err != nil || rate < 1):
		return cmdline.WrongUse("--throttle %s: want bytes per second, such as 50MB", c.Throttle)
	case c.Parallel < 1:
		return cmdline.WrongUse("--parallel must be at least 1")
	case c.Tenant != "":
		return cmdline.WrongUse("a rebalance covers all tenants: leave out --tenant")
	}
	plan, moving, err := c.plan(a.Ctx)
	if err != nil {
		return err
	}
	if moving > 0 {
		a.Note("note", "reassignments in progress, which the plan counts as complete: "+strconv.Itoa(moving))
	}
	if !c.DryRun && len(plan.Moves)+moving > 0 {
		err = c.OnCluster(a, func(ctx context.Context, cl *kgo.Client) error {
			if !signal.Ignored(syscall.SIGHUP) { // a closed terminal must not leave the throttle set
				var stop func()
				ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP)
				defer stop()
			}
			return c.throttled(ctx, cl, rate, func() error { return c.move(ctx, a, cl, plan.Moves) })
		})
		if err == nil {
			err = c.checkDone(a.Ctx, plan)
		}
		if err != nil {
			return err
		}
	}
	if err := c.print(a, plan); err != nil || plan.Complete || c.DryRun {
		return err
	}
	return errors.New("the cluster is not balanced yet: run `chronik cluster rebalance` again")
}

// checkDone fails if a new plan has a move of the finished one again, because that move was cancelled.
func (c *clusterRebalanceCmd) checkDone(ctx context.Context, finished placement.Plan) error {
	var next placement.Plan
	if err := c.Get(ctx, c.Timeout, "/v1/cluster/rebalance", &next); err != nil {
		return err
	}
	for _, m := range next.Moves {
		unmoved := func(old placement.Move) bool {
			return old.Topic == m.Topic && old.Partition == m.Partition && slices.Equal(old.From, m.From)
		}
		if slices.ContainsFunc(finished.Moves, unmoved) {
			return fmt.Errorf("the reassignment of %s:%d was cancelled. Run `chronik cluster rebalance` again for the rest", m.Topic, m.Partition)
		}
	}
	return nil
}

// plan also returns the number of reassignments in progress.
func (c *clusterRebalanceCmd) plan(ctx context.Context) (plan placement.Plan, moving int, _ error) {
	state, err := c.Cluster(ctx, c.Timeout)
	if err != nil {
		return plan, 0, err
	}
	for _, b := range state.Brokers {
		if b.State != "active" || b.Draining && b.Replicas > 0 {
			return plan, 0, fmt.Errorf("broker %d is down or still draining: start it, or finish with `chronik cluster drain %[1]d --wait` and remove it", b.ID)
		}
	}
	err = c.Get(ctx, c.Timeout, "/v1/cluster/rebalance", &plan)
	return plan, state.Counts.Reassignments, err
}

// throttled calls do with the cluster's throttle at rate, unless that is 0. It restores the earlier value also after
// an interrupt, because the throttle slows replicas that recover from a failure too.
func (c *clusterRebalanceCmd) throttled(ctx context.Context, cl *kgo.Client, rate int64, do func() error) error {
	if rate == 0 {
		return do()
	}
	adm := kadm.NewClient(cl)
	alter := func(change kadm.AlterConfig) error {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.Timeout)
		defer cancel()
		return client.AlterBrokerConfigs(ctx, adm, []kadm.AlterConfig{change})
	}
	bounded, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	if err := checkNoOtherThrottle(bounded, cl); err != nil {
		return err
	}
	configs, err := client.BrokerConfigs(bounded, adm)
	if err != nil {
		return err
	}
	restore := kadm.AlterConfig{Op: kadm.DeleteConfig, Name: throttleConfig}
	for _, config := range configs {
		if config.Key == throttleConfig && config.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig {
			restore.Op, restore.Value = kadm.SetConfig, config.Value
		}
	}
	if err := alter(kadm.AlterConfig{Op: kadm.SetConfig, Name: throttleConfig, Value: new(fmt.Sprint(rate))}); err != nil {
		return fmt.Errorf("set the throttle: %w", err)
	}
	failed := do()
	if err := alter(restore); err != nil {
		return errors.Join(failed, fmt.Errorf("the throttle is still set; remove it with `chronik cluster config delete %s`: %w", throttleConfig, err))
	}
	return failed
}

// checkNoOtherThrottle fails if the cluster's throttle would have no effect. A broker's own rate overrides it, and one topic
// with a list of throttled replicas exempts all others.
func checkNoOtherThrottle(ctx context.Context, cl *kgo.Client) error {
	meta, err := client.Metadata(ctx, cl, true)
	if err != nil {
		return err
	}
	req := kmsg.NewPtrDescribeConfigsRequest()
	add := func(kind kmsg.ConfigResourceType, name, key string) {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: name, ConfigNames: []string{key}})
	}
	for _, b := range meta.Brokers {
		add(kmsg.ConfigResourceTypeBroker, fmt.Sprint(b.NodeID), throttleConfig)
	}
	for _, t := range meta.Topics {
		add(kmsg.ConfigResourceTypeTopic, client.StringOf(t.Topic), "follower.replication.throttled.replicas")
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	for _, r := range resp.Resources {
		for _, c := range r.Configs {
			if client.StringOf(c.Value) != "" && (c.Source == kmsg.ConfigSourceDynamicBrokerConfig || c.Source == kmsg.ConfigSourceDynamicTopicConfig) {
				return fmt.Errorf("--throttle would have no effect, because %s %s has its own %s\nDelete that config, for example with `kafka-reassign-partitions.sh --verify`",
					strings.ToLower(r.ResourceType.String()), r.ResourceName, c.Name)
			}
		}
	}
	return nil
}

// move keeps up to c.Parallel reassignments in progress until all are done, or open ends.
func (c *clusterRebalanceCmd) move(open context.Context, a *client.App, cl *kgo.Client, moves []placement.Move) error {
	waiting, wait := moves, waitFlags{WaitTimeout: c.WaitTimeout}
	err := wait.until(a, func(ctx context.Context) (string, bool, error) {
		if err := context.Cause(open); err != nil {
			return "", false, err
		}
		state, err := c.Cluster(ctx, c.Timeout)
		if err != nil {
			return "", false, err
		}
		moving := state.Counts.Reassignments
		if moving == 0 && len(waiting) == 0 {
			return "", true, nil
		}
		done := max(0, len(moves)-len(waiting)-moving)
		for copying := moving; copying < c.Parallel && len(waiting) > 0; waiting = waiting[1:] {
			// The node that reports the progress must know of the move before its next report.
			if err := c.start(ctx, cl.Broker(int(state.Node)), waiting[0]); err != nil {
				return "", false, err
			}
			copying += min(1, copies(waiting[0]))
		}
		ctx, cancel := context.WithTimeout(ctx, c.Timeout)
		defer cancel()
		running, err := listMoves(ctx, cl, nil)
		return fmt.Sprintf("%d of %d partitions reassigned%s", done, len(moves), copyProgress(ctx, cl, running)), false, err
	})
	if err != nil {
		return fmt.Errorf("%w\nOnly the reassignments that have started go on. Run `chronik cluster rebalance` again for the rest", err)
	}
	return nil
}

// start skips a partition that was deleted, or given another replication factor, since the plan was made.
func (c *clusterRebalanceCmd) start(ctx context.Context, node *kgo.Broker, m placement.Move) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.AllowReplicationFactorChange = false
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
		Topic: m.Topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: m.Partition, Replicas: m.To}},
	}}
	resp, err := req.RequestWith(ctx, node)
	if err != nil {
		return err
	}
	err = client.Detailed(kerr.ErrorForCode(resp.ErrorCode), client.StringOf(resp.ErrorMessage))
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			if p.ErrorCode != kerr.UnknownTopicOrPartition.Code && p.ErrorCode != kerr.InvalidReplicationFactor.Code {
				err = errors.Join(err, client.Detailed(kerr.ErrorForCode(p.ErrorCode), client.StringOf(p.ErrorMessage)))
			}
		}
	}
	if err != nil {
		return fmt.Errorf("%s:%d: %w", m.Topic, m.Partition, err)
	}
	return nil
}

// copies counts the new replicas of a move. One that only changes the preferred leader has none.
func copies(m placement.Move) int {
	return len(slices.DeleteFunc(slices.Clone(m.To), func(id int32) bool { return slices.Contains(m.From, id) }))
}

func (c *clusterRebalanceCmd) print(a *client.App, plan placement.Plan) error {
	if a.JSON {
		return a.PrintJSON(plan)
	}
	t, replicas := client.NewTable("TOPIC", "PARTITION", "FROM", "TO"), 0
	for _, m := range plan.Moves {
		t.Add(m.Topic, m.Partition, client.IDs(m.From), client.IDs(m.To))
		replicas += copies(m)
	}
	summary := fmt.Sprintf("Reassigned %s, and copied %s.", client.Counted(len(plan.Moves), "partition"), client.Counted(replicas, "replica"))
	switch {
	case len(plan.Moves) == 0:
		summary = "The cluster is balanced."
	case c.DryRun:
		summary = fmt.Sprintf("A rebalance would reassign %s, and copy %s.", client.Counted(len(plan.Moves), "partition"), client.Counted(replicas, "replica"))
		if err := a.PrintTable(t); err != nil {
			return err
		}
	}
	if !plan.Complete {
		summary += " That is the most for one run: run the command again afterward."
	}
	_, err := fmt.Fprintln(a.Stdout, summary)
	return err
}
