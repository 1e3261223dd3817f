// Package rest serves a node's HTTP routes: health checks, Prometheus metrics, and the state of Raft, the cluster,
// topics, groups and transactions, which it reads from a Source. Only the tenant, backup and mirror routes change
// anything. Every other path goes to the search and ingest APIs.
//
// Responses are JSON with snake_case fields. An error is {"error": "…"} with a matching status.
package rest

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/fair"
	"github.com/chronik-stream/chronik/internal/service/apitypes"
)

// Health reports the state of the node. Its methods may be called from any goroutine at any time, and do not block.
type Health interface {
	// Alive is nil unless the node must be restarted.
	Alive() error
	// Serving is nil while requests are handled.
	Serving() error
	// Ready is like Serving, but also requires that the cluster does not work without this node.
	Ready() error
	// Settled is like Ready, but also requires that each replica of the node has been in sync once.
	Settled() error
}

// Source is one tenant's view of a node that is ready. Its methods may be called from any goroutine.
type Source interface {
	Raft() apitypes.Raft
	Cluster() apitypes.Cluster
	Topics() []apitypes.Topic
	// Topic describes one topic and its partitions.
	Topic(name string) (apitypes.TopicDetail, bool)
	Groups() []apitypes.Group
	// Group describes one group, with its members and offsets.
	Group(name string) (apitypes.GroupDetail, bool)
	// Transactions lists the transactions that block consumers, hanging ones first.
	Transactions() []apitypes.Transaction
	Transaction(id string) (apitypes.Transaction, bool)
}

// Options are what the HTTP port shows. All of it is needed, except Memory, Rebalance, Store and Mirrors.
type Options struct {
	Health  Health
	Source  func(tenant string) Source // called once the node is ready
	Tenants func() Tenants             // called once the node is ready
	Backups func() Backups             // called once the node is ready
	Metrics prometheus.Gatherer
	Memory  *budget.Pool                          // holds responses until they are sent; nil is no limit
	Search  http.Handler                          // serves every path that this package does not
	Bundle  func(context.Context) ([]byte, error) // a zip archive about all nodes
	// Store serves the routes about the object store that Backups does not. The result is sent as JSON, and the error may be
	// a Refusal.
	Store func(*http.Request) (any, error)
	// Mirrors is like Store, for the routes under /v1/mirrors.
	Mirrors func(*http.Request) (any, error)
	// Rebalance returns the reassignments that would balance the cluster, to be sent as JSON.
	Rebalance func() any
	// Admit authorizes a request for a scope. It returns the caller's tenant, or an HTTP status and the reason for
	// denial.
	Admit func(r *http.Request, of Scope) (tenant string, status int, why string)
}

// Scope is the kind of resource that a request accesses.
type Scope int

// The scopes.
const (
	OfTenant  Scope = iota // a tenant's own resources
	OfCluster              // resources shared by all tenants; for users of the default tenant
	OfTenants              // the tenants themselves, and data about all of them; for operators
)

// route is a route that this package serves.
type route struct {
	pattern string
	scope   Scope
	early   bool // served before the node is ready
	bound   bound
	serve   func(s *server, w http.ResponseWriter, r *http.Request, tenant string)
}

// routes lists all routes except the health checks, which reveal nothing.
var routes = []route{
	{"GET /metrics", OfCluster, true, byState, func(s *server, w http.ResponseWriter, r *http.Request, _ string) { s.metrics.ServeHTTP(w, r) }},
	{"GET /v1/raft", OfCluster, false, byState, func(s *server, w http.ResponseWriter, _ *http.Request, tenant string) {
		write(w, http.StatusOK, s.Source(tenant).Raft())
	}},
	{"GET /v1/cluster", OfCluster, false, byState, func(s *server, w http.ResponseWriter, _ *http.Request, tenant string) {
		write(w, http.StatusOK, s.Source(tenant).Cluster())
	}},
	{"GET /v1/cluster/rebalance", OfCluster, false, byBundle, (*server).rebalance},
	{"GET /v1/topics", OfTenant, false, byState, func(s *server, w http.ResponseWriter, _ *http.Request, tenant string) {
		write(w, http.StatusOK, map[string]any{"topics": orEmpty(s.Source(tenant).Topics())})
	}},
	{"GET /v1/topics/{topic}", OfTenant, false, byState, func(s *server, w http.ResponseWriter, r *http.Request, tenant string) {
		found(w, "topic", r.PathValue("topic"), s.Source(tenant).Topic)
	}},
	{"GET /v1/groups", OfTenant, false, byState, func(s *server, w http.ResponseWriter, _ *http.Request, tenant string) {
		write(w, http.StatusOK, map[string]any{"groups": orEmpty(s.Source(tenant).Groups())})
	}},
	{"GET /v1/groups/{group}", OfTenant, false, byState, func(s *server, w http.ResponseWriter, r *http.Request, tenant string) {
		found(w, "group", r.PathValue("group"), s.Source(tenant).Group)
	}},
	{"GET /v1/transactions", OfTenant, false, byState, func(s *server, w http.ResponseWriter, _ *http.Request, tenant string) {
		write(w, http.StatusOK, map[string]any{"transactions": orEmpty(s.Source(tenant).Transactions())})
	}},
	{"GET /v1/transactions/{transaction}", OfTenant, false, byState, func(s *server, w http.ResponseWriter, r *http.Request, tenant string) {
		found(w, "transactional id", r.PathValue("transaction"), s.Source(tenant).Transaction)
	}},
	{"GET /v1/debug/bundle", OfTenants, false, byBundle, (*server).bundle},
	{"GET /v1/backups", OfTenants, false, byStore, (*server).backupStatus},
	{"POST /v1/backups", OfTenants, false, byBody, (*server).startBackup},
	{"GET /v1/backups/runs", OfTenants, false, byState, (*server).backupRuns},
	{"GET /v1/backups/points/{cluster}/{index}", OfTenants, false, byStore, (*server).store},
	{"DELETE /v1/backups/points/{cluster}/{index}", OfTenants, false, byBody, (*server).store},
	{"GET /v1/backups/verification", OfTenants, false, byStore, (*server).store},
	{"POST /v1/backups/verification", OfTenants, false, byBody, (*server).store},
	{"POST /v1/backups/restores", OfTenants, false, byBody, (*server).store},
	{"GET /v1/backups/restores/{id}", OfTenants, false, byState, (*server).store},
	{"POST /v1/cluster/adopt-store", OfTenants, false, byBody, (*server).store},
	{"GET /v1/mirrors", OfTenants, false, byState, (*server).mirrors},
	{"POST /v1/mirrors", OfTenants, false, byBody, (*server).mirrors},
	{"POST /v1/mirrors/move-group", OfTenants, false, byBody, (*server).mirrors},
	{"POST /v1/mirrors/promote", OfTenants, false, byBody, (*server).mirrors},
	{"GET /v1/tenants", OfTenants, false, byState, (*server).listTenants},
	{"POST /v1/tenants", OfTenants, false, byBody, (*server).createTenant},
	{"GET /v1/tenants/{tenant}", OfTenants, false, byState, (*server).tenant},
	{"PATCH /v1/tenants/{tenant}", OfTenants, false, byBody, (*server).changeTenant},
	{"DELETE /v1/tenants/{tenant}", OfTenants, false, byBody, (*server).deleteTenant},
}

type server struct {
	Options
	metrics http.Handler
	turns   map[bound]*fair.Pool
}

// New returns the handler of a node's HTTP port.
func New(o Options) http.Handler {
	s := &server{o, promhttp.HandlerFor(o.Metrics, promhttp.HandlerOpts{}), newTurns()}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", check(o.Health.Alive))
	mux.HandleFunc("GET /readyz", s.ready)
	for _, one := range routes {
		serve := s.whenAdmitted(one)
		if !one.early {
			serve = whenServing(o.Health, serve)
		}
		mux.HandleFunc(one.pattern, serve)
	}
	mux.HandleFunc("/", whenServing(o.Health, o.Search.ServeHTTP))
	for _, pattern := range []string{"POST /v1/logs", "GET /v1/topics/{topic}/record", "/v1/searches", "/v1/searches/{name}", "/v1/alerts/"} {
		mux.HandleFunc(pattern, whenServing(o.Health, o.Search.ServeHTTP))
	}
	mux.HandleFunc("/v1/", func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/v1/_") { // a topic may be called v1, too
			whenServing(o.Health, o.Search.ServeHTTP)(w, r)
			return
		}
		fail(w, http.StatusNotFound, "no such endpoint: "+r.Method+" "+r.URL.Path)
	})
	return mux
}

// ready treats any value of "settled" other than a clear no as yes, so that a probe with a typo cannot report ready too
// early.
func (s *server) ready(w http.ResponseWriter, r *http.Request) {
	state := s.Health.Ready
	if query := r.URL.Query(); query.Has("settled") && query.Get("settled") != "false" {
		state = s.Health.Settled
	}
	check(state)(w, r)
}

func (s *server) bundle(w http.ResponseWriter, r *http.Request, _ string) {
	packed, err := s.Bundle(r.Context())
	if err != nil {
		fail(w, http.StatusServiceUnavailable, err.Error())
		return
	}
	w.Header().Set("Content-Type", "application/zip")
	_, _ = w.Write(packed) // on error the client is gone, so there is nowhere to report it
}

func (s *server) rebalance(w http.ResponseWriter, _ *http.Request, _ string) {
	if s.Rebalance == nil {
		fail(w, http.StatusNotFound, "this node does not plan rebalances")
		return
	}
	write(w, http.StatusOK, s.Rebalance())
}

func check(state func() error) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if err := state(); err != nil {
			fail(w, http.StatusServiceUnavailable, err.Error())
			return
		}
		write(w, http.StatusOK, map[string]string{"status": "ok"})
	}
}

// whenServing rejects requests until the node has loaded its state.
func whenServing(health Health, h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if err := health.Serving(); err != nil {
			fail(w, http.StatusServiceUnavailable, err.Error())
			return
		}
		h(w, r)
	}
}

// whenAdmitted authorizes the requests of a route.
func (s *server) whenAdmitted(one route) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if one.scope == OfTenants && r.Method != http.MethodGet && fromElsewhere(r) {
			fail(w, http.StatusForbidden, "cross-origin requests cannot make changes")
			return
		}
		tenant, status, why := s.Admit(r, one.scope)
		if status == 0 {
			s.serveBounded(one, w, r, tenant)
			return
		}
		if status == http.StatusUnauthorized {
			DemandLogin(w.Header())
		}
		fail(w, status, why)
	}
}

// LoginStatus is the status for a failed authentication: 503 if the node could not check the credentials, else 401.
func LoginStatus(err error) int {
	var failure interface{ Temporary() bool }
	if errors.As(err, &failure) && failure.Temporary() {
		return http.StatusServiceUnavailable
	}
	return http.StatusUnauthorized
}

// DemandLogin adds the authentication challenges to a 401 response.
func DemandLogin(header http.Header) {
	header["Www-Authenticate"] = []string{`Basic realm="chronik", charset="UTF-8"`, "ApiKey", `Bearer realm="chronik"`}
}

func found[T any](w http.ResponseWriter, kind, name string, get func(string) (T, bool)) {
	if v, ok := get(name); ok {
		write(w, http.StatusOK, v)
		return
	}
	fail(w, http.StatusNotFound, "no such "+kind+": "+name)
}

// orEmpty keeps null out of lists.
func orEmpty[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

func fail(w http.ResponseWriter, status int, text string) {
	write(w, status, map[string]string{"error": text})
}

func write(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	_ = enc.Encode(v) // on error the client is gone, so there is nowhere to report it
}
