package cli

import (
	"context"
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
)

func TestNotify(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "n")
	manager, err := net.ListenPacket("unixgram", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer manager.Close()
	t.Setenv("NOTIFY_SOCKET", socket)
	hear := func(want string) {
		t.Helper()
		report := make([]byte, 1024)
		_ = manager.SetReadDeadline(time.Now().Add(time.Minute))
		if n, _, err := manager.ReadFrom(report); err != nil || !strings.HasPrefix(string(report[:n]), want) {
			t.Fatalf("the service manager hears %q, want %q: %v", report[:max(n, 0)], want, err)
		}
	}
	serve := func(dir string, flags ...string) (stop func()) {
		ctx, cancel := context.WithCancel(t.Context())
		for _, port := range []string{"kafka", "peer", "gossip", "http"} {
			flags = append(flags, "--"+port+"-listen", "127.0.0.1:0")
		}
		var node sync.WaitGroup
		node.Go(func() { run(ctx, append([]string{"serve", "--data-dir", dir}, flags...), nil, io.Discard, t.Output()) })
		t.Cleanup(node.Wait)
		return func() { cancel(); node.Wait() }
	}
	unused, err := fleet.FreeAddress("127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	founder := []string{"--bootstrap-expect", "3", "--join", unused}
	const stopping = "STOPPING=1\nSTATUS=stopping\nEXTEND_TIMEOUT_USEC="

	dir := t.TempDir()
	for range 2 { // a node that found no peers must still be an initial voter at its next start
		stop := serve(dir, append(founder, "--stop-wait", "0")...)
		hear("READY=1\nSTATUS=looking")
		stop()
		hear(stopping + "30000000")
	}
	dir = t.TempDir()
	for _, flags := range [][]string{nil, founder} { // and a member is not one, whatever its flags
		stop := serve(dir, flags...)
		hear("STATUS=opening")
		hear("READY=1\nSTATUS=serving as node 1")
		stop()
		hear(stopping + "150000000")
	}
}
