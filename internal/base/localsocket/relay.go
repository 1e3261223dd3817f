package localsocket

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
)

// A client of the socket reaches other brokers by sending an HTTP CONNECT with a broker's Kafka address. Status 200
// turns the connection into a tunnel to that broker. Status 204 means that the address is this node's own.

// DialThrough connects to the broker that advertises address, through the socket at path.
func DialThrough(ctx context.Context, path, address string) (net.Conn, error) {
	conn, err := Dial(ctx, path)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	own, err := connect(conn, address)
	if !stop() {
		err = ctx.Err()
	}
	if err == nil && !own {
		return conn, nil
	}
	if err := errors.Join(err, conn.Close()); err != nil {
		return nil, fmt.Errorf("cannot reach the broker at %s through %s: %w", address, path, err)
	}
	return Dial(ctx, path)
}

func connect(conn net.Conn, address string) (own bool, _ error) {
	if _, err := fmt.Fprintf(conn, "CONNECT %s HTTP/1.1\r\nHost: %[1]s\r\n\r\n", address); err != nil {
		return false, err
	}
	// The broker sends nothing more before the first request, so the buffer cannot swallow data.
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	switch {
	case err != nil:
		return false, err
	case resp.StatusCode == http.StatusOK:
		return false, nil
	case resp.StatusCode == http.StatusNoContent:
		return true, nil
	}
	reason, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<10))
	return false, errors.New(strings.TrimSpace(string(reason)))
}

// Relay answers a CONNECT request. dial returns nil if the address is this node's. Relay returns when either side has
// closed its connection, or when ctx ends.
func Relay(ctx context.Context, w http.ResponseWriter, address string, dial func(context.Context, string) (net.Conn, error)) {
	broker, err := dial(ctx, address)
	switch {
	case err != nil:
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	case broker == nil:
		w.WriteHeader(http.StatusNoContent)
		return
	}
	client, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		_ = broker.Close()
		return
	}
	hangUp := func() { _, _ = client.Close(), broker.Close() }
	defer context.AfterFunc(ctx, hangUp)()
	_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n") // if it fails, so do the copies
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		defer hangUp()
		_, _ = io.Copy(broker, client)
	}()
	_, _ = io.Copy(client, broker)
	hangUp()
	<-sent
}
