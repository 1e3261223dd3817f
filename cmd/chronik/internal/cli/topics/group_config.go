package topics

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/config"
)

type groupAlterCmd struct {
	client.Flags
	Name   string            `arg:"" complete:"group" help:"Name of the group, which need not exist yet."`
	Config map[string]string `short:"c" aliases:"set" complete:"group-config" help:"Group config to set, repeatable. Also --set." placeholder:"KEY=VALUE" env:"-"`
	Delete []string          `help:"Config to reset to its default, repeatable." placeholder:"KEY" env:"-"`
}

func (c *groupAlterCmd) Run(a *client.App) error {
	if len(c.Config)+len(c.Delete) == 0 {
		return cmdline.WrongUse("nothing to change: give --config or --delete")
	}
	group := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: c.Name}
	for k, v := range a.ConfigNumbers(c.Config) {
		group.Configs = append(group.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: k, Value: &v})
	}
	for _, d := range client.Deletions(a, config.Group, c.Delete) {
		group.Configs = append(group.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: d.Name, Op: kmsg.IncrementalAlterConfigOpDelete})
	}
	return c.InTime(a, func(ctx context.Context, cl *kgo.Client) error {
		req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{group}}
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return err
		}
		for _, r := range resp.Resources {
			if err := client.Detailed(kerr.ErrorForCode(r.ErrorCode), client.StringOf(r.ErrorMessage)); err != nil {
				return groupError(c.Name, err)
			}
		}
		if topic := c.Config["errors.deadletterqueue.topic.name"]; topic != "" {
			warnOfDeadLetterTopic(ctx, a, kadm.NewClient(cl), topic)
		}
		if a.JSON {
			return a.PrintJSON(map[string]string{"altered": c.Name})
		}
		_, err = fmt.Fprintf(a.Stdout, "Altered group %s.\n", a.Inline(c.Name))
		return err
	})
}

// warnOfDeadLetterTopic says so if a topic cannot take dead letters. It is silent if the user may not see the topic's configs.
func warnOfDeadLetterTopic(ctx context.Context, a *client.App, adm *kadm.Client, topic string) {
	described, err := adm.DescribeTopicConfigs(ctx, topic)
	if err != nil || len(described) != 1 {
		return
	}
	configs := map[string]string{}
	for _, c := range described[0].Configs {
		configs[c.Key] = c.MaybeValue()
	}
	switch {
	case errors.Is(described[0].Err, kerr.UnknownTopicOrPartition):
		err = fmt.Errorf("it does not exist; create it with -c %s=true", config.DeadLetterTarget)
	case described[0].Err == nil:
		err = config.CheckDeadLetterTarget(new(config.ResolveTopic(configs, config.Layers{}).Topic()))
	}
	if err != nil {
		a.Note("warning", fmt.Sprintf("failed jobs will wait, because topic %s cannot take dead letters: %v", a.Inline(topic), err))
	}
}
