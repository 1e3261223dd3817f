package category

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

var masked = map[string]string{
	"Invalid user admin from 10.0.0.1 port 4711":            "Invalid user admin from * port *",
	`GET /cart?id=7&to=x took 12 ms (3.5 KB) "curl/8.5.0"`:  `GET * took * (*) "*"`,
	"\n java.io.IOException: I/O error\n\tat a.B(C.java:1)": "java.io.IOException: I/O error",
	"login at Mon Jan  5 12:00:01 2026 by ann@example.org":  "login at * by *",
	"\x1b[31mERROR\x1b[0m http.method=GET db-a.example.org": "ERROR http.method=GET *",
	"May not be null":      "May not be null",
	"用户123登录失败":            "用户*登录失败",
	`copy C:\temp\a *** x`: "copy C:* x",
	"":                     "",
}

func TestMask(t *testing.T) {
	for text, want := range masked {
		if got := string(Mask(nil, []byte(text))); got != want {
			t.Errorf("%q has the mask %q, want %q", text, got, want)
		}
	}
}

func merge(t rapid.TB, masks []string) []Group {
	groups, err := Merge(context.Background(), masks)
	if err != nil {
		t.Fatal(err)
	}
	return groups
}

func TestMerge(t *testing.T) {
	masks := []string{
		"Invalid user admin from *", "Invalid user test from *", "Invalid user git from *", "Invalid user pi from *",
		"VM * has started", "VM * has paused", "VM * has stopped",
		"closed for user ann", "closed for user bob", "closed for user *", "upstream returned *", "upstream returned garbage",
		"job failed: IOException", "job failed: TypeError", "job failed: ENOENT", "job failed: OutOfMemoryError", "took * ()", "took * (*)",
	}
	var got []string
	for _, g := range merge(t, masks) {
		got = append(got, g.Text)
	}
	slices.Sort(got)
	want := []string{
		"Invalid user ** from *", "VM * has paused", "VM * has started", "VM * has stopped", "closed for user **",
		"job failed: ENOENT", "job failed: IOException", "job failed: OutOfMemoryError", "job failed: TypeError", "took * (*)", "upstream returned *", "upstream returned garbage",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// checkGroups checks that a query for a group finds its members and no others.
func checkGroups(t rapid.TB, messages []string) {
	var masks []string
	for _, m := range messages {
		masks = append(masks, string(Mask(nil, []byte(m))))
	}
	distinct := slices.Compact(slices.Sorted(slices.Values(masks)))
	groups, members := merge(t, distinct), 0
	for _, g := range groups {
		members += len(g.Members)
		expression := regexp.MustCompile("(?s)" + Parse(g.Text).Regexp())
		for i, mask := range masks {
			covers := func(text string) bool { return Parse(text).Covers(Parse(mask)) }
			found := covers(g.Text) && !slices.ContainsFunc(g.Except, covers)
			if found != slices.Contains(g.Members, mask) || found && !expression.MatchString(messages[i]) {
				t.Fatalf("%q except %q finds %q: %t; its members are %q", g.Text, g.Except, mask, found, g.Members)
			}
		}
	}
	slices.Reverse(distinct)
	same := slices.EqualFunc(groups, merge(t, distinct), func(a, b Group) bool { return a.Text == b.Text && slices.Equal(a.Members, b.Members) })
	if members != len(distinct) || !same {
		t.Fatalf("%d of %d masks are in a group; the same in another order: %t", members, len(distinct), same)
	}
}

func TestAGroupHasWhatItsPatternFinds(t *testing.T) {
	word := rapid.SampledFrom([]string{"a", "b", "c", "d", "e", "7", "(7)", "x=", "Jan", "ms", "*", "日本", "a/b"})
	message := rapid.Custom(func(t *rapid.T) string {
		return "at " + strings.Join(rapid.SliceOfN(word, 2, 4).Draw(t, "words"), rapid.SampledFrom([]string{" ", " ", ":"}).Draw(t, "between"))
	})
	rapid.Check(t, func(t *rapid.T) { checkGroups(t, rapid.SliceOfN(message, 1, 300).Draw(t, "messages")) })
}

func FuzzGroups(f *testing.F) {
	for _, text := range slices.Sorted(maps.Keys(masked)) {
		f.Add(text + " x|" + text + " y|" + text + " 7")
	}
	testutil.Fuzz(f, func(t *testing.T, text string) { checkGroups(t, strings.Split(strings.ToValidUTF8(text, "?"), "|")) })
}
