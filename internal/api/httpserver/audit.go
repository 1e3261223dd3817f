package httpserver

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/internal/security/audit"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/internal/service/apitypes"
)

// callerKey is the context key of a *authz.Caller, which Gate.admit fills in for the audit log.
type callerKey struct{}

// note writes a change and its outcome to the audit log, and returns err.
func (a *APIs) note(ctx context.Context, act, resource, change string, err error) error {
	e := audit.Entry{Act: act, Resource: resource, Change: change, Outcome: "ok"}
	if who, ok := ctx.Value(callerKey{}).(*authz.Caller); ok {
		e.Principal, e.Address = who.Principal, who.Address
	}
	if err != nil {
		e.Outcome = fmt.Sprintf("%.500s", err)
	}
	a.Audit.Note(e)
	return err
}

// auditedTenants does not embed the interface, so that a new method cannot bypass the log unnoticed.
type auditedTenants struct{ apis *APIs }

func (t auditedTenants) Tenants(ctx context.Context) []apitypes.Tenant {
	return t.apis.Tenants.Tenants(ctx)
}

func (t auditedTenants) Create(ctx context.Context, c apitypes.TenantChange) error {
	return t.apis.note(ctx, "CreateTenant", "tenant "+c.Name, describe(c), t.apis.Tenants.Create(ctx, c))
}

func (t auditedTenants) Change(ctx context.Context, c apitypes.TenantChange) error {
	return t.apis.note(ctx, "AlterTenant", "tenant "+c.Name, describe(c), t.apis.Tenants.Change(ctx, c))
}

func (t auditedTenants) Delete(ctx context.Context, name string) error {
	return t.apis.note(ctx, "DeleteTenant", "tenant "+name, "", t.apis.Tenants.Delete(ctx, name))
}

func describe(c apitypes.TenantChange) string {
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
	return strings.Join(changes, ", ")
}
