package client

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
)

// Overall calls do with a client that may request elections and reassignments. With --tenant, adm belongs to that
// tenant, where these are not allowed, so do gets a client for the same operator in the default tenant.
func (f *Flags) Overall(ctx context.Context, a *App, adm *kadm.Client, do func(context.Context, *kadm.Client) error) error {
	if f.Tenant == "" {
		return do(ctx, adm)
	}
	outside := *f
	outside.Tenant = ""
	return outside.Admin(a, do)
}

// FromOutside gives the topics of a tenant the names that Overall's client knows them by: acme/orders.
func FromOutside[M ~map[string]V, V any](tenant string, topics M) M {
	if tenant == "" {
		return topics
	}
	named := make(M, len(topics))
	for topic, v := range topics {
		named[tenant+"/"+topic] = v
	}
	return named
}
