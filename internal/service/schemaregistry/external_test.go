package schemaregistry

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/internal/base/tasks"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// decodingOptions returns a function, because each synctest bubble needs its own tasks.Group.
func decodingOptions(t *testing.T) func() *Options {
	_, meta, _ := registryWithOrder(t)
	for _, cmd := range []raftmeta.Command{
		&raftmeta.InitCluster{ClusterID: uuid.ID{1}}, &raftmeta.RaiseFeatureLevel{Level: raftmeta.MinLevel},
	} {
		if _, err := meta.Propose(t.Context(), cmd); err != nil {
			t.Fatal(err)
		}
	}
	return func() *Options {
		return &Options{Meta: meta, Logger: slog.New(slog.DiscardHandler), Tasks: new(tasks.Group)}
	}
}

func TestOneFailingIDHoldsUpNoOther(t *testing.T) {
	options := decodingOptions(t)
	for body, status := range map[string]int{"": 500, strings.Repeat(" ", maxResponseBytes+1): 200} {
		synctest.Test(t, func(t *testing.T) {
			o := options()
			x, _ := newExternal(t.Context(), o, 1<<20, prometheus.NewCounter(prometheus.CounterOpts{Name: "failures"}))
			var repaired atomic.Bool
			x.client.Do = func(r *http.Request) (*http.Response, error) {
				if r.URL.Path == "/schemas/ids/1" && !repaired.Load() {
					return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body))}, nil
				}
				return &http.Response{StatusCode: 200, Body: io.NopCloser(strings.NewReader(`{"schema":"\"int\""}`))}, nil
			}
			usable := func(id int32) bool {
				e, _ := x.Find(t.Context(), schemaid.Ref{ID: id})
				synctest.Wait()
				return e.Schema != nil
			}
			for id := int32(2); id < 10; id++ {
				if usable(1) || !usable(id) {
					t.Errorf("status %d: id %d fails with id 1", status, id)
				}
				time.Sleep(time.Second)
			}
			repaired.Store(true)
			time.Sleep(missingFor)
			usable(1)
			if !usable(1) {
				t.Errorf("status %d: id 1 is not asked for again", status)
			}
		})
	}
}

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

func TestOnlyAListedSubjectConfirmsASchema(t *testing.T) {
	for _, c := range []struct {
		status            int
		body              string
		confirmed, outage bool
	}{
		{200, `[{"subject":"a-key","version":1},{"subject":"t-key","version":3}]`, true, false},
		{200, `[{"subject":":.prod:t-key","version":1}]`, true, false},
		{200, `[{"subject":"a:t-key","version":1}]`, false, false}, {200, "{}", false, false}, {501, "", false, false},
		{404, "<html>", false, false}, {404, `{"error_code":404}`, false, false}, {403, "", false, false}, {503, "", false, true},
	} {
		x, _ := newExternal(t.Context(), &Options{}, 1<<20, prometheus.NewCounter(prometheus.CounterOpts{Name: "failures"}))
		x.client.Do = func(r *http.Request) (*http.Response, error) {
			if r.URL.Path == "/schemas/ids/2/versions" {
				return &http.Response{StatusCode: c.status, Body: io.NopCloser(strings.NewReader(c.body))}, nil
			}
			return &http.Response{StatusCode: 200, Body: io.NopCloser(strings.NewReader(`{"schema":"\"int\""}`))}, nil
		}
		if e, err := x.fetch(schemaid.Ref{ID: 2, Subject: "t-key"}); (e.Schema != nil) != c.confirmed || (err != nil) != c.outage {
			t.Errorf("%d %s: %+v, %v", c.status, c.body, e, err)
		}
	}
}

func TestRoutesThatARegistryMayLack(t *testing.T) {
	options := decodingOptions(t)
	synctest.Test(t, func(t *testing.T) {
		o := options()
		x, _ := newExternal(t.Context(), o, 1<<20, prometheus.NewCounter(prometheus.CounterOpts{Name: "failures"}))
		const noRoute = `{"message":"Not found","code":404}` // as in Redpanda
		for _, step := range []struct {
			status int
			body   string
			one    bool
		}{
			{404, noRoute, true}, {200, `[".",".b"]`, false}, {200, `["."]`, true}, {503, "", true}, {403, "", false},
			{501, "", true}, {302, "", false}, {405, "", true}, {200, "<html>", false},
		} {
			x.client.Do = func(*http.Request) (*http.Response, error) {
				return &http.Response{StatusCode: step.status, Body: io.NopCloser(strings.NewReader(step.body))}, nil
			}
			_, _ = x.Find(t.Context(), schemaid.OneContext) // after a failure, the first call only starts the lookup
			synctest.Wait()
			if e, err := x.Find(t.Context(), schemaid.OneContext); err != nil || (e.Sum != schemaid.Missing) != step.one {
				t.Errorf("contexts after %d %s: %+v, %v", step.status, step.body, e, err)
			}
			time.Sleep(2 * missingFor)
		}
		for _, works := range []bool{false, true} {
			x.client.Do = func(r *http.Request) (*http.Response, error) {
				if works && r.URL.Path == "/schemas/types" {
					return &http.Response{StatusCode: 200, Body: io.NopCloser(strings.NewReader(`["AVRO"]`))}, nil
				}
				return &http.Response{StatusCode: 404, Body: io.NopCloser(strings.NewReader(noRoute))}, nil
			}
			if e, err := x.fetch(schemaid.Ref{GUID: schemaid.GUID{1}}); e.Sum != schemaid.Missing || (err == nil) != works {
				t.Errorf("a GUID, while the registry works is %t: %+v, %v", works, e, err)
			}
		}
	})
}
