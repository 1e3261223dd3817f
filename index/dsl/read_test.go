package dsl

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

func read(t rapid.TB, text string, typing bool) Reading {
	r, err := Read(text, typing, DefaultLimits(), testNow)
	if err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	return r
}

func TestInvalidSyntaxIsReadAsText(t *testing.T) {
	for text, want := range map[string]string{
		"ERROR:": `"ERROR:"`, "[ERROR] payment": `"[ERROR]" payment`, "level:error AND [main]": `level:error AND "[main]"`,
		"(a OR [b])": `(a OR "[b]")`, "image:nginx:1.25": `image:nginx\:1.25`, "delta:-5": `delta:\-5`, "a)": `"a)"`, "main(args": `"main(args"`,
		"--verbose": `"--verbose"`, `C:\`: `C:\\`, "a AND": `a "AND"`, "AND a": `"AND" a`, `5" disk`: `"5\"" disk`, "NOT [a]": `NOT "[a]"`,
		strings.Repeat("[a] ", 40) + "b": `"` + strings.Repeat("[a] ", 40) + `b"`,
	} {
		if r := read(t, text, false); r.Query != want || len(r.Notices) != 1 {
			t.Errorf("%s: %+v, want %s and a notice", text, r, want)
		}
	}
}

func TestTypedQueries(t *testing.T) {
	for text, want := range map[string]string{
		"": "", "pay": "pay*", "pay ": "pay", "a b": "a b*", "web-": "web*", "level:": "", "a level:": "a", "a AND": "a", `a "`: "a",
		"level:err": "level:err*", "ms:50": "ms:50", "ok:true": "ok:true", "NOT a": "NOT a", `"a b`: `"a b"`, "(a OR b": "(a OR b)",
		"-1": `"-1"`, "-a": "-a", "ERROR: ": `"ERROR:"`, "ms:[1 TO 5]": "ms:[1 TO 5]",
	} {
		if r := read(t, text, true); r.Query != want {
			t.Errorf("%q: %+v, want %s", text, r, want)
		}
	}
	if r := read(t, `level:error "disk full" -info NOT (a b) web-1*`, false); !slices.Equal(r.Words, []string{"error", "disk", "full", "web-1"}) {
		t.Errorf("words %q", r.Words)
	}
}

func TestQueriesThatDependOnTheOperator(t *testing.T) {
	for query, want := range map[string]bool{
		"": false, "a": false, "web-1": false, `"a b"`: false, "a AND b": false, "a OR b": false, "a AND NOT b": false, "level:(a OR b)": false,
		"ms:[1 TO 5]": false, "(a": false, "+a -b": false, "a NOT b": false, "/a b/": false, "main(args)": false,
		"a b": true, "level:error host:a": true, "level:(a b)": true, "+a b": true, "a b*": true,
	} {
		if got := read(t, query, false).Alternatives; got != want {
			t.Errorf("%q: %t", query, got)
		}
	}
}

func TestAnyTextIsReadAsAValidQuery(t *testing.T) {
	pieces := rapid.SampledFrom(strings.Split(`a|b|7| | |(|)|[|]|{|"|\|:|-|+|!|^|~|*|?|/|AND|OR|NOT|TO|>|é`, "|"))
	rapid.Check(t, func(t *rapid.T) {
		text := strings.Join(rapid.SliceOfN(pieces, 1, 12).Draw(t, "text"), "")
		r, err := Read(text, rapid.Bool().Draw(t, "typing"), DefaultLimits(), testNow)
		if err != nil && strings.Contains(err.Error(), " at most") { // valid syntax above a limit, like a~7
			return
		}
		if err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		if _, err := ParseQueryString(r.Query, QueryStringOptions{}, DefaultLimits()); err != nil {
			t.Fatalf("%q is read as %q: %v", text, r.Query, err)
		}
	})
}

// FuzzRead checks that any text is read as a valid query string, unless it exceeds a limit.
func FuzzRead(f *testing.F) {
	for _, seed := range append([]string{`{"a":{"b":[1,"c"]}}`, `"a":1,`, "a:>= 1", "(-1)"}, queryStringSeeds...) {
		f.Add(seed, false)
		f.Add(seed, true)
	}
	testutil.Fuzz(f, func(t *testing.T, text string, typing bool) {
		r, err := Read(text, typing, DefaultLimits(), testNow)
		if err != nil {
			checkError(t, err)
			if e, _ := errors.AsType[*Error](err); e.Type == ParsingException && utf8.ValidString(text) {
				t.Fatalf("%q: %v", text, err)
			}
			return
		}
		if _, err := ParseQueryString(r.Query, QueryStringOptions{}, DefaultLimits()); err != nil {
			t.Fatalf("%q is read as %q: %v", text, r.Query, err)
		}
	})
}
