package cmdline

import (
	"reflect"
	"testing"
	"time"
)

func TestNumbersWithUnits(t *testing.T) {
	for _, c := range []struct{ key, text, want string }{
		{"retention.ms", "7d", "604800000"}, {"retention.ms", "1w12h", "648000000"}, {"retention.ms", "90m", "5400000"}, {"retention.ms", "-1", "-1"},
		{"log.retention.hours", "7d", "168"}, {"log.retention.hours", "90m", "90m"}, {"retention.ms", "7 parsecs", "7 parsecs"},
		{"retention.bytes", "1GB", "1000000000"}, {"retention.bytes", "1 GiB", "1073741824"}, {"segment.bytes", "512m", "536870912"},
		{"retention.bytes", "1.5kB", "1500"}, {"retention.bytes", "1.5b", "1.5b"}, {"retention.bytes", "9999999999T", "9999999999T"},
		{"log.scrub.bytes.per.second", "10MB", "10000000"}, {"cleanup.policy", "1d", "1d"}, {"flush.messages", "1k", "1k"},
	} {
		if got := ConfigNumber(c.key, c.text); got != c.want {
			t.Errorf("%s=%s is %s, want %s", c.key, c.text, got, c.want)
		}
	}
	for text, want := range map[string]time.Duration{"500ms": 500 * time.Millisecond, "2d": 48 * time.Hour, "1w1d1h": 193 * time.Hour, "0": 0, "1h30m": 90 * time.Minute} {
		if got, err := readDuration(text); err != nil || got != want {
			t.Errorf("%s is %v, %v, want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "30", "d", "1x", "1h 30m", "99999999w"} {
		if got, err := readDuration(text); err == nil {
			t.Errorf("%q is a duration of %v", text, got)
		}
	}
}

func TestURLsOfNodes(t *testing.T) {
	for text, want := range map[string]string{
		"http://a:1": "http://a:1", "https://proxy/x/": "https://proxy/x/", "127.0.0.1:6092": "http://127.0.0.1:6092", "localhost:1/": "http://localhost:1",
		"node1": "http://node1:6092", "[::1]:1": "http://[::1]:1", "[::1]": "http://[::1]:6092", ":6092": "http://:6092",
	} {
		if got := NodeURL(text); got != want {
			t.Errorf("%s is %s, want %s", text, got, want)
		}
	}
}

func TestSemicolonsInConfigValues(t *testing.T) {
	for text, want := range map[string]map[string]string{
		"a=1;b=2":                            {"a": "1", "b": "2"},
		"super.users=User:a;User:CN=b;c=3":   {"super.users": "User:a;User:CN=b", "c": "3"},
		`super.users=User:a\;User:b;other=x`: {"super.users": "User:a;User:b", "other": "x"},
	} {
		var got map[string]string
		if err := readPairs(text, reflect.ValueOf(&got).Elem()); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}
}
