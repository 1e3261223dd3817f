package main

import (
	"context"
	"errors"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
)

// fault is a failure of a partition's leader.
type fault struct {
	ofController bool // the leader must also be the controller
	needsLinks   bool
	whole        bool     // measure until the node leads again, not only until another node leads
	flags        []string // of every node
	strike, heal func(ctx context.Context, f *fleet.Fleet, victim *fleet.Node) error
}

var faults = map[string]fault{
	"kill":    {strike: kill, heal: start},
	"both":    {ofController: true, strike: kill, heal: start},
	"pause":   {flags: []string{"--watchdog", watchdog.String()}, strike: pause, heal: restartPaused},
	"cut":     {needsLinks: true, strike: cut, heal: uncut},
	"restart": {whole: true, strike: stop, heal: start},
}

// watchdog is how long a node may hang before it is killed. Otherwise the node's kernel keeps accepting what clients
// send, and they wait for their own timeouts.
const watchdog = 800 * time.Millisecond

func kill(_ context.Context, _ *fleet.Fleet, victim *fleet.Node) error { return victim.Kill() }

func start(ctx context.Context, _ *fleet.Fleet, victim *fleet.Node) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	return victim.Start(ctx)
}

func stop(ctx context.Context, _ *fleet.Fleet, victim *fleet.Node) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	return victim.Stop(ctx)
}

func pause(_ context.Context, _ *fleet.Fleet, victim *fleet.Node) error { return victim.Pause() }

// restartPaused starts a node that its watchdog must have ended.
func restartPaused(ctx context.Context, f *fleet.Fleet, victim *fleet.Node) error {
	if victim.Running() {
		return errors.New("a paused node was left alive by its watchdog")
	}
	return start(ctx, f, victim)
}

func cut(_ context.Context, f *fleet.Fleet, victim *fleet.Node) error {
	for _, other := range f.Others(victim.ID) {
		f.Links().SetBoth(victim.ID, other.ID, fleet.Condition{Cut: true})
	}
	return nil
}

func uncut(_ context.Context, f *fleet.Fleet, _ *fleet.Node) error {
	f.Links().Heal()
	return nil
}
