// Package topics has the commands for topics and their clients: topic, group, txn and mirror.
package topics

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/units"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/service/preview"
)

type TopicCmd struct {
	Create        topicCreateCmd        `cmd:"" help:"Create a topic."`
	List          topicListCmd          `cmd:"" aliases:"ls,get" help:"List topics."`
	Describe      topicDescribeCmd      `cmd:"" aliases:"show" help:"Show partitions, offsets and configs of a topic."`
	Alter         topicAlterCmd         `cmd:"" aliases:"alter-config" help:"Change configs, add partitions or change the replication factor."`
	Parse         topicParseCmd         `cmd:"" help:"Suggest or try a rule that reads fields out of a topic's text."`
	DeleteRecords topicDeleteRecordsCmd `cmd:"" aliases:"trim-prefix" help:"Delete the oldest records of a topic."`
	Erase         topicEraseCmd         `cmd:"" help:"Delete a key from a compacted topic, and print when its values will be gone from all disks."`
	Delete        topicDeleteCmd        `cmd:"" aliases:"rm" help:"Delete topics and all their records."`
}

type topicCreateCmd struct {
	client.Flags
	Name              string `arg:"" complete:"new-topic" help:"Name of the topic."`
	Partitions        int32  `short:"p" default:"-1" help:"Number of partitions; -1: num.partitions of the broker." env:"-"`
	ReplicationFactor int16  `short:"r" aliases:"replicas" default:"-1" help:"Replicas of each partition; -1: the broker's default." env:"-"`
	client.TopicConfigFlags
	IfNotExists bool `help:"Succeed if the topic exists, and leave it as it is." env:"-"`
}

func (c *topicCreateCmd) Run(a *client.App) error {
	return c.Admin(a, func(ctx context.Context, adm *kadm.Client) error {
		configs := map[string]*string{}
		for k, v := range a.ConfigNumbers(c.Config) {
			configs[k] = &v
		}
		topic, err := adm.CreateTopic(ctx, c.Partitions, c.ReplicationFactor, configs, c.Name)
		exists := c.IfNotExists && errors.Is(err, kerr.TopicAlreadyExists)
		switch {
		case exists && a.JSON:
			topic, err = existingTopic(ctx, adm, c.Name)
		case exists:
			_, err = fmt.Fprintf(a.Stdout, "Topic %s already exists, and was not changed.\n", c.Name)
			return err
		}
		if err := client.Detailed(err, topic.ErrMessage); err != nil {
			return err
		}
		if a.JSON {
			return a.PrintJSON(map[string]any{
				"name": c.Name, "id": uuid.ID(topic.ID), "partitions": topic.NumPartitions, "replication_factor": topic.ReplicationFactor, "created": !exists,
			})
		}
		if topic.NumPartitions < 0 { // the user may not describe the topic's configs
			_, err = fmt.Fprintf(a.Stdout, "Created topic %s.\n", c.Name)
			return err
		}
		_, err = fmt.Fprintf(a.Stdout, "Created topic %s with %s.\n", c.Name, client.Counted(int(topic.NumPartitions), "partition"))
		return err
	})
}

// existingTopic describes a topic as its creation did. If another client has just created it, a broker may not know it yet.
func existingTopic(ctx context.Context, adm *kadm.Client, name string) (kadm.CreateTopicResponse, error) {
	for {
		topics, err := adm.ListTopics(ctx, name)
		t := topics[name]
		if !errors.Is(t.Err, kerr.UnknownTopicOrPartition) || deadline.Sleep(ctx, client.PollPause) != nil {
			return kadm.CreateTopicResponse{ID: t.ID, NumPartitions: int32(len(t.Partitions)), ReplicationFactor: int16(t.Partitions.NumReplicas())}, cmp.Or(err, t.Err)
		}
	}
}

type topicListCmd struct{ client.Flags }

func (c *topicListCmd) Run(a *client.App) error {
	return c.Admin(a, func(ctx context.Context, adm *kadm.Client) error {
		topics, err := adm.ListTopics(ctx)
		if err != nil {
			return err
		}
		type line struct {
			Name              string `json:"name"`
			Partitions        int    `json:"partitions"`
			ReplicationFactor int    `json:"replication_factor"`
		}
		behind := kadm.TopicsSet{}
		topics.EachPartition(func(p kadm.PartitionDetail) {
			if len(p.ISR) < len(p.Replicas) {
				behind.Add(p.Topic, p.Partition)
			}
		})
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		moves, _ := adm.ListPartitionReassignments(ctx, behind) // it needs a controller, and a permission
		lines := []line{}
		for _, t := range topics.Sorted() {
			factor := t.Partitions.NumReplicas()
			for number, p := range t.Partitions { // a new replica counts once it has been copied
				factor = min(factor, len(p.Replicas)-len(moves[t.Topic][number].AddingReplicas))
			}
			lines = append(lines, line{t.Topic, len(t.Partitions), factor})
		}
		if a.JSON {
			return a.PrintJSON(lines)
		}
		t := client.NewTable("TOPIC", "PARTITIONS", "REPLICAS")
		for _, l := range lines {
			t.Add(l.Name, l.Partitions, l.ReplicationFactor)
		}
		return a.PrintTable(t)
	})
}

type topicDescribeCmd struct {
	client.Flags
	client.BothPorts
	Name    string `arg:"" complete:"topic" help:"Name of the topic."`
	Configs bool   `short:"c" aliases:"all-configs" help:"Show the effective value and the source of every config, instead of the partitions." env:"-"`
}

type describedPartition struct {
	Partition int32   `json:"partition"`
	Leader    int32   `json:"leader"`
	Epoch     int32   `json:"leader_epoch"`
	Replicas  []int32 `json:"replicas"`
	ISR       []int32 `json:"isr"`
	ELR       []int32 `json:"elr"`      // out of sync, but able to lead without data loss
	Adding    []int32 `json:"adding"`   // by a reassignment
	Removing  []int32 `json:"removing"` // when it completes
	Start     int64   `json:"start_offset"`
	End       int64   `json:"end_offset"`

	// Of a tiered topic: the first offset on the leader's disk, and the first that is not in the object store.
	LocalStart *int64 `json:"local_start_offset,omitempty"`
	TieredEnd  *int64 `json:"tiered_end_offset,omitempty"`
}

func (c *topicDescribeCmd) Run(a *client.App) error {
	return c.OnCluster(a, func(ctx context.Context, cl *kgo.Client) error {
		adm := kadm.NewClient(cl)
		ctx, cancel := context.WithTimeout(ctx, c.Timeout)
		defer cancel()
		topics, err := adm.ListTopics(ctx, c.Name)
		if err != nil {
			return err
		}
		topic := topics[c.Name]
		if topic.Err != nil {
			return client.TopicError(c.Name, topic.Err)
		}
		parts, err := c.partitions(ctx, cl, adm, topic)
		if err != nil {
			return err
		}
		configs, err := topicConfigs(ctx, adm, c.Name)
		hidden := errors.Is(err, kerr.TopicAuthorizationFailed) && !c.Configs // Describe alone shows the partitions
		if err != nil && !hidden {
			return err
		}
		overrides := map[string]string{}
		for _, config := range configs {
			if config.Source == client.ConfigSources[kmsg.ConfigSourceDynamicTopicConfig] {
				overrides[config.Name] = client.StringOf(config.Value)
			}
		}
		tiered := strings.EqualFold(overrides["remote.storage.enable"], "true")
		if tiered {
			if err := c.addTiers(ctx, adm, parts); err != nil {
				return err
			}
		}
		if slices.ContainsFunc(configs, func(c client.EffectiveConfig) bool { return c.Name == config.MirrorSource }) {
			a.Note("note", "this describes the copy of a mirror topic; `chronik mirror status` shows what it lacks")
		}
		index, err := c.index(ctx, configs)
		if a.JSON {
			return a.PrintJSON(map[string]any{
				"name": c.Name, "id": uuid.ID(topic.ID), "configs": overrides, "effective_configs": configs, "partitions": parts, "search": index,
			})
		}
		summary, search := configLine(overrides), index.line(err)
		if hidden {
			summary, search = "hidden without the DescribeConfigs permission", "unknown"
		}
		fmt.Fprintf(a.Stdout, "Topic:    %s\nID:       %s\nConfigs:  %s\nSearch:   %s\n\n", c.Name, uuid.ID(topic.ID), a.Inline(summary), search)
		if c.Configs {
			return a.PrintTable(client.TableOfConfigs(configs))
		}
		return a.PrintTable(tableOfPartitions(parts, tiered))
	})
}

func tableOfPartitions(parts []describedPartition, tiered bool) *client.Table {
	columns := []string{"PARTITION", "LEADER", "EPOCH", "REPLICAS", "ISR", "ELR", "MOVING", "START", "END"}
	if tiered {
		columns = append(columns, "LOCAL-START", "TIERED-END")
	}
	t := client.NewTable(columns...)
	for _, p := range parts {
		row := []any{p.Partition, p.Leader, p.Epoch, client.IDs(p.Replicas), client.IDs(p.ISR), client.IDs(p.ELR), moveOf(p), p.Start, p.End}
		if tiered {
			row = append(row, *p.LocalStart, *p.TieredEnd)
		}
		t.Add(row...)
	}
	return t
}

// addTiers adds the local and tiered offset ranges of each partition.
func (c *topicDescribeCmd) addTiers(ctx context.Context, adm *kadm.Client, parts []describedPartition) error {
	starts, err := adm.ListLocalLogStartOffsets(ctx, c.Name)
	if err := exceptShards(err); err != nil {
		return err
	}
	last, err := adm.ListLatestRemoteOffsets(ctx, c.Name)
	for i := range parts {
		p := &parts[i]
		end := p.Start
		if offset := client.OffsetOf(last, c.Name, p.Partition); offset >= 0 {
			end = offset + 1
		}
		p.LocalStart, p.TieredEnd = new(client.OffsetOf(starts, c.Name, p.Partition)), &end
	}
	return exceptShards(err)
}

// partitions combines several APIs' information about a topic's partitions. Offsets are -1 for a partition without a
// leader.
func (c *topicDescribeCmd) partitions(ctx context.Context, cl *kgo.Client, adm *kadm.Client, topic kadm.TopicDetail) ([]describedPartition, error) {
	starts, err := adm.ListStartOffsets(ctx, c.Name)
	if err := exceptShards(err); err != nil {
		return nil, err
	}
	ends, err := adm.ListEndOffsets(ctx, c.Name)
	if err := exceptShards(err); err != nil {
		return nil, err
	}
	eligible, err := eligibleLeaders(ctx, cl, c.Name)
	if err != nil {
		return nil, err
	}
	set := kadm.TopicsSet{}
	set.Add(c.Name, topic.Partitions.Numbers()...)
	moving, err := adm.ListPartitionReassignments(ctx, set)
	if err != nil && !errors.Is(err, kerr.ClusterAuthorizationFailed) { // describing a topic needs no permission on the cluster
		return nil, err
	}
	parts := []describedPartition{}
	for _, p := range topic.Partitions.Sorted() {
		move := moving[c.Name][p.Partition]
		parts = append(parts, describedPartition{
			Partition: p.Partition, Leader: p.Leader, Epoch: p.LeaderEpoch, Replicas: p.Replicas, ISR: p.ISR,
			ELR: append([]int32{}, eligible[p.Partition]...), Adding: append([]int32{}, move.AddingReplicas...), Removing: append([]int32{}, move.RemovingReplicas...),
			Start: client.OffsetOf(starts, c.Name, p.Partition), End: client.OffsetOf(ends, c.Name, p.Partition),
		})
	}
	return parts, nil
}

// exceptShards ignores errors that affect only some partitions, as happens while they have no leader.
func exceptShards(err error) error {
	if _, ok := errors.AsType[*kadm.ShardErrors](err); ok {
		return nil
	}
	return err
}

// moveOf formats a reassignment as its added and removed replicas.
func moveOf(p describedPartition) string {
	var parts []string
	for _, id := range p.Adding {
		parts = append(parts, fmt.Sprint("+", id))
	}
	for _, id := range p.Removing {
		parts = append(parts, fmt.Sprint("-", id))
	}
	return strings.Join(parts, " ")
}

// eligibleLeaders asks for those of a topic's partitions page by page (KIP-966).
func eligibleLeaders(ctx context.Context, cl *kgo.Client, topic string) (map[int32][]int32, error) {
	eligible := map[int32][]int32{}
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	req.Topics = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: topic}}
	for {
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return nil, err
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				eligible[p.Partition] = p.EligibleLeaderReplicas
			}
		}
		next := resp.NextCursor
		if next == nil || next.Topic != topic || req.Cursor != nil && next.Partition <= req.Cursor.Partition {
			return eligible, nil
		}
		req.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: next.Topic, Partition: next.Partition}
	}
}

func topicConfigs(ctx context.Context, adm *kadm.Client, name string) ([]client.EffectiveConfig, error) {
	described, err := adm.DescribeTopicConfigs(ctx, name)
	if err != nil {
		return nil, err
	}
	resource, err := described.On(name, nil)
	return client.EffectiveConfigs(resource.Configs), cmp.Or(err, resource.Err)
}

func configLine(overrides map[string]string) string {
	if len(overrides) == 0 {
		return "none set"
	}
	var parts []string
	for _, key := range slices.Sorted(maps.Keys(overrides)) {
		parts = append(parts, key+"="+overrides[key])
	}
	return strings.Join(parts, " ")
}

type topicAlterCmd struct {
	client.Flags
	client.ConfirmFlags
	Name string `arg:"" complete:"topic" help:"Name of the topic."`
	client.TopicConfigFlags
	Delete            []string `help:"Config to reset to its default, repeatable." placeholder:"KEY" env:"-"`
	Partitions        int32    `short:"p" help:"New number of partitions; it can only rise." env:"-"`
	ReplicationFactor int      `short:"r" aliases:"replicas" help:"New number of replicas of each partition." env:"-"`
}

func (c *topicAlterCmd) Question() string {
	var changes []string
	if c.Partitions != 0 {
		changes = append(changes, client.Counted(int(c.Partitions), "partition")+" (permanent; keys move to other partitions)")
	}
	if c.ReplicationFactor != 0 {
		changes = append(changes, client.Counted(c.ReplicationFactor, "replica"))
	}
	for _, key := range slices.Sorted(maps.Keys(c.Config)) {
		if mayDeleteRecords(key) {
			changes = append(changes, key+"="+c.Config[key]+" (may delete records)")
		}
	}
	for _, key := range c.Delete {
		if mayDeleteRecords(key) {
			changes = append(changes, "the default "+key+" (may delete records)")
		}
	}
	if len(changes) == 0 {
		return ""
	}
	return "Change topic " + c.Name + " to " + strings.Join(changes, " and ")
}

func (c *topicAlterCmd) Warn(a *client.App) error {
	changes := map[string]*string{}
	for _, key := range c.Delete {
		changes[key] = nil
	}
	for key, text := range c.Config {
		changes[key] = new(units.ConfigNumber(key, text))
	}
	if len(changes) == 0 {
		return nil
	}
	return warnOf(a, &c.Flags, func(ctx context.Context, cluster preview.Cluster) []string {
		effects, _ := preview.TopicChange(ctx, cluster, c.Name, changes) // a user may alter without DescribeConfigs
		return effects
	})
}

// mayDeleteRecords reports whether a topic config decides which records are kept.
func mayDeleteRecords(key string) bool {
	return slices.Contains([]string{"retention.ms", "retention.bytes", "cleanup.policy"}, key)
}

func (c *topicAlterCmd) Run(a *client.App) error {
	if len(c.Config)+len(c.Delete) == 0 && c.Partitions == 0 && c.ReplicationFactor == 0 {
		return cmdline.WrongUse("nothing to change: give --config, --delete, --partitions or --replication-factor")
	}
	return c.Admin(a, func(ctx context.Context, adm *kadm.Client) error {
		if err := c.resize(ctx, a, adm, true); err != nil { // first, because a new config can delete records
			return err
		}
		if err := c.alterConfigs(ctx, a, adm); err != nil {
			return err
		}
		if err := c.resize(ctx, a, adm, false); err != nil {
			return fmt.Errorf("%w\nSome of the changes may have been made; see `chronik topic describe %s`", err, c.Name)
		}
		if a.JSON {
			return a.PrintJSON(map[string]string{"altered": c.Name})
		}
		_, err := fmt.Fprintf(a.Stdout, "Altered topic %s.\n", c.Name)
		return err
	})
}

func (c *topicAlterCmd) alterConfigs(ctx context.Context, a *client.App, adm *kadm.Client) error {
	changes := client.Deletions(a, config.Topic, c.Delete)
	for k, v := range a.ConfigNumbers(c.Config) {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: k, Value: &v})
	}
	if len(changes) == 0 {
		return nil
	}
	altered, err := adm.AlterTopicConfigs(ctx, changes, c.Name)
	for _, r := range altered {
		err = cmp.Or(err, client.IfMissing(c.Name, client.Detailed(r.Err, r.ErrMessage)))
	}
	return err
}

// resize changes the number of partitions and of replicas, or only validates that.
func (c *topicAlterCmd) resize(ctx context.Context, a *client.App, adm *kadm.Client, validateOnly bool) error {
	if c.Partitions != 0 {
		update := adm.UpdatePartitions
		if validateOnly {
			update = adm.ValidateUpdatePartitions
		}
		updated, err := update(ctx, int(c.Partitions), c.Name)
		for _, r := range updated {
			err = cmp.Or(err, client.IfMissing(c.Name, client.Detailed(r.Err, r.ErrMessage)))
		}
		if err != nil {
			return err
		}
	}
	if c.ReplicationFactor == 0 {
		return nil
	}
	return c.setReplicationFactor(ctx, a, adm, c.Name, c.ReplicationFactor, validateOnly)
}

type topicDeleteCmd struct {
	client.Flags
	client.ConfirmFlags
	Names []string `arg:"" name:"name" complete:"topic" help:"Names of the topics."`
}

func (c *topicDeleteCmd) Question() string {
	return "Delete " + client.Named("topic", c.Names) + " with all records"
}

func (c *topicDeleteCmd) Warn(a *client.App) error {
	return warnOf(a, &c.Flags, func(ctx context.Context, cluster preview.Cluster) (all []string) {
		for _, name := range c.Names {
			effects, _ := preview.TopicDeletion(ctx, cluster, name) // a user may delete without DescribeConfigs
			all = append(all, effects...)
		}
		return all
	})
}

func (c *topicDeleteCmd) Run(a *client.App) error {
	return c.InTime(a, func(ctx context.Context, cl *kgo.Client) error {
		looking, cancel := context.WithTimeout(ctx, c.Timeout/2) // a coordinator that is down must not prevent the deletion
		defer cancel()
		warnings := mirrorOffsetWarnings(looking, cl, c.Names)
		deleted, err := kadm.NewClient(cl).DeleteTopics(ctx, c.Names...)
		if err != nil {
			return err
		}
		var failed []error
		done := []string{}
		for _, r := range deleted.Sorted() {
			if err := client.Detailed(r.Err, r.ErrMessage); err != nil {
				failed = append(failed, client.TopicError(r.Topic, err))
				continue
			}
			done = append(done, r.Topic)
			a.WarnAll(warnings[r.Topic])
		}
		if a.JSON {
			if err := a.PrintJSON(map[string]any{"deleted": done}); err != nil {
				return err
			}
		} else {
			for _, name := range done {
				fmt.Fprintf(a.Stdout, "Deleted topic %s.\n", name)
			}
		}
		return errors.Join(failed...)
	})
}
