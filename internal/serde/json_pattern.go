package serde

import (
	"fmt"
	"regexp"
	"regexp/syntax"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// maxInstructions bounds the compiled patterns of one schema: a{1000} alone is a thousand.
const maxInstructions = 100_000

// patterns compiles the regular expressions of one schema.
type patterns struct {
	schema       *jsonSchema
	known        map[string]*pattern
	instructions int
}

func newPatterns(s *jsonSchema) *patterns { return &patterns{schema: s, known: map[string]*pattern{}} }

// pattern matches in linear time. One that needs backtracking, such as a lookahead, has no regexp and matches
// everything: real schemas have them, and clients enforce them.
type pattern struct {
	text         string
	regexp       *regexp.Regexp
	instructions int
	schema       *jsonSchema
}

func (p *patterns) compile(text string) (jsonschema.Regexp, error) {
	if known := p.known[text]; known != nil {
		return known, nil
	}
	one := &pattern{text: text, schema: p.schema}
	if tree, err := syntax.Parse(text, syntax.Perl); err == nil {
		one.instructions = instructionsOf(tree)
		if p.instructions += one.instructions; p.instructions > maxInstructions {
			return nil, fmt.Errorf("%w: the patterns of the schema are too complex", ErrTooLarge)
		}
		one.regexp, _ = regexp.Compile(text) // it has just been parsed
	}
	p.known[text] = one
	return one, nil
}

func instructionsOf(tree *syntax.Regexp) int {
	n := 1
	if tree.Op == syntax.OpLiteral {
		n = len(tree.Rune)
	}
	for _, sub := range tree.Sub {
		n += instructionsOf(sub)
	}
	return n * max(1, tree.Min, tree.Max)
}

func (p *pattern) String() string { return p.text }

// MatchString is for the validator, which holds the lock of the schema.
func (p *pattern) MatchString(s string) bool {
	p.schema.spend(p.cost(s))
	return p.matches(s)
}

func (p *pattern) cost(s string) int { return 1 + len(s)*p.instructions/256 }

func (p *pattern) matches(s string) bool { return p.regexp == nil || p.regexp.MatchString(s) }
