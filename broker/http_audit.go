package broker

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/httpapi"
	"github.com/chronik-stream/chronik/internal/security/audit"
	"github.com/chronik-stream/chronik/rights"
)

// callerKey is the context key of a *rights.Caller, which admitWeb fills in for the audit log.
type callerKey struct{}

func withCallerSlot(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/v1/tenants") || r.URL.Path == "/v1/backups" {
			r = r.WithContext(context.WithValue(r.Context(), callerKey{}, new(rights.Caller)))
		}
		next.ServeHTTP(w, r)
	})
}

// auditedTenants writes every change of a tenant to the audit log.
type auditedTenants struct {
	inner httpapi.Tenants // not embedded, so that a new method cannot bypass the log unnoticed
	log   *audit.Log
}

func (t auditedTenants) Tenants(ctx context.Context) []httpapi.Tenant { return t.inner.Tenants(ctx) }

func (t auditedTenants) Create(ctx context.Context, c httpapi.TenantChange) error {
	return t.note(ctx, "CreateTenant", c, t.inner.Create(ctx, c))
}

func (t auditedTenants) Change(ctx context.Context, c httpapi.TenantChange) error {
	return t.note(ctx, "AlterTenant", c, t.inner.Change(ctx, c))
}

func (t auditedTenants) Delete(ctx context.Context, name string) error {
	return t.note(ctx, "DeleteTenant", httpapi.TenantChange{Name: name}, t.inner.Delete(ctx, name))
}

// note returns err, the outcome of the change.
func (t auditedTenants) note(ctx context.Context, act string, c httpapi.TenantChange, err error) error {
	var changes []string
	if c.State != "" {
		changes = append(changes, "state="+c.State)
	}
	for _, name := range slices.Sorted(maps.Keys(c.Limits)) {
		if limit := c.Limits[name]; limit == nil {
			changes = append(changes, "remove "+name)
		} else {
			changes = append(changes, fmt.Sprintf("%s=%d", name, *limit))
		}
	}
	e := audit.Entry{Act: act, Resource: "tenant " + c.Name, Change: strings.Join(changes, ", "), Outcome: "ok"}
	if who, ok := ctx.Value(callerKey{}).(*rights.Caller); ok {
		e.Principal, e.Address = who.Principal, who.Address
	}
	if err != nil {
		e.Outcome = fmt.Sprintf("%.500s", err)
	}
	t.log.Note(e)
	return err
}
