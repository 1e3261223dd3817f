// Package parse reads fields out of the text in records, as the topic configs search.parse and search.time.field ask.
// Invariants:
//
//   - The result depends only on the rules, the record's value and its timestamp. So the indexer and every later read
//     agree, on each node. A change to what a format returns must increment mapping.Layout.
//   - A parsed field never has the name of one of the record's own fields.
//   - Time and memory are linear in the size of the record. A text that would need more does not fit.
//
// It touches no file and starts no goroutine. Rules may be shared by goroutines, a Parser may not.
package parse

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// Line is the name by which a step reads a record that is not JSON.
const Line = "_value"

const (
	maxRuleBytes = 8 << 10
	maxSteps     = 16
)

// Rules are the steps of search.parse. The zero value has none.
type Rules struct{ steps []step }

// step applies a format to the text of one field.
type step struct {
	field string
	read  format
}

// format adds the fields of a text to p, and reports whether the text fits. If it does not, the caller drops those fields.
type format func(p *Parser, text []byte) bool

var namedFormats = map[string]format{
	"json": readJSON, "logfmt": readLogfmt, "combined": readCombined, "syslog": readSyslog, "cri": readCRI,
}

// patternFormats compile the pattern between their parentheses. The position of an *Error is relative to it.
var patternFormats = map[string]func(pattern string) (format, *Error){"dissect": compileDissect, "grok": compileGrok}

// Error is a mistake in a rule.
type Error struct {
	at       int // in bytes
	Position int // in characters, from 1
	Reason   string
}

func (e *Error) Error() string { return fmt.Sprintf("at position %d: %s", e.Position, e.Reason) }

func errorAt(at int, format string, args ...any) *Error {
	return &Error{at: at, Reason: fmt.Sprintf(format, args...)}
}

// patternEnd finds the parenthesis that closes a pattern. It is the one before the next step, because the pattern's own
// parentheses need not be balanced.
var patternEnd = regexp.MustCompile(`\)\s*(?:,?\s*$|,\s*[^\s,:()%{}]+\s*:\s*(?:(?:dissect|grok)\(|[a-z]+\s*(?:,|$)))`)

// Compile reads a list of FIELD:FORMAT. The error is an *Error.
func Compile(text string) (*Rules, error) {
	rules := new(Rules)
	for at := skipSpace(text, 0); at < len(text); {
		s, end, err := compileStep(text, at)
		if err == nil && len(rules.steps) == maxSteps {
			err = errorAt(at, "a rule may have %d steps at most", maxSteps)
		}
		if err != nil {
			err.Position = utf8.RuneCountInString(text[:err.at]) + 1
			return nil, err
		}
		rules.steps = append(rules.steps, s)
		at = skipSpace(text, min(skipSpace(text, end)+len(","), len(text)))
	}
	return rules, nil
}

// compileStep reads the step that starts at an offset. A comma or the end of the text follows it.
func compileStep(text string, at int) (s step, end int, err *Error) {
	switch {
	case len(text) > maxRuleBytes:
		return s, 0, errorAt(maxRuleBytes, "a rule may have %d bytes at most", maxRuleBytes)
	case !utf8.ValidString(text):
		return s, 0, errorAt(strings.IndexRune(text, utf8.RuneError), "the rule is not valid UTF-8")
	}
	colon := at + spanUntil(text[at:], ":,(")
	s.field = strings.TrimSpace(text[at:colon])
	if s.field == "" || !strings.HasPrefix(text[colon:], ":") {
		return s, 0, errorAt(at, "a step is FIELD:FORMAT, such as %s:combined or log:logfmt", Line)
	}
	at = skipSpace(text, colon+1)
	end = at + spanUntil(text[at:], ",(")
	name := strings.TrimSpace(text[at:end])
	compile, hasPattern := patternFormats[name]
	s.read = namedFormats[name]
	switch opens := strings.HasPrefix(text[end:], "("); {
	case s.read == nil && !hasPattern:
		names := strings.Join(slices.Sorted(maps.Keys(namedFormats)), ", ")
		return s, 0, errorAt(at, "unknown format %q; valid formats: %s, dissect(PATTERN), grok(PATTERN)", name, names)
	case opens && !hasPattern:
		return s, 0, errorAt(end, "the format %s takes no pattern", name)
	case !opens && hasPattern:
		return s, 0, errorAt(at, "the format %s needs a pattern: %[1]s(PATTERN)", name)
	case !opens:
		return s, end, nil
	}
	at = end + len("(")
	closing := patternEnd.FindStringIndex(text[at:])
	if closing == nil {
		return s, 0, errorAt(end, "the pattern needs a closing parenthesis, at the end of the rule or before the comma of the next step")
	}
	s.read, err = compile(text[at : at+closing[0]])
	if err != nil {
		err.at += at
	}
	return s, at + closing[0] + len(")"), err
}

// Fields returns the names of the fields that the steps read, sorted.
func (r *Rules) Fields() (names []string) {
	for _, s := range r.steps {
		names = append(names, s.field)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func skipSpace(text string, at int) int {
	return len(text) - len(strings.TrimLeft(text[at:], " \t\r\n"))
}

// spanUntil returns the length of the start of text that has none of some characters.
func spanUntil(text, characters string) int {
	if at := strings.IndexAny(text, characters); at >= 0 {
		return at
	}
	return len(text)
}

// fieldName converts the name of a field in a pattern. Logstash writes http.status as [http][status].
func fieldName(name string) string {
	if strings.HasPrefix(name, "[") && strings.HasSuffix(name, "]") {
		return strings.ReplaceAll(name[1:len(name)-1], "][", ".")
	}
	return name
}
