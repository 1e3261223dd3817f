package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/base/deadline"
)

// faults are the faults of the modeled week. The caller restarts the nodes that a fault has ended.
var faults = [...]struct {
	name   string
	weekly float64
	strike func(ctx context.Context, f *fleet.Fleet, victim *fleet.Node) error
}{
	{"kill", 7, kill}, {"hang", 7, hang}, {"cut", 7, cut}, {"roll", 7, roll}, {"kill_all", 1, killAll},
}

const (
	restartAfter = 2 * time.Second // as the unit for systemd has it
	cutFor       = 15 * time.Second
)

func kill(ctx context.Context, _ *fleet.Fleet, victim *fleet.Node) error {
	return errors.Join(victim.Kill(), deadline.Sleep(ctx, restartAfter))
}

func hang(ctx context.Context, _ *fleet.Fleet, victim *fleet.Node) error {
	if err := victim.Pause(); err != nil {
		return err
	}
	select {
	case <-victim.Process().Done():
		return deadline.Sleep(ctx, restartAfter)
	case <-ctx.Done():
		return fmt.Errorf("wait for the watchdog: %w", ctx.Err())
	}
}

func cut(ctx context.Context, f *fleet.Fleet, victim *fleet.Node) error {
	defer f.Links().Heal()
	for _, other := range f.Others(victim.ID) {
		f.Links().SetBoth(victim.ID, other.ID, fleet.Condition{Cut: true})
	}
	return deadline.Sleep(ctx, cutFor)
}

func roll(ctx context.Context, f *fleet.Fleet, _ *fleet.Node) error {
	for _, n := range f.Nodes() {
		if err := errors.Join(n.Stop(ctx), makeWhole(ctx, f)); err != nil {
			return err
		}
	}
	return nil
}

func killAll(ctx context.Context, f *fleet.Fleet, _ *fleet.Node) (err error) {
	for _, n := range f.Nodes() {
		err = errors.Join(err, n.Kill())
	}
	return errors.Join(err, deadline.Sleep(ctx, restartAfter))
}

// makeWhole starts stopped nodes, and waits until all replicas are in sync.
func makeWhole(ctx context.Context, f *fleet.Fleet) error {
	if err := f.Start(ctx); err != nil {
		return err
	}
	return fleet.Eventually(ctx, func() error { return f.Node(1).Check(ctx) })
}

// awaitLeaders waits until each node leads a partition of the probes again, so that the next fault hits one.
func awaitLeaders(ctx context.Context, f *fleet.Fleet) error {
	return fleet.Eventually(ctx, func() error {
		all, err := f.Topic(ctx, probeTopic)
		leaders := map[int32]bool{}
		for _, p := range all {
			leaders[p.Leader] = true
			if len(p.ISR) < nodes {
				return fmt.Errorf("not in sync: %+v", p)
			}
		}
		if err == nil && len(leaders) < nodes {
			err = fmt.Errorf("not every node leads: %+v", all)
		}
		return err
	})
}
