package cli

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/broker"
)

func TestSuperUserStatusEndsWithTheUser(t *testing.T) {
	socket := addressedNode(t).socket
	ok(t, "", "tenant", "create", "acme", "-b", socket)
	for mode, flags := range map[string][]string{"open": {"-b", socket}, "enforcing": {"-b", socket, "--tenant", "acme"}} {
		with := func(line string) []string { return append(strings.Fields(line), flags...) }
		for _, step := range []struct {
			command, prints string
			super           bool
		}{
			{"user create ops --super", "can log in", true},
			{"acl create ops read --topic orders", "", true},
			{"user delete ops", "topic orders", false},
			{"user create ops", "can log in", false},
			{"user promote ops", "is a super user", true},
			{"user demote ops", "no longer", false},
		} {
			if got := ok(t, "", with(step.command)...); !strings.Contains(got, step.prints) {
				t.Errorf("%s: %q", step.command, got)
			}
			got := ok(t, "", with("security show")...)
			if !strings.Contains(got, mode) || strings.Contains(got, "User:ops") != step.super {
				t.Errorf("%v, after %s: %q", flags, step.command, got)
			}
		}
		fails(t, 1, "is not a super user", with("user demote ops")...)
		fails(t, 2, "other clients", with("user create * --super")...)
	}
	fails(t, 2, "semicolon", "user", "create", "a;User:bob", "--super", "-b", socket)
}

func TestStartupSuperUsersAreShownAndStay(t *testing.T) {
	dir := t.TempDir()
	nodeOn(t, dir, func(o *broker.Options) {
		o.Config = map[string]string{"super.users": "User:root", "chronik.security": "enforcing"}
	})
	socket := filepath.Join(dir, broker.LocalSocket)
	got := ok(t, "", "security", "show", "-b", socket)
	if !strings.Contains(got, "enforcing") || !strings.Contains(got, "User:root") {
		t.Errorf("security show: %q", got)
	}
	fails(t, 1, "restart the node", "user", "demote", "root", "-b", socket)
}
