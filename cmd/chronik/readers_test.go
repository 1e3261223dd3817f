package main

import (
	"os"
	"path/filepath"
	"strings"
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
		if got := configNumber(c.key, c.text); got != c.want {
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
		if got := nodeURL(text); got != want {
			t.Errorf("%s is %s, want %s", text, got, want)
		}
	}
}

// TestConfigFileValues checks that a value in the file means the same as on the command line. YAML itself reads 010 as
// eight, no as false, and 2026-12-20 as a time.
func TestConfigFileValues(t *testing.T) {
	file := filepath.Join(t.TempDir(), "chronik.yaml")
	parse := func(text string) (serveCmd, error) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		var c cli
		_, err := c.parse(newParser(&c, nil, nil), []string{"serve", "--config", file}, os.LookupEnv)
		return c.Serve, err
	}
	got, err := parse("\ufeffrack: 1\r\nnode-id: 010\r\ndata-dir: 2026-12-20\r\njoin: [a:1, b:2]\r\ngossip-key:\r\nwatchdog: 1s\r\nset:\r\n" +
		"  log.retention.hours: 072\r\n  log.cleanup.policy: [compact, delete]\r\n  num.partitions: 1_0\r\n")
	if err != nil {
		t.Fatal(err)
	}
	if got.Rack != "1" || got.NodeID != 10 || got.DataDir != "2026-12-20" || strings.Join(got.Join, " ") != "a:1 b:2" || got.Watchdog != time.Second ||
		got.Set["log.retention.hours"] != "072" || got.Set["log.cleanup.policy"] != "compact,delete" || got.Set["num.partitions"] != "1_0" {
		t.Errorf("read as %+v", got)
	}
	got, err = parse("join: a:1,b:2\nset: [num.partitions=3, log.cleanup.policy=delete]\n")
	if err != nil || len(got.Join) != 2 || got.Set["num.partitions"] != "3" || len(got.Set) != 2 {
		t.Errorf("read as %+v, %v", got, err)
	}
	for text, says := range map[string]string{
		"rack: [a, b]":                           "line 1: rack: takes one value",
		"\nwatchdog: 30":                         "write 30s",
		"node-id: one":                           `"one" is not a whole number`,
		"set: {log: {retention: {hours: 72}}}":   "log: takes one value",
		"rack: a\nrack: b":                       `"rack" already defined`,
		"set:\n  a: 1\n  a: 2":                   `"a" already defined`,
		"- rack":                                 "want lines of FLAG: VALUE",
		"rack=1":                                 "want lines of FLAG: VALUE",
		"data_dir: /tmp":                         "did you mean data-dir?",
		"num.partitions: 3":                      "below set:",
		"join: [{a: b}]":                         "join: takes one value",
		"bootstrap-expect: 99999999999999999999": "out of range",
	} {
		_, err := parse(text)
		if err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v, want %q", text, err, says)
			continue
		}
		for _, word := range []string{"int32", "interface", "unmarshal !!", "string)", "map["} {
			if strings.Contains(err.Error(), word) {
				t.Errorf("%q: %v speaks Go", text, err)
			}
		}
	}
}

func TestUnreadVariables(t *testing.T) {
	var c cli
	app := newParser(&c, nil, nil).Model
	environment := []string{
		"CHRONIK_DATA_DIR=/data", "CHRONIK_SERVICE_HOST=10.0.0.1", "CHRONIK_SERVICE_PORT=9092", "CHRONIK_SERVICE_PORT_KAFKA=9092",
		"CHRONIK_PORT=tcp://10.0.0.1:9092", "CHRONIK_PORT_9092_TCP=tcp://10.0.0.1:9092", "CHRONIK_PORT_9092_TCP_PROTO=tcp",
		"CHRONIK_PORT_9092_TCP_PORT=9092", "CHRONIK_PORT_9092_TCP_ADDR=10.0.0.1", "CHRONIK_HEADLESS_SERVICE_HOST=10.0.0.2", "HOME=/root",
	}
	if got := unknownVariables(app, environment, true); len(got) > 0 {
		t.Errorf("warnings of what Kubernetes sets: %q", got)
	}
	for name, says := range map[string]string{
		"CHRONIK_DATADIR": "did you mean CHRONIK_DATA_DIR?", "CHRONIK_BOOTSTRAP_SERVERS": "did you mean CHRONIK_BOOTSTRAP_SERVER?",
		"chronik_data_dir": "did you mean CHRONIK_DATA_DIR?", "CHRONIK_NUM_PARTITIONS": "--set num.partitions=", "CHRONIK_KAFKA_LISTNE": "did you mean CHRONIK_KAFKA_LISTEN?",
	} {
		if got := unknownVariables(app, []string{name + "=secret"}, false); len(got) != 1 || !strings.HasSuffix(strings.TrimSuffix(got[0], "…, in CHRONIK_SET, or below set: in the file"), says) || strings.Contains(got[0], "secret") {
			t.Errorf("%s: %q, want %q", name, got, says)
		}
	}
	if all, near := unknownVariables(app, []string{"CHRONIK_BIN=x"}, true), unknownVariables(app, []string{"CHRONIK_BIN=x"}, false); len(all) != 1 || len(near) != 0 {
		t.Errorf("a variable that resembles none: %q, %q", all, near)
	}
}
