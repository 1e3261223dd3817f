package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
)

type clusterMayStopCmd struct {
	client.Flags
	client.HTTPOnly
	waitFlags
	ID           int32 `arg:"" help:"Id of the broker."`
	AcceptOutage bool  `help:"Accept an outage that waiting cannot prevent, such as that of a topic with one replica." env:"-"`

	accepted string // the outage
}

func (c *clusterMayStopCmd) Run(a *client.App) error {
	err := c.until(a, func(ctx context.Context) (string, bool, error) {
		why, err := c.needed(ctx)
		if err != nil || why == "" {
			return "", true, err
		}
		why = fmt.Sprintf("broker %d is needed: %s", c.ID, why)
		if !c.Wait {
			return "", false, errors.New(why)
		}
		return why, false, nil
	})
	if unfinished, ok := errors.AsType[unfinishedError](err); ok {
		return fmt.Errorf("stopped waiting; %s", unfinished.left)
	}
	if err != nil {
		return err
	}
	a.Note("warning", c.accepted)
	if a.JSON {
		return a.PrintJSON(map[string]int32{"may_stop": c.ID})
	}
	_, err = fmt.Fprintf(a.Stdout, "Broker %d may stop.\n", c.ID)
	return err
}

// needed returns why the broker must not stop, or "" if it may.
func (c *clusterMayStopCmd) needed(ctx context.Context) (string, error) {
	state, err := c.Cluster(ctx, c.Timeout)
	if err != nil {
		return "", err
	}
	switch b, ok := state.Broker(c.ID); {
	case !ok:
		return "", fmt.Errorf("there is no broker %d: `chronik cluster brokers` lists them", c.ID)
	case b.Outage == "" || b.State != "active" || c.AcceptOutage:
		c.accepted = b.Outage
		return b.Needed, nil
	case b.OutageEnds:
		return "until its reassignments or its drain finish, " + b.Outage, nil
	default:
		return "", fmt.Errorf("broker %d cannot stop without an outage: %s\nAdd replicas or nodes, or pass --accept-outage", c.ID, b.Outage)
	}
}
