package broker

import (
	"context"
	"net"
	"strings"
	"testing"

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
