package broker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/raftmeta"
)

// This release has no behavior for the levels below raftmeta.MinLevel, so a starting node raises a lower one before it serves. It
// goes no further, because release 0.6 must be able to return until an operator raises the level.

const (
	// raiseWait is how long a starting node waits until it may raise the level. After a stop of the whole cluster, the other nodes
	// count as running an older release until they have registered, or the controller has fenced them.
	raiseWait = time.Minute
	// retryRaise is the time between two checks.
	retryRaise = 200 * time.Millisecond

	ingestEnable = "http.ingest.enable"
)

// planRaise returns the command that raises the feature level to the minimum, or nil if none is needed. It also returns the running
// brokers that do not support the minimum, and so prevent it. Those that are down can return once they are upgraded.
func planRaise(img *raftmeta.Image) (_ *raftmeta.RaiseFeatureLevel, tooOld []int32) {
	if img.FeatureLevel() >= raftmeta.MinLevel {
		return nil, nil
	}
	raise := &raftmeta.RaiseFeatureLevel{Level: raftmeta.MinLevel}
	for broker := range img.Brokers() {
		switch {
		case broker.Levels.Include(raftmeta.MinLevel):
		case broker.State != raftmeta.Fenced:
			tooOld = append(tooOld, broker.ID)
		default:
			raise.IgnoreFenced = true
		}
	}
	return raise, tooOld
}

// reachMinLevel comes after the node has registered and published its gossip key's id, and before it serves clients.
func (b *Broker) reachMinLevel(ctx context.Context) error {
	if b.options.levels.Max <= raftmeta.MinLevel { // a test plays an earlier release
		return nil
	}
	for waited := time.Duration(0); ; waited += retryRaise {
		raise, tooOld := planRaise(b.meta.Image())
		if raise == nil {
			return nil
		}
		obstacle := b.obstacleToRaise(tooOld)
		switch {
		case obstacle == nil:
			return b.raiseLevel(ctx, raise)
		case waited >= raiseWait:
			return fmt.Errorf("this release needs feature level %d, and cannot raise the cluster to it: %w", raise.Level, obstacle)
		case waited == formLogInterval:
			b.logger.Warn("waiting to raise the feature level", "because", obstacle)
		}
		if err := deadline.Sleep(ctx, retryRaise); err != nil {
			return wrap("raise the feature level", err)
		}
	}
}

// obstacleToRaise returns how the minimum level would lock out a node, or nil.
func (b *Broker) obstacleToRaise(tooOld []int32) error {
	if len(tooOld) > 0 {
		return fmt.Errorf("nodes %v run release 0.5 or older. "+
			"What to do: upgrade all nodes to 0.6 first, or stop all nodes and start them with this release", tooOld)
	}
	if difference := b.gossipKeyDifference(); difference != "" {
		return fmt.Errorf("%s. Use release 0.6 for that, or stop all nodes and start them with this release and the same key", difference)
	}
	if b.exposesPeerPort() { // at that level, the nodes of 0.6 would not start again
		return errors.New(b.exposedPeerPort())
	}
	return nil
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

func (b *Broker) raiseLevel(ctx context.Context, raise *raftmeta.RaiseFeatureLevel) error {
	if err := b.keepIngestOff(ctx); err != nil {
		return err
	}
	before := b.meta.Image().FeatureLevel()
	err := b.propose(ctx, "raise the feature level", raise)
	if errors.Is(err, raftmeta.ErrLevelFalls) { // another node has raised it further
		return nil
	}
	if err == nil {
		b.logger.Info("the feature level was raised to the minimum", "level", raise.Level, "before", before)
	}
	return err
}
