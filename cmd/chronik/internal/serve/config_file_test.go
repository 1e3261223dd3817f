package serve

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestConfigFileValues checks that a value in the file means the same as on the command line. YAML itself reads 010 as
// eight, no as false, and 2026-12-20 as a time.
func TestConfigFileValues(t *testing.T) {
	file := filepath.Join(t.TempDir(), "chronik.yaml")
	parse := func(text string) (Command, error) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		var c Command
		_, err := c.Parse(newParser(&c), []string{"serve", "--config", file}, os.LookupEnv)
		return c, err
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
