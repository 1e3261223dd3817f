package broker

import (
	"testing"

	"github.com/chronik-stream/chronik/internal/api/kafka"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// TestFilesAreShared checks that the shares fit into any descriptor limit, and stop growing at a large one.
func TestFilesAreShared(t *testing.T) {
	for _, limit := range []int{256, 512, 1024, 4096, 10_000, 65_536, 1 << 20, 1<<31 - 1} {
		s := shareFiles(budget.Process{Descriptors: limit, MemoryBytes: 1 << 50})
		used := otherFiles + s.segments*filesPerSegment + s.chunks*filesPer2Chunks/2 + s.http + s.peers + s.connections
		if used > limit {
			t.Errorf("of %d files %d are given away: %+v", limit, used, s)
		}
		if s.segments < 4 || s.chunks < 4 || s.http < 10 || s.peers < 10 || s.connections+s.http < limit/5 {
			t.Errorf("of %d files too few are left for one use: %+v", limit, s)
		}
		if limit >= 65_536 && (s.segments != allSegments || s.chunks < 2*256) {
			t.Errorf("%d files are plenty: %+v", limit, s)
		}
	}
}

type unlimitedTenants struct{ kafka.Tenants }

func (unlimitedTenants) Enter(string) (func(), error) { return func() {}, nil }

func TestTenantLeavesConnectionsToOthers(t *testing.T) {
	b := &Broker{budget: budget.New(budget.Options{}), files: fileShares{connections: 160}}
	tenants := b.shareConnections(unlimitedTenants{})
	var leaves []func()
	for range 160 {
		if leave, err := tenants.Enter("greedy"); err == nil {
			leaves = append(leaves, leave)
		}
	}
	if len(leaves) != 90 {
		t.Errorf("one tenant has %d connections, want 90: three quarters of what one address may have", len(leaves))
	}
	leaves[0]()
	for _, tenant := range []string{"greedy", "other"} {
		if _, err := tenants.Enter(tenant); err != nil {
			t.Errorf("%s: %v", tenant, err)
		}
	}
}
