package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/broker"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/service/preview"
)

type clusterDrainCmd struct {
	client.Flags
	client.BothPorts
	waitFlags
	ID   int32 `arg:"" help:"Id of the broker."`
	Undo bool  `help:"Stop draining. Replicas that have moved stay where they are." env:"-"`

	seen bool // the node has reported the broker as draining
}

func (c *clusterDrainCmd) Run(a *client.App) error {
	return c.OnCluster(a, func(ctx context.Context, cl *kgo.Client) error {
		if err := c.set(ctx, cl); err != nil {
			return err
		}
		var drain preview.Drain
		if c.Wait && !c.Undo {
			err := c.until(a, func(ctx context.Context) (left string, done bool, err error) {
				drain, err = c.look(ctx, cl)
				return fmt.Sprintf("broker %d: %s", c.ID, drain.Left), drain.Done, err
			})
			if err != nil {
				return err
			}
		}
		if drain.Stuck != "" {
			return errors.New(drain.Stuck)
		}
		if c.Undo {
			a.Note("note", "reassignments that have started go on; `chronik cluster reassign --cancel` cancels them")
		}
		switch {
		case a.JSON:
			return a.PrintJSON(map[string]any{"broker": c.ID, "draining": !c.Undo})
		case c.Undo:
			fmt.Fprintf(a.Stdout, "Broker %d takes part again.\n", c.ID)
		case c.Wait:
			fmt.Fprintf(a.Stdout, "Broker %d is drained.\n", c.ID)
		default:
			fmt.Fprintf(a.Stdout, "Broker %d is draining. Check the progress with `chronik cluster brokers`, or wait with --wait.\n", c.ID)
		}
		return nil
	})
}

// set alters the config. The request goes to any live broker, because the affected broker may be down.
func (c *clusterDrainCmd) set(ctx context.Context, cl *kgo.Client) error {
	value := strconv.FormatBool(!c.Undo)
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(int(c.ID)),
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: config.Draining, Op: kmsg.IncrementalAlterConfigOpSet, Value: &value}},
	}}
	resp, _, err := c.Ask(ctx, cl, req)
	if err != nil {
		return err
	}
	altered := resp.(*kmsg.IncrementalAlterConfigsResponse).Resources
	if len(altered) != 1 {
		return errors.New("the response does not include the broker")
	}
	return client.Detailed(kerr.ErrorForCode(altered[0].ErrorCode), client.StringOf(altered[0].ErrorMessage))
}

// look reports what is still on the broker.
func (c *clusterDrainCmd) look(ctx context.Context, cl *kgo.Client) (none preview.Drain, _ error) {
	state, err := c.Cluster(ctx, c.Timeout)
	if err != nil {
		return none, err
	}
	b, ok := state.Broker(c.ID)
	switch {
	case !ok:
		return none, fmt.Errorf("broker %d is not registered any more", c.ID)
	case !b.Draining && c.seen:
		return none, fmt.Errorf("the drain of broker %d was undone", c.ID)
	}
	c.seen = b.Draining
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	moves, err := listMoves(ctx, cl, nil) // after the count, which includes the partitions whose move has just begun
	if err != nil {
		return none, err
	}
	moves = slices.DeleteFunc(moves, func(m preview.Move) bool { return !slices.Contains(m.Removing, c.ID) })
	measureMoves(ctx, cl, moves)
	return preview.DrainOf(&state.Cluster, &b, moves), nil
}

type clusterTransferCmd struct {
	client.Flags
	To int32 `help:"Id of the broker to become the controller. Default: the most up-to-date voter." placeholder:"ID" env:"-"`
}

func (c *clusterTransferCmd) Run(a *client.App) error {
	return c.OnCluster(a, func(ctx context.Context, cl *kgo.Client) error {
		ctx, cancel := context.WithTimeout(ctx, c.Timeout)
		defer cancel()
		from, err := c.transfer(ctx, cl)
		if err != nil {
			return err
		}
		to, err := c.newController(ctx, cl, from)
		if err != nil {
			return err
		}
		if a.JSON {
			return a.PrintJSON(map[string]int32{"from": from, "controller": to})
		}
		_, err = fmt.Fprintf(a.Stdout, "Broker %d is the controller now, after broker %d.\n", to, from)
		return err
	})
}

// transfer asks the controller to transfer its role, and retries if the controller has just changed.
func (c *clusterTransferCmd) transfer(ctx context.Context, cl *kgo.Client) (from int32, err error) {
	req := kmsg.NewPtrElectLeadersRequest()
	req.TimeoutMillis = int32(min(c.Timeout, time.Minute).Milliseconds())
	req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: broker.MetadataLog, Partitions: []int32{0}}}
	if c.To > 0 {
		req.UnknownTags.Set(broker.ControllerTag, binary.BigEndian.AppendUint32(nil, uint32(c.To)))
	}
	for {
		resp, from, err := c.Ask(ctx, cl, req)
		if err != nil {
			return from, err
		}
		elected, ok := resp.(*kmsg.ElectLeadersResponse)
		if !ok || len(elected.Topics) != 1 || len(elected.Topics[0].Partitions) != 1 {
			return from, errors.New("the response does not describe the metadata log: is it a Chronik broker?")
		}
		p := elected.Topics[0].Partitions[0]
		err = client.Detailed(kerr.ErrorForCode(p.ErrorCode), client.StringOf(p.ErrorMessage))
		if p.ErrorCode != kerr.NotController.Code {
			return from, err
		}
		if deadline.Sleep(ctx, client.PollPause) != nil {
			return from, err
		}
	}
}

// newController waits until the brokers name another controller.
func (c *clusterTransferCmd) newController(ctx context.Context, cl *kgo.Client, from int32) (int32, error) {
	for {
		meta, err := client.Metadata(ctx, cl, false)
		if err != nil {
			return -1, err
		}
		if id := meta.ControllerID; id >= 0 && id != from && (c.To == 0 || id == c.To) {
			return id, nil
		}
		if deadline.Sleep(ctx, client.PollPause) != nil {
			return -1, fmt.Errorf("the transfer was accepted, but broker %d is still reported as the controller: see `chronik status`", meta.ControllerID)
		}
	}
}
