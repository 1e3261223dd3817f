package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"
)

// floodSilently opens n connections that send nothing, and checks that the port closes the first of them.
func floodSilently(t *testing.T, address string, n int) {
	t.Helper()
	var first net.Conn
	for range n {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		first = cmp.Or(first, conn)
	}
	first.SetReadDeadline(time.Now().Add(20 * time.Second))
	if _, err := first.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the oldest silent connection reads %v, want EOF", err)
	}
}

func TestSilentConnectionsDoNotKeepPeersOut(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := newPeers(listener, "", nil, newKeyring(noKey), slog.New(slog.DiscardHandler), identity{}, nil)
	t.Cleanup(func() { p.Close() })
	p.maxGreeting.Store(4)
	floodSilently(t, p.Address(), 20)
	p.greeting.mu.Lock()
	pending := len(p.greeting.conns)
	p.greeting.mu.Unlock()
	if pending > 4 {
		t.Errorf("%d connections wait for their hello, want at most 4", pending)
	}
	conn, _, err := p.dial(t.Context(), kindKafka, p.Address(), identity{})
	if err != nil {
		t.Fatalf("a node cannot connect: %v", err)
	}
	conn.Close()
}

func TestGossipConnectionsAreBounded(t *testing.T) {
	transport, err := openGossipTransport("127.0.0.1", 0, log.New(io.Discard, "", 0))
	if err != nil {
		t.Fatal(err)
	}
	defer transport.Shutdown()
	var taking sync.WaitGroup
	defer taking.Wait()
	taking.Go(func() { // as memberlist, which waits for each to speak
		for range maxStreams + 1 {
			<-transport.StreamCh()
		}
	})
	floodSilently(t, fmt.Sprint("127.0.0.1:", transport.GetAutoBindPort()), maxStreams+1)
}
