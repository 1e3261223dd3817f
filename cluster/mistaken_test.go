package cluster

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/internal/vfs"
)

func TestCorruptClaimStopsTheNode(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"", "127.0.0.1:9093\n", "\x00\x00\x00\x00", "127.0.0.1:9094\nid\n1\n# crc32c 00000000\n"} {
		n := Node{peers: &Peers{}}
		n.o.FS = vfs.OS{}
		n.o.DataDir = t.TempDir()
		if err := os.WriteFile(filepath.Join(n.o.DataDir, claimFile), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := n.checkClaim(); err == nil || !strings.Contains(err.Error(), "is corrupt") {
			t.Errorf("%q: got %v, want an error that says that the file is corrupt", text, err)
		}
	}
}

func TestWhichCallsKeepANewNodeFromFounding(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		kind    byte
		expect  int
		claimed bool
	}{
		{kindRaft, 1, true},
		{kindRaft, 3, true},
		{kindKafka, 1, true},  // the lost member was the Raft leader
		{kindKafka, 3, false}, // another initial voter has finished first
	} {
		var n Node
		n.o.GossipListen = "127.0.0.1:7946"
		n.o.BootstrapExpect = c.expect
		n.claimed(hello{kind: c.kind})
		if got := n.claim.Load() != nil; got != c.claimed {
			t.Errorf("hello %q with %d initial voters: claimed is %v, want %v", c.kind, c.expect, got, c.claimed)
		}
	}
}
