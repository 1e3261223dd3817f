package cli

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestLimitsOf(t *testing.T) {
	number := func(n int64) *int64 { return &n }
	got, err := limitsOf([]string{"partitions=100", "storage_bytes=10GiB", "connections="})
	if diff := cmp.Diff(map[string]*int64{"partitions": number(100), "storage_bytes": number(10 << 30), "connections": nil}, got); err != nil || diff != "" {
		t.Errorf("%v %s", err, diff)
	}
	for _, wrong := range []string{"partitions", "partitions=many", "partitions=1.5"} {
		if _, err := limitsOf([]string{wrong}); err == nil {
			t.Errorf("%q is taken", wrong)
		}
	}
}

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
