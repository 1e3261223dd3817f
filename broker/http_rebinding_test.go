package broker

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

var pageHeader = http.Header{"Accept-Language": {"en"}}

func TestRebindingPagesAreRejected(t *testing.T) {
	guard := withoutRebinding(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), []string{"own.example"})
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
			if guard.ServeHTTP(w, r); w.Code != want {
				t.Errorf("%s at %s: status %d, want %d", name, local, w.Code, want)
			}
		}
	}
}

// The real port wraps its connections, and the guards must still see that they are on loopback.
func TestRebindingOnTheRealPort(t *testing.T) {
	port, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Must(t, err)
	(&testNode{t: t, dir: t.TempDir(), options: Options{HTTP: port}}).start()
	for request, header := range map[string]http.Header{
		"GET /_search": pageHeader, "POST /_bulk": pageHeader, "GET /v1/topics": pageHeader, "POST /v1/tenants": {},
	} {
		method, path, _ := strings.Cut(request, " ")
		r, err := http.NewRequestWithContext(t.Context(), method, "http://"+port.Addr().String()+path, nil)
		testutil.Must(t, err)
		r.Host, r.Header, r.Close = "foreign.local", header, true
		response, err := http.DefaultClient.Do(r)
		testutil.Must(t, err)
		if response.Body.Close(); response.StatusCode != http.StatusForbidden {
			t.Errorf("%s: status %d", request, response.StatusCode)
		}
	}
}
