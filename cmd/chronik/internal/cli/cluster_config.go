package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/units"
)

type clusterConfigCmd struct {
	Get    clusterConfigGetCmd    `cmd:"" aliases:"list,ls,describe" help:"Show the effective broker configs and where each is set."`
	Set    clusterConfigSetCmd    `cmd:"" help:"Change broker configs without a restart."`
	Delete clusterConfigDeleteCmd `cmd:"" aliases:"unset,rm" help:"Remove changes made with set."`
}

// brokerConfigFlags are those of the commands about broker configs.
type brokerConfigFlags struct {
	clientFlags
	Broker int32 `default:"-1" help:"Id of one broker; -1: the whole cluster." env:"-"`
}

// effectiveConfig is a config with the value that applies.
type effectiveConfig struct {
	Name   string  `json:"name"`
	Value  *string `json:"value"` // nil if it is not set, or secret
	Source string  `json:"source"`
}

var configSources = map[kmsg.ConfigSource]string{
	kmsg.ConfigSourceDynamicTopicConfig: "topic", kmsg.ConfigSourceDynamicBrokerConfig: "broker",
	kmsg.ConfigSourceDynamicDefaultBrokerConfig: "cluster", kmsg.ConfigSourceStaticBrokerConfig: "startup",
	kmsg.ConfigSourceDefaultConfig: "default",
}

func effectiveConfigs(configs []kadm.Config) []effectiveConfig {
	list := []effectiveConfig{}
	for _, c := range configs {
		list = append(list, effectiveConfig{c.Key, c.Value, configSources[c.Source]})
	}
	slices.SortFunc(list, func(a, b effectiveConfig) int { return strings.Compare(a.Name, b.Name) })
	return list
}

func tableOfConfigs(configs []effectiveConfig) *table {
	t := newTable("CONFIG", "VALUE", "SOURCE")
	for _, c := range configs {
		t.add(c.Name, said(c.Value), c.Source)
	}
	return t
}

type clusterConfigGetCmd struct {
	brokerConfigFlags
	Names []string `arg:"" optional:"" name:"name" complete:"broker-config" help:"Configs to show. Default: all."`
}

func (c *clusterConfigGetCmd) Run(a *app) error {
	return c.admin(a, func(ctx context.Context, adm *kadm.Client) error {
		if c.Broker < 0 { // only a broker knows its startup configs and its defaults
			meta, err := adm.BrokerMetadata(ctx)
			if err != nil || len(meta.Brokers) == 0 {
				return errors.Join(errors.New("no broker is up"), err)
			}
			c.Broker = meta.Brokers[0].NodeID
			if len(meta.Brokers) > 1 {
				a.note("--broker", fmt.Sprintf("showing broker %d; configs with source startup or broker may differ on others", c.Broker))
			}
		}
		found, err := brokerConfigs(ctx, adm, c.Broker)
		if err != nil {
			return err
		}
		for _, name := range c.Names {
			if !slices.ContainsFunc(found, func(c kadm.Config) bool { return c.Key == name }) {
				return fmt.Errorf("unknown broker config %q", name)
			}
		}
		configs := effectiveConfigs(slices.DeleteFunc(found, func(config kadm.Config) bool {
			return len(c.Names) > 0 && !slices.Contains(c.Names, config.Key)
		}))
		if a.json {
			return a.printJSON(configs)
		}
		return a.printTable(tableOfConfigs(configs))
	})
}

type clusterConfigSetCmd struct {
	brokerConfigFlags
	Configs []string          `arg:"" optional:"" name:"config" sep:"none" complete:"broker-config" help:"Configs to set." placeholder:"KEY=VALUE"`
	Config  map[string]string `short:"c" aliases:"set" complete:"broker-config" help:"Config to set, as for a topic. Also --set." placeholder:"KEY=VALUE" env:"-"`
}

func (c *clusterConfigSetCmd) Run(a *app) error {
	if len(c.Configs)+len(c.Config) == 0 {
		return cmdline.WrongUse("nothing to set: give KEY=VALUE")
	}
	given := map[string]string{}
	maps.Copy(given, c.Config)
	for _, pair := range c.Configs {
		key, value, ok := strings.Cut(pair, "=")
		if !ok {
			return cmdline.WrongUse("%q is not KEY=VALUE", pair)
		}
		given[key] = value
	}
	for _, name := range config.Principals(given[config.SuperUsers]) {
		if strings.Contains(name, ",") && !strings.Contains(name, "=") { // the subject of a certificate has commas
			a.note("warning", fmt.Sprintf("%q is the name of one user; separate super users with semicolons", name))
		}
	}
	var changes []kadm.AlterConfig
	for key, value := range a.configNumbers(given) {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: &value})
	}
	return c.alter(a, changes)
}

type clusterConfigDeleteCmd struct {
	brokerConfigFlags
	confirmFlags
	Names []string `arg:"" name:"name" complete:"broker-config" help:"Configs to reset."`
}

func (c *clusterConfigDeleteCmd) question() string { return "Reset " + named("config", c.Names) }

func (c *clusterConfigDeleteCmd) Run(a *app) error {
	return c.alter(a, deletions(a, config.Broker, c.Names))
}

// deletions resets configs. It warns of unknown names, because brokers ignore those.
func deletions(a *app, known *config.Schema, names []string) (changes []kadm.AlterConfig) {
	for _, name := range names {
		if _, ok := known.Lookup(name); !ok {
			a.note("warning", fmt.Sprintf("there is no config %s to reset; check its spelling", name))
		}
		changes = append(changes, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: name})
	}
	return changes
}

func (f *brokerConfigFlags) alter(a *app, changes []kadm.AlterConfig) error {
	var brokers []int32
	if f.Broker >= 0 {
		brokers = []int32{f.Broker}
	}
	return f.admin(a, func(ctx context.Context, adm *kadm.Client) error {
		if err := alterBrokerConfigs(ctx, adm, changes, brokers...); err != nil {
			return err
		}
		if a.json {
			return a.printJSON(map[string]int{"altered": len(changes)})
		}
		_, err := fmt.Fprintf(a.stdout, "Altered %s.\n", counted(len(changes), "config"))
		return err
	})
}

// alterBrokerConfigs changes the configs of some brokers, or without ids those of the whole cluster.
func alterBrokerConfigs(ctx context.Context, adm *kadm.Client, changes []kadm.AlterConfig, ids ...int32) error {
	altered, err := adm.AlterBrokerConfigs(ctx, changes, ids...)
	for _, r := range altered {
		err = errors.Join(err, detailed(r.Err, r.ErrMessage))
	}
	return err
}

// configNumbers applies units.ConfigNumber to all configs, and prints each conversion.
func (a *app) configNumbers(configs map[string]string) map[string]string {
	numbers := map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(configs)) {
		numbers[key] = units.ConfigNumber(key, configs[key])
		if numbers[key] != configs[key] {
			a.note(key, configs[key]+" is "+numbers[key])
		}
	}
	return numbers
}
