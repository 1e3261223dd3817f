package broker_test

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/broker"
)

// TestProgramsThatEmbedANode is a Go program written against the first release, using every option and method of that
// release. It must compile and run unchanged: a change that requires an edit here breaks users' programs.
func TestProgramsThatEmbedANode(t *testing.T) {
	listen := func() net.Listener {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	registry := prometheus.NewRegistry()
	o := broker.Options{
		DataDir: t.TempDir(), NodeID: 7, Kafka: listen(), Peer: listen(), HTTP: listen(),
		AdvertiseHost: "127.0.0.1", AdvertisePort: 9092, PeerAdvertise: "", Gossip: "127.0.0.1:0", GossipAdvertise: "",
		GossipKey: []byte("0123456789abcdef"), PeerTLS: (*tls.Config)(nil), Join: []string(nil), BootstrapExpect: 1, Rack: "a",
		Config: map[string]string{"num.partitions": "3"}, Version: "1.0", FS: nil,
		Now: time.Now, Logger: slog.New(slog.DiscardHandler), Registry: registry,
	}
	ctx, stop := context.WithCancel(t.Context())
	ready, ended := make(chan *broker.Broker, 1), make(chan error, 1)
	go func() { ended <- broker.Run(ctx, o, func(b *broker.Broker) { ready <- b }) }()
	var b *broker.Broker
	select {
	case b = <-ready:
	case err := <-ended:
		t.Fatal(err)
	}
	if b.NodeID() != 7 || b.GossipAddress() == "" || len(b.APIs()) < 35 {
		t.Errorf("node %d, gossip at %q, %d APIs", b.NodeID(), b.GossipAddress(), len(b.APIs()))
	}
	health, err := http.Get("http://" + o.HTTP.Addr().String() + "/readyz")
	if err != nil || health.StatusCode != http.StatusOK {
		t.Fatalf("/readyz: %+v, %v", health, err)
	}
	if err := health.Body.Close(); err != nil {
		t.Error(err)
	}
	http.DefaultClient.CloseIdleConnections()
	holdMetrics(t, registry)
	stop()
	if err := <-ended; err != nil {
		t.Fatal(err)
	}

	remains, err := broker.ExamineMetadata(o.DataDir)
	if err != nil || remains.NodeID != 7 || remains.ClusterID.IsZero() || remains.LastTerm == 0 || remains.LastIndex == 0 || len(remains.Members) != 1 || remains.Members[0].ID != remains.ServerID {
		t.Errorf("%+v, %v", remains, err)
	}
	if err := broker.RecoverMetadata(o.DataDir); err != nil {
		t.Error(err)
	}
	if err := broker.ForgetMetadata(o.DataDir); err != nil {
		t.Error(err)
	}
	if broker.MetadataLog != "__cluster_metadata" || broker.ControllerTag != 10_000 || broker.FeatureLevel != "chronik.metadata.version" {
		t.Error("a name has changed that programs send")
	}
}

// holdMetrics checks that every metric of the first release still exists, because dashboards and alerts depend on them.
func holdMetrics(t *testing.T, registry *prometheus.Registry) {
	t.Helper()
	released, err := os.ReadFile("testdata/metrics-1.txt")
	if err != nil {
		t.Fatal(err)
	}
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	have := map[string]bool{}
	for _, f := range families {
		have[f.GetName()] = true
	}
	for _, name := range strings.Fields(string(released)) {
		if !have[name] {
			t.Errorf("the metric %s is gone", name)
		}
	}
}
