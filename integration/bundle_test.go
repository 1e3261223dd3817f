package integration

import (
	"archive/zip"
	"io/fs"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestDebugBundle asks one node for the bundle of three, of which one is dead.
func TestDebugBundle(t *testing.T) {
	if isReference() {
		t.Skip("the reference is one broker")
	}
	f := startCluster(t)
	if err := f.Node(3).Kill(); err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(t.TempDir(), "bundle.zip")
	out, err := exec.CommandContext(t.Context(), brokerBinary(t), "debug", "bundle", name, "--http", f.Node(1).HTTP).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "missing: node-3") {
		t.Fatalf("%v: %s", err, out)
	}
	files, err := zip.OpenReader(name)
	if err != nil {
		t.Fatal(err)
	}
	defer files.Close()
	for _, node := range []string{"1", "2"} {
		for file, want := range map[string]string{
			"cluster.json": `"node": ` + node, "configs.json": "min.insync.replicas", "log.txt": `"node is ready" node=` + node,
			"metrics-2.txt": "chronik_", "stacks.txt": "broker.Run", "cpu.pprof": "\x1f\x8b", "system/limits": "open files",
		} {
			if text, err := fs.ReadFile(files, "node-"+node+"/"+file); err != nil || !strings.Contains(string(text), want) {
				t.Errorf("%s of node %s lacks %q: %v", file, node, want, err)
			}
		}
	}
}
