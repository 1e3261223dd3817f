package raftmeta

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestEarlyNewsOfACommitIsNoWarning goes through the Raft library, so it also fails if the library changes its message.
func TestEarlyNewsOfACommitIsNoWarning(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	logger := slog.New(slog.NewTextHandler(file, &slog.HandlerOptions{Level: slog.LevelDebug}))
	_, followers := forwarding(t, func(o *Options) { o.Logger = logger })
	for _, n := range followers {
		commits(t, n, 1)
		leader, _ := n.Leader()
		n.tell(committedBy{leader, Committed{n.raft.LastIndex() + 1, n.raft.CurrentTerm()}})
	}
	const words = "failed to get previous log"
	newRaftLogger(logger).Warn(words, "error", syscall.EIO)
	text, err := os.ReadFile(file.Name())
	if err != nil || !strings.Contains(string(text), `DEBUG msg="`+words) || strings.Count(string(text), `WARN msg="`+words) != 1 {
		t.Errorf("want a warning of the disk's error alone (%v):\n%s", err, text)
	}
}
