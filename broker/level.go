package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/raftmeta"
)

// This release behaves as at raftmeta.MinLevel whatever the cluster's level is, so a starting node raises a lower one. It goes no
// further, because release 0.5 must be able to return until an operator raises the level.

const (
	// oldNodeWait is how long a starting node waits for the nodes of release 0.4 or older to be upgraded or fenced. After a stop
	// of the whole cluster, they count as running until the controller has fenced them.
	oldNodeWait = time.Minute
	// retryRaise is the time between two attempts to raise the level.
	retryRaise = 200 * time.Millisecond

	ingestEnable = "http.ingest.enable"
)

// planRaise returns the command that raises the feature level to the minimum, or nil if none is needed or possible. It also
// returns the running brokers that do not support the minimum. earlier lists the nodes that gossip shows to run an earlier
// release, which may be fenced and still apply the metadata log.
func planRaise(img *raftmeta.Image, earlier []int32) (_ *raftmeta.RaiseFeatureLevel, tooOld []int32) {
	if img.FeatureLevel() >= raftmeta.MinLevel {
		return nil, nil
	}
	raise := &raftmeta.RaiseFeatureLevel{Level: raftmeta.MinLevel}
	earlierRuns := len(earlier) > 0
	for broker := range img.Brokers() {
		runs := broker.State != raftmeta.Fenced || slices.Contains(earlier, broker.ID)
		switch {
		case broker.Levels.Include(raftmeta.SafeDefaultsLevel):
		case broker.Levels.Include(raftmeta.MinLevel):
			earlierRuns = earlierRuns || runs
		case runs:
			tooOld = append(tooOld, broker.ID)
		default:
			raise.IgnoreFenced = true
		}
	}
	if len(tooOld) > 0 || raise.IgnoreFenced && earlierRuns {
		return nil, tooOld
	}
	return raise, nil
}

// reachMinLevel comes after the registration, and before the node serves clients.
//
// It leaves the level lower in one case: a broker of 0.4 is down, and a node of 0.5 runs, which cannot apply IgnoreFenced.
// Waiting would stall the rolling upgrade. All running nodes know every command of the minimum level then, so this one serves,
// and raiseLater takes over.
func (b *Broker) reachMinLevel(ctx context.Context) error {
	if b.options.levels.Max <= raftmeta.MinLevel { // a test plays an earlier release
		return nil
	}
	if err := b.awaitOldNodes(ctx); err != nil {
		return err
	}
	if err := b.keepIngestOff(ctx); err != nil {
		return err
	}
	if err := b.raiseLevel(ctx); err != nil {
		return err
	}
	if level := b.meta.Image().FeatureLevel(); level < raftmeta.MinLevel {
		b.logger.Warn("a broker that last ran release 0.4 or older is down, so the feature level stays below the minimum until "+
			"all running nodes are upgraded; a rollback to 0.5 is impossible from then on, unless you first remove that broker "+
			"with `chronik cluster remove`", "level", level, "minimum", raftmeta.MinLevel)
	}
	return nil
}

// awaitOldNodes returns once every running broker supports the minimum level.
func (b *Broker) awaitOldNodes(ctx context.Context) error {
	for waited := time.Duration(0); ; waited += retryRaise {
		_, tooOld := planRaise(b.meta.Image(), b.cluster.EarlierNodes())
		switch {
		case len(tooOld) == 0:
			return nil
		case waited >= oldNodeWait:
			return fmt.Errorf("nodes %v run release 0.4 or older, which cannot share a cluster with this release. "+
				"What to do: upgrade all nodes to 0.5 first, or stop all nodes and start them with this release", tooOld)
		case waited == formLogInterval:
			b.logger.Warn("waiting for the nodes of release 0.4 or older to stop", "nodes", tooOld)
		}
		if err := deadline.Sleep(ctx, retryRaise); err != nil {
			return wrap("raise the feature level", err)
		}
	}
}

// keepIngestOff stores that the HTTP port accepts no records, if it accepted none at the cluster's level and the operator has
// not decided. Clients that may not produce could reach that port. A cluster that is still being formed has no such history.
func (b *Broker) keepIngestOff(ctx context.Context) error {
	img := b.meta.Image()
	isNew := img.Config(raftmeta.BrokerResource, pendingBootstrap)[foundersKey] != ""
	isSet := b.options.Config[ingestEnable] != "" || img.Config(raftmeta.BrokerResource, "")[ingestEnable] != ""
	if img.FeatureLevel() >= raftmeta.ComparisonLevel || isNew || isSet {
		return nil
	}
	err := b.propose(ctx, "turn off ingest over HTTP", &raftmeta.SetConfig{
		Type: raftmeta.BrokerResource,
		Change: raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{
			{Kind: raftmeta.ConfigExpect, Key: ingestEnable},
			{Kind: raftmeta.ConfigSet, Key: ingestEnable, Value: "false"},
		}},
	})
	if errors.Is(err, raftmeta.ErrConfigChanged) { // another node or the operator was first
		return nil
	}
	if err == nil {
		b.logger.Warn("ingest over HTTP stays off, as it was at the cluster's feature level; " +
			"to turn it on, run `chronik cluster config set " + ingestEnable + "=true`")
	}
	return err
}

// raiseLevel raises the level to the minimum if that is possible now.
func (b *Broker) raiseLevel(ctx context.Context) error {
	before := b.meta.Image()
	raise, _ := planRaise(before, b.cluster.EarlierNodes())
	if raise == nil {
		return nil
	}
	err := b.propose(ctx, "raise the feature level", raise)
	if errors.Is(err, raftmeta.ErrLevelFalls) { // another node has raised it further
		return nil
	}
	if err == nil {
		b.logger.Info("the feature level was raised to the minimum", "level", raise.Level, "before", before.FeatureLevel())
	}
	return err
}

// raiseLater raises the level that reachMinLevel had to leave, once the last node of 0.5 has stopped or the old broker is removed.
func (b *Broker) raiseLater(ctx context.Context) error {
	for b.options.levels.Max > raftmeta.MinLevel && b.meta.Image().FeatureLevel() < raftmeta.MinLevel {
		if deadline.Sleep(ctx, retryRaise) != nil {
			break
		}
		_ = b.raiseLevel(ctx) // the next round tries again
	}
	return nil
}
