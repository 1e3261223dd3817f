package units

import (
	"testing"
	"time"
)

func TestNumbersWithUnits(t *testing.T) {
	for _, c := range []struct{ key, text, want string }{
		{"retention.ms", "7d", "604800000"}, {"retention.ms", "1w12h", "648000000"}, {"retention.ms", "90m", "5400000"}, {"retention.ms", "-1", "-1"},
		{"log.retention.hours", "7d", "168"}, {"log.retention.hours", "90m", "90m"}, {"retention.ms", "7 parsecs", "7 parsecs"},
		{"retention.bytes", "1GB", "1000000000"}, {"retention.bytes", "1 GiB", "1073741824"}, {"segment.bytes", "512m", "536870912"},
		{"retention.bytes", "1.5kB", "1500"}, {"retention.bytes", "1.5b", "1.5b"}, {"retention.bytes", "9999999999T", "9999999999T"},
		{"retention.ms", "3 days", "259200000"}, {"retention.ms", "1.5d", "129600000"}, {"retention.ms", "30min", "1800000"},
		{"retention.ms", "1 Hour", "3600000"}, {"retention.ms", "1M", "1M"}, {"retention.ms", "1 month", "1 month"}, {"retention.ms", "999 years", "999 years"},
		{"log.scrub.bytes.per.second", "10MB", "10000000"}, {"cleanup.policy", "1d", "1d"}, {"flush.messages", "1k", "1k"},
	} {
		if got := ConfigNumber(c.key, c.text); got != c.want {
			t.Errorf("%s=%s is %s, want %s", c.key, c.text, got, c.want)
		}
	}
	for text, want := range map[string]time.Duration{"500ms": 500 * time.Millisecond, "2d": 48 * time.Hour, "1w1d1h": 193 * time.Hour, "0": 0, "1h30m": 90 * time.Minute} {
		if got, err := Duration(text); err != nil || got != want {
			t.Errorf("%s is %v, %v, want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "30", "d", "1x", "1h 30m", "99999999w"} {
		if got, err := Duration(text); err == nil {
			t.Errorf("%q is a duration of %v", text, got)
		}
	}
}
