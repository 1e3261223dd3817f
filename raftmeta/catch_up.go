package raftmeta

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// CatchUp returns once this node has applied everything that was committed before the call, on whichever node. It
// commits an entry without commands for that, so it fails like Propose without a leader. Concurrent calls share entries.
func (n *Node) CatchUp(ctx context.Context) error {
	if err := n.catchUps.share(ctx, n.commitEmpty); err != nil {
		return fmt.Errorf("catch up: %w", err)
	}
	return nil
}

func (n *Node) commitEmpty(ctx context.Context) error {
	done, err := n.proposals.disk.admitCatchUp(ctx)
	if err != nil {
		return err
	}
	defer done()
	return n.ask(ctx, func() raft.Future {
		return futureOf(func() error {
			response, err := n.apply(beginEntry(stamp{}))
			_, err = entryOutcomes(response, err, 0)
			return err
		})
	})
}

// maxCatchUps limits the catch-up entries in flight. Each takes a connection to the leader, and clients can trigger one
// by naming a missing topic. A limit of one would let a call to a failed leader delay all others.
const maxCatchUps = 4

// catchUps lets one log entry serve all CatchUp calls that began before the entry was sent.
type catchUps struct {
	slots chan struct{}
	calls atomic.Uint64
	// served is the newest call that has been served, along with all earlier ones. An entry that finishes late can lower
	// it, which only costs an extra entry.
	served atomic.Uint64
}

func newCatchUps() *catchUps { return &catchUps{slots: make(chan struct{}, maxCatchUps)} }

func (c *catchUps) share(ctx context.Context, commit func(context.Context) error) error {
	call := c.calls.Add(1)
	select {
	case c.slots <- struct{}{}:
		defer func() { <-c.slots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if c.served.Load() >= call {
		return nil
	}
	last := c.calls.Load()
	err := commit(ctx)
	if err == nil {
		c.served.Store(last)
	}
	return err
}
