package pattern

import (
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/exec/brute"
)

func lucene(text string, fold bool) (Pattern, error) { return NewRegexp(text, fold, nil) }

func TestPatternsMatchTerms(t *testing.T) {
	for _, c := range []struct {
		make    func(string, bool) (Pattern, error)
		text    string
		fold    bool
		yes, no []string
	}{
		{NewWildcard, "d?sk*", false, []string{"disk", "dusk7", "dÄsk\n"}, []string{"dsk", "Disk", "disc"}},
		{NewWildcard, `\*a\?*`, false, []string{"*a?", "*a?b"}, []string{"xa?", "*ab"}},
		{NewWildcard, `a\`, false, []string{`a\`}, []string{"a"}},
		{NewWildcard, "*ab*AB", true, []string{"abAB", "xABab", "ababab"}, []string{"ab", "abba"}},
		{NewWildcard, "k", true, []string{"K", "k"}, []string{"\u212a"}}, // the Kelvin sign is no ASCII letter
		{NewPrefix, "Er*", true, []string{"ER*", "er*or"}, []string{"error"}},
		{lucene, "d.sk|full", false, []string{"disk", "full", "d\nsk"}, []string{"disks", "xfull"}},
		{lucene, `a"b.c"+@`, false, []string{"ab.c", "ab.cb.cx"}, []string{"abxc"}},
		{lucene, `\d{2,3}[^a-c\]]`, false, []string{"12x", "123d"}, []string{"1x", "12a", "12]"}},
		{lucene, "^a$", false, []string{"^a$"}, []string{"a"}},
		{lucene, "ab?", true, []string{"AB", "a"}, []string{"abb"}},
		{NewWildcard, "*a\uFFFDb*", false, []string{"a\xffb", "a\uFFFDb"}, []string{"ab"}},
		{lucene, ".*disk.*", true, []string{"a DISK", "di\u017f\u212a"}, []string{"dis"}},
		{lucene, ".*été", true, []string{"l'ÉTÉ"}, []string{"ete"}},
		{lucene, "", false, []string{""}, []string{"a"}},
	} {
		p, err := c.make(c.text, c.fold)
		if err != nil {
			t.Errorf("%s: %v", c.text, err)
			continue
		}
		for _, term := range c.yes {
			if p.Score(term) != 1 {
				t.Errorf("%s does not match %q", c.text, term)
			}
		}
		for _, term := range c.no {
			if p.Score(term) != 0 {
				t.Errorf("%s matches %q", c.text, term)
			}
		}
	}
	for _, text := range []string{"(", "a)|(b", "a**", "[", "[]", "a{", "a{,2}", "a{2,1}", `a\`, `"a`, "#", "a~", "a&b", "<1-2>", "*"} {
		if p, err := NewRegexp(text, false, nil); err == nil {
			t.Errorf("%s is read as %v", text, p)
		}
	}
}

// A wildcard takes time proportional to the term's length times its own, whatever it contains.
func TestWildcardsAreNotSlow(t *testing.T) {
	p, err := NewWildcard(strings.Repeat("*a", 500)+"b", false)
	if err != nil {
		t.Fatal(err)
	}
	start := time.Now()
	if p.Score(strings.Repeat("a", 1024)) != 0 {
		t.Error("there is no b")
	}
	if took := time.Since(start); took > 5*time.Second {
		t.Error(took)
	}
}

// The test for a pattern's literal never rejects a term that the pattern matches.
func TestLiteralIsInEveryMatch(t *testing.T) {
	text := func(pieces ...string) *rapid.Generator[string] {
		return rapid.Map(rapid.SliceOfN(rapid.SampledFrom(pieces), 0, 4), func(s []string) string { return strings.Join(s, "") })
	}
	letters := []string{"a", "A", "k", "\u212a", "é", "É", "\uFFFD", "\xff", "_"}
	patterns := text(append(letters, "*", "?", ".", ".*", "|", "(a|k)", "[aA]", "a{0}")...)
	rapid.Check(t, func(t *rapid.T) {
		source, fold := patterns.Draw(t, "pattern"), rapid.Bool().Draw(t, "fold")
		glob, _ := NewWildcard(source, fold)
		re, _ := lucene(source, fold)
		for _, term := range rapid.SliceOfN(text(letters...), 200, 200).Draw(t, "terms") {
			if w := glob.(wildcard); w.matches(term) != (w.Score(term) == 1) {
				t.Fatalf("the literal %v of the wildcard rejects %q", w.literal, term)
			}
			if e, valid := re.(expression); valid && e.re.MatchString(term) != (e.Score(term) == 1) {
				t.Fatalf("the literal %v of the expression rejects %q", e.literal, term)
			}
		}
	})
}

func TestWildcardsAgreeWithGlob(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		pattern := rapid.StringMatching(`[ab*?]{0,8}`).Draw(t, "pattern")
		term := rapid.StringMatching(`[ab]{0,8}`).Draw(t, "term")
		p, err := NewWildcard(pattern, false)
		if err != nil {
			t.Fatal(err)
		}
		if got := p.Score(term) == 1; got != brute.Glob(pattern, term) {
			t.Fatalf("%s matches %s: %t", pattern, term, got)
		}
	})
}
