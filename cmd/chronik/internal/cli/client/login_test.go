package client

import "testing"

func TestTenantInLogin(t *testing.T) {
	for _, c := range []struct {
		tenant, user, want string
		ok                 bool
	}{{"", "", "", true}, {"", "alice", "alice", true}, {"", "acme/alice", "acme/alice", true}, {"acme", "root", "acme/@root", true}, {"acme", "", "", false}, {"acme", "acme/alice", "", false}} {
		if got, err := (&loginFlags{Tenant: c.tenant, User: c.user}).name(); got != c.want || (err == nil) != c.ok {
			t.Errorf("%+v: %q, %v", c, got, err)
		}
	}
}
