package broker

import (
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// A node finishes its start whenever before its registration the leader removes it from the Raft group. The leader does that if it
// has just found the server absent and its broker removed.
func TestVirtualStartSurvivesARemovalFromTheRaftGroup(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startVirtualOf(t, 4, 1, nil)
		returning, removals := c.nodes[3], 0
		for delay := time.Millisecond; delay < 2*time.Second; delay *= 4 {
			server, epoch := returning.b.meta.ServerID(), returning.b.brokerEpoch.Load()
			returning.losePower() // so that the next run cannot register at once
			returning.launch()
			time.Sleep(delay)
			for _, b := range c.running() {
				if known, _ := b.meta.Image().Broker(returning.id); b.meta.IsLeader() && known.Epoch == epoch {
					testutil.Must(t, b.meta.RemoveServer(t.Context(), server))
					removals++
				}
			}
			returning.await()
		}
		if removals == 0 {
			t.Error("each run registered before it could be removed")
		}
	})
}
