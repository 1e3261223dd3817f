package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/config"
)

type clusterConfigCmd struct {
	Get    clusterConfigGetCmd    `cmd:"" aliases:"list,ls,describe" help:"Show the effective broker configs and where each is set."`
	Set    clusterConfigSetCmd    `cmd:"" help:"Change broker configs without a restart."`
	Delete clusterConfigDeleteCmd `cmd:"" aliases:"unset,rm" help:"Remove changes made with set."`
}

// brokerConfigFlags are those of the commands about broker configs.
type brokerConfigFlags struct {
	client.Flags
	Broker int32 `default:"-1" help:"Id of one broker; -1: the whole cluster." env:"-"`
}

type clusterConfigGetCmd struct {
	brokerConfigFlags
	Names []string `arg:"" optional:"" name:"name" complete:"broker-config" help:"Configs to show. Default: all."`
}

func (c *clusterConfigGetCmd) Run(a *client.App) error {
	return c.Admin(a, func(ctx context.Context, adm *kadm.Client) error {
		if c.Broker < 0 { // only a broker knows its startup configs and its defaults
			meta, err := adm.BrokerMetadata(ctx)
			if err != nil || len(meta.Brokers) == 0 {
				return errors.Join(errors.New("no broker is up"), err)
			}
			c.Broker = meta.Brokers[0].NodeID
			if len(meta.Brokers) > 1 {
				a.Note("--broker", fmt.Sprintf("showing broker %d; configs with source startup or broker may differ on others", c.Broker))
			}
		}
		found, err := client.BrokerConfigs(ctx, adm, c.Broker)
		if err != nil {
			return err
		}
		for _, name := range c.Names {
			if !slices.ContainsFunc(found, func(c kadm.Config) bool { return c.Key == name }) {
				return fmt.Errorf("unknown broker config %q", name)
			}
		}
		configs := client.EffectiveConfigs(slices.DeleteFunc(found, func(config kadm.Config) bool {
			return len(c.Names) > 0 && !slices.Contains(c.Names, config.Key)
		}))
		if a.JSON {
			return a.PrintJSON(configs)
		}
		return a.PrintTable(client.TableOfConfigs(configs))
	})
}

type clusterConfigSetCmd struct {
	brokerConfigFlags
	Configs []string          `arg:"" optional:"" name:"config" sep:"none" complete:"broker-config" help:"Configs to set." placeholder:"KEY=VALUE"`
	Config  map[string]string `short:"c" aliases:"set" complete:"broker-config" help:"Config to set, as for a topic. Also --set." placeholder:"KEY=VALUE" env:"-"`
}

func (c *clusterConfigSetCmd) Run(a *client.App) error {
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
	var changes []kadm.AlterConfig
	for key, value := range a.ConfigNumbers(given) {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: &value})
	}
	return c.alter(a, changes)
}

type clusterConfigDeleteCmd struct {
	brokerConfigFlags
	client.ConfirmFlags
	Names []string `arg:"" name:"name" complete:"broker-config" help:"Configs to reset."`
}

func (c *clusterConfigDeleteCmd) Question() string { return "Reset " + client.Named("config", c.Names) }

func (c *clusterConfigDeleteCmd) Run(a *client.App) error {
	return c.alter(a, client.Deletions(a, config.Broker, c.Names))
}

func (f *brokerConfigFlags) alter(a *client.App, changes []kadm.AlterConfig) error {
	var brokers []int32
	if f.Broker >= 0 {
		brokers = []int32{f.Broker}
	}
	return f.Admin(a, func(ctx context.Context, adm *kadm.Client) error {
		if err := client.AlterBrokerConfigs(ctx, adm, changes, brokers...); err != nil {
			return err
		}
		if a.JSON {
			return a.PrintJSON(map[string]int{"altered": len(changes)})
		}
		_, err := fmt.Fprintf(a.Stdout, "Altered %s.\n", client.Counted(len(changes), "config"))
		return err
	})
}
