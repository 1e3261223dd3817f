package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/units"
)

// EffectiveConfig is a config with the value that applies.
type EffectiveConfig struct {
	Name   string  `json:"name"`
	Value  *string `json:"value"` // nil if it is not set, or secret
	Source string  `json:"source"`
}

// ConfigSources are the names that the CLI prints for the sources of configs.
var ConfigSources = map[kmsg.ConfigSource]string{
	kmsg.ConfigSourceDynamicTopicConfig: "topic", kmsg.ConfigSourceDynamicBrokerConfig: "broker",
	kmsg.ConfigSourceDynamicDefaultBrokerConfig: "cluster", kmsg.ConfigSourceStaticBrokerConfig: "startup",
	kmsg.ConfigSourceDefaultConfig: "default",
}

// EffectiveConfigs converts described configs, and sorts them by name.
func EffectiveConfigs(configs []kadm.Config) []EffectiveConfig {
	list := []EffectiveConfig{}
	for _, c := range configs {
		list = append(list, EffectiveConfig{c.Key, c.Value, ConfigSources[c.Source]})
	}
	slices.SortFunc(list, func(a, b EffectiveConfig) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// TableOfConfigs lists configs with their values and sources.
func TableOfConfigs(configs []EffectiveConfig) *Table {
	t := NewTable("CONFIG", "VALUE", "SOURCE")
	for _, c := range configs {
		t.Add(c.Name, StringOf(c.Value), c.Source)
	}
	return t
}

// Deletions resets configs. It warns of unknown names, because brokers ignore those.
func Deletions(a *App, known *config.Schema, names []string) (changes []kadm.AlterConfig) {
	for _, name := range names {
		if _, ok := known.Lookup(name); !ok {
			a.Note("warning", fmt.Sprintf("there is no config %s to reset; check its spelling", name))
		}
		changes = append(changes, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: name})
	}
	return changes
}

// AlterBrokerConfigs changes the configs of some brokers, or without ids those of the whole cluster.
func AlterBrokerConfigs(ctx context.Context, adm *kadm.Client, changes []kadm.AlterConfig, ids ...int32) error {
	altered, err := adm.AlterBrokerConfigs(ctx, changes, ids...)
	for _, r := range altered {
		err = errors.Join(err, Detailed(r.Err, r.ErrMessage))
	}
	return err
}

// ConfigNumbers applies units.ConfigNumber to all configs, and prints each conversion.
func (a *App) ConfigNumbers(configs map[string]string) map[string]string {
	numbers := map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(configs)) {
		numbers[key] = units.ConfigNumber(key, configs[key])
		if numbers[key] != configs[key] {
			a.Note(key, configs[key]+" is "+numbers[key])
		}
	}
	return numbers
}

// IsDraining is false for a broker that does not say.
func IsDraining(ctx context.Context, adm *kadm.Client, broker int32) bool {
	configs, _ := BrokerConfigs(ctx, adm, broker)
	return slices.ContainsFunc(configs, func(c kadm.Config) bool { return c.Key == config.Draining && c.MaybeValue() == "true" })
}

// BrokerConfigs returns the configs of the given brokers, or the cluster-wide dynamic configs if there are no ids.
func BrokerConfigs(ctx context.Context, adm *kadm.Client, ids ...int32) (configs []kadm.Config, err error) {
	resources, err := adm.DescribeBrokerConfigs(ctx, ids...)
	if err != nil {
		return nil, err
	}
	for _, r := range resources {
		if r.Err != nil {
			return nil, Detailed(r.Err, r.ErrMessage)
		}
		configs = append(configs, r.Configs...)
	}
	return configs, nil
}

// TopicConfigFlags are the same for every command that sets the configs of a topic.
type TopicConfigFlags struct {
	Config map[string]string `short:"c" aliases:"set,topic-config" complete:"topic-config" help:"Topic config to set, repeatable. Also --set." placeholder:"KEY=VALUE" env:"-"`
}
