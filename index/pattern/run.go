package pattern

import (
	"unicode"
	"unicode/utf8"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/mutant"
)

// Run matches the values that contain a run of characters, as *@example.com or nginx:1.25 in a line with other text. The
// run does not begin or end inside a word, and its wildcards match no space. Case is ignored.
type Run struct {
	wildcard
	orWhole      bool // it also matches a whole value, in which its wildcards may match spaces
	betweenWords bool // its wildcards match only what separates words
	Spaced       bool // the run must stand between spaces, so that - does not find web-1
}

// NewRun parses text like NewWildcard. With orWhole, it also matches a whole value.
func NewRun(text string, orWhole bool) (Run, error) {
	p, err := NewWildcard(text, true)
	run := Run{wildcard: p.(wildcard), orWhole: orWhole}
	ascii := make([]rune, len(run.Runes))
	for i, r := range run.Runes {
		ascii[i] = r
		if r >= utf8.RuneSelf { // a literal ignores the case of ASCII only
			ascii[i] = AnyRune
		}
	}
	run.literal = longestLiteral(ascii, true)
	return run, err
}

// NewPasted returns the run for text that was pasted from a line, in which * and ? may be plain punctuation.
func NewPasted(text string) Run {
	run, _ := NewRun(text, false) // the pattern on words reports one that is too long
	run.betweenWords = true
	for _, at := range []int{0, len(run.Runes) - 1} { // or why? would find why, too
		if run.Runes[at] == AnyRune {
			run.Runes[at] = '?'
		}
	}
	return run
}

func (Run) Anchored() bool { return false }
func (Run) Start() string  { return "" }

func (p Run) Score(text string) float64 {
	return oneIf(p.literal.mayBeIn(text) && (p.orWhole && p.matches(text) || !mutant.On(mutant.RunIsWholeValue) && p.OccursIn(text)))
}

// OccursIn reads text once, and follows all attempts to match at the same time.
func (p *Run) OccursIn(text string) bool {
	inWord := wordInteriors(text)
	if p.Spaced {
		inWord = termInteriors(text)
	}
	reached := make([]bool, len(p.Runes)+1) // by how many runes an attempt has matched
	for at, r := range text + " " {
		reached[0] = !inWord[at]
		for i, wanted := range p.Runes {
			reached[i+1] = reached[i+1] || reached[i] && wanted == AnyText
		}
		if reached[len(p.Runes)] && !inWord[at] {
			return true
		}
		isWild := !unicode.IsSpace(r) && !(p.betweenWords && (r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r)))
		lower := unicode.ToLower(r)
		for i := len(p.Runes) - 1; i >= 0; i-- {
			switch wanted := p.Runes[i]; {
			case wanted == AnyText:
				reached[i+1] = reached[i+1] && isWild
			case !reached[i]:
				reached[i+1] = false
			default:
				reached[i+1] = wanted == AnyRune && isWild || wanted >= 0 && unicode.ToLower(wanted) == lower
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
