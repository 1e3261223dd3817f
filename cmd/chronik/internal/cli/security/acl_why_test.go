package security

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/chronik-stream/chronik/internal/security/acl"
)

// line returns an ACL from its short form.
func line(principal, host string, deny bool, o acl.Operation, kind acl.Kind, name string, prefixed bool) aclLine {
	return aclLine{Principal: principal, Host: host, rule: acl.Rule{Kind: kind, Name: name, Prefixed: prefixed, Operation: o, Deny: deny}}
}

func TestWhatDecides(t *testing.T) {
	acls := []aclLine{
		line("User:alice", "*", false, acl.Read, acl.Topic, "orders", true),
		line("User:alice", "*", true, acl.Read, acl.Topic, "orders-secret", false),
		line("User:*", "10.0.0.1", false, acl.All, acl.Topic, "*", false),
		line("User:bob", "*", false, acl.Write, acl.Group, "g", false),
	}
	for _, c := range []struct {
		principal string
		operation acl.Operation
		kind      acl.Kind
		name      string
		host      string
		free      bool
		want      string
	}{
		{"User:alice", acl.Read, acl.Topic, "orders-eu", "", false, "true acl 1"},
		{"User:alice", acl.Describe, acl.Topic, "orders-eu", "", false, "true acl 1"},
		{"User:alice", acl.Read, acl.Topic, "orders-secret", "", false, "false acl 1"},
		{"User:alice", acl.Describe, acl.Topic, "orders-secret", "", false, "true acl 1"}, // denying Read denies nothing else
		{"User:alice", acl.Read, acl.Topic, "orders-eu", "10.0.0.1", false, "true acl 2"},
		{"User:alice", acl.Write, acl.Topic, "orders-eu", "", false, "false no_acl 0"},
		{"User:carol", acl.Write, acl.Topic, "x", "10.0.0.1", false, "true acl 1"},
		{"User:carol", acl.Read, acl.Group, "g", "", true, "false no_acl 0"},
		{"User:carol", acl.Read, acl.Group, "h", "", true, "true no_acl 0"},
		{"User:carol", acl.Read, acl.Group, "h", "", false, "false no_acl 0"},
	} {
		host, _ := netip.ParseAddr(c.host)
		q := question{c.principal, c.operation, c.kind, c.name, host}
		d := q.decide(acls, c.free)
		if got := fmt.Sprint(d.Allowed, " ", d.Because, " ", len(d.ACLs)); got != c.want {
			t.Errorf("%s, %s from %q: %s, want %s", c.principal, &q, c.host, got, c.want)
		}
	}
}
