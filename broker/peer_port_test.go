package broker

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// beyondLoopback listens on loopback, and reports another address.
type beyondLoopback struct{ net.Listener }

func (beyondLoopback) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4zero, Port: 9093} }

func TestRequiredAuthenticationNeedsAProtectedPeerPort(t *testing.T) {
	t.Parallel()
	run := func(dir, auth, key string) error {
		listen := func() net.Listener {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			testutil.Must(t, err)
			t.Cleanup(func() { _ = l.Close() })
			return l
		}
		peer := listen()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		return Run(ctx, Options{
			DataDir: dir, Kafka: listen(), Peer: beyondLoopback{peer}, PeerAdvertise: peer.Addr().String(),
			Security: Security{KafkaAuth: auth}, GossipKey: []byte(key),
		}, func(*Broker) { stop() })
	}
	dir := t.TempDir()
	for range 2 { // at the first start, and at a later one
		if err := run(dir, "required", ""); err == nil || !strings.Contains(err.Error(), "--gossip-key") {
			t.Fatalf("without a key: %v", err)
		}
		testutil.Must(t, run(dir, "optional", ""))
	}
	testutil.Must(t, run(dir, "required", "0123456789abcdef"))
}

func TestDifferentGossipKeysAreNamed(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, nil, func(o *Options) { o.GossipKey = []byte("0123456789abcdef") })
	other := []byte("fedcba9876543210")
	until(t, "the key is not stored", func() bool { return cluster.HadGossipKey(vfs.OS{}, nodes[2].dir) })
	nodes[2].stop()
	nodes[2].options.GossipKey = other
	nodes[2].start()
	for _, n := range nodes {
		until(t, "status does not name the node", func() bool {
			return strings.Contains(strings.Join(n.b.startupWarnings(), ""), fmt.Sprintf("%q on node 3", cluster.GossipKeyID(other)))
		})
	}
}

func TestGossipKeyIsRemovedOnlyOnPurpose(t *testing.T) {
	t.Parallel()
	n := &testNode{t: t, dir: t.TempDir(), options: Options{GossipKey: []byte("0123456789abcdef")}}
	hadKey := func() bool { return cluster.HadGossipKey(vfs.OS{}, n.dir) }
	n.start()
	until(t, "the key is not stored", hadKey)
	n.stop()
	n.options.GossipKey = nil
	n.launch()
	err := <-n.done
	n.done <- nil
	if err == nil || !strings.Contains(err.Error(), "--unset gossip-key") {
		t.Fatalf("without the key: %v", err)
	}
	n.stop()
	n.peer = "" // a start that fails this early leaves the listener to its caller
	n.options.RemoveGossipKey = true
	n.start()
	until(t, "the removal is not stored", func() bool { return !hadKey() })
	n.stop()
	n.options.RemoveGossipKey = false
	n.start()
}
