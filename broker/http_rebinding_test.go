package broker

import (
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

var pageHeader = http.Header{"Accept-Language": {"en"}}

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
		response.Body.Close()
		if response.StatusCode != http.StatusForbidden {
			t.Errorf("%s: status %d", request, response.StatusCode)
		}
	}
}
