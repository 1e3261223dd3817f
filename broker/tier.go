package broker

import (
	"context"
	"path/filepath"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/partition/tier"
	"github.com/chronik-stream/chronik/raftmeta"
)

func (b *Broker) newTier() (*tier.Node, error) {
	node, err := tier.New(tier.Options{
		NodeID: b.nodeID, Store: b.tierStore, BackupStore: b.secondStore, PrivateStore: b.options.ObjectStore == "", ClockAhead: b.clockLead,
		CacheDir: filepath.Join(b.options.DataDir, "cache"), Meta: b.meta, Config: b.settings.Resolved,
		Replicas: func() (replicas []tier.Replica) {
			for _, h := range b.host.Tiered() {
				replicas = append(replicas, tier.Replica{Replica: h.Replica, Config: h.Config()})
			}
			return replicas
		},
		Sweeps: b.isController, Controller: b.cluster.Controller,
		Pin: func(ctx context.Context) (tier.Pins, error) { return b.backups.Pin(ctx) },
		Call: func(ctx context.Context, to *raftmeta.Broker, body []byte) ([]byte, error) {
			return b.cluster.Call(ctx, to.PeerAddress, cluster.MethodTier, body)
		},
		Memory: b.budget.Memory, MemoryBytes: b.budget.Process.MemoryBytes,
		Now: b.now, Logger: b.logger, Registerer: b.options.Registry,
	})
	return node, wrap("empty the cache of tiered storage", err)
}
