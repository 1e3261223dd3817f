package broker

import (
	"context"
	"fmt"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/api/kafka"
	"github.com/chronik-stream/chronik/wire"
)

// answerNodes registers the handlers for requests from other nodes. Requests can arrive before the services exist.
func (b *Broker) answerNodes() {
	onceOpen := func(answer func() cluster.Handler) cluster.Handler {
		return func(ctx context.Context, body []byte) ([]byte, error) {
			if !b.isOpen() {
				return nil, fmt.Errorf("%w: the node is starting", cluster.ErrBusy)
			}
			return answer()(ctx, body)
		}
	}
	b.cluster.Register(cluster.MethodLogEnd, onceOpen(func() cluster.Handler { return b.host.LogEnd }))
	b.cluster.Register(cluster.MethodLogExtents, onceOpen(func() cluster.Handler { return b.host.LogExtents }))
	b.cluster.Register(cluster.MethodSpace, onceOpen(func() cluster.Handler { return b.host.Space }))
	b.cluster.Register(cluster.MethodBatches, onceOpen(func() cluster.Handler { return b.host.Batches }))
	b.cluster.Register(cluster.MethodEnrol, onceOpen(func() cluster.Handler { return b.txns.ServeEnrol }))
	b.cluster.Register(cluster.MethodMarkers, onceOpen(func() cluster.Handler { return b.txns.ServeMarkers }))
	b.cluster.Register(cluster.MethodIncomplete, onceOpen(func() cluster.Handler { return b.status.PeerIncomplete }))
	b.cluster.Register(cluster.MethodReport, onceOpen(func() cluster.Handler { return b.status.PeerReport }))
	b.cluster.Register(cluster.MethodHolds, onceOpen(func() cluster.Handler { return b.status.PeerHolds }))
	b.cluster.Register(cluster.MethodUsage, onceOpen(func() cluster.Handler { return b.tenants.ServeUsage }))
	b.cluster.Register(cluster.MethodWants, onceOpen(func() cluster.Handler { return b.quotas.Wants }))
	b.cluster.Register(cluster.MethodTier, onceOpen(func() cluster.Handler { return b.tier.Serve }))
	b.cluster.Register(cluster.MethodBundle, onceOpen(func() cluster.Handler { return b.ownBundle }))
	// Requests on behalf of clients wait like the Kafka port does, because stale metadata can name a starting node as a
	// leader.
	whileServing := func(answer func() cluster.Handler) cluster.Handler {
		return func(ctx context.Context, body []byte) ([]byte, error) {
			if !b.health.serving.Load() {
				return nil, fmt.Errorf("%w: the node is starting or stopping", cluster.ErrBusy)
			}
			return answer()(ctx, body)
		}
	}
	b.cluster.Register(cluster.MethodSearch, whileServing(func() cluster.Handler { return b.searching.Serve }))
	b.cluster.Register(cluster.MethodBackup, whileServing(func() cluster.Handler { return b.backups.Serve }))
	b.cluster.Register(cluster.MethodMirror, whileServing(func() cluster.Handler { return b.mirrors.Serve }))
	b.cluster.Register(cluster.MethodProduce, whileServing(func() cluster.Handler { return b.api.ServeProduce }))
	b.cluster.Register(cluster.MethodShare, whileServing(func() cluster.Handler { return b.api.ServeShare }))
	b.cluster.Register(cluster.MethodConsole, whileServing(func() cluster.Handler { return b.console.ServePeer }))
}

// callSearch runs part of a search on another node.
func (b *Broker) callSearch(ctx context.Context, address string, body []byte) ([]byte, error) {
	return b.cluster.Call(ctx, address, cluster.MethodSearch, body)
}

// peerAPIs returns the Kafka APIs that are served to other brokers.
func (b *Broker) peerAPIs() []wire.API {
	return append(b.cluster.APIs(), kafka.Peer(b.options.levels, func() *kafka.API {
		if !b.isOpen() {
			return nil
		}
		return b.api
	})...)
}
