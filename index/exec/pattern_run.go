package exec

import (
	"unicode"
	"unicode/utf8"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/mutant"
)

// runPattern matches the values that contain a run of characters, as *@example.com or nginx:1.25 in a line with other text. The
// run does not begin or end inside a word, and its wildcards match no space. Case is ignored.
type runPattern struct {
	wildcard
	orWhole      bool // it also matches a whole value, in which its wildcards may match spaces
	betweenWords bool // its wildcards match only what separates words
	spaced       bool // the run must stand between spaces, so that - does not find web-1
}

func newRun(text string, orWhole bool) (runPattern, error) {
	p, err := newWildcard(text, true)
	run := runPattern{wildcard: p.(wildcard), orWhole: orWhole}
	ascii := make([]rune, len(run.runes))
	for i, r := range run.runes {
		ascii[i] = r
		if r >= utf8.RuneSelf { // a literal ignores the case of ASCII only
			ascii[i] = anyRune
		}
	}
	run.literal = longestLiteral(ascii, true)
	return run, err
}

// pastedRun returns the run for a pattern for which isPasted is true, and a query on the words of f that all its matches have.
func pastedRun(f mapping.Field, q dsl.Wildcard) (runPattern, node) {
	run, _ := newRun(q.Pattern, false) // the pattern on words reports one that is too long
	run.betweenWords = true
	for _, at := range []int{0, len(run.runes) - 1} { // or why? would find why, too
		if run.runes[at] == anyRune {
			run.runes[at] = '?'
		}
	}
	if f.Analyzer != mapping.DefaultAnalyzer {
		return run, allNode{}
	}
	return run, wordsOfWildcard(f, []rune(q.Pattern))
}

func (runPattern) anchored() bool { return false }
func (runPattern) start() string  { return "" }

func (p runPattern) score(text string) float64 {
	return oneIf(p.literal.mayBeIn(text) && (p.orWhole && p.matches(text) || !mutant.On(mutant.RunIsWholeValue) && p.occursIn(text)))
}

// occursIn reads text once, and follows all attempts to match at the same time.
func (p *runPattern) occursIn(text string) bool {
	inWord := wordInteriors(text)
	if p.spaced {
		inWord = termInteriors(text)
	}
	reached := make([]bool, len(p.runes)+1) // by how many runes an attempt has matched
	for at, r := range text + " " {
		reached[0] = !inWord[at]
		for i, wanted := range p.runes {
			reached[i+1] = reached[i+1] || reached[i] && wanted == anyText
		}
		if reached[len(p.runes)] && !inWord[at] {
			return true
		}
		isWild := !unicode.IsSpace(r) && !(p.betweenWords && (r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r)))
		lower := unicode.ToLower(r)
		for i := len(p.runes) - 1; i >= 0; i-- {
			switch wanted := p.runes[i]; {
			case wanted == anyText:
				reached[i+1] = reached[i+1] && isWild
			case !reached[i]:
				reached[i+1] = false
			default:
				reached[i+1] = wanted == anyRune && isWild || wanted >= 0 && unicode.ToLower(wanted) == lower
			}
		}
	}
	return false
}

// wordInteriors reports for each offset in text, and for its end, whether a word continues there.
func wordInteriors(text string) []bool {
	inWord := make([]bool, len(text)+1)
	f := mapping.Field{Kind: mapping.Text, Analyzer: mapping.DefaultAnalyzer}
	for _, t := range f.Analyze([]byte(text)) {
		for at := t.Start + 1; at < t.End; at++ {
			inWord[at] = true
		}
	}
	for _, t := range f.AnalyzeValue([]byte(text)) { // a word may lie inside another
		inWord[t.Start], inWord[t.End] = false, false
	}
	return inWord
}

// termInteriors is like wordInteriors, for text without spaces.
func termInteriors(text string) []bool {
	inTerm := make([]bool, len(text)+1)
	for at := 1; at < len(text); at++ {
		inTerm[at] = text[at-1] > ' ' && text[at] > ' '
	}
	return inTerm
}
