package startup

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

const (
	oldKey = "--gossip-key=YWFhYWFhYWFhYWFhYWFhYQ=="
	newKey = "--gossip-key=YmJiYmJiYmJiYmJiYmJiYg=="
)

func (n *node) admitsPeerWithoutKey() bool {
	n.t.Helper()
	admits, err := fleet.AdmitsPeerWithoutKey(n.peer)
	must(n.t, err)
	return admits
}

func TestOneRollingRestartAddsOrRotatesTheGossipKey(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t)
	nodes[0].fill()
	if !nodes[0].admitsPeerWithoutKey() {
		t.Fatal("a node without a key requires one")
	}
	for _, key := range []string{oldKey, newKey} {
		for i, n := range nodes {
			n.stop().start(key)
			if i == 0 {
				n.await("gossip has not found nodes [2 3]", "status")
			}
			n.await("", "status", "--check")
			n.await("", "produce", "orders")
		}
		for _, n := range nodes {
			n.awaitLog("no longer accepts the earlier one")
			if n.admitsPeerWithoutKey() {
				t.Error("the peer port admits a caller without the key")
			}
		}
	}
	nodes[0].loseDisk().start(newKey)
	expectServing(nodes...)
}

func TestDrainMovesTheVoteOrFails(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t)
	nodes[0].fill()
	status := func(n *node) (s struct {
		Controller int
		Votes      struct{ Up []int }
	}) {
		must(t, json.Unmarshal([]byte(n.admin("", "status", "--json")), &s))
		return s
	}
	nodes[0].await("", "status", "--check")
	id := status(nodes[0]).Controller
	drained, asked := nodes[id-1], nodes[id%3]
	if out, err := asked.try("", "cluster", "drain", fmt.Sprint(id), "--wait", "--http", asked.http); err == nil || !strings.Contains(out, "no other broker can take") {
		t.Fatalf("a drain that leaves replicas: %v: %s", err, out)
	}

	newNode(t, 4, "--join", asked.gossip).start()
	asked.await("is drained", "cluster", "drain", fmt.Sprint(id), "--wait")
	if up := status(asked).Votes.Up; len(up) != 3 || slices.Contains(up, id) {
		t.Errorf("after the drain of node %d, the voters are %v", id, up)
	}
	drained.stop()
	testutil.Eventually(t, patience, "the removal", func() bool {
		_, err := asked.try("", "cluster", "remove", fmt.Sprint(id), "--yes")
		return err == nil
	})
	asked.admin("", "status", "--check")
}
