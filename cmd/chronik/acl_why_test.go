package main

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/chronik-stream/chronik/auth"
)

// line returns an ACL from its short form.
func line(principal, host string, deny bool, o auth.Operation, kind auth.Kind, name string, prefixed bool) aclLine {
	return aclLine{Principal: principal, Host: host, rule: auth.Rule{Kind: kind, Name: name, Prefixed: prefixed, Operation: o, Deny: deny}}
}

func TestWhatDecides(t *testing.T) {
	acls := []aclLine{
		line("User:alice", "*", false, auth.Read, auth.Topic, "orders", true),
		line("User:alice", "*", true, auth.Read, auth.Topic, "orders-secret", false),
		line("User:*", "10.0.0.1", false, auth.All, auth.Topic, "*", false),
		line("User:bob", "*", false, auth.Write, auth.Group, "g", false),
	}
	for _, c := range []struct {
		principal string
		operation auth.Operation
		kind      auth.Kind
		name      string
		host      string
		free      bool
		want      string
	}{
		{"User:alice", auth.Read, auth.Topic, "orders-eu", "", false, "true acl 1"},
		{"User:alice", auth.Describe, auth.Topic, "orders-eu", "", false, "true acl 1"},
		{"User:alice", auth.Read, auth.Topic, "orders-secret", "", false, "false acl 1"},
		{"User:alice", auth.Describe, auth.Topic, "orders-secret", "", false, "true acl 1"}, // denying Read denies nothing else
		{"User:alice", auth.Read, auth.Topic, "orders-eu", "10.0.0.1", false, "true acl 2"},
		{"User:alice", auth.Write, auth.Topic, "orders-eu", "", false, "false no_acl 0"},
		{"User:carol", auth.Write, auth.Topic, "x", "10.0.0.1", false, "true acl 1"},
		{"User:carol", auth.Read, auth.Group, "g", "", true, "false no_acl 0"},
		{"User:carol", auth.Read, auth.Group, "h", "", true, "true no_acl 0"},
		{"User:carol", auth.Read, auth.Group, "h", "", false, "false no_acl 0"},
	} {
		host, _ := netip.ParseAddr(c.host)
		q := question{c.principal, c.operation, c.kind, c.name, host}
		d := q.decide(acls, c.free)
		if got := fmt.Sprint(d.Allowed, " ", d.Because, " ", len(d.ACLs)); got != c.want {
			t.Errorf("%s, %s from %q: %s, want %s", c.principal, &q, c.host, got, c.want)
		}
	}
}
