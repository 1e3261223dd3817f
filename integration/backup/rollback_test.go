package backup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// TestBackupAfterDiskSnapshot: the node reuses offsets and leader epochs that the store has other records for.
func TestBackupAfterDiskSnapshot(t *testing.T) {
	store, snapshot := t.TempDir(), filepath.Join(t.TempDir(), "snapshot")
	s := newSite(t, store, 1)
	dir := s.Node(1).DataDir
	restart := func(between ...string) {
		testutil.Must(t, s.Stop(s.bounded()))
		s.run(append(between, "chronik serve ")...)
	}
	rollBack := "rm -r " + dir + " && cp -a " + snapshot + " " + dir
	restoresTo := func(want string) {
		s.run("chronik backup now")
		restored := newSite(t, store, 1, "--restore", store)
		if got := strings.Join(strings.Fields(restored.run("chronik serve ", "chronik consume t 2>/dev/null")), " "); got != want {
			t.Errorf("restored %q, want %q", got, want)
		}
		testutil.Must(t, restored.Stop(restored.bounded()))
	}
	s.run(`chronik serve --object-store "$STORE"`, "chronik topic create t --partitions 1", "echo a | chronik produce t",
		"chronik backup now")
	restart("cp -a " + dir + " " + snapshot)
	s.run("echo undone | chronik produce t", "chronik backup now")
	restart(rollBack)
	s.run("echo b | chronik produce t", "for i in $(seq 10); do chronik topic create other$i --partitions 1; done")
	restoresTo("a b")

	restart(rollBack)
	if out, err := s.try("chronik backup now"); err == nil || !strings.Contains(out, "chronik cluster recover") {
		t.Errorf("a backup that is older than the newest point: %v\n%s", err, out)
	}
	restart("chronik cluster recover --yes --data-dir " + dir)
	s.run("echo c | chronik produce t")
	restoresTo("a c")
}

// TestNodeEmptiedDuringRestore checks that such a node does not serve its partitions as empty.
func TestNodeEmptiedDuringRestore(t *testing.T) {
	store := t.TempDir()
	s := newSite(t, store, 3)
	s.run(`chronik serve --object-store "$STORE"`, "chronik status --check",
		"chronik topic create t --partitions 1 --replication-factor 1", "echo a | chronik produce t", "chronik backup now")
	partitions, err := s.Node(1).Topic(s.bounded(), "t")
	testutil.Must(t, err)
	testutil.Must(t, s.Stop(s.bounded()))
	objects, _ := filepath.Glob(filepath.Join(store, "data", "*", "*", "0", "*.log"))
	testutil.Must(t, os.Rename(objects[0], objects[0]+".away"))

	restoring := newSite(t, store, 3, "--restore", store)
	holder := restoring.Node(partitions[0].Leader)
	for _, n := range restoring.Nodes() {
		testutil.Must(t, n.Launch())
	}
	for _, n := range restoring.Nodes() {
		if err := n.AwaitReady(s.bounded()); (err != nil) != (n == holder) {
			t.Fatalf("node %d: %v", n.ID, err)
		}
	}
	testutil.Must(t, os.Rename(objects[0]+".away", objects[0]))
	testutil.Must(t, holder.Wipe())
	if err := holder.Start(s.bounded()); err == nil || !strings.Contains(err.Error(), "emptied during the restore") {
		t.Errorf("the emptied node: %v", err)
	}
}

func TestEmptyLocationsAreMistakes(t *testing.T) {
	s := newSite(t, "", 1)
	for _, flag := range []string{"--object-store", "--restore", "--restore-point", "--restore-at"} {
		// The invalid node id keeps the node from starting if the flag is accepted.
		s.run("(chronik serve --node-id=-5 " + flag + ` "$STORE" 2>&1 || test $? = 2) | grep -F -- '` + flag + " is empty'")
	}
}

// TestRecoveryElectsTheOnlyReplicaWithRecords covers a replica that was out of sync, while the others come back with
// empty disks.
func TestRecoveryElectsTheOnlyReplicaWithRecords(t *testing.T) {
	s := newSite(t, "", 3)
	s.run("chronik serve ", "chronik status --check", "chronik topic create t --partitions 1 --replication-factor 3",
		"echo a | chronik produce t")
	testutil.Must(t, s.Node(1).Stop(s.bounded()))
	for _, n := range s.Nodes()[1:] {
		testutil.Must(t, n.Kill())
		testutil.Must(t, n.Wipe())
	}
	s.run("chronik cluster recover --yes --data-dir " + s.Node(1).DataDir)
	for _, n := range s.Nodes() {
		testutil.Must(t, n.Start(s.bounded()))
	}
	s.run("chronik status --check", "cmp <(chronik consume t) <(echo a)")
}
