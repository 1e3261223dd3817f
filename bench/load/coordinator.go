package load

import (
	"context"
	"errors"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// connectAtOnce is the size of Kafka's accept backlog. Further connections can wait many seconds.
const connectAtOnce = 50

// coordinated is a client with its own connection to a group's coordinator.
type coordinated struct {
	group, any string   // any is a broker's address
	c          *Control // to the coordinator; nil until it is found
}

// reach connects to the coordinator, unless there is a connection.
func (g *coordinated) reach(ctx context.Context) error {
	if g.c != nil {
		return nil
	}
	addr, err := coordinatorOf(ctx, g.any, g.group)
	if err == nil {
		g.c, err = Dial(ctx, addr)
	}
	return err
}

// hangUp closes the connection, if there is one.
func (g *coordinated) hangUp() error {
	if g.c == nil {
		return nil
	}
	c := g.c
	g.c = nil
	return c.Close()
}

func coordinatorOf(ctx context.Context, addr, group string) (string, error) {
	c, err := Dial(ctx, addr)
	if err != nil {
		return "", err
	}
	defer c.Close() // nothing is written any more, so nothing can be lost
	req := kmsg.NewPtrFindCoordinatorRequest()
	req.Version, req.CoordinatorKey = 2, group
	resp, err := c.Do(ctx, req)
	if err != nil {
		return "", err
	}
	found := resp.(*kmsg.FindCoordinatorResponse)
	return net.JoinHostPort(found.Host, strconv.Itoa(int(found.Port))), kerr.ErrorForCode(found.ErrorCode)
}

// retry repeats do while it returns a retriable error.
func retry(ctx context.Context, do func() error) error {
	ctx, cancel := context.WithTimeout(ctx, controlDeadline)
	defer cancel()
	for {
		err := do()
		var code *kerr.Error
		if !errors.As(err, &code) || !code.Retriable {
			return err
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		}
	}
}

// follow calls do on the coordinator, and finds the new one if it has moved.
func (g *coordinated) follow(ctx context.Context, do func(context.Context) error) error {
	return retry(ctx, func() error {
		if err := g.reach(ctx); err != nil {
			return err
		}
		err := do(ctx)
		if err != nil {
			err = errors.Join(err, g.hangUp())
		}
		return err
	})
}
