package shipper

import (
	"bufio"
	"bytes"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestUnavailableReachesEachShipperInAFormThatItRetries(t *testing.T) {
	const closed = 0
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		Guard(w, r).WriteHeader(http.StatusServiceUnavailable)
	}))
	defer server.Close()
	for agent, want := range map[string]int{
		"Logstash/9.1.0": 429, "Fluent-Bit": 503, "Elastic-filebeat/9.1.0 (linux; amd64; 1a2b; 2026-01-15)": 503, "rsyslog/8": closed,
		"OpenTelemetry Collector Contrib/0.146.0 (linux/amd64)": 429, "Our own distribution/ (darwin/arm64)": 429,
	} {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, server.URL, nil)
		req.Header.Set("User-Agent", agent)
		status := closed
		if resp, err := server.Client().Do(req); err == nil {
			status = resp.StatusCode
			resp.Body.Close()
		}
		if status != want {
			t.Errorf("%s gets %d, want %d", agent, status, want)
		}
	}
}

// Python's http.client, for one, reads nothing before it has sent the whole body.
func TestAnEarlyRejectionReachesAClientThatIsStillSending(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		Guard(w, r).WriteHeader(http.StatusTooManyRequests)
	}))
	defer server.Close()
	conn, err := net.Dial("tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, server.URL, bytes.NewReader(make([]byte, 50<<20)))
	if err := req.Write(conn); err != nil {
		t.Fatal(err)
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), req)
	if err != nil || resp.StatusCode != http.StatusTooManyRequests {
		t.Fatalf("response %v: %v", resp, err)
	}
}
