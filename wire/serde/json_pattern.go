package serde

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"unicode/utf8"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/chronik-stream/chronik/internal/base/re2"
)

const (
	// maxInstructions bounds the compiled patterns of one schema: a{1000} alone is a thousand.
	maxInstructions = 100_000
	// maxSplitInstructions bounds one pattern with a repeat above maxRepeat. A larger one is not enforced.
	maxSplitInstructions = 10_000
)

var errPatterns = fmt.Errorf("%w: its patterns have more than %d elements once their repeats are written out",
	ErrTooLarge, maxInstructions)

// patterns compiles the regular expressions of one schema.
type patterns struct {
	schema       *jsonSchema
	known        map[string]*pattern
	instructions int
}

func newPatterns(s *jsonSchema) *patterns { return &patterns{schema: s, known: map[string]*pattern{}} }

// pattern matches in linear time. One that needs backtracking, such as a lookahead, has no regexp and is not enforced:
// real schemas have them, and clients enforce them.
type pattern struct {
	translation
	text         string
	regexp       *regexp.Regexp
	instructions int
	schema       *jsonSchema
}

// compile stops compiling above maxInstructions, which the caller has to check.
func (p *patterns) compile(text string) (jsonschema.Regexp, error) {
	if known := p.known[text]; known != nil {
		return known, nil
	}
	one := &pattern{text: text, schema: p.schema}
	p.known[text] = one
	if p.instructions > maxInstructions || !one.translate(text) {
		return one, nil
	}
	expression := string(one.out)
	one.out = nil
	tree, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return one, nil
	}
	one.instructions = re2.Size(tree)
	if one.split && one.instructions > maxSplitInstructions {
		return one, nil
	}
	p.instructions += one.instructions
	if p.instructions <= maxInstructions {
		one.regexp, _ = regexp.Compile(expression) // it has just been parsed
	}
	return one, nil
}

func (p *pattern) String() string { return p.text }

// MatchString is for the validator, which holds the lock of the schema.
func (p *pattern) MatchString(s string) bool {
	if p.regexp == nil || p.split && p.cost(s) > p.schema.steps/2 { // a long repeat is meant for long strings
		p.schema.spend(1)
		p.schema.unsure = true
		return true
	}
	p.schema.spend(p.cost(s))
	return p.matches(s)
}

func (p *pattern) cost(s string) int { return 1 + len(s)*p.instructions/256 }

func (p *pattern) matches(s string) bool {
	if p.length != nil {
		if n := utf8.RuneCountInString(s); n < p.length.least || p.length.most >= 0 && n > p.length.most {
			return false
		}
	}
	return p.regexp.MatchString(s)
}
