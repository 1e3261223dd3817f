package raftmeta

import (
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

func logBytes(t *testing.T, n *Node) (bytes int64) {
	t.Helper()
	first, _ := n.store.FirstIndex()
	last, _ := n.store.LastIndex()
	for i := first; i <= last; i++ {
		var entry raft.Log
		if n.store.GetLog(i, &entry) == nil { // it may have been compacted meanwhile
			bytes += int64(len(entry.Data))
		}
	}
	return bytes
}

func TestLogIsCompactedByBytes(t *testing.T) {
	o := aloneOptions(t, t.TempDir())
	o.logBytes = 100 << 10
	n := openReady(t, o)
	commit := commitOf("g", makeTopic(t, n).ID, 0)
	commit.Offsets[0].Metadata = strings.Repeat("x", 30<<10)
	for range 20 {
		mustPropose(t, n, commit)
	}
	// Far fewer entries than SnapshotThreshold and TrailingLogs are ever written here.
	for ctx := testContext(t); logBytes(t, n) > 2*o.logBytes; {
		if err := n.CatchUp(ctx); err != nil {
			t.Fatalf("the log still has %d bytes: %v", logBytes(t, n), err)
		}
	}
	want := describe(n.Image())
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	if got := describe(openReady(t, o).Image()); got != want {
		t.Errorf("after a restart:\n%s\nwant:\n%s", got, want)
	}
}

func TestCompactorKeepsEntriesByCountAndBytes(t *testing.T) {
	c := newCompactor(100<<10, 3, nil)
	var config raft.ReloadableConfig
	c.reconfigure = func(change func(*raft.ReloadableConfig)) { change(&config) }
	for _, step := range []struct {
		size, kept int // KiB; entries
		due        bool
	}{{10, 1, false}, {10, 2, false}, {10, 3, false}, {10, 3, false}, {85, 2, true}, {101, 0, true}, {1, 1, false}} {
		c.applied([]*raft.Log{{Data: make([]byte, step.size<<10)}})
		if due := len(c.due) > 0; len(c.recent) != step.kept || due != step.due {
			t.Fatalf("%+v: %d entries stay, due = %v", step, len(c.recent), due)
		}
		if step.due {
			c.snapshotBegins()
		}
		if step.due && config.TrailingLogs != uint64(step.kept) {
			t.Fatalf("%+v: the library keeps %d entries", step, config.TrailingLogs)
		}
	}
}
