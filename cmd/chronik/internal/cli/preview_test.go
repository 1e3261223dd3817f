package cli

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// askConsole reports whether the console has accepted a request.
func askConsole(t *testing.T, method, path, body string, into any) bool {
	req, err := http.NewRequestWithContext(t.Context(), method, os.Getenv("CHRONIK_HTTP")+"/console/api/"+path, strings.NewReader(body))
	must(t, err)
	req.Header.Set("Content-Type", "application/json")
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	must(t, err)
	defer resp.Body.Close()
	must(t, json.NewDecoder(resp.Body).Decode(into))
	return resp.StatusCode == http.StatusOK
}

// TestConsoleAndCLIResetAlike uses a log from offset 10 to 20, with one record for each minute.
func TestConsoleAndCLIResetAlike(t *testing.T) {
	_, flags := node(t)
	with := func(args ...string) []string { return append(args, flags...) }
	first := time.Now().Add(-time.Hour).Truncate(time.Second)
	minute := func(n int) time.Time { return first.Add(time.Duration(n) * time.Minute) }
	var records strings.Builder
	for i := range 20 {
		fmt.Fprintf(&records, `{"value": "v", "timestamp": %q}`+"\n", minute(i).Format(time.RFC3339))
	}
	ok(t, records.String(), with("produce", "t", "--input", "json")...)
	ok(t, "", with("group", "reset", "expired", "--topic", "t", "--to", "2")...)
	ok(t, "", with("group", "reset", "current", "--topic", "t", "--to", "15")...)
	ok(t, "", with("topic", "delete-records", "t", "--before", "10")...)

	ok(t, "", with("topic", "create", "other")...)
	ok(t, "", with("group", "reset", "elsewhere", "--topic", "other", "--to", "0")...)

	const rejected = -1
	for _, c := range []struct {
		group, to            string
		value, want, skipped int64
	}{
		{"current", "earliest", 0, 10, -5},
		{"current", "latest", 0, 20, 5},
		{"current", "offset", 12, 12, -3},
		{"current", "offset", 3, 10, -5},
		{"current", "offset", 21, rejected, 0},
		{"current", "time", minute(13).UnixMilli(), 13, -2},
		{"current", "time", minute(1).UnixMilli(), 10, -5},
		{"current", "time", minute(30).UnixMilli(), 20, 5},
		{"current", "time", minute(600).UnixMilli(), rejected, 0},
		{"current", "shift", -2, 13, -2},
		{"current", "shift", math.MinInt64, 10, -5},
		{"current", "shift", math.MaxInt64, 20, 5},
		{"expired", "shift", 3, 10, 0},
		{"expired", "shift", 11, 13, 3},
		{"elsewhere", "latest", 0, 20, 10},
		{"elsewhere", "earliest", 0, 10, 0},
		{"elsewhere", "shift", 1, rejected, 0},
	} {
		target := map[string]string{
			"offset": fmt.Sprint("--to=", c.value), "shift": fmt.Sprint("--shift-by=", c.value),
			"time": "--to=" + time.UnixMilli(c.value).Format(time.RFC3339), "earliest": "--to=earliest", "latest": "--to=latest",
		}[c.to]
		r := command(t, "", with("group", "reset", c.group, "--topic", "t", target, "--dry-run", "--json")...)
		var console struct{ Moves []struct{ To, Records int64 } }
		body := fmt.Sprintf(`{"group": %q, "topic": "t", "to": %q, "value": %d}`, c.group, c.to, c.value)
		accepted := askConsole(t, http.MethodPost, "group/preview", body, &console)
		if c.want == rejected {
			if accepted || r.code == 0 {
				t.Errorf("%+v: the CLI has %+v, the console %v", c, r, console)
			}
			continue
		}
		var cli struct {
			Offsets []struct{ Offset, Skipped int64 }
		}
		must(t, json.Unmarshal([]byte(r.stdout), &cli))
		if want := fmt.Sprintf("[{%d %d}]", c.want, c.skipped); fmt.Sprint(cli.Offsets) != want || fmt.Sprint(console.Moves) != want {
			t.Errorf("%+v: the CLI has %v, the console %v", c, cli, console)
		}
	}
}

// TestConsoleAndCLIWarnAlike runs on a cluster whose default retention is 48 hours.
func TestConsoleAndCLIWarnAlike(t *testing.T) {
	_, flags := node(t)
	with := func(args ...string) []string { return append(args, flags...) }
	ok(t, "", with("cluster", "config", "set", "log.retention.ms=48h")...)
	const takes = "errors.deadletterqueue.group.enable"
	for i, c := range []struct{ has, change, want string }{ // a change without a value resets; none deletes the topic
		{"retention.ms=7d", "retention.ms=3 days", "Records older than 3 days will"},
		{"retention.ms=-1", "retention.ms=1h30m", "Records older than 90 minutes will"},
		{"retention.ms=7d", "retention.ms=0d", "All records will"},
		{"retention.ms=7d", "retention.ms", "Records older than 2 days will"},
		{"retention.ms=1d", "retention.ms", ""},
		{"retention.ms=7d", "retention.ms=-1", ""},
		{"retention.ms=7d", "retention.bytes=1GiB", "beyond 1.0 GiB"},
		{"cleanup.policy=compact", "retention.ms=1h", ""},
		{"cleanup.policy=compact", "cleanup.policy", "Records older than 2 days will"},
		{"cleanup.policy=compact", "delete.retention.ms=1h", "Tombstones older than 1 hour"},
		{"cleanup.policy=delete", "cleanup.policy=compact", "Compaction will"},
		{"search.enable=true", "search.enable", "index will be deleted"},
		{"search.enable=true", "search.enable=FALSE", "index will be deleted"},
		{takes + "=true", takes, "(workers) will hold its failed jobs"},
		{takes + "=true", "", "(workers) will hold its failed jobs"},
		{"search.enable=true", "", ""},
	} {
		topic := fmt.Sprint("dlq.", i)
		ok(t, "", with("topic", "create", topic, "-c", c.has)...)
		ok(t, "", with("group", "alter", "workers", "--set", "errors.deadletterqueue.topic.name="+topic)...)
		var console struct{ Effects []string }
		args := []string{"topic", "delete", topic}
		if name, value, sets := strings.Cut(c.change, "="); name == "" {
			askConsole(t, http.MethodGet, "topics/"+topic+"/deletion", "", &console.Effects)
		} else {
			args = []string{"topic", "alter", topic, map[bool]string{true: "--set", false: "--delete"}[sets], c.change}
			body := fmt.Sprintf(`{"topic": %q, "name": %q, "value": %s}`, topic, name, map[bool]string{true: strconv.Quote(value), false: "null"}[sets])
			askConsole(t, http.MethodPost, "config/preview", body, &console)
		}
		r := command(t, "", with(args...)...)
		_, warned, _ := strings.Cut(r.stderr, "warning: ")
		warned, _, _ = strings.Cut(warned, "\n")
		if r.code != 0 || warned != strings.Join(console.Effects, " ") || !strings.Contains(warned, c.want) || c.want == "" && warned != "" {
			t.Errorf("%+v: the CLI has %+v, the console %q", c, r, console.Effects)
		}
	}
}

func TestConsoleAndCLINameTheQueuesOfATopic(t *testing.T) {
	_, flags := node(t)
	with := func(line string) []string { return append(strings.Fields(line), flags...) }
	ok(t, "a\nb\nc\nd\n", with("produce jobs")...)
	ok(t, "", with("group reset workers --share --topic jobs --to 1")...)
	ok(t, "", with("group reset done --share --topic jobs --to latest")...)
	var change struct{ Effects []string }
	var deletion []string
	askConsole(t, http.MethodPost, "config/preview", `{"topic": "jobs", "name": "retention.ms", "value": "1h"}`, &change)
	askConsole(t, http.MethodGet, "topics/jobs/deletion", "", &deletion)
	for _, c := range []struct {
		line, want string
		console    []string
	}{
		{"topic alter jobs -c retention.ms=1h", "Share group workers may lose some of its 3 unfinished jobs.", change.Effects},
		{"topic delete jobs", "Share group workers will lose 3 unfinished jobs.", deletion},
	} {
		r := command(t, "", with(c.line)...)
		if !strings.Contains(r.stderr, c.want) || strings.Contains(r.stderr, "group done") || !slices.Contains(c.console, c.want) {
			t.Errorf("%s: the CLI has %+v, the console %q", c.line, r, c.console)
		}
	}
}

func TestSavingWarnsThatAnAlertStops(t *testing.T) {
	_, flags := node(t)
	with := func(line string) []string { return append(strings.Fields(line), flags...) }
	ok(t, "", with("topic create logs -c search.enable=true")...)
	for i, window := range []string{"", "--window 5m", "--window 1h", "", ""} {
		r := command(t, "", with("saved-search save errors logs "+window)...)
		if r.code != 0 || strings.Contains(r.stderr, "--window 1h") != (i == 3) {
			t.Errorf("save %d: %+v", i, r)
		}
	}
}
