package parse

import (
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// expression draws a regular expression. What it repeats cannot be empty, because engines differ in where such a loop ends.
func expression(t *rapid.T, depth int) string {
	var out strings.Builder
	for range rapid.IntRange(1, 3).Draw(t, "parts") {
		part := rapid.SampledFrom([]string{"a", "b", "ab", "é", ".", `\w`, `[^a]`, "(?i:É)", " "}).Draw(t, "atom")
		if depth > 0 && rapid.Bool().Draw(t, "group") {
			part = "(?<g>" + part + expression(t, depth-1) + "|" + rapid.SampledFrom([]string{"a", "b", "."}).Draw(t, "other") + ")"
		}
		out.WriteString(part + rapid.SampledFrom([]string{"", "", "*", "+", "?", "*?", "+?", "{1,2}", `\b`, "$"}).Draw(t, "repeat"))
	}
	return out.String()
}

func TestGrokAgreesWithPackageRegexp(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		pattern := "(?<all>" + expression(t, 2) + ")"
		translated := new(translator)
		if err := translated.translate(pattern, 0); err != nil {
			t.Fatal(err)
		}
		tree, err := syntax.Parse(translated.out.String(), syntax.Perl&^syntax.OneLine)
		if err != nil {
			t.Fatal(err)
		}
		compiled, _ := compileProgram(tree, translated.groups)
		reference := regexp.MustCompile("(?m)" + pattern)
		for _, text := range rapid.SliceOfN(rapid.StringOf(rapid.SampledFrom([]rune("aabé \n"))), 20, 20).Draw(t, "texts") {
			var m machine
			m.allow(len(text))
			var got []int
			if m.find(compiled, []byte(text), len(translated.groups)) {
				for _, mark := range m.marks {
					got = append(got, int(mark))
				}
			}
			want := reference.FindStringSubmatchIndex(text)
			if !slices.Equal(got, want[min(2, len(want)):]) {
				t.Fatalf("%s in %q: %v, want %v", pattern, text, got, want)
			}
		}
	})
}
