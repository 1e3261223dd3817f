package mapping

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/internal/testkit/indextest"
)

var logText = rapid.Map(rapid.SliceOfN(rapid.SampledFrom([]string{
	"a", "Bc", "n", "e", "x", "m", "7", "20", "033", "_", ".", ",", "'", ":", ";", " ", " ", "-", "%", `\`, "#", "[", "\x1b[", "^[", "é", "²", "日",
	"31T12", strings.Repeat("x", 130),
}), 0, 14), func(pieces []string) string { return strings.Join(pieces, "") })

// A phrase without digits is decided on the template alone.
func TestTemplateHasTheConstantWordsInTheirPlaces(t *testing.T) {
	constants := func(text []byte) (all []string) {
		for _, token := range (compoundAnalyzer{}).Analyze(text) {
			if !HasDigit(token.Term) {
				all = append(all, fmt.Sprint(token.Position, string(token.Term)))
			}
		}
		return all
	}
	rapid.Check(t, func(t *rapid.T) {
		for _, text := range rapid.SliceOfN(logText, 50, 50).Draw(t, "texts") {
			var list wordList
			list.add([]byte(text))
			template, _ := ParseTemplate(appendTemplate(nil, []byte(text), list.variables))
			if got, want := constants(template), constants([]byte(text)); !slices.Equal(got, want) {
				t.Fatalf("%q has the template %q, with %q instead of %q", text, template, got, want)
			}
		}
	})
}

// Templates with variables give the same words, frequencies and lengths as whole ones, also after a merge.
func TestTemplatesKeepAllWords(t *testing.T) {
	m := newMapping(t, map[string]string{KeyFields: "_value:text,text:text,tag:keyword,*"})
	rapid.Check(t, func(t *rapid.T) {
		texts := rapid.SliceOfN(logText, 1, 6).Draw(t, "texts")
		var records []Record
		for offset := range int64(12) {
			text := func() string {
				return strings.ReplaceAll(rapid.SampledFrom(texts).Draw(t, "text"), "7", fmt.Sprint(offset))
			}
			value, _ := json.Marshal(map[string]any{"text": text(), "tag": text(), "learned": text(), "list": []string{text(), text()}})
			if offset%5 == 0 {
				value = []byte(text())
			}
			records = append(records, Record{Offset: offset, Value: value})
		}
		words := func(eager bool) []string {
			b := m.NewBuilder()
			b.Eager = eager
			parts := []*segment.Segment{written(t, b, records[:7], map[string]FieldCount{}), written(t, b, records[7:], map[string]FieldCount{})}
			all := indextest.Content(t, []*segment.Segment{indextest.Merge(t, parts, nil)}, nil)
			return slices.DeleteFunc(all, func(line string) bool { return strings.Contains(line, " =learned=") })
		}
		if diff := indextest.Diff(words(false), words(true)); diff != "" {
			t.Fatal(diff)
		}
	})
}

// What suits templates is small, and what does not cannot make many of them.
func TestTemplatesAreBounded(t *testing.T) {
	const count = 30_000
	chance := rand.New(rand.NewPCG(1, 2))
	word := func() string {
		return strings.Map(func(r rune) rune { return r + 'g' - '0' }, fmt.Sprint(chance.IntN(5000)))
	}
	prose := func(words int) string {
		var text strings.Builder
		for range words {
			text.WriteString(word() + " ")
		}
		return text.String()
	}
	var pair string
	for name, c := range map[string]struct {
		text      func(i int) string
		templates int // bytes at most
		dropped   bool
	}{
		"log lines": {func(i int) string { return fmt.Sprintf("order %d of user %d was paid", i, i%700) }, wholeBytes, true},
		"user agents": {func(int) string {
			return fmt.Sprintf("Mozilla/5.0 (X11; Linux x86_64) Firefox/%d.0", chance.IntN(2000))
		}, wholeBytes, false},
		"prose": {func(int) string { return prose(8) + "7" }, wholeBytes, false},
		"each twice": {func(i int) string {
			if i%2 == 0 {
				pair = prose(20)
			}
			return pair
		}, wholeBytes + variableBytes + (wholeBytesPerValue+variableBytesPerValue)*count, false},
	} {
		var records []Record
		for i := range count {
			records = append(records, Record{Offset: int64(i), Value: fmt.Appendf(nil, `{"m":%q}`, c.text(i))})
		}
		s := written(t, NewMapping(DefaultConfig()).NewBuilder(), records, map[string]FieldCount{})
		if bytes := s.Field(segment.TemplatesOf("#m")).DictionaryBytes(); bytes > c.templates {
			t.Errorf("%s: the templates take %d bytes", name, bytes)
		}
		if _, dropped, _ := s.Field("=m").From([]byte(LongValue)); dropped != c.dropped {
			t.Errorf("%s: whole values are left out: %t", name, dropped)
		}
	}
}
