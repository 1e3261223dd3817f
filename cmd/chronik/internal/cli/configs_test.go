package cli

import (
	"regexp"
	"testing"
)

func TestBrokerAndTopicConfigs(t *testing.T) {
	_, flags := node(t)
	with := func(args ...string) []string { return append(args, flags...) }
	shows := func(pattern string, args ...string) {
		t.Helper()
		if got := ok(t, "", with(args...)...); !regexp.MustCompile(pattern).MatchString(got) {
			t.Errorf("%v: %s, want %s", args, got, pattern)
		}
	}
	ok(t, "", with("topic", "create", "t")...)
	ok(t, "", with("cluster", "config", "set", "log.retention.ms=2d")...)
	shows(`log.retention.ms\s+172800000`, "cluster", "config", "get", "log.retention.ms")
	shows(`\nretention.ms\s+172800000`, "topic", "describe", "t", "--configs")
	ok(t, "", with("cluster", "config", "delete", "log.retention.ms")...)
	shows(`\nretention.ms\s+604800000`, "topic", "describe", "t", "--configs")
	fails(t, 1, "no.such", with("cluster", "config", "get", "no.such")...)
	fails(t, 1, "number of brokers", with("topic", "alter", "t", "--replication-factor", "2")...)
}
