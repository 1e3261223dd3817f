package kafka

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/security/audit"
	"github.com/chronik-stream/chronik/internal/service/admin"
	"github.com/chronik-stream/chronik/raftmeta"
)

// DeleteTopic deletes a searchable topic as DeleteTopics does. Any other topic counts as unknown, because the search API
// reports it as missing.
func (p *Producer) DeleteTopic(ctx context.Context, name string) error {
	const version = 6
	admit := func(topic *raftmeta.Topic) error {
		if !config.Searchable(topic.Config) {
			return refuse(kerr.UnknownTopicOrPartition, "the topic is not searchable")
		}
		return mutations{p.limits, true}.add(len(topic.Partitions))
	}
	_, err := p.api.deleteTopic(ctx, p.may, admit, kmsg.DeleteTopicsRequestTopic{Topic: &name}, version)
	return p.audited("DeleteTopics", name, "", err)
}

// SetTopicConfigs sets configs of a topic as IncrementalAlterConfigs does. Without any, it only checks the permission.
// It changes nothing if one of the expected configs has another value by then.
func (p *Producer) SetTopicConfigs(ctx context.Context, name string, configs, expected map[string]string) error {
	edit := admin.ConfigEdit{Tenant: p.who.Tenant, Name: name}
	for key, value := range expected {
		edit.Change.Ops = append(edit.Change.Ops, raftmeta.ConfigOp{Kind: raftmeta.ConfigExpect, Key: key, Value: value})
	}
	var changes []string
	for _, key := range slices.Sorted(maps.Keys(configs)) {
		edit.Change.Ops = append(edit.Change.Ops, raftmeta.ConfigOp{Key: key, Value: configs[key]})
		changes = append(changes, fmt.Sprintf("%s=%.500s", key, configs[key]))
	}
	err := p.may.onTopic(acl.AlterConfigs, name)
	if err == nil && len(configs) == 0 {
		return nil
	} else if err == nil {
		err = p.api.admin.AlterTopicConfig(ctx, edit)
	}
	return p.audited("IncrementalAlterConfigs", name, strings.Join(changes, ", "), err)
}

// FollowPolicy gives a topic the retention of its lifecycle policy. The permission was checked when the policy was stored.
func (p *Producer) FollowPolicy(ctx context.Context, name string) error {
	retention, err := p.api.admin.FollowPolicy(ctx, p.who.Tenant, name)
	if retention == "" && err == nil {
		return nil
	}
	return p.audited("IncrementalAlterConfigs", name, "retention.ms="+retention+", from its lifecycle policy", err)
}

// FixIDPartitions returns search.id.partitions of a topic that the caller may write to, and sets it first if it is not set.
func (p *Producer) FixIDPartitions(ctx context.Context, t *raftmeta.Topic) (int, error) {
	return p.api.admin.FixIDPartitions(ctx, t)
}

// audited notes the outcome of a change in the audit log, and returns err with its Kafka code.
func (p *Producer) audited(act, topic, change string, err error) error {
	err = p.api.withCode(err)
	p.api.audit.Note(audit.Entry{
		Tenant: p.who.Tenant, Principal: p.who.Principal, Address: p.who.Address, Client: p.client,
		Act: act, Resource: "topic " + topic, Change: change, Outcome: outcome(p.api.codeOf(err)),
	})
	return err
}
