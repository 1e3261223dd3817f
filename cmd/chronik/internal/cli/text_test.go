package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestProduceThatFailsHalfWay checks that the error message lists the stored lines, so that the user can resume.
func TestProduceThatFailsHalfWay(t *testing.T) {
	_, flags := node(t)
	with := func(args ...string) []string { return append(args, flags...) }
	ok(t, "", with("topic", "create", "t", "--config", "max.message.bytes=10000")...)
	for _, c := range []struct {
		stdin, says string
		args        []string
	}{
		{"a:1\nb:2\nc\nd:4\n", "line 3: \"c\" has no key separator \":\"\nLines 1 to 2 are stored. Go on from line 3.", []string{"--key-separator", ":"}},
		{"a\n" + strings.Repeat("x", 20000) + "\n", "line 2: MESSAGE_TOO_LARGE", nil},
		{"a\tb\n", `a shell writes a tab as $'\t'`, []string{"--key-separator", `\t`}},
	} {
		if r := command(t, c.stdin, with(append([]string{"produce", "t"}, c.args...)...)...); r.code != 1 || !strings.Contains(r.stderr, c.says) || !strings.Contains(r.stderr, "Go on from line") {
			t.Errorf("%.20q: %+v, want %q", c.stdin, r, c.says)
		}
	}
	if r := command(t, "Z\xfcrich\n", with("produce", "t")...); r.code != 0 || !strings.Contains(r.stderr, "Line 1 is not UTF-8 text") {
		t.Errorf("an old code page: %+v", r)
	}
	if r := command(t, "a\rb\r", with("produce", "t")...); r.code != 0 || !strings.Contains(r.stderr, "Line 1 contains carriage returns") {
		t.Errorf("lines of an old Mac: %+v", r)
	}
	ok(t, "one\n", with("produce", "t", "-H", "tags=a,b=c")...)
	if got := ok(t, "", with("consume", "t", "--json")...); !strings.Contains(got, `{"tags":"a,b=c"}`) {
		t.Errorf("a header with a comma: %s", got)
	}
}

func TestReassignFromAFile(t *testing.T) {
	_, flags := node(t)
	ok(t, "", append([]string{"topic", "create", "t"}, flags...)...)
	file := filepath.Join(t.TempDir(), "plan.json")
	for partition, code := range map[string]int{"0": 0, "7": 1} {
		text := "\ufeff" + `{"version":1,"partitions":[{"topic":"t","partition":` + partition + `,"replicas":[1]}]}`
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if r := command(t, "", append([]string{"cluster", "reassign", "--file", file}, flags...)...); r.code != code || code > 0 && !strings.Contains(r.stderr, "there is no partition t:7") {
			t.Errorf("a plan for t:%s: %+v", partition, r)
		}
	}
}
