package pattern

import (
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode/utf8"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// NewRegexp reads Lucene's regular expressions, which match whole terms and have no anchors:
//
//	. [a-z] [^a-z] ( ) | ? * + {n,m}    as usual
//	@ "text" \d \w \s \x                any text; literal text; classes; a literal x
//
// The operators # ~ & <1-9> (empty, complement, intersection, numeric range) are not supported, and are rejected.
func NewRegexp(text string, fold bool, memory *budget.Meter) (Pattern, error) {
	if err := checkPattern(text); err != nil {
		return nil, err
	}
	t := regexpReader{rest: text}
	for t.rest != "" && t.err == nil {
		t.step()
	}
	if t.err != nil {
		return nil, t.err
	}
	out := t.out.String()
	if fold {
		out = "(?i:" + out + ")"
	}
	if err := memory.Add(regexpBytes(out)); err != nil {
		return nil, err
	}
	return newExpression(out)
}

type regexpReader struct {
	rest       string
	out        strings.Builder
	quantified bool // what was written last is a quantifier
	err        error
}

func (t *regexpReader) fail(why string) {
	t.err = dsl.Errorf(dsl.IllegalArgument, "regexp: %s before [%s]", why, t.rest)
}

func (t *regexpReader) literal(text string) { t.out.WriteString(regexp.QuoteMeta(text)) }

// step parses the next element.
func (t *regexpReader) step() {
	c := t.rest[0]
	quantifier := strings.IndexByte("?*+{", c) >= 0
	if quantifier && t.quantified {
		t.fail("two quantifiers in a row") // Go would give the second one another meaning
		return
	}
	t.quantified = quantifier
	switch c {
	case '\\':
		t.escape()
	case '"':
		end := strings.IndexByte(t.rest[1:], '"')
		if end < 0 {
			t.fail("a quote is not closed")
			return
		}
		t.out.WriteString("(?:")
		t.literal(t.rest[1 : 1+end])
		t.out.WriteByte(')')
		t.rest = t.rest[end+2:]
	case '[':
		t.class()
	case '{':
		t.repeat()
	case '(':
		t.out.WriteString("(?:")
		t.rest = t.rest[1:]
	case '@':
		t.out.WriteString("(?:.*)")
		t.rest = t.rest[1:]
	case '#', '~', '&', '<', '>':
		t.fail("the operators # ~ & < > are not supported (\\ in front of one takes it as it is)")
	case '.', '|', ')', '?', '*', '+':
		t.out.WriteByte(c)
		t.rest = t.rest[1:]
	default:
		_, size := utf8.DecodeRuneInString(t.rest)
		t.literal(t.rest[:size])
		t.rest = t.rest[size:]
	}
}

// escape parses a class such as \d, or a literal character.
func (t *regexpReader) escape() {
	if len(t.rest) < 2 {
		t.fail("nothing follows the last backslash")
		return
	}
	if strings.IndexByte("dDwWsS", t.rest[1]) >= 0 {
		t.out.WriteString(t.rest[:2])
		t.rest = t.rest[2:]
		return
	}
	_, size := utf8.DecodeRuneInString(t.rest[1:])
	t.literal(t.rest[1 : 1+size])
	t.rest = t.rest[1+size:]
}

// class reads [a-z] or [^a-z].
func (t *regexpReader) class() {
	t.out.WriteByte('[')
	t.rest = t.rest[1:]
	if strings.HasPrefix(t.rest, "^") {
		t.out.WriteByte('^')
		t.rest = t.rest[1:]
	}
	for first := true; t.err == nil; first = false {
		switch {
		case t.rest == "":
			t.fail("a class is not closed")
		case t.rest[0] == ']' && first:
			t.fail("a class is empty")
		case t.rest[0] == ']':
			t.out.WriteByte(']')
			t.rest = t.rest[1:]
			return
		case t.rest[0] == '\\':
			t.escape()
		case t.rest[0] == '-':
			t.out.WriteByte('-')
			t.rest = t.rest[1:]
		default:
			_, size := utf8.DecodeRuneInString(t.rest)
			t.literal(t.rest[:size])
			t.rest = t.rest[size:]
		}
	}
}

// repeat reads {n}, {n,} or {n,m}.
func (t *regexpReader) repeat() {
	end := strings.IndexByte(t.rest, '}')
	if end < 0 || strings.Trim(t.rest[1:end], "0123456789,") != "" || end == 1 || t.rest[1] == ',' {
		t.fail("a repetition is written {n}, {n,} or {n,m}")
		return
	}
	t.out.WriteString(t.rest[:end+1])
	t.rest = t.rest[end+1:]
}

// regexpInstCost is the memory of an instruction in two programs, and in the machine that runs them, in bytes.
const regexpInstCost = 256

// regexpBytes returns what a regular expression costs once it is compiled: a{1000} has a thousand instructions.
func regexpBytes(text string) int64 {
	re, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return 0 // compiling it fails, too
	}
	return regexpInstCost * instructions(re)
}

func instructions(re *syntax.Regexp) int64 {
	n := int64(1 + len(re.Rune))
	for _, sub := range re.Sub {
		n += instructions(sub)
	}
	if re.Op == syntax.OpRepeat {
		n *= int64(max(re.Min, re.Max, 1))
	}
	return n
}
