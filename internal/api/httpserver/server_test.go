package httpserver

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestRebindingPagesAreRejected(t *testing.T) {
	pageHeader := http.Header{"Accept-Language": {"en"}}
	server := Server{Hosts: []string{"own.example"}}
	guard := server.guard(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for name, c := range map[string]struct {
		host             string
		header           http.Header
		loopback, beyond int
	}{
		"a rebinding page":           {"foreign.example:6092", pageHeader, 403, 403},
		"with its headers emptied":   {"foreign.example", http.Header{"Accept-Language": {""}, "User-Agent": {"curl"}}, 403, 403},
		"with only its origin":       {"foreign.example:1", http.Header{"Origin": {"http://foreign.example:1"}}, 403, 403},
		"like a private zone":        {"a.local.example", pageHeader, 403, 403},
		"a private zone":             {"chronik.logs.svc.cluster.local:6092", pageHeader, 403, 200},
		"a name without a zone":      {"chronik:6092", pageHeader, 403, 200},
		"localhost":                  {"localhost:6092", pageHeader, 200, 200},
		"an IP address":              {"[::1]:6092", pageHeader, 200, 200},
		"a listed name":              {"OWN.example.", pageHeader, 200, 200},
		"a program":                  {"foreign.example", http.Header{}, 200, 200},
		"Node.js, or a proxy of TLS": {"foreign.example", http.Header{"Accept-Language": {"*"}, "Sec-Fetch-Mode": {"cors"}}, 200, 200},
	} {
		for local, want := range map[string]int{"127.0.0.1": c.loopback, "192.0.2.1": c.beyond} {
			ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.ParseIP(local)})
			r, w := httptest.NewRequestWithContext(ctx, http.MethodGet, "/logs/_search", nil), httptest.NewRecorder()
			r.Host, r.Header = c.host, c.header
			guard.ServeHTTP(w, r)
			if w.Code != want {
				t.Errorf("%s at %s: status %d, want %d", name, local, w.Code, want)
			}
		}
	}
}
