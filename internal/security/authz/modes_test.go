package authz

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/cluster/liveconfig"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/raftmeta"
)

func worldIn(t *testing.T, mode string) *world {
	w := newWorld(t)
	w.o.Settings = liveconfig.New(1, map[string]string{config.Security: mode, config.SuperUsers: "User:root"})
	return w
}

func TestOnlySuperUsersReachTenantsOnceLoginIsRequired(t *testing.T) {
	for _, mode := range []string{config.SecurityOpen, config.SecurityObserving, config.SecurityEnforcing} {
		for _, required := range []bool{false, true} {
			w := worldIn(t, mode)
			w.o.LoginRequired = required
			for _, user := range []string{"root", "bob", "ANONYMOUS"} {
				want := user == "root" || !required && mode != config.SecurityEnforcing
				home := w.Of(Caller{Principal: "User:" + user})
				guest := w.Of(Caller{Tenant: "acme", Principal: Operator(user)})
				for what, got := range map[string]bool{
					"act as a super user":   home.MayAsSuper(),
					"manage tenants":        home.MayManageTenants(),
					"read a tenant's topic": guest.May(acl.Read, acl.Topic, "t"),
				} {
					if got != want {
						t.Errorf("%s, login required %t: %s may %s: %t", mode, required, user, what, got)
					}
				}
			}
			if !w.Of(Caller{Principal: Local}).MayManageTenants() {
				t.Errorf("%s: the local socket is locked out", mode)
			}
			if w.Of(Caller{Tenant: "acme", Principal: "User:root"}).MayManageTenants() {
				t.Errorf("%s: a user of a tenant manages tenants", mode)
			}
		}
	}
}

func TestWithoutTenantsAnOpenClusterCanCreateItsFirstSuperUser(t *testing.T) {
	w := worldIn(t, config.SecurityOpen)
	w.o.LoginRequired, w.img = true, raftmeta.NewImage()
	if bob := w.Of(Caller{Principal: "User:bob"}); !bob.MayAsSuper() || bob.MayManageTenants() {
		t.Errorf("bob acts as a super user: %t; manages tenants: %t", bob.MayAsSuper(), bob.MayManageTenants())
	}
}

func TestHosts(t *testing.T) {
	for _, c := range []struct {
		host, address string
		matches       bool
	}{
		{"10.0.0.0/8", "10.255.0.1", true},
		{"10.0.0.0/8", "11.0.0.1", false},
		{"10.1.2.3/16", "10.1.0.1", true},
		{"10.0.0.0/8", "::ffff:10.0.0.1", true},
		{"::ffff:10.0.0.0/104", "10.0.0.1", true},
		{"0.0.0.0/0", "2001:db8::1", false},
		{"2001:db8::/32", "2001:db8:1::1", true},
		{"fe80::/10", "fe80::1%eth0", true},
		{"0:0:0:0:0:0:0:1", "::1", true},
		{"10.0.0.1", "10.0.0.2", false},
		{"10.0.0.0/33", "10.0.0.1", false},
	} {
		w, address := newWorld(t), netip.MustParseAddr(c.address)
		w.apply(&raftmeta.AlterACLs{Add: []raftmeta.ACL{
			readACL("acme", "User:alice", c.host, "allowed", Allow),
			readACL("acme", "User:alice", "*", "denied", Allow), readACL("acme", Everybody, c.host, "denied", Deny),
		}})
		alice := w.Of(Caller{Tenant: "acme", Principal: "User:alice", Address: address})
		allows, denies := alice.Has(acl.Read, acl.Topic, "allowed"), !alice.Has(acl.Read, acl.Topic, "denied")
		if allows != c.matches || denies != c.matches || acl.IsFrom(c.host, address) != c.matches {
			t.Errorf("%+v: allows %t, denies %t", c, allows, denies)
		}
	}
}

func TestObservingReportsWhatEnforcingWouldChange(t *testing.T) {
	for name, check := range map[string]func(r Rights, i int) bool{
		"operation":    func(r Rights, _ int) bool { return r.May(acl.Read, acl.Topic, "t") },
		"topics":       func(r Rights, i int) bool { return r.Sees(acl.Topic, fmt.Sprint(i)) },
		"groups":       func(r Rights, i int) bool { return r.Sees(acl.Group, fmt.Sprint(i)) },
		"transactions": func(r Rights, i int) bool { return r.Sees(acl.TransactionalID, fmt.Sprint(i)) },
		"super user":   func(r Rights, _ int) bool { return r.MayAsSuper() },
		"tenants":      func(r Rights, _ int) bool { return r.MayManageTenants() },
	} {
		var log bytes.Buffer
		w := worldIn(t, config.SecurityObserving)
		w.o.Logger = slog.New(slog.NewTextHandler(&log, nil))
		for i := range 10 {
			if !check(w.Of(Caller{Principal: "User:bob"}), i) || !check(w.Of(Caller{Principal: "User:root"}), i) {
				t.Errorf("%s: denied while observing", name)
			}
		}
		if text := log.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, "User:bob") {
			t.Errorf("%s: %q", name, text)
		}
	}
}
