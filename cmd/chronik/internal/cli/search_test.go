package cli

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/search"
)

// eventually repeats a command until it prints the wanted output, because records are searchable only a moment after
// they are produced.
func eventually(t *testing.T, want string, args ...string) {
	t.Helper()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(20 * time.Second); ; <-tick.C {
		got := command(t, "", args...)
		if got.code == 0 && got.stdout == want {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("chronik %s: %+v\nwant %q", strings.Join(args, " "), got, want)
		}
	}
}

func TestSearchCommand(t *testing.T) {
	_, flags := node(t)
	with := func(args ...string) []string { return append(args, flags...) }
	if r := command(t, "", "search", "logs", "disk"); r.code != 1 || !strings.Contains(r.stderr, "topic logs does not exist; `chronik topic list` shows") {
		t.Errorf("no such topic: %+v", r)
	}
	ok(t, "", with("topic", "create", "logs")...)
	const enable = "topic alter logs --set search.enable=true"
	if r := command(t, "", "search", "logs", "disk"); r.code != 1 || !strings.Contains(r.stderr, "chronik "+enable) {
		t.Errorf("a topic that is not searchable: %+v", r)
	}
	ok(t, "", with(strings.Fields(enable)...)...)
	ok(t, "a:disk full\nb:{\"msg\":\"disk\\u0007 slow\",\"ms\":7}\nlonger:nothing\n", with("produce", "logs", "--key-separator", ":")...)
	eventually(t, "2\n", "search", "logs", "disk", "--count")

	lines := strings.Split(ok(t, "", "search", "logs", "disk OR nothing"), "\n")
	if len(lines) != 4 {
		t.Fatalf("three matches are printed as %q", lines)
	}
	for i, want := range []string{"0:2  longer  nothing", `0:1  b       {"msg":"disk\u0007 slow","ms":7}`, "0:0  a       disk full"} {
		if _, rest, _ := strings.Cut(lines[i], "  "); rest != want {
			t.Errorf("line %d is %q, want %q", i, rest, want)
		}
	}
	var line search.FoundLine
	if got := ok(t, "", "search", "logs", "slow", "--json"); json.Unmarshal([]byte(got), &line) != nil || line.Offset != 1 || *line.Key != "b" || line.Timestamp == nil {
		t.Errorf("a match in JSON: %s", got)
	}
	if r := command(t, "", "search", "logs", "disk", "-n", "1"); strings.Count(r.stdout, "\n") != 1 || !strings.Contains(r.stderr, "There are more") {
		t.Errorf("one of two: %+v", r)
	}
	if got := ok(t, "", "search", "logs", "disk", "--to", "-1h"); got != "" {
		t.Errorf("an hour ago there was %q", got)
	}
	if r := command(t, "", "search", "logs", "[disk"); r.code != 0 || !strings.Contains(r.stdout, "disk full") || !strings.Contains(r.stderr, "Searched as text") {
		t.Errorf("invalid syntax: %+v", r)
	}
	if r := command(t, "", "search", "logs", "--from", "soon"); r.code != 2 || !strings.Contains(r.stderr, "2026-12-20") {
		t.Errorf("a time that is none: %+v", r)
	}
	if got := ok(t, "", with("topic", "describe", "logs")...); !strings.Contains(got, "Search:   green, 3 records") {
		t.Errorf("describe: %s", got)
	}
}

// The matches need several pages, first for their number, and then also for their size.
func TestSearchForAllMatches(t *testing.T) {
	_, flags := node(t)
	with := func(args ...string) []string { return append(args, flags...) }
	ok(t, "", with("topic", "create", "logs", "-p", "3", "-c", "search.enable=true")...)
	const count = search.MaxPage + 500
	var input strings.Builder
	for i := range count {
		fmt.Fprintf(&input, "%d:{\"@timestamp\":%d,\"n\":%[1]d}\n", i, 1767225600000+i/700)
	}
	ok(t, input.String(), with("produce", "logs", "--key-separator", ":")...)
	check := func(want int, args ...string) {
		t.Helper()
		seen, last := map[string]bool{}, time.Now().AddDate(1000, 0, 0)
		for text := range strings.Lines(ok(t, "", append([]string{"search", "logs", "--json"}, args...)...)) {
			var line search.FoundLine
			if err := json.Unmarshal([]byte(text), &line); err != nil || seen[*line.Key] || line.Time.After(last) {
				t.Fatalf("%s: %s is repeated or out of order: %v", args, text, err)
			}
			seen[*line.Key], last = true, *line.Time
		}
		if len(seen) != want {
			t.Errorf("%s: %d matches, want %d", args, len(seen), want)
		}
	}
	check(count, "--all")
	check(search.MaxPage+1, "-n", fmt.Sprint(search.MaxPage+1))
	ok(t, "", with("cluster", "config", "set", "search.max.result.window=300")...)
	check(2000, "n:<2000", "--all")
}

func TestGetAndSearchShowWhatWasWritten(t *testing.T) {
	_, flags := node(t)
	with := func(args ...string) []string { return append(args, flags...) }
	ok(t, "", with("topic", "create", "users")...)
	if r := command(t, "", "get", "users", "a"); r.code != 1 || !strings.Contains(r.stderr, "search.enable=true search.format=none") {
		t.Errorf("a topic without an index: %+v", r)
	}
	ok(t, "", with("topic", "alter", "users", "--set", "search.enable=true")...)
	ok(t, "a|{\"value\":\"on\"}\na|on\nb|{\"value\":null}\nc|1\nc|\n", with("produce", "users", "--key-separator", "|", "--tombstones")...)
	eventually(t, "on\n", "get", "users", "a")
	eventually(t, "{\"value\":null}\n", "get", "users", "62", "--hex")
	for key, want := range map[string]string{"c": "tombstone at offset 4", "d": "no record"} {
		if r := command(t, "", "get", "users", key); r.code != 1 || r.stdout != "" || !strings.Contains(r.stderr, want) {
			t.Errorf("get %s: %+v", key, r)
		}
	}
	if r := command(t, "", "get", "users", "a", "--before", "-1h", "--json"); r.code != 1 || !strings.Contains(r.stdout, `"deleted":false`) {
		t.Errorf("before the first record: %+v", r)
	}
	printed := ok(t, "", "search", "users")
	for _, want := range []string{`a  {"value":"on"}`, "a  on\n", `b  {"value":null}`, "c  (tombstone)"} {
		if !strings.Contains(printed, want) {
			t.Errorf("search does not print %q:\n%s", want, printed)
		}
	}
}

func TestTimeFlagsFollowTheTimeField(t *testing.T) {
	_, flags := node(t)
	with := func(args ...string) []string { return append(args, flags...) }
	for topic, want := range map[string]string{"plain": "0\n", "timed": "1\n"} {
		ok(t, "", with("topic", "create", topic, "-c", "search.enable=true")...)
		ok(t, `{"@timestamp":"2026-01-31T12:00:00Z","at":"2026-01-31T12:00:00Z"}`+"\n", with("produce", topic)...)
		if topic == "timed" {
			ok(t, "", with("topic", "alter", topic, "--set", "search.time.field=at")...)
		}
		eventually(t, "1\n", "search", topic, "--count")
		eventually(t, want, "search", topic, "--to", "2026-02-01T00:00:00Z", "--count")
	}
}
