package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestRecoverACorruptLog checks that the only node of a cluster can continue, on request, with the readable part of a
// corrupt metadata log.
func TestRecoverACorruptLog(t *testing.T) {
	dataDir := t.TempDir()
	flags, stop := nodeOn(t, dataDir)
	ok(t, "", append([]string{"topic", "create", "kept"}, flags...)...)
	stop()
	f, err := os.OpenFile(filepath.Join(dataDir, "raft", "raft.db"), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt(make([]byte, 2*os.Getpagesize()), 0); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	if r := command(t, "", "cluster", "recover", "--data-dir", dataDir); r.code != 1 || !strings.Contains(r.stderr, "raft.db is damaged") || !strings.Contains(r.stderr, "empty directory") {
		t.Errorf("without --yes: %+v", r)
	}
	if r := command(t, "", "cluster", "recover", "--data-dir", dataDir, "--yes"); r.code != 0 || !strings.Contains(r.stderr, "whole cluster") {
		t.Errorf("with --yes: %+v", r)
	}
	flags, stop = nodeOn(t, dataDir)
	defer stop()
	if got := ok(t, "", append([]string{"topic", "list"}, flags...)...); !strings.Contains(got, "kept") {
		t.Errorf("topics after the recovery: %q", got)
	}
}
