package schemas

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/internal/schemaid"
)

func TestOnlyAnOutagePausesIndexing(t *testing.T) {
	const denied = `{"error_code":40301,"message":"denied"}`
	for _, c := range []struct {
		status int
		body   string
		outage bool
	}{
		{403, denied, false}, {403, "<html>", false}, {401, "", false}, {400, "", false}, {302, "", false},
		{404, "<html>", true}, {408, "", true}, {429, "", true}, {500, `{"error_code":50001}`, true}, {502, "", true},
	} {
		var log strings.Builder
		o := &Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}
		x, _ := newExternal(t.Context(), o, 1<<20, prometheus.NewCounter(prometheus.CounterOpts{Name: "failures"}))
		x.client.Do = func(*http.Request) (*http.Response, error) {
			return &http.Response{StatusCode: c.status, Body: io.NopCloser(strings.NewReader(c.body))}, nil
		}
		e, err := x.fetch(schemaid.Ref{ID: 2})
		if (err != nil) != c.outage {
			t.Errorf("%d %s: %v", c.status, c.body, err)
		}
		if status := fmt.Sprint(c.status); !c.outage && (e.Sum != schemaid.Missing ||
			!strings.Contains(fmt.Sprint(e.Err), status) || !strings.Contains(log.String(), "status="+status)) {
			t.Errorf("%d %s: %+v, and the log has %s", c.status, c.body, e, &log)
		}
	}
}
