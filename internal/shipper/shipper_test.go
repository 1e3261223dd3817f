package shipper

import (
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
	for agent, want := range map[string]int{"Logstash/9.1.0": 429, "Fluent-Bit": 503, "Elastic-filebeat/9.1.0": 503, "rsyslog/8": closed} {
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
