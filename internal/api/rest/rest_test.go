package rest

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/internal/service/apitypes"
)

// state is a node whose health the test decides.
type state struct{ alive, ready error }

func (s *state) Alive() error   { return s.alive }
func (s *state) Serving() error { return errors.Join(s.alive, s.ready) }
func (s *state) Ready() error   { return s.Serving() }
func (s *state) Settled() error { return errors.New("not in sync") }
func (s *state) Raft() apitypes.Raft {
	return apitypes.Raft{State: "leader", Servers: []apitypes.RaftServer{}}
}
func (s *state) Cluster() apitypes.Cluster {
	return apitypes.Cluster{Controller: 3, Brokers: []apitypes.Broker{}}
}
func (s *state) Topics() []apitypes.Topic { return nil }
func (s *state) Topic(name string) (apitypes.TopicDetail, bool) {
	return apitypes.TopicDetail{Topic: apitypes.Topic{Name: name}}, name == "a.b"
}
func (s *state) Groups() []apitypes.Group                       { return []apitypes.Group{{Name: "g"}} }
func (s *state) Group(name string) (apitypes.GroupDetail, bool) { return apitypes.GroupDetail{}, false }
func (s *state) Transactions() []apitypes.Transaction           { return nil }
func (s *state) Transaction(string) (apitypes.Transaction, bool) {
	return apitypes.Transaction{}, false
}

func TestEndpoints(t *testing.T) {
	node := &state{}
	registry := prometheus.NewRegistry()
	registry.MustRegister(prometheus.NewCounter(prometheus.CounterOpts{Name: "chronik_test_total", Help: "A counter."}))
	searched := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { write(w, http.StatusOK, "searched "+r.URL.Path) })
	refused := 0
	handler := New(Options{
		Health: node, Source: func(string) Source { return node }, Metrics: registry, Search: searched,
		Admit: func(*http.Request, Scope) (string, int, string) { return "", refused, "no" },
	})
	starting, dead := errors.New("the node is starting"), errors.New("the disk is gone")
	for _, c := range []struct {
		method, path string
		alive, ready error
		status       int
		contains     string
	}{
		{"GET", "/healthz", nil, starting, 200, `"ok"`},
		{"GET", "/healthz", dead, nil, 503, "the disk is gone"},
		{"GET", "/readyz", nil, nil, 200, `"ok"`},
		{"GET", "/readyz", nil, starting, 503, "the node is starting"},
		{"GET", "/readyz?settled=true", nil, nil, 503, "not in sync"},
		{"GET", "/readyz?settled", nil, nil, 503, "not in sync"},
		{"GET", "/readyz?settled=false", nil, nil, 200, `"ok"`},
		{"GET", "/metrics", nil, starting, 200, "chronik_test_total"},
		{"GET", "/v1/raft", nil, nil, 200, `"state": "leader"`},
		{"GET", "/v1/raft", nil, starting, 503, "the node is starting"},
		{"GET", "/v1/cluster", nil, nil, 200, `"controller": 3`},
		{"GET", "/v1/cluster", nil, starting, 503, "the node is starting"},
		{"POST", "/v1/cluster", nil, nil, 404, "no such endpoint: POST"},
		{"GET", "/v1/topics", nil, nil, 200, `"topics": []`},
		{"GET", "/v1/topics/a.b", nil, nil, 200, `"name": "a.b"`},
		{"GET", "/v1/topics/none", nil, nil, 404, "no such topic: none"},
		{"GET", "/v1/groups", nil, nil, 200, `"name": "g"`},
		{"GET", "/v1/groups/none", nil, nil, 404, "no such group: none"},
		{"GET", "/v1/nowhere", nil, nil, 404, "no such endpoint"},
		{"POST", "/a.b/_search", nil, nil, 200, "searched /a.b/_search"},
		{"GET", "/v1/_search", nil, nil, 200, "searched /v1/_search"},
		{"GET", "/a.b/_search", nil, starting, 503, "the node is starting"},
		{"POST", "/v1/topics", nil, nil, 404, "no such endpoint: POST"},
	} {
		node.alive, node.ready = c.alive, c.ready
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest(c.method, c.path, nil))
		if w.Code != c.status || !strings.Contains(w.Body.String(), c.contains) {
			t.Errorf("%s %s: %d %s, want %d with %s", c.method, c.path, w.Code, w.Body, c.status, c.contains)
		}
		if c.path != "/metrics" && !json.Valid(w.Body.Bytes()) {
			t.Errorf("%s %s: not JSON: %s", c.method, c.path, w.Body)
		}
	}
	refused, node.alive, node.ready = http.StatusUnauthorized, nil, nil
	for path, want := range map[string]int{"/healthz": 200, "/readyz": 200, "/a/_search": 200, "/metrics": 401, "/v1/raft": 401, "/v1/cluster": 401, "/v1/topics/a.b": 401, "/v1/groups": 401} {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		if w.Code != want || (want == 401) != (w.Header().Get("WWW-Authenticate") != "") {
			t.Errorf("%s without the right: %d, %v", path, w.Code, w.Header())
		}
	}
	if got := head(handler); got != http.StatusOK {
		t.Errorf("a head request: %d", got)
	}
}

// head sends a HEAD request, as load balancers do.
func head(h http.Handler) int {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodHead, "/healthz", nil))
	return w.Code
}

func TestEveryRouteHasABound(t *testing.T) {
	turns := newTurns()
	for _, r := range routes {
		if reads := strings.HasPrefix(r.pattern, "GET "); reads && turns[r.bound] == nil || !reads && r.bound != byBody {
			t.Errorf("%s has the bound %d, which does not limit its memory", r.pattern, r.bound)
		}
	}
}
