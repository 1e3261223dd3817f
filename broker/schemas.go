package broker

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/chronik-stream/chronik/httpapi/registry"
	"github.com/chronik-stream/chronik/internal/schemas"
	"github.com/chronik-stream/chronik/internal/schemas/confluent"
	"github.com/chronik-stream/chronik/rights"
)

// initSchemas makes the schema registry and its REST API. Requests end with life.
func (b *Broker) initSchemas(life context.Context) (err error) {
	b.schemas, err = schemas.New(life, schemas.Options{
		Meta: b.meta, Config: b.settings.Resolved().SchemaRegistry(), Budget: b.budget, Tasks: &b.tasks,
		Logger: b.logger, Registerer: b.options.Registry,
	})
	login := b.requiresLogin() // as in newIngest
	b.schemaAPI = registry.New(life, registry.Options{
		Schemas: b.schemas, Who: func(r *http.Request) (rights.Caller, error) { return b.callerOf(r, login) },
		LoginRequired: login, Rights: b.rights, Settings: b.settings, Isolated: b.cluster.Isolated,
		Memory: b.budget.Memory, Tasks: &b.tasks, Audit: b.audit, Registerer: b.options.Registry,
	})
	return err
}

// serveRegistryPort serves the registry's API at the root, and nothing else.
func (b *Broker) serveRegistryPort(w http.ResponseWriter, r *http.Request) {
	if err := b.health.Ready(); err != nil {
		w.Header().Set("Content-Type", confluent.ContentType)
		w.WriteHeader(http.StatusServiceUnavailable)
		_ = json.NewEncoder(w).Encode(confluent.Errorf(confluent.Unavailable, "%s", err)) // the client has gone
		return
	}
	b.schemaAPI.ServeHTTP(w, r)
}
