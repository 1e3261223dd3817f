package broker

import (
	"context"
	"errors"
	"runtime"
	"time"

	"github.com/chronik-stream/chronik/broker/internal/bundle"
	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/cluster/fanout"
)

// bundleWait is how long a node may take for its part of a bundle.
const bundleWait = 15 * time.Second

var errBundling = errors.New("another bundle is being made: try again in some seconds")

// bundleOfAll asks every registered broker, including fenced ones, whose data is often the most useful.
func (b *Broker) bundleOfAll(ctx context.Context) ([]byte, error) {
	if !b.bundling.TryLock() {
		return nil, errBundling
	}
	defer b.bundling.Unlock()
	ctx, cancel := context.WithTimeout(ctx, bundleWait)
	defer cancel()
	var brokers []int32
	for one := range b.meta.Image().Brokers() {
		brokers = append(brokers, one.ID)
	}
	archives := map[int32][]byte{}
	failed := fanout.Ask(ctx, brokers, b.bundleOf, func(broker int32, archive []byte) { archives[broker] = archive })
	var parts []bundle.Part
	for _, broker := range brokers {
		parts = append(parts, bundle.Part{Node: broker, Archive: archives[broker], Err: failed[broker]})
	}
	return bundle.Join(parts)
}

func (b *Broker) bundleOf(ctx context.Context, broker int32) ([]byte, error) {
	if broker == b.nodeID {
		return b.ownBundle(ctx, nil)
	}
	return fanout.New(b.nodeID, b.meta.Image, b.cluster.Call, cluster.MethodBundle).Send(ctx, broker, nil)
}

// ownBundle is a cluster.Handler.
func (b *Broker) ownBundle(ctx context.Context, _ []byte) ([]byte, error) {
	configs := map[string]*string{}
	for _, v := range b.settings.Resolved().Values() {
		configs[v.Name] = v.Shown()
	}
	return bundle.Pack(ctx, bundle.Node{Metrics: b.options.Registry, Log: &b.lastLines, States: map[string]any{
		"program": map[string]any{"version": b.options.Version, "go": runtime.Version(), "arch": runtime.GOARCH, "cpus": runtime.GOMAXPROCS(0)},
		"configs": configs, "raft": b.status.Raft(), "cluster": b.status.Cluster(),
		"topics": b.status.Topics(), "groups": b.status.Groups(), "transactions": b.status.Transactions(),
	}})
}
