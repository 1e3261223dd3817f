package cli

import (
	"strings"
	"testing"
)

// TestOffsetsBeyondTheEnd checks that a number which looks like a time neither moves a group nor silently reads nothing.
func TestOffsetsBeyondTheEnd(t *testing.T) {
	_, flags := node(t)
	with := func(args ...string) []string { return append(args, flags...) }
	ok(t, "", with("topic", "create", "t", "--partitions", "2")...)
	ok(t, "a\nb\nc\n", with("produce", "t", "--partition", "1")...)
	for _, args := range [][]string{{"group", "reset", "g", "--topic", "t", "--to"}, {"consume", "t", "--from"}} {
		for value, advice := range map[string]string{"4": "beyond the end of t, which is 3", "20261220": "2026-12-20", "1797770123896": "2026-12-20T12:35:23.896Z"} {
			if r := command(t, "", with(append(args, value)...)...); r.code != 1 || r.stdout != "" || !strings.Contains(r.stderr, advice) {
				t.Errorf("%v %s: %+v, want %q", args, value, r, advice)
			}
		}
	}
	if r := command(t, "", with("consume", "t", "--partition", "2")...); r.code != 1 || !strings.Contains(r.stderr, "only 0 to 1") {
		t.Errorf("a partition that is not there: %+v", r)
	}
	if got := ok(t, "", with("consume", "t", "--from", "2")...); got != "c\n" {
		t.Errorf("from offset 2 on: %q", got)
	}
	if r := command(t, "", with("consume", "t", "--from", "yesterday")...); r.stdout != "a\nb\nc\n" || !strings.Contains(r.stderr, "--from: read as 20") {
		t.Errorf("from yesterday on: %+v", r)
	}
	if got := ok(t, "", with("group", "reset", "g", "--topic", "t", "--to", "2", "--json")...); !strings.Contains(got, `"offset": 2`) || !strings.Contains(got, `"offset": 0`) {
		t.Errorf("reset to 2, which one partition has not: %s", got)
	}
}
