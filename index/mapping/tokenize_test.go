package mapping

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/blevesearch/bleve/v2/analysis"
	"golang.org/x/text/unicode/norm"
	"pgregory.net/rapid"
)

func terms(stream analysis.TokenStream) string {
	var out []string
	for _, token := range stream {
		out = append(out, string(token.Term))
	}
	return strings.Join(out, " ")
}

func TestDefaultAnalyzer(t *testing.T) {
	for text, want := range map[string]string{
		"":                              "",
		" \t.,":                         "",
		"GET /api/v1.2?x_id=7":          "get api v1.2 x_id 7",
		"10.0.0.1:80 1.x 2. .3 4..5":    "10.0.0.1 80 1 x 2 3 4 5",
		"foo.bar.Baz":                   "foo bar baz",
		"foo.bar café.bar":              "foo bar café bar",
		"ÉCOLE Straße ΣΊΣΥΦΟΣ":          "école strasse σίσυφοσ",
		"東京 tower":                      "東 京 tower",
		"em—dash“quoted”":               "em dash quoted",
		"it's o’clock":                  "it s o clock",
		"good \xff\xfe bad\xc3":         "good bad",
		"a\u0301b":                      "\u00e1b",
		strings.Repeat("x", 256) + " y": strings.Repeat("x", 255) + " x y",
		strings.Repeat("é", 200):        strings.Repeat("é", 127) + " " + strings.Repeat("é", 73),
	} {
		if got := terms(Analyze(DefaultAnalyzer, []byte(text))); got != want {
			t.Errorf("%q: %q, not %q", text, got, want)
		}
	}
}

var anyText = rapid.Custom(func(t *rapid.T) []byte {
	parts := rapid.SliceOf(rapid.SampledFrom([]string{
		"a", "B", "7", "_", " ", ".", "'", "é", "É", "ß", "İ", "日", "本", "\u0301", "’", "—", "\xff", "\xe6\x97", "\x00", "word", "😀",
	})).Draw(t, "parts")
	return []byte(strings.Join(parts, ""))
})

// Tokens have the positions of their text, in order, and a separator between two texts also separates their tokens.
func TestTokensOfAnyText(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := anyText.Draw(t, "text")
		before := bytes.Clone(text)
		stream := Analyze(DefaultAnalyzer, text)
		if !bytes.Equal(text, before) {
			t.Fatalf("%q became %q", before, text)
		}
		last := 0
		for i, token := range stream {
			if token.Position != i+1 || token.Start < last || token.Start >= token.End || token.End > len(text) {
				t.Fatalf("token %d of %q: %v", i, text, token)
			}
			last = token.Start
			if want := foldCase(norm.NFKC.Append(nil, text[token.Start:token.End]...), false); !bytes.Equal(token.Term, want) || !utf8.Valid(token.Term) {
				t.Fatalf("%q: %q for %q", text, token.Term, want)
			}
		}
		other := anyText.Draw(t, "other")
		joined := terms(Analyze(DefaultAnalyzer, fmt.Appendf(nil, "%s %s", text, other)))
		if apart := strings.TrimSpace(terms(stream) + " " + terms(Analyze(DefaultAnalyzer, other))); joined != apart {
			t.Fatalf("%q and %q: %q together, %q apart", text, other, joined, apart)
		}
	})
}

// Every analyzer that a config may name is linked in, and does not modify its input.
func TestAnalyzers(t *testing.T) {
	for _, name := range Analyzers() {
		text := []byte("The Running Dogs, La Maison, Häuser, бегущие, 東京 \xff\xfe")
		before := bytes.Clone(text)
		if stream := Analyze(name, text); len(stream) == 0 {
			t.Errorf("%s finds no terms", name)
		}
		if !bytes.Equal(text, before) {
			t.Errorf("%s overwrites its input", name)
		}
	}
	for name, want := range map[string]string{
		"keyword": "The Running Dogs", "simple": "the running dogs", "standard": "running dogs", "en": "run dog",
	} {
		if got := terms(Analyze(name, []byte("The Running Dogs"))); got != want {
			t.Errorf("%s: %q, not %q", name, got, want)
		}
	}
}

// Blobs are searchable too, although no term exceeds the index's limit.
func TestBlobsAreCut(t *testing.T) {
	for _, name := range Analyzers() {
		blob := strings.Repeat("x", 3*MaxKeyword)
		stream := Analyze(name, []byte(blob))
		if len(stream) == 0 {
			t.Errorf("%s finds nothing", name)
		}
		for _, token := range stream {
			if len(token.Term) > MaxKeyword+40 {
				t.Errorf("%s makes a term of %d bytes", name, len(token.Term))
			}
		}
	}
}

// Every script has words, with any analyzer. In scripts without spaces, each character is a word.
func TestEveryScript(t *testing.T) {
	for text, want := range map[string]string{
		"สวัสดี":          "ส วั ส ดี",
		"ສະບາຍດີ":         "ສ ະ ບ າ ຍ ດີ",
		"សួស្តី":          "សួ ស្ តី",
		"deploy 🚀 done":   "deploy 🚀 done",
		"👩\u200d💻👍🏽 🇩🇪🇫🇷": "👩\u200d💻 👍🏽 🇩🇪 🇫🇷",
		"a → b":                  "a b",
		"\U0001e900\U0001e901 x": "\U0001e922\U0001e923 x",
	} {
		for _, name := range []string{DefaultAnalyzer, "standard", "fi"} {
			if got := terms(Analyze(name, []byte(text))); got != want && !(text == "a → b" && name == "standard") {
				t.Errorf("%s: %q: %q, not %q", name, text, got, want)
			}
		}
	}
}

// Words that differ only in case are equal, by the rules of the analyzer's language.
func TestCaseOfLanguages(t *testing.T) {
	for _, c := range []struct {
		analyzer string
		same     []string
	}{
		{DefaultAnalyzer, []string{"STRASSE", "straße", "STRAẞE"}}, {DefaultAnalyzer, []string{"ΟΔΟΣ", "οδος", "οδοσ"}}, {DefaultAnalyzer, []string{"İstanbul", "istanbul", "I\u0307STANBUL"}},
		{"de", []string{"STRASSE", "straße", "STRAẞE"}}, {"tr", []string{"IŞIK", "ışık"}}, {"tr", []string{"İZMİR", "izmir"}}, {"ru", []string{"МОСКВА", "москва"}},
	} {
		for _, word := range c.same {
			if got, want := terms(Analyze(c.analyzer, []byte(word))), terms(Analyze(c.analyzer, []byte(c.same[0]))); got != want || got == "" {
				t.Errorf("%s: %s is %q, and %s %q", c.analyzer, word, got, c.same[0], want)
			}
			if f := (Field{Kind: Text, Analyzer: c.analyzer}); c.analyzer == DefaultAnalyzer && f.Fold(word) != f.Fold(c.same[0]) {
				t.Errorf("%s: the beginning of %s is folded to %s", c.analyzer, word, f.Fold(word))
			}
		}
	}
	if a, b := terms(Analyze("tr", []byte("ILIK"))), terms(Analyze("tr", []byte("ilik"))); a == b {
		t.Errorf("in Turkish ILIK is not ilik: %s", a)
	}
}
