package config

import (
	"strings"
	"testing"
)

func TestCheckTier(t *testing.T) {
	const on = "remote.storage.enable=true "
	overrides := func(text string) map[string]string {
		m := map[string]string{}
		for pair := range strings.FieldsSeq(text) {
			key, value, _ := strings.Cut(pair, "=")
			m[key] = value
		}
		return m
	}
	for _, c := range []struct{ old, next, want string }{
		{"", on, ""},
		{"", "retention.ms=1 local.retention.ms=2", ""}, // Kafka checks it only for tiered topics
		{"", on + "retention.ms=1 local.retention.ms=2", "must not exceed"},
		{"", on + "local.retention.ms=-1", "must not exceed"},
		{"", on + "retention.ms=-1 local.retention.ms=-1", ""},
		{"", on + "retention.bytes=5 local.retention.bytes=6", "must not exceed"},
		{"", on + "local.retention.ms=5 remote.copy.lag.ms=6", "remote.copy.lag.ms"},
		{"", on + "cleanup.policy=compact,delete", "compacted"},
		{on, on + "remote.log.copy.disable=true", ""},
		{on, on + "remote.log.copy.disable=true local.retention.bytes=1", "must equal"},
		{on, "", "remote.log.delete.on.disable"},
		{on, "remote.log.delete.on.disable=true", ""},
	} {
		err := CheckTier(overrides(c.old), overrides(c.next), Layers{})
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q to %q: %v, want %q", c.old, c.next, err, c.want)
		}
	}
}
