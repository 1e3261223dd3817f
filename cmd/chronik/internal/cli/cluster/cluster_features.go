package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/broker"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
)

// featureLevels holds the cluster's feature level and the levels that the live brokers support.
type featureLevels struct {
	Level   int16          `json:"level"`
	Newest  int16          `json:"newest"` // the highest level that all brokers support
	Brokers []brokerLevels `json:"brokers"`
}

type brokerLevels struct {
	ID     int32 `json:"id"`
	Oldest int16 `json:"oldest"`
	Newest int16 `json:"newest"`
}

// behind lists the brokers that support fewer levels than another broker.
func (l featureLevels) behind() (ids []int32) {
	for _, b := range l.Brokers {
		if slices.ContainsFunc(l.Brokers, func(other brokerLevels) bool { return other.Newest > b.Newest }) {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// askLevels asks every broker, because each reports only what its own release supports.
func askLevels(ctx context.Context, cl *kgo.Client) (levels featureLevels, err error) {
	answers, err := kadm.NewClient(cl).ApiVersions(ctx)
	if err != nil {
		return levels, err
	}
	for _, answer := range answers.Sorted() {
		if answer.Err != nil {
			return levels, fmt.Errorf("broker %d: %w", answer.NodeID, answer.Err)
		}
		for _, f := range answer.Raw().FinalizedFeatures {
			if f.Name == broker.FeatureLevel {
				levels.Level = max(levels.Level, f.MaxVersionLevel) // a lagging broker may report an older level
			}
		}
		for _, f := range answer.Raw().SupportedFeatures {
			if f.Name == broker.FeatureLevel {
				levels.Brokers = append(levels.Brokers, brokerLevels{answer.NodeID, f.MinVersion, f.MaxVersion})
			}
		}
	}
	if len(levels.Brokers) < len(answers) || len(answers) == 0 {
		return levels, errors.New("not all brokers support feature levels: upgrade them first")
	}
	levels.Newest = slices.MinFunc(levels.Brokers, func(a, b brokerLevels) int { return int(a.Newest) - int(b.Newest) }).Newest
	return levels, nil
}

// withLevels calls do with what askLevels finds.
func withLevels(a *client.App, f *client.Flags, do func(context.Context, *kgo.Client, featureLevels) error) error {
	return f.OnCluster(a, func(ctx context.Context, cl *kgo.Client) error {
		ctx, cancel := context.WithTimeout(ctx, f.Timeout)
		defer cancel()
		levels, err := askLevels(ctx, cl)
		if err != nil {
			return err
		}
		return do(ctx, cl, levels)
	})
}

type clusterFeaturesCmd struct {
	client.Flags
}

func (c *clusterFeaturesCmd) Run(a *client.App) error {
	return withLevels(a, &c.Flags, func(_ context.Context, _ *kgo.Client, levels featureLevels) error {
		if a.JSON {
			return a.PrintJSON(levels)
		}
		fmt.Fprintf(a.Stdout, "Feature level:  %d\nAll brokers know up to:  %d\n\n", levels.Level, levels.Newest)
		t := client.NewTable("BROKER", "KNOWS LEVELS")
		for _, b := range levels.Brokers {
			t.Add(b.ID, fmt.Sprintf("%d to %d", b.Oldest, b.Newest))
		}
		return a.PrintTable(t)
	})
}

type clusterUpgradeCmd struct {
	client.Flags
	client.ConfirmFlags
	Level int16 `help:"Feature level to raise the cluster to. Default: the highest that all brokers support." placeholder:"N" env:"-"`
}

func (c *clusterUpgradeCmd) Question() string { return "Permanently raise the feature level" }

func (c *clusterUpgradeCmd) Run(a *client.App) error {
	return withLevels(a, &c.Flags, func(ctx context.Context, cl *kgo.Client, levels featureLevels) error {
		if c.Level == 0 {
			c.Level = levels.Newest
			if c.Level == levels.Level && len(levels.behind()) > 0 {
				return fmt.Errorf("the feature level stays at %d: brokers %v run an older release. Upgrade them first", c.Level, levels.behind())
			}
		}
		if err := c.raise(ctx, cl); err != nil {
			return err
		}
		if a.JSON {
			return a.PrintJSON(map[string]int16{"before": levels.Level, "level": c.Level})
		}
		if c.Level == levels.Level {
			fmt.Fprintf(a.Stdout, "The cluster is at feature level %d already.\n", c.Level)
		} else {
			fmt.Fprintf(a.Stdout, "The cluster is at feature level %d now, after %d.\n", c.Level, levels.Level)
		}
		return nil
	})
}

func (c *clusterUpgradeCmd) raise(ctx context.Context, cl *kgo.Client) error {
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.TimeoutMillis = int32(c.Timeout.Milliseconds())
	update := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
	update.Feature, update.MaxVersionLevel, update.UpgradeType = broker.FeatureLevel, c.Level, 1 // no downgrade
	req.FeatureUpdates = append(req.FeatureUpdates, update)
	resp, _, err := c.Ask(ctx, cl, req)
	if err != nil {
		return err
	}
	updated := resp.(*kmsg.UpdateFeaturesResponse)
	return client.Detailed(kerr.ErrorForCode(updated.ErrorCode), client.StringOf(updated.ErrorMessage))
}
