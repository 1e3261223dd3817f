// Package schemaregistry is the schema registry of a node, without HTTP and without authorization. It parses and checks what
// package raftmeta stores, and gives decoders their schemas. Invariants:
//
//   - Reads use this node's metadata image. "Not found" is said only after catching up with the metadata log, because a
//     false one ends a consumer. If catching up fails, the error is retriable.
//   - A write is checked against one revision of its subject, and starts again if that has changed when it is applied.
//   - Until it is first used, a Registry has no goroutine and no timer, and holds no data.
//
// Errors for clients are *confluent.Error.
package schemaregistry

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/fair"
	"github.com/chronik-stream/chronik/internal/base/fresh"
	"github.com/chronik-stream/chronik/internal/base/tasks"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry/confluent"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Metadata is what a Registry needs of a raftmeta.Node.
type Metadata interface {
	Image() *raftmeta.Image
	CatchUp(context.Context) error
	Propose(context.Context, raftmeta.Command) (raftmeta.Result, error)
}

// Options are the dependencies of a Registry. All are required, except Registerer.
type Options struct {
	Meta       Metadata
	Config     config.SchemaRegistryConfig // as the node was started
	Budget     *budget.Node
	Tasks      *tasks.Group
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Registry has the registries of all tenants. It is safe for concurrent use.
type Registry struct {
	o        Options
	fresh    *fresh.Metadata
	parsed   *cache[[32]byte]
	parsing  *fair.Pool // turns to parse or compare
	parsers  *gates     // by tenant
	writers  *gates     // by subject
	external *external  // nil if there is none
	rejected prometheus.Counter
}

const (
	maxParsing    = 2
	maxCacheBytes = 64 << 20
	// defaultTenantBytes is the limit schema_bytes of a tenant that has none.
	defaultTenantBytes = 64 << 20
)

// New returns the Registry of a node. Its background work ends with life.
func New(life context.Context, o Options) (_ *Registry, err error) {
	cacheBytes := min(maxCacheBytes, o.Budget.Process.ScalableBytes()/32)
	r := &Registry{
		o: o, fresh: fresh.New(life, o.Tasks, o.Meta.CatchUp), parsed: newCache[[32]byte](cacheBytes),
		parsing: fair.NewPool(maxParsing), parsers: &gates{}, writers: &gates{},
	}
	metrics := promauto.With(o.Registerer)
	metrics.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "chronik_schemas", Help: "Schemas in the built-in registry, of all tenants.",
	}, func() float64 {
		schemas, _ := o.Meta.Image().SchemaCounts()
		return float64(schemas)
	})
	r.rejected = metrics.NewCounter(prometheus.CounterOpts{
		Name: "chronik_schema_rejected_batches_total", Help: "Produced batches that failed a topic's schema validation.",
	})
	failures := metrics.NewCounter(prometheus.CounterOpts{
		Name: "chronik_schema_external_errors_total",
		Help: "Failed lookups in the registry at schema.registry.url. Rising: indexing pauses or does not decode.",
	})
	if o.Config.URL != "" {
		r.external, err = newExternal(life, &o, cacheBytes, failures)
		if err != nil {
			return nil, fmt.Errorf("schema.registry.ssl.ca.location: %w", err)
		}
	}
	return r, nil
}

// View is a tenant's registry at one moment.
type View struct {
	*raftmeta.Image
	Tenant string
}

func (r *Registry) view(tenant string) View { return View{r.o.Meta.Image(), tenant} }

// Read calls read with the present view, and again with a fresh one if it finds something missing.
func (r *Registry) Read(ctx context.Context, tenant string, read func(View) error) error {
	err := read(r.view(tenant))
	if e, ok := errors.AsType[*confluent.Error](err); !ok ||
		e.Code < confluent.SubjectNotFound || e.Code > confluent.NoSubjectMode {
		return err
	}
	v, err := r.Fresh(ctx, tenant)
	if err != nil {
		return err
	}
	return read(v)
}

// Fresh returns a view with everything that was committed before the call.
func (r *Registry) Fresh(ctx context.Context, tenant string) (View, error) {
	if err := r.fresh.CatchUp(ctx); err != nil {
		return View{}, confluent.Errorf(confluent.Unavailable,
			"This node cannot reach the metadata quorum; retry, or use another node (%s)", err)
	}
	return r.view(tenant), nil
}

// write proposes what plan returns, unless that is nil. plan is called again after a concurrent change.
func (r *Registry) write(
	ctx context.Context, tenant, subject string, plan func(View) (raftmeta.Command, error),
) (result raftmeta.Result, _ error) {
	if err := checkSubject(subject); err != nil {
		return result, err
	}
	if _, err := r.Fresh(ctx, tenant); err != nil {
		return result, err
	}
	leave, err := r.writers.enter(ctx, tenant, subject)
	if err != nil {
		return result, confluent.Errorf(confluent.Unavailable, "Too many changes of this subject are in progress; retry")
	}
	defer leave()
	for {
		v := r.view(tenant) // after a rejection, the view includes the entry that caused it
		cmd, err := plan(v)
		if err != nil || cmd == nil {
			return result, err
		}
		if err := v.checkBytes(cmd); err != nil {
			return result, err
		}
		result, err = r.o.Meta.Propose(ctx, cmd)
		lostID := errors.Is(err, raftmeta.ErrSchemaConflict) && v.lastID() != r.view(tenant).lastID() // see idBesideMirrors
		if !errors.Is(err, raftmeta.ErrSubjectChanged) && !lostID {
			return result, proposalError(err)
		}
	}
}

func (v View) checkBytes(cmd raftmeta.Command) error {
	limit := int64(defaultTenantBytes)
	t, ok := v.Image.Tenant(v.Tenant)
	if !ok {
		return nil // the default tenant has only the cluster's limit
	}
	if own, ok := t.Limits[raftmeta.LimitSchemaBytes]; ok {
		limit = own
	}
	if total, added := v.SchemaBytes(v.Tenant, cmd); added > 0 && total > limit {
		return confluent.Errorf(confluent.TooLarge,
			"The tenant's schemas would exceed %d bytes [schema_bytes]; delete some permanently, or raise the limit", limit)
	}
	return nil
}

func proposalError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raftmeta.ErrLimitExceeded), errors.Is(err, raftmeta.ErrTooLarge):
		return confluent.Errorf(confluent.TooLarge, "The registry is full: %s", err)
	case errors.Is(err, raftmeta.ErrDiskFull):
		return confluent.Errorf(confluent.Unavailable, "The change was rejected: %s", err)
	case errors.Is(err, raftmeta.ErrSchemaReferenced):
		return confluent.Errorf(confluent.Referenced, "One or more references exist to the schema")
	case errors.Is(err, raftmeta.ErrSchemaConflict):
		return confluent.Errorf(confluent.NotPermitted, "Overwrite new schema is not permitted: %s", err)
	case errors.Is(err, raftmeta.ErrSchemaIDsExhausted), errors.Is(err, raftmeta.ErrInvalidRequest),
		errors.Is(err, raftmeta.ErrUnknownTenant):
		return confluent.Errorf(confluent.NotPermitted, "The change is not possible: %s", err)
	}
	return confluent.Errorf(confluent.Unavailable,
		"The change was not confirmed, and may still take effect; retry (%s)", err)
}

// turnWait is how long parsing waits for its turn.
const turnWait = 10 * time.Second

// inTurn runs work that can take much time and memory. A tenant runs one such task at a time, which leaves a slot for
// other tenants.
func (r *Registry) inTurn(ctx context.Context, tenant string, work func() error) error {
	ctx, cancel := context.WithTimeout(ctx, turnWait)
	defer cancel()
	leave, err := r.parsers.enter(ctx, tenant, "")
	if err == nil {
		defer leave()
		err = r.parsing.Take(ctx, tenant, 1)
	}
	if err != nil {
		return confluent.Errorf(confluent.Busy, "Too many schemas are being checked; retry")
	}
	defer r.parsing.Give(1)
	return work()
}
