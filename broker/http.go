package broker

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/api/alerts"
	"github.com/chronik-stream/chronik/internal/api/apikey"
	"github.com/chronik-stream/chronik/internal/api/console"
	"github.com/chronik-stream/chronik/internal/api/elastic"
	"github.com/chronik-stream/chronik/internal/api/httpserver"
	"github.com/chronik-stream/chronik/internal/api/ingest"
	"github.com/chronik-stream/chronik/internal/api/registry"
	"github.com/chronik-stream/chronik/internal/api/rest"
	"github.com/chronik-stream/chronik/internal/base/endpoint"
	"github.com/chronik-stream/chronik/internal/base/finding"
	"github.com/chronik-stream/chronik/internal/base/httpconn"
	"github.com/chronik-stream/chronik/internal/base/tlsport"
	"github.com/chronik-stream/chronik/internal/security/authz"
)

// ingestClientID is the client id of records that arrive over HTTP, for quotas and the audit log.
const ingestClientID = "http"

// startHTTP serves health and metrics from the start, so that an orchestrator can tell a node that is recovering from
// one that hangs.
func (b *Broker) startHTTP() (stop func() error) {
	if b.options.HTTP == nil && b.options.SchemaRegistry == nil {
		return func() error { return nil }
	}
	server := httpserver.Server{
		Limiter: httpconn.New(b.budget, b.files.http), TLS: b.httpTLS, RequireTLS: b.options.Security.HTTPTLS == "required",
		Hosts: b.ownHosts(), StopWait: stopWait, HTTP2: b.http2,
	}
	stopWeb := server.Serve(b.options.HTTP, b.web)
	stopRegistry := server.Serve(b.options.SchemaRegistry, http.HandlerFunc(b.web.ServeRegistry))
	return func() error { return errors.Join(stopRegistry(), stopWeb()) }
}

// newSearchAPI returns Elasticsearch's API for searches and API keys.
func (b *Broker) newSearchAPI(apiKeys *apikey.Keeper) http.Handler {
	api := elastic.New(elastic.Options{
		Searcher: b.searching.Searcher(), Who: b.searching.Who, Await: b.searching.Await, Brokers: b.searching.Brokers,
		Ready: b.health.Serving, Account: apiKeys.Account, Budget: b.budget, Isolated: b.cluster.Isolated,
		Identity: func(tenant string) elastic.Identity {
			return elastic.Identity{Node: b.nodeID, ClusterID: b.meta.Image().ClusterIDOf(tenant).String(), Version: b.options.Version}
		},
		Settings: func() elastic.Settings { return elastic.Settings(b.searching.Bodies()) },
		Now:      b.now, Logger: b.logger, Registerer: b.options.Registry,
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, leave := b.searching.Enter(r.Context())
		defer leave()
		api.ServeHTTP(w, r.WithContext(ctx))
	})
}

// openHTTP creates the APIs of the HTTP port. Requests are canceled when life ends.
func (b *Broker) openHTTP(life context.Context, gate *httpserver.Gate, apiKeys *apikey.Keeper) {
	b.console = console.New(life, console.Options{
		Mode: b.options.Console, Loopback: isLoopback(b.options.HTTP), Hosts: b.ownHosts(), LoginRequired: gate.LoginRequired,
		NodeID: b.nodeID, Version: b.options.Version, KafkaAddress: b.kafkaAddress(),
		Encrypted: httpserver.IsEncrypted, Login: gate.User, Account: apiKeys.Account, Port: b.web,
		Client: func(who authz.Caller, clientID string) console.Client { return b.api.NewProducer(who, clientID) },
		Call: func(ctx context.Context, address string, body []byte) ([]byte, error) {
			return b.cluster.Call(ctx, address, cluster.MethodConsole, body)
		},
		Meta: b.meta, Host: b.host, Rights: b.rights, Settings: b.settings, Isolated: b.cluster.Isolated, Cluster: b.status.Cluster,
		Mirrors: b.mirrors.Describe, Schemas: b.schemas.Of, Budget: b.budget, Tasks: &b.tasks, Now: b.now, Logger: b.logger, Audit: b.audit,
	})
	b.searchAPI = b.newSearchAPI(apiKeys)
	b.web.Open(httpserver.APIs{
		Gate: gate, Console: b.console, Search: b.searchAPI, Tenants: b.tenants, Backups: b.backups, Mirrors: b.mirrors, Audit: b.audit,
		Alerts: alerts.New(alerts.Options{Searches: b.searching.Searcher().SavedSearches(), Who: b.searching.Who}),
		Status: func(tenant string) rest.Source { return b.status.In(tenant) },
		Registry: registry.New(life, registry.Options{
			Schemas: b.schemas, Who: gate.Caller, Rights: b.rights, Settings: b.settings, Isolated: b.cluster.Isolated,
			Memory: b.budget.Memory, Tasks: &b.tasks, Audit: b.audit, Registerer: b.options.Registry,
		}),
		Ingest: ingest.New(life, ingest.Options{
			Who: gate.Caller, Rights: b.rights, Await: b.searching.Await, Existing: b.searching.Existing, Spread: b.searching.Spread,
			Producer: func(who authz.Caller) ingest.Producer { return b.api.NewProducer(who, ingestClientID) },
			Meta:     b.meta, Isolated: b.cluster.Isolated, Settings: b.settings, Memory: b.budget.Memory,
			Tasks: &b.tasks, Working: &b.ingesting, Now: b.now, Logger: b.logger, Audit: b.audit, Registerer: b.options.Registry,
		}),
		Link: func() endpoint.Link {
			return endpoint.Link{Cluster: endpoint.Fingerprint(b.meta.Image().ClusterID().String()), Address: b.kafkaAddress()}
		},
	})
}

// requiresLogin reports whether a Kafka port of this node rejects anonymous clients. The HTTP port must not be a way
// around it.
func (b *Broker) requiresLogin() bool {
	return slices.ContainsFunc(b.ports, func(p *clientPort) bool {
		return p.security.KafkaAuth == "required" || p.security.ClientCert == "required"
	})
}

// ownHosts are the names under which a browser may reach the HTTP port without TLS.
func (b *Broker) ownHosts() []string {
	hosts := slices.Clone(b.options.ConsoleHosts)
	for _, p := range b.ports {
		hosts = append(hosts, p.host)
	}
	return hosts
}

// isLoopback reports whether a port, which may be nil, is out of reach for other machines.
func isLoopback(port net.Listener) bool {
	if port == nil {
		return true
	}
	tcp, ok := port.Addr().(*net.TCPAddr)
	return ok && tcp.IP.IsLoopback()
}

// serveLocally serves HTTP on a connection to the local socket until the connection or serving ends, and then returns
// io.EOF. It leaves a Kafka connection alone: its first byte belongs to a length, and no length is large enough to begin
// with a letter. The wait for that byte ends with ctx.
func (b *Broker) serveLocally(ctx, serving context.Context, nc net.Conn) error {
	first, err := tlsport.FirstByte(ctx, nc)
	if err != nil || first < 'A' || first > 'Z' {
		return err
	}
	b.web.ServeLocal(serving, nc, b.dialBroker)
	return io.EOF
}

// inspectRetention adds the topics whose retention differs from their lifecycle policy.
func (b *Broker) inspectRetention(report finding.Report) {
	ingest.InspectRetention(report, b.meta.Image(), b.settings.Layers())
}
