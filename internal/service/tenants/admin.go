package tenants

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/raftmeta"
)

// limits are the names of limits that have an effect.
var limits = []string{
	raftmeta.LimitProduceBytes, raftmeta.LimitFetchBytes, raftmeta.LimitStorageBytes, raftmeta.LimitPartitions, raftmeta.LimitConnections,
	raftmeta.LimitSearchMS, raftmeta.LimitIndexMS, raftmeta.LimitRequestMS, raftmeta.LimitSchemaBytes,
}

// The user-facing names of the states. The last one cannot be requested by name: see Delete.
const (
	active    = "active"
	suspended = "suspended"
	deleting  = "deleting"
)

var stateNames = map[raftmeta.TenantState]string{
	raftmeta.TenantActive: active, raftmeta.TenantSuspended: suspended, raftmeta.TenantDeleting: deleting,
}

func refuse(status int, format string, args ...any) error {
	return &apitypes.Refusal{Status: status, Text: fmt.Sprintf(format, args...)}
}

// Tenants implements rest.Tenants.
func (k *Keeper) Tenants(ctx context.Context) []apitypes.Tenant {
	img, used := k.o.Meta.Image(), k.here()
	elsewhere := map[string]Usage{}
	list := []apitypes.Tenant{}
	for t := range img.Tenants() {
		if len(list) == 0 {
			elsewhere = k.askOthers(ctx)
		}
		u := used[t.Name].plus(elsewhere[t.Name])
		list = append(list, apitypes.Tenant{
			Name: t.Name, State: stateNames[t.State], Limits: orEmpty(t.Limits),
			Usage: map[string]int64{
				raftmeta.LimitStorageBytes: u.StorageBytes, raftmeta.LimitConnections: u.Connections, raftmeta.LimitPartitions: img.TenantPartitions(t.Name),
			},
		})
	}
	return list
}

func orEmpty(m map[string]int64) map[string]int64 {
	if m == nil {
		return map[string]int64{}
	}
	return m
}

// Create implements rest.Tenants.
func (k *Keeper) Create(ctx context.Context, change apitypes.TenantChange) error {
	if !raftmeta.ValidTenantName(change.Name) {
		return refuse(http.StatusBadRequest, "tenant %q: a name has 1 to 63 of a-z, 0-9 and -, and - neither first nor last", change.Name)
	}
	if t, exists := k.o.Meta.Image().Tenant(change.Name); exists {
		return refuse(http.StatusConflict, "there is a tenant %s, which is %s", t.Name, stateNames[t.State])
	}
	return k.put(ctx, raftmeta.Tenant{Name: change.Name}, change)
}

// Change implements rest.Tenants.
func (k *Keeper) Change(ctx context.Context, change apitypes.TenantChange) error {
	t, err := k.find(change.Name)
	if err != nil {
		return err
	}
	return k.put(ctx, t, change)
}

// Delete implements rest.Tenants. The tenant's data is removed asynchronously.
func (k *Keeper) Delete(ctx context.Context, name string) error {
	t, err := k.find(name)
	if err != nil {
		return err
	}
	t.State = raftmeta.TenantDeleting
	return k.put(ctx, t, apitypes.TenantChange{})
}

func (k *Keeper) find(name string) (raftmeta.Tenant, error) {
	t, ok := k.o.Meta.Image().Tenant(name)
	switch {
	case !ok:
		return raftmeta.Tenant{}, refuse(http.StatusNotFound, "no such tenant: %s", name)
	case t.State == raftmeta.TenantDeleting:
		return raftmeta.Tenant{}, refuse(http.StatusConflict, "tenant %s is being deleted", name)
	}
	return *t, nil
}

// put commits a tenant with a change.
func (k *Keeper) put(ctx context.Context, t raftmeta.Tenant, change apitypes.TenantChange) error {
	switch change.State {
	case "":
	case active:
		t.State = raftmeta.TenantActive
	case suspended:
		t.State = raftmeta.TenantSuspended
	default:
		return refuse(http.StatusBadRequest, "state %q: want %s or %s", change.State, active, suspended)
	}
	t.Limits = maps.Clone(orEmpty(t.Limits))
	for name, limit := range change.Limits {
		switch {
		case !slices.Contains(limits, name):
			return refuse(http.StatusBadRequest, "there is no limit %q: want %s", name, strings.Join(limits, ", "))
		case limit == nil:
			delete(t.Limits, name)
		case *limit < 0:
			return refuse(http.StatusBadRequest, "limit %s is %d: want 0 or more", name, *limit)
		default:
			t.Limits[name] = *limit
		}
	}
	_, err := k.o.Meta.Propose(ctx, &raftmeta.PutTenant{Tenant: t})
	switch {
	case err == nil:
		k.o.Logger.Info("tenant changed", "tenant", t.Name, "state", stateNames[t.State], "limits", t.Limits)
		return nil
	case errors.Is(err, raftmeta.ErrTenantChanged), errors.Is(err, raftmeta.ErrUnknownTenant):
		return refuse(http.StatusConflict, "%v: try again", err)
	case errors.Is(err, raftmeta.ErrLimitExceeded):
		return refuse(http.StatusConflict, "%v", err)
	case errors.Is(err, raftmeta.ErrDiskFull):
		return refuse(http.StatusServiceUnavailable, "%v", err)
	}
	return refuse(http.StatusServiceUnavailable, "the change may or may not be made: %v", err)
}
