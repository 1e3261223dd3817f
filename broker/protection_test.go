package broker

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/wire/record"
)

// TestVirtualStatusNamesAnEarlierRelease gives a node the metadata of one that was never upgraded, and of one that was rolled
// back. An earlier release registers, and publishes nothing.
func TestVirtualStatusNamesAnEarlierRelease(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		b := c.node(1).b
		if list := b.startupWarnings(); len(list) > 0 {
			t.Errorf("a new cluster has warnings: %q", list)
		}
		for _, published := range []map[string]string{nil, {config.EpochKey: "1", "kept": "kafka-auth"}} {
			if err := b.replaceConfig(t.Context(), publishedBy(2), published); err != nil {
				t.Fatal(err)
			}
			if list := b.startupWarnings(); len(list) != 1 || !strings.HasPrefix(list[0], "node 2 runs an earlier release") {
				t.Errorf("with %v: %q", published, list)
			}
		}
		c.node(2).shutDown()
		c.node(2).start()
		c.eventually(10*time.Second, "the warning stays after the upgrade", func() bool { return len(b.startupWarnings()) == 0 })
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
