package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/cluster/liveconfig"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/raftmeta"
)

// nameCluster makes sure that the metadata log has a cluster id. When it returns, this node has applied everything that
// was committed before.
func (b *Broker) nameCluster(ctx context.Context, identity *identity) error {
	err := b.propose(ctx, "name the cluster", &raftmeta.InitCluster{ClusterID: identity.clusterID})
	if errors.Is(err, raftmeta.ErrClusterIDMismatch) {
		return fmt.Errorf("cluster id mismatch: meta.properties has %s, the metadata log has %s", identity.clusterID, b.meta.Image().ClusterID())
	}
	return err
}

// A new cluster gets its initial configs and feature level in several entries, some of them only after the founders have
// registered. The nodes may stop between any two, so the metadata lists the founders until all is done, and each node that
// starts meanwhile continues.
const (
	pendingBootstrap = config.PendingBootstrap
	foundersKey      = "founders" // their Raft server IDs
)

const minInsyncReplicas = "min.insync.replicas"

// beginBootstrap comes before the registration. In a new cluster it lists the founders, and with three or more makes three
// replicas the default. Clusters of earlier releases keep the default that they have.
func (b *Broker) beginBootstrap(ctx context.Context) error {
	founders, err := b.findFounders()
	if err != nil || len(founders) == 0 {
		return err
	}
	if len(founders) >= 3 {
		op := raftmeta.ConfigOp{Kind: raftmeta.ConfigSet, Key: "default.replication.factor", Value: "3"}
		if err := b.changeConfig(ctx, liveconfig.Bootstrap, op); err != nil {
			return err
		}
	}
	op := raftmeta.ConfigOp{Kind: raftmeta.ConfigSet, Key: foundersKey, Value: strings.Join(founders, ",")}
	return b.changeConfig(ctx, pendingBootstrap, op)
}

// findFounders returns their server IDs if this node has just formed the cluster, or no broker has registered yet.
func (b *Broker) findFounders() (ids []string, err error) {
	for _, founder := range b.founders {
		ids = append(ids, founder.ID)
	}
	if len(ids) > 0 {
		return ids, nil
	}
	for broker := range b.meta.Image().Brokers() {
		if hasRegistered(broker) {
			return nil, nil
		}
	}
	members, err := b.meta.Members()
	for _, m := range members {
		if m.Voter {
			ids = append(ids, m.Server.ID)
		}
	}
	return ids, err
}

// hasRegistered is false for a broker that only a restore has listed.
func hasRegistered(broker *raftmeta.Broker) bool { return !broker.Incarnation.IsZero() }

// finishBootstrap comes after the registration, and before the node serves clients.
func (b *Broker) finishBootstrap(ctx context.Context) error {
	img := b.meta.Image()
	listed := img.Config(raftmeta.BrokerResource, pendingBootstrap)[foundersKey]
	if listed == "" {
		return nil
	}
	founders := strings.Split(listed, ",")
	// With three or more, acks=all means two replicas (replication.md 20). This comes after the registration, so that a
	// delayed proposal does not undo what an operator has changed.
	if len(founders) >= 3 && img.Config(raftmeta.BrokerResource, "") == nil {
		minISR := cmp.Or(b.options.Config[minInsyncReplicas], "2")
		op := raftmeta.ConfigOp{Kind: raftmeta.ConfigSet, Key: minInsyncReplicas, Value: minISR}
		if err := b.changeConfig(ctx, "", op); err != nil {
			return err
		}
	}
	if !allRegistered(img, founders) {
		return nil // the last one to register continues
	}
	if err := b.setFirstLevel(ctx, img); err != nil {
		return err
	}
	return b.changeConfig(ctx, pendingBootstrap, raftmeta.ConfigOp{Kind: raftmeta.ConfigDelete, Key: foundersKey})
}

// allRegistered reports whether each server has registered as a broker.
func allRegistered(img *raftmeta.Image, servers []string) bool {
	registered := map[string]bool{}
	for broker := range img.Brokers() {
		for _, dir := range broker.StorageIDs {
			registered[cluster.ServerID(broker.ID, dir)] = hasRegistered(broker)
		}
	}
	return !slices.ContainsFunc(servers, func(id string) bool { return !registered[id] })
}

// setFirstLevel raises the feature level to the newest that all brokers support.
func (b *Broker) setFirstLevel(ctx context.Context, img *raftmeta.Image) error {
	newest := b.options.levels.Max
	for broker := range img.Brokers() {
		newest = min(newest, broker.Levels.Max)
	}
	if newest <= img.FeatureLevel() {
		return nil
	}
	err := b.propose(ctx, "set the feature level", &raftmeta.RaiseFeatureLevel{Level: newest})
	if errors.Is(err, raftmeta.ErrUnsupportedLevel) { // an older broker has joined meanwhile
		return nil
	}
	return err
}

func (b *Broker) changeConfig(ctx context.Context, resource string, op raftmeta.ConfigOp) error {
	return b.propose(ctx, "change "+op.Key, &raftmeta.SetConfig{
		Type: raftmeta.BrokerResource, Name: resource, Change: raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{op}},
	})
}
