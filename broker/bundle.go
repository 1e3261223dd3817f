package broker

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/broker/internal/bundle"
	"github.com/chronik-stream/chronik/cluster"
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
	brokers := slices.Collect(b.meta.Image().Brokers())
	parts := make([]bundle.Part, len(brokers))
	var asking sync.WaitGroup
	for i, one := range brokers {
		asking.Go(func() {
			p := &parts[i]
			p.Node = one.ID
			if one.ID == b.nodeID {
				p.Archive, p.Err = b.ownBundle(ctx, nil)
			} else {
				p.Archive, p.Err = b.cluster.Call(ctx, one.PeerAddress, cluster.MethodBundle, nil)
			}
		})
	}
	asking.Wait()
	return bundle.Join(parts)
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
