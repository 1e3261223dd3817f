package broker

import (
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/config"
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
