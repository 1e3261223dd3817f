package mapping

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"
	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/internal/testkit/indextest"
)

var logText = rapid.Map(rapid.SliceOfN(rapid.SampledFrom([]string{
	"a", "Bc", "n", "e", "x", "m", "7", "20", "033", "_", ".", ",", "'", ":", ";", " ", " ", "-", "%", `\`, "#", "[", "\x1b[", "^[", "é", "²", "日",
	"31T12", strings.Repeat("x", 130), "-aBcd-", "face", "\n", ` "`, "then a part",
}), 0, 14), func(pieces []string) string { return strings.Join(pieces, "") })

// A phrase without digits is decided on the template alone.
func TestTemplateHasTheConstantWordsInTheirPlaces(t *testing.T) {
	constants := func(text []byte) (all []string) {
		for _, token := range (compoundAnalyzer{}).Analyze(text) {
			if !segment.IsVariable(token.Term) {
				all = append(all, fmt.Sprint(token.Position, string(token.Term)))
			}
		}
		return all
	}
	rapid.Check(t, func(t *rapid.T) {
		for _, text := range rapid.SliceOfN(logText, 50, 50).Draw(t, "texts") {
			var list wordList
			list.add([]byte(text))
			template := Template(appendTemplate(nil, exactTag, []byte(text), list.variables)).AppendExample(nil)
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
			return slices.DeleteFunc(all, func(line string) bool {
				return strings.Contains(line, " =learned=") || strings.Contains(line, capitalsPrefix)
			})
		}
		if diff := indextest.Diff(words(false), words(true)); diff != "" {
			t.Fatal(diff)
		}
	})
}

// Whatever its form in the index, a text comes back as it was written, also after a merge that drops documents.
func TestTemplatesGiveBackTheirTexts(t *testing.T) {
	m := newMapping(t, map[string]string{KeyFields: "_value:text,text:text,*"})
	rapid.Check(t, func(t *rapid.T) {
		pieces := rapid.SliceOfN(logText, 1, 4).Draw(t, "pieces")
		var records []Record
		var texts []string
		for offset := range int64(12) {
			text := strings.Join(rapid.SliceOfN(rapid.SampledFrom(pieces), 1, 5).Draw(t, "text"), " and ")
			text = strings.ReplaceAll("job 7 of 8 "+text, "7", fmt.Sprint(offset/2))
			value, _ := json.Marshal(map[string]any{"text": text, "learned": text})
			if offset%5 == 0 {
				value = []byte(text)
			}
			records, texts = append(records, Record{Offset: offset, Value: value}), append(texts, text)
		}
		b := m.NewBuilder()
		b.Eager = rapid.Bool().Draw(t, "eager")
		parts := []*segment.Segment{written(t, b, records[:7], map[string]FieldCount{}), written(t, b, records[7:], map[string]FieldCount{})}
		for _, segments := range [][]*segment.Segment{parts, {indextest.Merge(t, parts, []*roaring.Bitmap{roaring.BitmapOf(1, 2), nil})}} {
			s := indextest.Snapshot(t, segments, nil)
			for _, f := range []Field{{Path: ValueField, Kind: Text}, {Path: "text", Kind: Text}, {Path: "learned", Kind: Dynamic}} {
				reader := NewTexts(s, f, rapid.SampledFrom([]int64{0, 1 << 20}).Draw(t, "cache"))
				for _, doc := range rapid.Permutation([]uint64{0, 1, 2, 3, 4, 5, 6, 7, 8, 9}).Draw(t, "order") {
					text, ok, err := reader.Of(doc)
					id := s.ID(doc)
					if has := (id%5 == 0) == (f.Path == ValueField); err != nil || ok != has || ok && string(text) != texts[id] {
						t.Fatalf("%s of record %d is %q, %t, %v; it was written as %q", f.Path, id, text, ok, err, texts[id])
					}
				}
			}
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
		kept      int // percent of the values that the column has whole, rounded to ten
	}{
		"log lines": {func(i int) string { return fmt.Sprintf("order %d of user %d was paid", i, i%700) }, wholeBytes, 10},
		"user agents": {func(int) string {
			return fmt.Sprintf("Mozilla/5.0 (X11; Linux x86_64) Firefox/%d.0", chance.IntN(2000))
		}, wholeBytes, 100},
		"access logs": {func(i int) string {
			return fmt.Sprintf(`10.0.%d.7 - - [%d] "GET /%s.html HTTP/1.1" 200 "Mozilla/5.0 (%s; Linux x86_64)"`, i%256, i, word()[:1], (word() + "gg")[:3])
		}, wholeBytes + unsplitBytes, 20},
		"ids": {func(int) string {
			id := fmt.Sprintf("%016X%016x", chance.Uint64(), chance.Uint64())
			return "request " + strings.Join([]string{id[:8], id[8:12], id[12:16], id[16:20], id[20:]}, "-") + " has been served"
		}, wholeBytes, 10},
		"prose": {func(int) string { return prose(8) + "7" }, wholeBytes, 100},
		"each twice": {func(i int) string {
			if i%2 == 0 {
				pair = prose(20)
			}
			return pair
		}, wholeBytes + variableBytes + (wholeBytesPerValue+100/textBytesPerVariableByte)*count, 100},
	} {
		var records []Record
		for i := range count {
			records = append(records, Record{Offset: int64(i), Value: fmt.Appendf(nil, `{"m":%q}`, c.text(i))})
		}
		s := written(t, NewMapping(DefaultConfig()).NewBuilder(), records, map[string]FieldCount{})
		if bytes := s.Field(segment.TemplatesOf("#m")).DictionaryBytes(); bytes > c.templates {
			t.Errorf("%s: the templates take %d bytes", name, bytes)
		}
		dropped, err := indextest.Snapshot(t, []*segment.Segment{s}, nil).Count("=m", []byte(PlainValue))
		if kept := (count - int(dropped) + count/20) * 10 / count * 10; kept != c.kept || err != nil {
			t.Errorf("%s: %d of %d whole values are left out: %v", name, dropped, count, err)
		}
	}
}
