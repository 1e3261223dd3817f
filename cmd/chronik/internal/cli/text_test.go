package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestLedgerSaysWhereToGoOn(t *testing.T) {
	outcome := func(fates string) *ledger { // + stored, - failed, ? no response
		l := newLedger()
		for i, fate := range fates {
			answer := l.add(i+1, []byte("x"))
			switch fate {
			case '+':
				answer(nil, nil)
			case '-':
				answer(nil, kerr.MessageTooLarge)
			}
		}
		return l
	}
	for fates, want := range map[string]string{
		"":       "No line is known to be stored. Go on from line 1.",
		"-":      "No line is known to be stored. Go on from line 1.",
		"+":      "Line 1 is stored. Go on from line 2.",
		"+++--":  "Lines 1 to 3 are stored. Go on from line 4.",
		"+++-+":  "Lines 1 to 3 are stored. Go on from line 4. Of the lines after it 1 are stored, too, and would be there twice.",
		"++-??+": "Lines 1 to 2 are stored. Go on from line 3. Of the lines after it 1 are stored, too, and would be there twice. 2 more may be: the node has not answered yet.",
	} {
		if got := outcome(fates).state(false); got != want {
			t.Errorf("%s: %q, want %q", fates, got, want)
		}
	}
}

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

// TestPlans checks that an ambiguous or partly valid plan moves nothing.
func TestPlans(t *testing.T) {
	if got, err := parsePlan([]byte(`{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[2,1],"log_dirs":["any","any"]},{"topic":"t","partition":1,"replicas":[1]}]}`)); err != nil || len(got) != 2 || got[0].Replicas[0] != 2 {
		t.Errorf("a plan as Kafka's tool writes it: %v, %v", got, err)
	}
	for text, says := range map[string]string{
		`{"version":1,"partitions":[{"topic":"t","replicas":[2,1]}]}`:                                                                       "entry 1 lacks",
		`{"version":1,"partitions":[{"topic":"t","partition":1,"replicas":[2]},{"topic":"t","partition":1,"replicas":[3]}]}`:                "t:1 is there twice",
		`{"version":1,"partitions":[{"topic":"t","partition":1,"Partition":2,"replicas":[2]}]}`:                                             `"partition" is there twice`,
		`{"version":1,"partitions":[{"topic":"t","partition":1,"replicas":[2]}],"partitions":[{"topic":"u","partition":1,"replicas":[2]}]}`: `"partitions" is there twice`,
		`{"version":1,"partitions":[{"topic":"t","partition":1,"replicas":[2,2]}]}`:                                                         "names a broker twice",
		`{"version":1,"partitions":[{"topic":"t","partition":"1","replicas":[2]}]}`:                                                         "is a string, not a number",
		`{"version":1,"partitions":[{"topic":"t","partition":1,"replicas":[2]}]}{}`:                                                         "after top-level value",
		"Current partition replica assignment\n{}":                                                                                          "want {",
		`{"partitions":[]}`: "want {",
	} {
		if got, err := parsePlan([]byte(text)); err == nil || !strings.Contains(err.Error(), says) || strings.Contains(err.Error(), "int32") {
			t.Errorf("%s: %v, %v, want %q", text, got, err, says)
		}
	}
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
