package httpserver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/chronik-stream/chronik/internal/base/httpconn"
	"github.com/chronik-stream/chronik/internal/base/localsocket"
	"github.com/chronik-stream/chronik/internal/base/tlsport"
)

// Server has the rules that apply to a request before it is routed.
type Server struct {
	Limiter    *httpconn.Limiter
	TLS        *tlsport.Port // nil without a certificate
	RequireTLS bool
	Hosts      []string      // the names under which a browser may reach the port without TLS
	StopWait   time.Duration // for the requests that are in progress
	HTTP2      *HTTP2Log
}

type (
	connKey  struct{} // of the request's net.Conn
	localKey struct{} // marks the requests of the local socket
)

// Serve serves a port, which may be nil, until stop is called.
func (s *Server) Serve(port net.Listener, handler http.Handler) (stop func() error) {
	if port == nil {
		return func() error { return nil }
	}
	web := &http.Server{
		Handler: s.guard(handler), ReadHeaderTimeout: 10 * time.Second, WriteTimeout: time.Minute, IdleTimeout: 2 * time.Minute,
		ConnContext: func(ctx context.Context, nc net.Conn) context.Context { return context.WithValue(ctx, connKey{}, nc) },
	}
	port = s.Limiter.Attach(web, port)
	if s.TLS != nil {
		port = s.TLS.Listener(port)
	}
	done := make(chan error, 1)
	go func() { done <- web.Serve(port) }()
	return func() error {
		bounded, cancel := context.WithTimeout(context.Background(), s.StopWait)
		defer cancel()
		err := web.Shutdown(bounded)
		served := <-done
		if errors.Is(served, http.ErrServerClosed) {
			return err
		}
		return errors.Join(err, served)
	}
}

// guard rejects plain HTTP where TLS is required, except for probes, which usually cannot verify a certificate. It
// also rejects web pages that have pointed their own name at this node (DNS rebinding). Programs can use any name.
func (s *Server) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == "PRI": // the preface of HTTP/2
			s.HTTP2.note(r.RemoteAddr)
			w.WriteHeader(http.StatusHTTPVersionNotSupported)
			return
		case IsEncrypted(r):
		case s.RequireTLS && !isProbe(r):
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusForbidden)
			_, _ = io.WriteString(w, `{"error": "this port requires TLS: use https://"}`+"\n") // the client may be gone
			return
		case httpconn.FromInsecurePage(r):
			name, foreign := httpconn.ForeignHost(r, s.Hosts)
			if foreign && (httpconn.OnLoopback(r) || !httpconn.PrivateName(name)) {
				http.Error(w, fmt.Sprintf("browsers cannot reach this node under the name %.255q: use an IP address, or add "+
					"the name with --console-host", name), http.StatusForbidden)
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}

func isProbe(r *http.Request) bool {
	path := r.URL.EscapedPath()
	return (r.Method == http.MethodGet || r.Method == http.MethodHead) && (path == "/healthz" || path == "/readyz")
}

// IsEncrypted reports whether a request came over TLS. Request.TLS is nil on a port that also accepts plain HTTP.
func IsEncrypted(r *http.Request) bool {
	nc, _ := r.Context().Value(connKey{}).(net.Conn)
	return r.TLS != nil || tlsport.IsTLS(nc)
}

// ServeLocal serves a connection to the local socket until it or ctx ends. With CONNECT, the client reaches the other
// brokers through dial.
func (p *Port) ServeLocal(ctx context.Context, nc net.Conn, dial func(context.Context, string) (net.Conn, error)) {
	web := &http.Server{
		ReadHeaderTimeout: 10 * time.Second, WriteTimeout: time.Minute,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodConnect {
				localsocket.Relay(ctx, w, r.Host, dial)
				return
			}
			p.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), localKey{}, true)))
		}),
	}
	web.SetKeepAlivesEnabled(false)
	one := localsocket.One(nc)
	stop := context.AfterFunc(ctx, func() { _ = one.Close() })
	defer stop()
	_ = web.Serve(one) // it ends with the connection
}
