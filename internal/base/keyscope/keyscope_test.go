package keyscope

import (
	"strings"
	"testing"
)

func TestWhatAScopeAllows(t *testing.T) {
	for _, c := range []struct {
		scope    Scope
		reads    string
		monitors bool
	}{
		{"", "logs logs-a orders", true},
		{"monitor", "", true},
		{"read:*", "logs logs-a orders", false},
		{"read:logs", "logs", false},
		{"monitor read:logs-* read:*ers", "logs-a orders", true},
		{"write:*", "", false},
	} {
		var reads []string
		for _, topic := range []string{"logs", "logs-a", "orders"} {
			if c.scope.Reads(topic) {
				reads = append(reads, topic)
			}
		}
		if strings.Join(reads, " ") != c.reads || c.scope.Monitors() != c.monitors || Of(c.scope.Grants()) != c.scope {
			t.Errorf("%q reads %q, monitors %v", c.scope, reads, c.scope.Monitors())
		}
	}
}

func TestInvalidScopes(t *testing.T) {
	for _, topics := range [][]string{nil, {""}, {"a monitor"}, {"a,b"}, {"log?"}, {"/a.*/"}, {"[a]"}, {"a\n"}} {
		if scope, err := New(topics, false); err == nil {
			t.Errorf("%q gives %q", topics, scope)
		}
	}
}
