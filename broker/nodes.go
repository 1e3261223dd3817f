package broker

import (
	"context"
	"fmt"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/kafkaapi"
	"github.com/chronik-stream/chronik/wire"
)

// answerNodes says who answers the private requests of other nodes. They may come before the rooms are there.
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
	b.cluster.Register(cluster.MethodEnrol, onceOpen(func() cluster.Handler { return b.txns.ServeEnrol }))
	b.cluster.Register(cluster.MethodMarkers, onceOpen(func() cluster.Handler { return b.txns.ServeMarkers }))
	b.cluster.Register(cluster.MethodIncomplete, onceOpen(func() cluster.Handler { return b.status.PeerIncomplete }))
	b.cluster.Register(cluster.MethodHolds, onceOpen(func() cluster.Handler { return b.status.PeerHolds }))
	b.cluster.Register(cluster.MethodUsage, onceOpen(func() cluster.Handler { return b.tenants.ServeUsage }))
	b.cluster.Register(cluster.MethodWants, onceOpen(func() cluster.Handler { return b.quotas.Wants }))
	b.cluster.Register(cluster.MethodTier, onceOpen(func() cluster.Handler { return b.tier.Serve }))
	b.cluster.Register(cluster.MethodBundle, onceOpen(func() cluster.Handler { return b.ownBundle }))
	// Work for clients needs what the Kafka port waits for: old metadata can name a starting node as a leader.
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
	b.cluster.Register(cluster.MethodProduce, whileServing(func() cluster.Handler { return b.api.ServeProduce }))
	b.cluster.Register(cluster.MethodConsole, whileServing(func() cluster.Handler { return b.console.ServePeer }))
}

// callSearch has another node answer its part of a search.
func (b *Broker) callSearch(ctx context.Context, address string, body []byte) ([]byte, error) {
	return b.cluster.Call(ctx, address, cluster.MethodSearch, body)
}

// peerAPIs is what of Kafka's protocol is served to other brokers.
func (b *Broker) peerAPIs() []wire.API {
	return append(b.cluster.APIs(), kafkaapi.Peer(b.options.levels, func() *kafkaapi.API {
		if !b.isOpen() {
			return nil
		}
		return b.api
	})...)
}
