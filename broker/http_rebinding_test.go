package broker

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/chronik-stream/chronik/internal/testutil"
)

func TestRebindingPagesAreRejected(t *testing.T) {
	ok := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	server := httptest.NewServer(withoutRebinding(ok, []string{"own.example"}))
	defer server.Close()
	page := http.Header{"Accept-Language": {"en"}}
	for name, c := range map[string]struct {
		host   string
		header http.Header
		want   int
	}{
		"a rebinding page":           {"foreign.example:6092", page, 403},
		"with its headers emptied":   {"foreign.example", http.Header{"Accept-Language": {""}, "User-Agent": {"curl"}}, 403},
		"localhost":                  {"localhost:6092", page, 200},
		"an IP address":              {"[::1]:6092", page, 200},
		"a listed name":              {"OWN.example.", page, 200},
		"a program":                  {"foreign.example", http.Header{}, 200},
		"Node.js, or a proxy of TLS": {"foreign.example", http.Header{"Accept-Language": {"*"}, "Sec-Fetch-Mode": {"cors"}}, 200},
	} {
		req, err := http.NewRequest(http.MethodGet, server.URL+"/logs/_search", nil)
		testutil.Must(t, err)
		req.Host, req.Header = c.host, c.header
		resp, err := server.Client().Do(req)
		testutil.Must(t, err)
		if resp.Body.Close(); resp.StatusCode != c.want {
			t.Errorf("%s: status %d, want %d", name, resp.StatusCode, c.want)
		}
	}
}
