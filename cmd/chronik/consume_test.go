package main

import (
	"crypto/rand"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
)

// tripwire is standard output that does something when the first bytes come.
type tripwire struct {
	strings.Builder
	trip func()
}

func (w *tripwire) Write(p []byte) (int, error) {
	w.trip()
	return w.Builder.Write(p)
}

// TestSilenceIsNotTheEnd: a node stands still while it is read. The output is whole, or the exit code says that it is not.
func TestSilenceIsNotTheEnd(t *testing.T) {
	address, err := fleet.FreeAddress("127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	p := start(t, nil, "serve", "--data-dir", t.TempDir(), "--kafka-listen", address,
		"--peer-listen", "127.0.0.1:0", "--gossip-listen", "127.0.0.1:0", "--http-listen", "127.0.0.1:0")
	eventually(t, "Created topic t with 1 partitions.\n", "topic", "create", "t", "--partitions", "1", "-b", address)
	var records strings.Builder
	for records.Len() < 8<<20 { // several fetches, also when compressed
		records.WriteString(rand.Text() + rand.Text() + rand.Text() + rand.Text() + "\n")
	}
	ok(t, records.String(), "produce", "t", "-b", address)
	consume := func(timeout string, fault func()) (code int, whole bool, said string) {
		var stderr strings.Builder
		stdout := &tripwire{trip: sync.OnceFunc(fault)}
		code = run(t.Context(), []string{"consume", "t", "-b", address, "--timeout", timeout}, nil, stdout, &stderr)
		return code, stdout.String() == records.String(), stderr.String()
	}
	signal := func(s syscall.Signal) { _ = p.Process.Signal(s) } // one that fails shows in what is read

	if code, whole, said := consume("30s", func() {
		signal(syscall.SIGSTOP)
		time.AfterFunc(quietEnd+2*time.Second, func() { signal(syscall.SIGCONT) })
	}); code != 0 || !whole {
		t.Errorf("the node comes back: exit %d, whole %v: %s", code, whole, said)
	}
	if code, whole, said := consume("5s", func() { signal(syscall.SIGKILL) }); code != 1 || whole || !strings.Contains(said, "not read to its end") {
		t.Errorf("the node is gone: exit %d, whole %v: %s", code, whole, said)
	}
}
