package broker

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/chronik-stream/chronik/httpapi"
	"github.com/chronik-stream/chronik/internal/limits/httpconn"
	"github.com/chronik-stream/chronik/internal/localsocket"
	"github.com/chronik-stream/chronik/internal/security/tlsport"
)

// startHTTP serves health and metrics from the first moment on, so that an orchestrator can tell a node
// that is recovering from one that hangs. The returned function ends it.
func (b *Broker) startHTTP() (stop func() error) {
	if b.options.HTTP == nil && b.options.SchemaRegistry == nil {
		return func() error { return nil }
	}
	limiter := httpconn.New(b.budget, b.files.http) // for both ports together
	stopWeb := b.serveHTTP(b.options.HTTP, b.web, limiter)
	stopRegistry := b.serveHTTP(b.options.SchemaRegistry, http.HandlerFunc(b.serveRegistryPort), limiter)
	return func() error { return errors.Join(stopRegistry(), stopWeb()) }
}

// serveHTTP serves a port, which may be nil, with the node's TLS settings.
func (b *Broker) serveHTTP(port net.Listener, handler http.Handler, limiter *httpconn.Limiter) (stop func() error) {
	if port == nil {
		return func() error { return nil }
	}
	web := &http.Server{
		Handler:           withoutRebinding(handler, b.ownHosts()),
		ReadHeaderTimeout: 10 * time.Second, WriteTimeout: time.Minute, IdleTimeout: 2 * time.Minute,
	}
	port = limiter.Attach(web, port)
	if b.httpTLS != nil {
		port = b.httpTLS.Listener(port)
	}
	if b.options.Security.HTTPTLS == "required" {
		requireHTTPS(web)
	}
	rememberConns(web)
	done := make(chan error, 1)
	go func() { done <- web.Serve(port) }()
	return func() error {
		bounded, cancel := context.WithTimeout(context.Background(), stopWait)
		defer cancel()
		err := web.Shutdown(bounded)
		if e := <-done; !errors.Is(e, http.ErrServerClosed) {
			err = errors.Join(err, e)
		}
		return err
	}
}

// newWeb makes what answers HTTP. What is behind it is there once the node is ready.
func (b *Broker) newWeb() http.Handler {
	return withCallerSlot(httpapi.New(httpapi.Options{
		Health: &b.health, Metrics: withTotals(b.options.Registry), Admit: b.admitWeb, Bundle: b.bundleOfAll,
		Memory:  b.budget.Memory,
		Source:  func(tenant string) httpapi.Source { return b.status.In(tenant) },
		Tenants: func() httpapi.Tenants { return auditedTenants{b.tenants, b.audit} },
		Backups: func() httpapi.Backups { return webBackups{b.backups, b.audit} },
		Search:  http.HandlerFunc(b.serveOtherPaths),
	}))
}

// localRequest marks the context of HTTP requests that came by the local socket.
type localRequest struct{}

// serveLocally answers HTTP on a connection to the local socket until the connection or serving ends, and then returns
// io.EOF. It leaves a Kafka connection alone: its first byte belongs to a length, and no length is large enough to begin
// with a letter. The wait for that byte ends with ctx.
func (b *Broker) serveLocally(ctx, serving context.Context, nc net.Conn) error {
	if first, err := tlsport.FirstByte(ctx, nc); err != nil || first < 'A' || first > 'Z' {
		return err
	}
	web := &http.Server{
		Handler: b.relaying(serving, b.web), ReadHeaderTimeout: 10 * time.Second, WriteTimeout: time.Minute,
		ConnContext: func(ctx context.Context, _ net.Conn) context.Context {
			return context.WithValue(ctx, localRequest{}, true)
		},
	}
	web.SetKeepAlivesEnabled(false)
	one := localsocket.One(nc)
	stop := context.AfterFunc(serving, func() { _ = one.Close() })
	defer stop()
	_ = web.Serve(one) // it ends with the connection
	return io.EOF
}
