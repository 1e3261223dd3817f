package startup

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// grow starts a single node, and adds others to it. So the first has no --join.
func grow(t *testing.T, size int) []*node {
	nodes := []*node{newNode(t, 1).start()}
	for id := 2; id <= size; id++ {
		nodes = append(nodes, newNode(t, id, "--join", nodes[0].gossip).start())
	}
	return nodes
}

func (n *node) fill() {
	n.admin("", "topic", "create", "orders", "-r", "3")
	n.admin("before\n", "produce", "orders")
}

func expectServing(nodes ...*node) {
	for _, n := range nodes {
		n.await("nodes 1, 2, 3", "status", "--check")
		n.await("before", "consume", "orders")
	}
}

func TestFirstNodeOnAnEmptyDisk(t *testing.T) {
	t.Parallel()
	nodes := grow(t, 3)
	first, others := nodes[0], nodes[1:]
	first.await("node 1 has no --join", "status")
	first.await("nodes 1, 2, 3", "status", "--check")
	first.fill()

	// The cluster is up and has a controller that calls, so the node founds none and is found.
	first.loseDisk()
	others[0].await("fenced", "status")
	first.start()
	first.awaitLog("founds no new cluster")
	expectServing(nodes...)

	// The cluster calls too late.
	for _, n := range others {
		must(t, n.Signal(syscall.SIGSTOP))
	}
	first.loseDisk().start()
	for _, n := range others {
		must(t, n.Signal(syscall.SIGCONT))
	}
	first.awaitFailure("separate cluster", "--join")
	for _, n := range others { // a restart must not serve until the next call
		must(t, n.Signal(syscall.SIGSTOP))
	}
	first.launch().awaitLog("listening whether it still calls")
	for _, n := range others {
		must(t, n.Signal(syscall.SIGCONT))
	}
	first.awaitFailure("separate cluster")

	first.loseDisk().start("--join", others[0].gossip)
	expectServing(nodes...)
	if out := first.admin("", "status"); strings.Contains(out, "--join") {
		t.Errorf("status still warns:\n%s", out)
	}
}

func TestOnlyVoterOnAnEmptyDisk(t *testing.T) {
	t.Parallel()
	nodes := grow(t, 2)
	must(t, nodes[1].Signal(syscall.SIGSTOP))
	nodes[0].loseDisk().start()
	must(t, nodes[1].Signal(syscall.SIGCONT))
	nodes[0].awaitFailure("separate cluster")

	must(t, nodes[1].Kill()) // the calls end
	nodes[0].start().await("", "status", "--check")
}

func TestNewClusterAtAMissingMembersAddress(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t)
	must(t, nodes[2].Kill())
	nodes[0].await("fenced", "status") // only a controller calls, and the killed node may have been it

	alone := newNode(t, 7)
	alone.machine = nodes[2].machine
	alone.launch().awaitLog("--join does not lead to it")
	must(t, alone.Kill())

	pair := []*node{newNode(t, 8), newNode(t, 9)}
	pair[0].machine = nodes[2].machine
	for _, n := range pair {
		n.launch("--bootstrap-expect=3", "--join="+pair[0].gossip+","+pair[1].gossip)
	}
	for _, n := range pair {
		n.awaitLog("--join does not lead to it")
	}
	if out := nodes[0].admin("", "cluster", "brokers"); strings.Count(out, "\n") != 1+3 {
		t.Errorf("the old cluster has gained a node:\n%s", out)
	}

	must(t, pair[0].Kill())
	pair[0].start("--join", nodes[0].gossip)
}

// TestOnlyReplicaOnAnEmptyDirectory starts a node before its volume is mounted, and then after it has lost the volume.
func TestOnlyReplicaOnAnEmptyDirectory(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t)
	nodes[0].fill()
	nodes[0].admin("", "topic", "create", "single", "-r", "1", "-p", "3")
	nodes[0].admin("0\n1\n2\n", "produce", "single", "--partition", "0")
	i := slices.IndexFunc(nodes, func(n *node) bool {
		found, _ := filepath.Glob(filepath.Join(n.dir, "log", "single-0*"))
		return len(found) > 0
	})
	owner, other := nodes[i], nodes[(i+1)%3]
	volume := owner.dir

	owner.loseDisk().start()
	for range 2 { // the second start is on a directory that has been used
		owner.await("before", "consume", "orders")
		if out, err := other.try("hidden\n", "produce", "single", "--partition", "0", "--timeout", "5s"); err == nil {
			t.Fatalf("the partition began again: %s", out)
		}
		owner.stop().start()
	}

	owner.stop().dir = volume
	owner.start()
	other.await("0\n1\n2\n", "consume", "single", "--partition", "0")

	owner.loseDisk().start()
	other.await("elected", "cluster", "elect", "single:0", "--unclean", "--yes")
	other.await("", "produce", "single", "--partition", "0")
}

func TestSwappedAddresses(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t)
	nodes[0].fill()
	for _, order := range [][3]int{{1, 2, 0}, {1, 0, 2}} {
		machines := []machine{nodes[0].machine, nodes[1].machine, nodes[2].machine}
		for i, n := range nodes {
			must(t, n.Kill())
			n.machine = machines[order[i]]
		}
		startAll(nodes)
		expectServing(nodes...)
	}
}

func TestWrongDirectoryBesideARunningCluster(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t)
	clone := filepath.Join(t.TempDir(), "clone")
	nodes[2].stop()
	must(t, exec.Command("cp", "-a", nodes[2].dir, clone).Run())
	nodes[2].start()
	nodes[0].fill()
	foreign := newNode(t, 7).start().stop().dir
	join := "--join=" + nodes[0].gossip
	for _, c := range []struct {
		id    int
		dir   string
		flags []string
		says  string
	}{
		{3, clone, []string{join}, "on a copy of this directory"},
		{0, clone, nil, "on a copy of this directory"},
		{2, clone, []string{join}, "belongs to node 3, not 2: use another directory"},
		{3, t.TempDir(), []string{join}, "with a new --node-id"},
		{7, foreign, []string{join}, "correct --join or --data-dir"},
	} {
		wrong := newNode(t, c.id, c.flags...)
		wrong.dir = c.dir
		wrong.launch().awaitFailure(c.says)
		expectServing(nodes[2])
	}

	// Another name of its own address is no copy.
	_, port, _ := strings.Cut(nodes[2].peer, ":")
	nodes[2].stop().start("--peer-advertise", "localhost:"+port)
	expectServing(nodes...)
}

func TestForeignNodeAtAJoinAddress(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t)
	nodes[0].fill()
	foreign := newNode(t, 1).start()
	for _, n := range nodes {
		must(t, n.Kill())
	}
	startAll(nodes, "--join", foreign.gossip)
	expectServing(nodes...)
	nodes[1].awaitLog("belongs to another cluster")
	foreign.await("Topics:      0", "status", "--check")
}

func TestRemovedNodeSaysSo(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t)
	removed := newNode(t, 4, "--join", nodes[0].gossip).start()
	if strings.Contains(removed.LogTail(1000), "was removed") {
		t.Error("a new node says that it was removed")
	}
	removed.stop()
	nodes[0].await("", "cluster", "remove", "4", "--yes")
	removed.start().awaitLog("was removed from the cluster")
	nodes[0].await("", "status", "--check")
}

func TestReplacedDirectoryStopsTheNode(t *testing.T) {
	t.Parallel()
	for _, part := range []string{"", "log"} {
		n := newNode(t, 0).start()
		n.admin("bill\n", "produce", "bills")
		volume := n.stop().dir
		n.dir = t.TempDir()
		n.start()
		// A rename has the effect of a mount, and needs no privileges.
		must(t, os.Rename(filepath.Join(n.dir, part), filepath.Join(t.TempDir(), "hidden")))
		must(t, os.Rename(filepath.Join(volume, part), filepath.Join(n.dir, part)))
		_, _ = n.try("other\n", "produce", "bills", "--timeout", "1s") // the node may already be gone
		n.awaitFailure("has been replaced", "wait for the mount")

		must(t, os.Rename(filepath.Join(n.dir, part), filepath.Join(volume, part)))
		n.dir = volume
		if got := n.start().admin("", "consume", "bills"); got != "bill\n" {
			t.Errorf("the volume has %q", got)
		}
	}
}
