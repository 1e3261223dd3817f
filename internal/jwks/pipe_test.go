package jwks

import (
	"log/slog"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestANamedPipeHoldsUpNobody: nobody ever writes to it.
func TestANamedPipeHoldsUpNobody(t *testing.T) {
	path := filepath.Join(t.TempDir(), "keys")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	var said strings.Builder
	_, err := New("file://"+path, nil, time.Now, slog.New(slog.NewTextHandler(&said, nil))).Keys(t.Context(), "k")
	if err == nil || !strings.Contains(said.String(), "has to be a regular file") {
		t.Errorf("%v, and the log says %s", err, &said)
	}
}
