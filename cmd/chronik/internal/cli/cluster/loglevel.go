package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/broker"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/loglevel"
)

type logLevelCmd struct {
	client.Flags
	Levels []string      `arg:"" optional:"" name:"logger=level" help:"For example partition=debug. A level alone sets the root logger; partition= resets a logger."`
	For    time.Duration `default:"10m" env:"-" help:"How long the levels last. 0: until the node stops."`
	Broker []int32       `env:"-" help:"Only these brokers. Default: all live brokers, or with admin.sock only that node." placeholder:"ID"`
}

// errOtherBroker means that a request reached a different broker than the one it names, which happens on the local
// socket.
var errOtherBroker = errors.New("another broker responded instead")

func (c *logLevelCmd) Run(a *client.App) error {
	change, err := c.change()
	if err != nil {
		return err
	}
	cl, err := c.Connect(a)
	if err != nil {
		return err
	}
	defer cl.Close()
	ids, err := c.brokers(a.Ctx, cl)
	if err != nil {
		return err
	}
	_, local := c.LocalSocket()
	levels := map[int32]map[string]string{}
	var failed []error
	for _, id := range ids {
		switch of, err := c.ask(a.Ctx, cl, id, change); {
		case err == nil:
			levels[id] = of
		case !local || len(c.Broker) > 0 || !errors.Is(err, errOtherBroker):
			failed = append(failed, fmt.Errorf("broker %d: %w", id, err))
		}
	}
	if len(levels) == 0 && len(failed) == 0 {
		return errors.New("the node is not among the brokers that are up: name it with --broker")
	}
	if len(levels) == 0 || a.JSON && len(failed) > 0 {
		return errors.Join(failed...)
	}
	if lasts := c.lasts(); lasts > 0 {
		a.Note("--for", fmt.Sprintf("the change is reverted in %v", lasts))
	}
	return errors.Join(append(failed, printLevels(a, levels))...)
}

// lasts returns how long the change applies. It is 0 if the command only removes levels, which should not come back ten
// minutes later.
func (c *logLevelCmd) lasts() time.Duration {
	if slices.ContainsFunc(c.Levels, func(arg string) bool { return !strings.HasSuffix(arg, "=") }) {
		return c.For
	}
	return 0
}

// change builds the resource to send to each broker, without the broker's name.
func (c *logLevelCmd) change() (r kmsg.IncrementalAlterConfigsRequestResource, _ error) {
	if c.For < 0 {
		return r, cmdline.WrongUse("--for %v: give a time such as 10m, or 0", c.For)
	}
	r.ResourceType = kmsg.ConfigResourceTypeBrokerLogger
	r.UnknownTags.Set(broker.LevelsForTag, binary.BigEndian.AppendUint64(nil, uint64(c.lasts())))
	for _, arg := range c.Levels {
		logger, level, named := strings.Cut(arg, "=")
		if !named {
			logger, level = loglevel.Root, arg
		}
		one := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: logger, Value: &level}
		if named && level == "" {
			one.Op = kmsg.IncrementalAlterConfigOpDelete
		} else if _, known := loglevel.Parse(level); !known {
			return r, cmdline.WrongUse("%s: want LOGGER=LEVEL, with debug, info, warn, error or off", arg)
		}
		r.Configs = append(r.Configs, one)
	}
	return r, nil
}

func (c *logLevelCmd) brokers(ctx context.Context, cl *kgo.Client) (ids []int32, _ error) {
	if len(c.Broker) > 0 {
		return c.Broker, nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	cluster, err := client.Metadata(ctx, cl, false)
	if err != nil {
		return nil, err
	}
	for _, b := range cluster.Brokers {
		ids = append(ids, b.NodeID)
	}
	return ids, nil
}

// ask makes the change on one broker, and returns its levels by logger.
func (c *logLevelCmd) ask(ctx context.Context, cl *kgo.Client, id int32, change kmsg.IncrementalAlterConfigsRequestResource) (map[string]string, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	to := cl.Broker(int(id))
	if _, local := c.LocalSocket(); local {
		to = cl.SeedBrokers()[0] // this also reaches a broker that the metadata omits
	}
	change.ResourceName = fmt.Sprint(id)
	if levels, err := levelsOf(ctx, to, change.ResourceName); err != nil || len(change.Configs) == 0 {
		return levels, err
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = append(req.Resources, change)
	resp, err := req.RequestWith(ctx, to)
	if err != nil {
		return nil, err
	}
	for _, r := range resp.Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return nil, client.Detailed(err, client.StringOf(r.ErrorMessage))
		}
	}
	return levelsOf(ctx, to, change.ResourceName)
}

func levelsOf(ctx context.Context, to *kgo.Broker, id string) (map[string]string, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBrokerLogger, ResourceName: id}}
	resp, err := req.RequestWith(ctx, to)
	if err != nil {
		return nil, err
	}
	levels := map[string]string{}
	for _, r := range resp.Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); errors.Is(err, kerr.InvalidRequest) {
			return nil, errOtherBroker
		} else if err != nil {
			return nil, client.Detailed(err, client.StringOf(r.ErrorMessage))
		}
		for _, one := range r.Configs {
			levels[one.Name] = strings.ToLower(client.StringOf(one.Value))
		}
	}
	if len(levels) == 0 {
		return nil, errors.New("it shows no loggers in a tenant")
	}
	return levels, nil
}

func printLevels(a *client.App, levels map[int32]map[string]string) error {
	if a.JSON {
		return a.PrintJSON(levels)
	}
	ids := slices.Sorted(maps.Keys(levels))
	head := []string{"LOGGER"}
	for _, id := range ids {
		head = append(head, fmt.Sprint("BROKER ", id))
	}
	t := client.NewTable(head...)
	for _, logger := range slices.Sorted(maps.Keys(levels[ids[0]])) {
		row := []any{logger}
		for _, id := range ids {
			row = append(row, levels[id][logger])
		}
		t.Add(row...)
	}
	return a.PrintTable(t)
}
