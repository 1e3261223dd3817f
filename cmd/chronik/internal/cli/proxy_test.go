package cli

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/chronik-stream/chronik/broker"
)

// forward behaves like Docker's proxy: it accepts every connection and closes it normally, even if the node is down.
func forward(port net.Listener, target func() string, running *sync.WaitGroup) {
	for {
		client, err := port.Accept()
		if err != nil {
			return
		}
		running.Go(func() {
			defer client.Close()
			node, err := net.Dial("tcp", target())
			if err == nil {
				defer node.Close()
				running.Go(func() { _, _ = io.Copy(node, client); node.Close() })
				_, _ = io.Copy(client, node)
			}
			_ = client.(*net.TCPConn).CloseWrite()
			_, _ = io.Copy(io.Discard, client)
		})
	}
}

func TestProduceOutlastsARestartBehindAProxy(t *testing.T) {
	port, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	var running sync.WaitGroup
	defer running.Wait()
	defer port.Close()
	var target atomic.Value
	dir := t.TempDir()
	up := func() (stop func()) {
		flags, stop := nodeOn(t, dir, func(o *broker.Options) {
			o.AdvertiseHost, o.AdvertisePort = "127.0.0.1", port.Addr().(*net.TCPAddr).Port
		})
		target.Store(flags[1])
		return stop
	}
	stop := up()
	var failedDials atomic.Int32
	persists := make(chan struct{})
	node := func() string {
		address := target.Load().(string)
		if address == "" && failedDials.Add(1) == 4 { // a client that gives up does so at its first request for metadata, the second try
			close(persists)
		}
		return address
	}
	running.Go(func() { forward(port, node, &running) })
	address := port.Addr().String()
	ok(t, "", "topic", "create", "t", "--partitions", "1", "-b", address)

	stdin, keyboard := io.Pipe()
	defer keyboard.Close()
	var stderr strings.Builder
	code := make(chan int, 1)
	running.Go(func() { code <- run(t.Context(), []string{"produce", "t", "-b", address}, stdin, io.Discard, &stderr) })
	fmt.Fprintln(keyboard, "before")
	eventually(t, "before\n", "consume", "t", "-b", address)
	target.Store("") // another process may take its port
	stop()
	fmt.Fprintln(keyboard, "meanwhile")
	select {
	case <-persists:
	case code := <-code: // after --timeout at the latest
		t.Fatalf("exit %d while the node is away: %s", code, &stderr)
	}
	up()
	keyboard.Close()
	if code := <-code; code != 0 {
		t.Fatalf("exit %d: %s", code, &stderr)
	}
	eventually(t, "before\nmeanwhile\n", "consume", "t", "-b", address)
}

// TestTimeoutBoundsASilentPort covers a port that accepts the connection and then waits for more, as an HTTP port does.
func TestTimeoutBoundsASilentPort(t *testing.T) {
	port, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close()
	got := command(t, "", "topic", "list", "-b", port.Addr().String(), "--timeout", "200ms")
	if got.code != 1 || !strings.Contains(got.stderr, "no Kafka response within 200ms") {
		t.Errorf("%+v", got)
	}
}
