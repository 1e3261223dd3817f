package broker

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/partition/manager"
)

// TestALoneNodeSaysWhatIsMissing checks that a node that lost records and has no peer to restore them from serves the
// rest. It reports the loss after each start until an operator removes the list.
func TestALoneNodeSaysWhatIsMissing(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name, lost, missing string // lost is a pattern below the data directory
		left                int    // of 40 records; -1: some
	}{
		{"all logs", "log", "is gone, which held the records up to offset 39", 0},
		{"a partition", "log/t-0", "is gone, which held the records up to offset 39", 0},
		{"the first segment", "log/t-0/00000000000000000000.*", "the records from offset 0 to ", -1},
	} {
		t.Run(test.name, func(t *testing.T) {
			n := startNode(t, nil)
			n.createReplicated("t", 1, 1, smallSegments...)
			n.createTopic("other", 1)
			for i := range 40 {
				if code := n.raw().produce(9, -1, "t", 0, testBatch(t, nil, fmt.Sprint(i))).ErrorCode; code != 0 {
					t.Fatalf("produce: code %d", code)
				}
			}
			n.stop()
			files, err := filepath.Glob(filepath.Join(n.dir, test.lost))
			if err != nil || len(files) == 0 {
				t.Fatalf("%s: %v, %v", test.lost, files, err)
			}
			for _, f := range files {
				if err := os.RemoveAll(f); err != nil {
					t.Fatal(err)
				}
			}
			says := func() bool {
				return slices.ContainsFunc(n.b.status.Cluster().Incomplete, func(p apitypes.Incomplete) bool {
					return p.Topic == "t" && p.Broker == n.b.nodeID && strings.Contains(p.Missing, test.missing)
				})
			}
			n.start()
			until(t, "the node says nothing of "+test.missing, says)
			until(t, "the partition is not served", func() bool {
				return n.raw().produce(9, -1, "t", 0, testBatch(t, nil, "new")).ErrorCode == 0
			})
			values := n.partitionValues("t", 0)
			if left := len(values) - 1; values[left] != "new" || left != test.left && (test.left >= 0 || left == 0 || left == 40) {
				t.Errorf("%d records are left, and the newest is %q", left, values[left])
			}
			n.stop()
			n.start()
			if !says() {
				t.Error("a further start makes the partition look whole")
			}
			if err := os.Remove(filepath.Join(n.dir, manager.LossesFile)); err != nil {
				t.Fatal(err)
			}
			until(t, "the node does not hear that somebody has seen to it", func() bool { return !says() })
		})
	}
}
