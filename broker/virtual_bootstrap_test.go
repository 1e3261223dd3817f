package broker

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// onMessage is a log handler that calls do for one message.
type onMessage struct {
	message string
	do      func()
}

func (h onMessage) Enabled(context.Context, slog.Level) bool { return true }
func (h onMessage) WithAttrs([]slog.Attr) slog.Handler       { return h }
func (h onMessage) WithGroup(string) slog.Handler            { return h }

func (h onMessage) Handle(_ context.Context, r slog.Record) error {
	if r.Message == h.message {
		h.do()
	}
	return nil
}

// TestVirtualInterruptedBootstrap stops all nodes before the first election, and after each change that a starting
// node makes to the metadata. The cluster still gets the defaults of three nodes and the newest feature level.
func TestVirtualInterruptedBootstrap(t *testing.T) {
	t.Run("before the election", func(t *testing.T) {
		interruptBootstrap(t, "bootstrapped the cluster", func(n *virtualNode) {
			time.Sleep(5 * time.Second) // until the others have learned the outcome
			n.stop()
		})
	})
	for step, reached := int32(1), true; reached; step++ {
		var steps atomic.Int32
		t.Run(fmt.Sprint("after change ", step), func(t *testing.T) {
			interruptBootstrap(t, "proposed a metadata change", func(n *virtualNode) {
				if steps.Add(1) == step {
					n.c.stopAll()
				}
			})
		})
		reached = steps.Load() >= step
		if !reached && step < 10 {
			t.Errorf("a bootstrap has only %d steps", steps.Load())
		}
	}
}

func (c *virtualCluster) stopAll() {
	for _, run := range c.runs {
		run.stop()
	}
}

// interruptBootstrap calls stop for each node that logs message, and restarts all nodes after ten seconds.
func interruptBootstrap(t *testing.T, message string, stop func(*virtualNode)) {
	inBubble(t, func(t *testing.T) {
		c := newVirtual(t, 3, 1, nil)
		for _, n := range c.nodes {
			c.tune = []func(*Options){func(o *Options) { o.Logger = slog.New(onMessage{message, func() { stop(n) }}) }}
			n.launch()
		}
		time.Sleep(10 * time.Second)
		c.stopAll()
		for _, n := range c.nodes {
			n.over = true
			_ = n.stopped(t) // the start may have been canceled
		}
		c.tune = nil
		for _, n := range c.nodes {
			n.launch()
		}
		for _, n := range c.nodes {
			n.await()
		}
		time.Sleep(time.Second)
		for _, n := range c.nodes {
			img := n.b.meta.Image()
			factor := n.b.settings.Broker().DefaultReplicationFactor
			if minISR := img.Config(raftmeta.BrokerResource, "")[minInsyncReplicas]; factor != 3 || minISR != "2" {
				t.Errorf("node %d: default.replication.factor = %d, min.insync.replicas = %q; want 3 and 2", n.id, factor, minISR)
			}
			if got, want := img.FeatureLevel(), n.b.options.levels.Max; got != want {
				t.Errorf("node %d: feature level %d, want %d", n.id, got, want)
			}
			if left := img.Config(raftmeta.BrokerResource, pendingBootstrap); left != nil {
				t.Errorf("node %d: the bootstrap is still pending: %v", n.id, left)
			}
		}
	})
}
