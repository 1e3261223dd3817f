package integration

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
)

// TestNodesTakeTurnsToStop sends SIGTERM to three nodes at once and restarts each when it exits, as three independent
// service managers would.
func TestNodesTakeTurnsToStop(t *testing.T) {
	if isReference() {
		t.Skip("the reference is one broker")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	f := startClusterWith(t, []string{"--stop-wait", "10m"})
	tool := func(at *fleet.Node, args ...string) error {
		if out, err := exec.CommandContext(ctx, brokerBinary(t), append(args, "--http", at.HTTP)...).CombinedOutput(); err != nil {
			return fmt.Errorf("%v: %w: %s", args, err, out)
		}
		return nil
	}
	admin, err := newFranz(f.Node(1).Kafka)
	must(err)
	defer admin.close()
	must(admin.create(ctx, "t", 3, 3, nil))
	producer, err := kgo.NewClient(kgo.SeedBrokers(f.Bootstrap()...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(100*time.Millisecond))
	must(err)
	defer producer.Close()
	signal := func(nodes []*fleet.Node) {
		for _, n := range nodes {
			must(n.Process().Signal(syscall.SIGTERM))
		}
	}
	nextToEnd := func() *fleet.Node {
		i := -1
		must(fleet.Eventually(ctx, func() error {
			i = slices.IndexFunc(f.Nodes(), func(n *fleet.Node) bool { return !n.Running() })
			if i < 0 {
				return errors.New("no node stops")
			}
			return nil
		}))
		must(f.Nodes()[i].Process().Err())
		return f.Nodes()[i]
	}

	signal(f.Nodes())
	for range f.Nodes() {
		n := nextToEnd()
		for partition := range int32(3) { // which needs both other nodes
			must(producer.ProduceSync(ctx, &kgo.Record{Topic: "t", Partition: partition}).FirstErr())
		}
		other := f.Others(n.ID)[0]
		if err := tool(other, "cluster", "may-stop", fmt.Sprint(other.ID)); err == nil || !strings.Contains(err.Error(), "is needed") {
			t.Errorf("may node %d stop while %d is away? %v", other.ID, n.ID, err)
		}
		must(n.Start(ctx))
		must(fleet.Eventually(ctx, func() error { return tool(n, "health", "--settled") }))
	}
	must(tool(f.Node(1), "cluster", "may-stop", "2", "--wait"))

	signal(f.Nodes())
	nextToEnd()
	must(f.Stop(ctx)) // by a second signal
}
