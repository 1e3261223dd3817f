package cli

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
)

// overall calls do with a client that may request elections and reassignments. With --tenant, adm belongs to that
// tenant, where these are not allowed, so do gets a client for the same operator in the default tenant.
func (f *clientFlags) overall(ctx context.Context, a *app, adm *kadm.Client, do func(context.Context, *kadm.Client) error) error {
	if f.Tenant == "" {
		return do(ctx, adm)
	}
	outside := *f
	outside.Tenant = ""
	return outside.admin(a, do)
}

// fromOutside gives the topics of a tenant the names that overall's client knows them by: acme/orders.
func fromOutside[M ~map[string]V, V any](tenant string, topics M) M {
	if tenant == "" {
		return topics
	}
	named := make(M, len(topics))
	for topic, v := range topics {
		named[tenant+"/"+topic] = v
	}
	return named
}
