// Package preview says what an operator's action will do, and how far a running one is. The CLI and the console both use it,
// so that they agree. It learns about the cluster in the user's name, so it sees what the user may see.
package preview

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/config"
)

// Cluster answers the questions of a preview.
type Cluster interface {
	kmsg.Requestor
	// Queues returns the progress of share groups in a topic. It says what it cannot find in time.
	Queues(ctx context.Context, topic string) Queues
}

// TopicChange returns what changing the configs of a topic deletes or stops, as sentences. A nil value resets a config.
func TopicChange(ctx context.Context, r Cluster, topic string, changes map[string]*string) ([]string, error) {
	overrides, defaults, err := describeTopic(ctx, r, topic)
	if err != nil {
		return nil, err
	}
	next := maps.Clone(overrides)
	for name, value := range changes {
		if value == nil {
			delete(next, name)
			continue
		}
		if err := config.Topic.Validate(name, *value); err != nil {
			return nil, err
		}
		next[name] = *value
	}
	before, after := config.ResolveTopic(overrides, defaults).Topic(), config.ResolveTopic(next, defaults).Topic()
	effects := deletions(&before, &after)
	if len(effects) > 0 {
		effects = append(effects, r.Queues(ctx, topic).atRisk()...)
	}
	if config.Tiered(overrides) && !config.Tiered(next) {
		effects = append(effects, "Records that are only in tiered storage may be deleted.")
	}
	if before.Searchable && !after.Searchable {
		effects = append(effects, "The search index will be deleted, and searches and alerts on the topic will fail. The records stay.")
	}
	if config.CheckDeadLetterTarget(&before) == nil && config.CheckDeadLetterTarget(&after) != nil {
		effects = append(effects, "The topic will no longer take dead letters. "+queuesWait(ctx, r, topic))
	}
	return effects, nil
}

// deletions returns which records a topic keeps before a change, but not after it.
func deletions(before, after *config.TopicConfig) (effects []string) {
	expires := func(c *config.TopicConfig) bool { return c.CleanupDelete && c.Retention != config.NoLimit }
	switch {
	case !expires(after) || expires(before) && after.Retention >= before.Retention:
	case after.Retention == 0:
		effects = append(effects, "All records will be deleted, and new ones soon after they arrive. To keep records forever, use -1.")
	default:
		effects = append(effects, fmt.Sprintf("Records older than %s will be deleted.", age(after.Retention)))
	}
	hadRoom := !before.CleanupDelete || before.RetentionBytes < 0 || before.RetentionBytes > after.RetentionBytes
	if after.CleanupDelete && after.RetentionBytes >= 0 && hadRoom {
		size := humanize.IBytes(uint64(after.RetentionBytes))
		effects = append(effects, fmt.Sprintf("The oldest records beyond %s in each partition will be deleted.", size))
	}
	switch {
	case after.CleanupCompact && !before.CleanupCompact:
		effects = append(effects, "Compaction will delete all but the latest record of each key.")
	case after.CleanupCompact && after.DeleteRetention < before.DeleteRetention:
		effects = append(effects, fmt.Sprintf("Tombstones older than %s will be deleted.", age(after.DeleteRetention)))
	}
	return effects
}

// age formats a duration in the largest unit that divides it.
func age(d time.Duration) string {
	for _, unit := range []struct {
		name   string
		length time.Duration
	}{{"day", 24 * time.Hour}, {"hour", time.Hour}, {"minute", time.Minute}, {"second", time.Second}} {
		if d > 0 && d%unit.length == 0 {
			return english.Plural(int(d/unit.length), unit.name, "")
		}
	}
	return d.String()
}

// TopicDeletion returns what deleting a topic does besides deleting its records, as sentences.
func TopicDeletion(ctx context.Context, r Cluster, topic string) ([]string, error) {
	overrides, defaults, err := describeTopic(ctx, r, topic) // first, because the queues may take all the time
	effects := r.Queues(ctx, topic).lost()
	if err == nil && config.ResolveTopic(overrides, defaults).Topic().TakesDeadLetters {
		effects = append(effects, topic+" is a dead letter topic, so its failed jobs can no longer be replayed. "+queuesWait(ctx, r, topic))
	}
	return effects, err
}

// describeTopic returns the configs that are set on a topic, and the settings of the broker that would apply without them.
func describeTopic(ctx context.Context, r kmsg.Requestor, topic string) (overrides map[string]string, defaults config.Layers, _ error) {
	req := &kmsg.DescribeConfigsRequest{IncludeSynonyms: true}
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}}
	resp, err := req.RequestWith(ctx, r)
	if err != nil {
		return nil, defaults, err
	}
	overrides = map[string]string{}
	defaults = config.Layers{Static: map[string]string{}, DynamicDefault: map[string]string{}, Dynamic: map[string]string{}}
	bySource := map[kmsg.ConfigSource]map[string]string{
		kmsg.ConfigSourceDynamicTopicConfig: overrides, kmsg.ConfigSourceDynamicBrokerConfig: defaults.Dynamic,
		kmsg.ConfigSourceDynamicDefaultBrokerConfig: defaults.DynamicDefault, kmsg.ConfigSourceStaticBrokerConfig: defaults.Static,
	}
	for _, resource := range resp.Resources {
		if err := kerr.ErrorForCode(resource.ErrorCode); err != nil {
			return nil, defaults, err
		}
		for _, c := range resource.Configs {
			for _, s := range c.ConfigSynonyms {
				if layer := bySource[s.Source]; layer != nil && s.Value != nil {
					layer[s.Name] = *s.Value
				}
			}
		}
	}
	return overrides, defaults, nil
}
