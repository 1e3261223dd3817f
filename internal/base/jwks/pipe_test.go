package jwks

import (
	"log/slog"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestNamedPipeDoesNotBlockRefresh uses a pipe that never has a writer.
func TestNamedPipeDoesNotBlockRefresh(t *testing.T) {
	path := filepath.Join(t.TempDir(), "keys")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	err := New("file://"+path, nil, time.Now, slog.New(slog.DiscardHandler)).refresh(t.Context())
	if err == nil || !strings.Contains(err.Error(), "regular file") {
		t.Error(err)
	}
}
