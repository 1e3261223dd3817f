package broker

import (
	"context"
	"log/slog"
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

// TestVirtualInterruptedBootstrap: all nodes stop after they have created their metadata logs and before the first
// election. The cluster still gets the defaults of three nodes.
func TestVirtualInterruptedBootstrap(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newVirtual(t, 3, 1, nil)
		for _, n := range c.nodes {
			c.tune = []func(*Options){func(o *Options) {
				o.Logger = slog.New(onMessage{"bootstrapped the cluster", func() {
					time.Sleep(5 * time.Second) // until the others have learned the outcome
					n.stop()
				}})
			}}
			n.launch()
		}
		for _, n := range c.nodes {
			n.over = true
			_ = n.stopped(t) // the start was canceled
		}
		c.tune = nil
		for _, n := range c.nodes {
			n.launch()
		}
		for _, n := range c.nodes {
			n.await()
		}
		for _, n := range c.nodes {
			factor := n.b.settings.Broker().DefaultReplicationFactor
			minISR := n.b.meta.Image().Config(raftmeta.BrokerResource, "")[minInsyncReplicas]
			if factor != 3 || minISR != "2" {
				t.Errorf("node %d: default.replication.factor = %d, min.insync.replicas = %q; want 3 and 2", n.id, factor, minISR)
			}
		}
	})
}
