// Package httpserver is a node's HTTP port. It routes each request to the status, search, ingest, registry or console
// API, and decides who sent it.
//
// Every API gets its caller from the Gate, which rejects anonymous requests if the node requires authentication. The
// exceptions are the probes, /metrics, the console's sign-in page, and searches if an operator has allowed them.
package httpserver

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/chronik-stream/chronik/internal/api/alerts"
	"github.com/chronik-stream/chronik/internal/api/console"
	"github.com/chronik-stream/chronik/internal/api/ingest"
	"github.com/chronik-stream/chronik/internal/api/ingest/shipper"
	"github.com/chronik-stream/chronik/internal/api/registry"
	"github.com/chronik-stream/chronik/internal/api/rest"
	"github.com/chronik-stream/chronik/internal/base/endpoint"
	"github.com/chronik-stream/chronik/internal/security/audit"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/internal/service/backup"
	"github.com/chronik-stream/chronik/internal/service/mirror"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry/confluent"
)

// APIs are the handlers that a node serves once it has loaded its metadata. All are required, except Audit.
type APIs struct {
	Gate                             *Gate
	Console                          *console.Console
	Registry, Ingest, Search, Alerts http.Handler
	Status                           func(tenant string) rest.Source
	Tenants                          rest.Tenants
	Backups                          *backup.Node
	Mirrors                          *mirror.Node
	Audit                            *audit.Log
	Link                             func() endpoint.Link // tells clients of /readyz where the Kafka port is
}

// Port serves the probes and the metrics from the start, and the APIs once the node is ready.
type Port struct {
	health rest.Health
	routes http.Handler
	apis   atomic.Pointer[APIs]
}

// New takes Health, Metrics, Memory, Bundle and Rebalance from o. The node must not report that it is ready before Open.
func New(o rest.Options) *Port {
	p := &Port{health: o.Health}
	o.Admit, o.Search = p.admit, http.HandlerFunc(p.route)
	o.Source = func(tenant string) rest.Source { return p.apis.Load().Status(tenant) }
	o.Tenants = func() rest.Tenants { return auditedTenants{p.apis.Load()} }
	o.Backups = func() rest.Backups { return auditedBackups{p.apis.Load()} }
	o.Store = func(r *http.Request) (any, error) { return p.apis.Load().serveStore(r) }
	o.Mirrors = func(r *http.Request) (any, error) { return p.apis.Load().serveMirrors(r) }
	p.routes = rest.New(o)
	return p
}

// Open adds the APIs.
func (p *Port) Open(apis APIs) { p.apis.Store(&apis) }

func (p *Port) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch apis := p.apis.Load(); {
	case r.URL.Path == "/readyz" && apis != nil:
		w.Header().Set(endpoint.Header, apis.Link().String())
	case strings.HasPrefix(r.URL.Path, "/v1/"):
		r = r.WithContext(context.WithValue(r.Context(), callerKey{}, new(authz.Caller)))
	}
	if ingest.Serves(r) {
		w = shipper.Guard(w, r)
	}
	p.routes.ServeHTTP(w, r)
}

// route serves the paths that package rest does not.
func (p *Port) route(w http.ResponseWriter, r *http.Request) {
	switch apis := p.apis.Load(); {
	case apis.Console.Serves(r):
		apis.Console.ServeHTTP(w, r)
	case strings.HasPrefix(r.URL.Path, alerts.Prefix):
		apis.Alerts.ServeHTTP(w, r)
	case registry.Serves(r):
		apis.Registry.ServeHTTP(w, r)
	case ingest.Serves(r):
		apis.Ingest.ServeHTTP(w, r)
	default:
		apis.Search.ServeHTTP(w, r)
	}
}

func (p *Port) admit(r *http.Request, of rest.Scope) (tenant string, status int, why string) {
	apis := p.apis.Load()
	if apis == nil { // only /metrics is served this early, to show the progress of startup
		return "", 0, ""
	}
	return apis.Gate.admit(r, of)
}

// ServeRegistry serves the registry's API at the root, and nothing else.
func (p *Port) ServeRegistry(w http.ResponseWriter, r *http.Request) {
	if err := p.health.Serving(); err != nil {
		w.Header().Set("Content-Type", confluent.ContentType)
		w.WriteHeader(http.StatusServiceUnavailable)
		_ = json.NewEncoder(w).Encode(confluent.Errorf(confluent.Unavailable, "%s", err)) // the client has gone
		return
	}
	p.apis.Load().Registry.ServeHTTP(w, r)
}
