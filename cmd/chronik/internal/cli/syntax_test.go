package cli

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

func TestSyntaxOfOtherTools(t *testing.T) {
	var c cli
	app := newParser(&c, nil, nil).Model
	for typed, want := range map[string]string{
		// these are right
		"topic list": "topic list", "produce help": "produce help", "consume topic": "consume topic", "group reset g --topic t --to latest": "group reset g --topic t --to latest",
		"search topic list": "search topic list", "": "", "--json -- topic list": "--json -- topic list",
		"get users u1": "get users u1", "get acls k --hex": "get acls k --hex", "get -- acls k": "get -- acls k",
		"produce t --key-separator --format json": "produce t --key-separator --format json", "consume t --format json": "consume t --format json",
		// rpk
		"-b prod topic delete t --brokers=dev": "topic delete t --brokers=dev", "-b h produce t --key-separator -b": "produce -b h t --key-separator -b",
		"--json topic list": "topic list --json", "-b h cluster --user=u config get x": "cluster config get -b h --user=u x",
		"-bh --profile topic topics get": "topics get -bh --profile topic", "-b h nonsense": "nonsense", "-b h topic --help": "--help topic",
		"topic -b h produce t": "produce -b h t", "topic create consume": "topic create consume", "topic consume --help": "consume --help",
		"--brokers h consume t": "consume --brokers h t",
	} {
		if got := strings.Join(translateSyntax(app, strings.Fields(typed)), " "); got != want {
			t.Errorf("%s becomes %s, want %s", typed, got, want)
		}
	}
}

// TestNoNameChangesACommand passes each word of the command line's own vocabulary as the arguments of each command.
func TestNoNameChangesACommand(t *testing.T) {
	var c cli
	app := newParser(&c, nil, nil).Model
	leaves, names := app.Leaves(false), []string{"help"}
	for _, leaf := range leaves {
		for node := leaf; node.Parent != nil; node = node.Parent {
			names = append(append(names, node.Name), node.Aliases...)
		}
	}
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	expectUnchanged := func(words ...[]string) {
		t.Helper()
		if got, typed := translateSyntax(app, slices.Concat(words...)), slices.Concat(words...); !slices.Equal(got, typed) {
			t.Errorf("%q becomes %q", typed, got)
		}
	}
	for _, leaf := range leaves {
		var path []string
		for node := leaf; node.Parent != nil; node = node.Parent {
			path = slices.Insert(path, 0, node.Name)
		}
		for count := 1; count <= len(leaf.Positional); count++ {
			if slices.ContainsFunc(leaf.Positional[count:], func(p *kong.Positional) bool { return p.Required }) {
				continue
			}
			for _, name := range names {
				expectUnchanged(path, slices.Repeat([]string{name}, count))
				expectUnchanged(path, []string{name}, slices.Repeat([]string{"x"}, count-1), []string{"--json"})
			}
			for _, name := range []string{"--help", "--format=json", "-b"} {
				expectUnchanged(path, []string{"--"}, slices.Repeat([]string{name}, count))
			}
		}
	}
}

func TestCommandsTakeNamesLiterally(t *testing.T) {
	_, flags := node(t)
	t.Setenv("CHRONIK_BOOTSTRAP_SERVER", flags[1])
	topics := []string{"transactions", "schemas", "quotas", "acls", "_all", "-x", "--json"}
	for _, topic := range topics {
		ok(t, "", "topic", "create", "-c", "search.enable=true", "--", topic)
		ok(t, "k:of "+topic+"\n", "produce", "--key-separator", ":", "--", topic)
	}
	for _, topic := range topics {
		args := []string{"--", topic}
		if !strings.HasPrefix(topic, "-") {
			args = args[1:]
		}
		eventually(t, "of "+topic+"\n", slices.Concat([]string{"get"}, args, []string{"k"})...)
		if got := ok(t, "", append([]string{"search"}, args...)...); strings.Count(got, "\n") != 1 || !strings.HasSuffix(got, "of "+topic+"\n") {
			t.Errorf("search %s prints %q", topic, got)
		}
		if got := ok(t, "", append([]string{"topic", "describe"}, args...)...); !strings.Contains(got, "green, 1 record") {
			t.Errorf("topic describe %s prints %q", topic, got)
		}
		ok(t, "", append([]string{"saved-search", "save", "s"}, args...)...)
		var saved struct{ Topics []string }
		err := json.Unmarshal([]byte(ok(t, "", "saved-search", "describe", "s", "--json")), &saved)
		if err != nil || len(saved.Topics) != 1 {
			t.Fatalf("the saved search of %s has the topics %q: %v", topic, saved.Topics, err)
		}
		if got := ok(t, "", "search", "--count", "--", saved.Topics[0]); got != "1\n" {
			t.Errorf("the saved search of %s has the topics %q, with %s records", topic, saved.Topics, got)
		}
	}
	for _, user := range []string{"*", "User:alice"} {
		fails(t, 2, "choose another name", "user", "create", user)
	}
	fails(t, 1, "", "txn", "describe", ".")
}
