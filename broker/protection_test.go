package broker

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/wire/record"
)

func TestVirtualNewClusterHasNoStartupWarnings(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		if list := c.node(1).b.startupWarnings(); len(list) > 0 {
			t.Errorf("a new cluster has warnings: %q", list)
		}
	})
}

// TestUpgradeWithoutFlags gives a directory records that only a longer retention can have kept.
func TestUpgradeWithoutFlags(t *testing.T) {
	t.Parallel()
	n := &testNode{t: t, dir: t.TempDir(), options: Options{Config: map[string]string{retentionSetting: "-1"}}}
	n.start()
	n.createTopic("bills", 1)
	written := time.Now().Add(-30 * 24 * time.Hour)
	builder := record.NewBuilder(record.Spec{})
	testutil.Must(t, builder.Add(&record.Record{Timestamp: written.UnixMilli()}))
	batch, err := builder.Build(nil)
	testutil.Must(t, err)
	n.dial().produce(9, -1, "bills", 0, batch)
	// An earlier release publishes nothing.
	unpublish := func() {
		testutil.Must(t, n.b.replaceConfig(t.Context(), publishedBy(n.b.nodeID), nil))
		n.stop()
	}
	n.addUser("alice", "secret")
	unpublish()
	segments, _ := filepath.Glob(filepath.Join(n.dir, "log", "bills-0*", "*.log"))
	testutil.Must(t, os.Chtimes(segments[0], written, written))

	n.options.Config = nil
	n.launch()
	err = <-n.done
	n.done <- nil
	if err == nil || !strings.Contains(err.Error(), "topic bills") || !strings.Contains(err.Error(), "log.retention.hours=168") {
		t.Fatalf("the start ended with %v", err)
	}

	n.options.Config = map[string]string{"log.retention.hours": "168"}
	n.start()
	if list := n.b.startupWarnings(); len(list) != 1 || !strings.Contains(list[0], "confirm with --kafka-auth optional") {
		t.Errorf("a cluster with users and without --kafka-auth has the warnings %q", list)
	}
	unpublish()

	// The records have expired while the node was down.
	n.options.Config = nil
	testutil.Must(t, os.Chtimes(filepath.Join(n.dir, "raft", "raft.db"), written, written))
	n.start()
}
