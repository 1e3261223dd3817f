package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/settings"
)

// nameCluster makes sure that the metadata log bears the cluster's id. As its answer is applied here,
// everything that was committed before is too.
func (b *Broker) nameCluster(ctx context.Context, identity *identity) error {
	err := b.propose(ctx, "name the cluster", &raftmeta.InitCluster{ClusterID: identity.clusterID})
	if errors.Is(err, raftmeta.ErrClusterIDMismatch) {
		return fmt.Errorf("cluster id mismatch: meta.properties has %s, the metadata log has %s", identity.clusterID, b.meta.Image().ClusterID())
	}
	return err
}

// resumeBootstrap finds the founders again if they all stopped before the first registration, so that the cluster still
// gets its initial configs.
func (b *Broker) resumeBootstrap() error {
	if len(b.founders) > 0 {
		return nil
	}
	for broker := range b.meta.Image().Brokers() {
		if !broker.Incarnation.IsZero() { // a restore lists brokers that have not registered
			return nil
		}
	}
	members, err := b.meta.Members()
	for _, m := range members {
		if m.Voter {
			b.founders = append(b.founders, m.Server)
		}
	}
	return err
}

// setFirstConfig lets a cluster of three or more begin with acks that mean two replicas (replication.md 20);
// topics with fewer replicas are not held to more than they have. It comes after the registration, so that
// what an operator changes afterwards is not undone by a proposal that was on its way for long.
func (b *Broker) setFirstConfig(ctx context.Context) error {
	if len(b.founders) == 0 || b.options.BootstrapExpect < 3 || b.meta.Image().Config(raftmeta.BrokerResource, "") != nil {
		return nil
	}
	minISR := b.options.Config[minInsyncReplicas]
	if minISR == "" {
		minISR = "2"
	}
	return b.propose(ctx, "set "+minInsyncReplicas, &raftmeta.SetConfig{
		Type: raftmeta.BrokerResource, Change: raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{{Kind: raftmeta.ConfigSet, Key: minInsyncReplicas, Value: minISR}}},
	})
}

const minInsyncReplicas = "min.insync.replicas"

// setFirstReplicationFactor makes three replicas the default of a cluster that three or more nodes bootstrap. Clusters
// of earlier releases keep the default that they have. It comes before the registration, which ends resumeBootstrap.
func (b *Broker) setFirstReplicationFactor(ctx context.Context) error {
	if len(b.founders) == 0 || b.options.BootstrapExpect < 3 {
		return nil
	}
	op := raftmeta.ConfigOp{Kind: raftmeta.ConfigSet, Key: "default.replication.factor", Value: "3"}
	return b.propose(ctx, "set "+op.Key, &raftmeta.SetConfig{
		Type: raftmeta.BrokerResource, Name: settings.Bootstrap, Change: raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{op}},
	})
}

// setFirstLevel lets a new cluster begin at the newest feature level that all its founders know. The last of them
// to register finds all the others and does it; if it dies over that, raising the level is left to the operator.
func (b *Broker) setFirstLevel(ctx context.Context) error {
	img, newest, registered := b.meta.Image(), b.options.levels.Max, 0
	for broker := range img.Brokers() {
		newest = min(newest, broker.Levels.Max)
		if slices.ContainsFunc(b.founders, func(founder raftmeta.Server) bool {
			return slices.ContainsFunc(broker.StorageIDs, func(dir uuid.ID) bool { return founder.ID == cluster.ServerID(broker.ID, dir) })
		}) {
			registered++
		}
	}
	if len(b.founders) == 0 || registered < len(b.founders) || newest <= img.FeatureLevel() {
		return nil
	}
	err := b.propose(ctx, "set the feature level", &raftmeta.RaiseFeatureLevel{Level: newest})
	if errors.Is(err, raftmeta.ErrUnsupportedLevel) { // an older broker has joined meanwhile
		return nil
	}
	return err
}
