package broker

import (
	"context"
	"net/http"

	"github.com/chronik-stream/chronik/httpapi/ingest"
	"github.com/chronik-stream/chronik/httpapi/registry"
	"github.com/chronik-stream/chronik/rights"
)

// ingestClientID is the client id of records that arrive over HTTP, for quotas and the audit log.
const ingestClientID = "http"

// newIngest makes the routes that write records. Requests end with life.
func (b *Broker) newIngest(life context.Context) http.Handler {
	login := b.requiresLogin() // or the HTTP port would be a way around a Kafka port that is closed to anonymous clients
	return ingest.New(life, ingest.Options{
		Who:      func(r *http.Request) (rights.Caller, error) { return b.callerOf(r, login) },
		Producer: func(who rights.Caller) ingest.Producer { return b.api.NewProducer(who, ingestClientID) },
		Rights:   b.rights, LoginRequired: login, Await: b.searching.Await,
		Meta: b.meta, Isolated: b.cluster.Isolated, Settings: b.settings, Memory: b.budget.Memory, Tasks: &b.tasks,
		Now: b.now, Logger: b.logger, Audit: b.audit, Registerer: b.options.Registry,
	})
}

// serveOtherPaths serves the console, the schema registry, OTLP, and the paths of Elasticsearch's API.
func (b *Broker) serveOtherPaths(w http.ResponseWriter, r *http.Request) {
	switch {
	case b.console.Serves(r):
		b.console.ServeHTTP(w, r)
	case registry.Serves(r):
		b.schemaAPI.ServeHTTP(w, r)
	case ingest.Serves(r):
		b.ingest.ServeHTTP(w, r)
	default:
		b.searching.ServeHTTP(w, r)
	}
}
