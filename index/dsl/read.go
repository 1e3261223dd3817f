package dsl

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"
)

// Reading is how Read understood a text.
type Reading struct {
	Query   string   `json:"query"`   // a valid query string with that meaning; empty if there is nothing to search for
	Notices []string `json:"notices"` // where the text was not taken for syntax
	Words   []string `json:"words"`   // to mark in the results
	// Prefix means that the last word was taken for the start of a word.
	Prefix bool `json:"prefix"`
	// Alternatives means that the default operator decides what Query matches.
	Alternatives bool `json:"alternatives"`
}

// maxRepairs bounds how often Read parses a text. One with more mistakes is a pasted line, and becomes one phrase.
const maxRepairs = 32

// Read makes a query string of what a user has typed or pasted into the console, the CLI or a saved search. A valid one stays as
// it is. A term that is not valid syntax is put in quotes, so that [ERROR] and ERROR: find the lines that contain them.
//
// If the user is still typing, the last word is a prefix, and an operator or a field at the end is left out. Read fails only
// for a text that exceeds a limit.
func Read(text string, typing bool, limits Limits, now time.Time) (Reading, error) {
	if p := (&parser{limits: limits}); !p.readable(0, text) {
		return Reading{}, p.errorInText()
	}
	typing = typing && strings.TrimRight(text, spaces) == text
	given := strings.Trim(text, spaces)
	text = given
	if typing {
		text = unfinished.ReplaceAllString(text, "")
		typing = text == given
	}
	if negativeNumber.MatchString(text) {
		text = inQuotes(strings.Trim(text, "(),;"))
	}
	if fields := jsonQuery(text); fields != "" {
		text, typing = fields, false
	}
	var literal []string
	repaired := -1 // where the last repaired term begins
	for round := 0; ; round++ {
		r := &repairs{at: -1}
		p := &parser{limits: limits, now: now}
		p.parseTyped(text, r)
		switch {
		case p.err == nil:
			return r.reading(text, typing && len(literal) == 0, literal), nil
		case p.err.Type != ParsingException || repaired == math.MaxInt:
			return Reading{}, p.errorInText()
		case round == maxRepairs || r.closer == "" && r.at <= repaired:
			text, literal, repaired = inQuotes(given), []string{given}, math.MaxInt
		case r.closer != "":
			text += r.closer
		case spacedBound.MatchString(text[r.at:]): // ms:>= 500
			text = text[:r.at] + spacedBound.ReplaceAllString(text[r.at:], "$1$2$3")
		default:
			var term string
			text, term = quoteTerm(text, r.at)
			literal, repaired = append(literal, term), r.at
		}
	}
}

var (
	unfinished     = regexp.MustCompile(`((^|\s+)(AND|OR|NOT|[+-]|[+-]?[\w.@-]+:[<>=]*|([+-]?[\w.@-]+:)?"))+$`)
	negativeNumber = regexp.MustCompile(`^\(?-\d+(\.\d+)*\)?[,;]?$`)
	spacedBound    = regexp.MustCompile(`^([+-]?[\w.@]+:) *([<>]=?) +(-?\d|now)`)
	specials       = regexp.MustCompile(`[^\pL\pN_.*]`)
	// plainField matches the name before a value that is not valid syntax, as in image:nginx:1.25 or delta:-5.
	plainField = regexp.MustCompile(`^[+-]?[\w.@]+:`)
)

func inQuotes(text string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(text) + `"`
}

// quoteTerm puts quotes around the text without spaces that begins at start, or escapes the value in it.
func quoteTerm(text string, start int) (changed, term string) {
	end := len(text)
	if n := strings.IndexAny(text[start:], spaces); n >= 0 {
		end = start + n
	}
	// Parentheses at the end may close groups that began earlier.
	open := strings.Count(text[:start], "(") - strings.Count(text[:start], ")")
	for ; open > 0 && end > start+1 && text[end-1] == ')' && strings.Count(text[start:end], ")") > strings.Count(text[start:end], "("); open-- {
		end--
	}
	term = text[start:end]
	name := plainField.FindString(term)
	if value := term[len(name):]; value == "" || value[0] == '"' {
		name = ""
	}
	if name != "" || strings.Contains(term, "*") { // quotes would turn off the wildcard
		return text[:start] + name + specials.ReplaceAllString(term[len(name):], `\$0`) + text[end:], term
	}
	return text[:start] + inQuotes(term) + text[end:], term
}

// repairs is what the parser notes about a typed text. Its methods do nothing if it is nil.
type repairs struct {
	at     int    // where the first clause begins that is not valid, or -1
	closer string // or what the text lacks at its end

	inTerm   bool // the parser is behind the start of a term, as in main(args or 5". What opens there is text
	excluded int  // how many of the clauses around the current one are negated
	words    []string
	implicit bool
	negative string // an exclusion that looks like a negative number
	isPrefix bool   // the text ends in a word that may be unfinished
}

func (r *repairs) mistake(at int) {
	if r != nil && r.at < 0 && !r.inTerm {
		r.at = at
	}
}

// unclosed notes a quote or a parenthesis that is still open at the end of the text.
func (r *repairs) unclosed(s *stringParser, closer string) {
	if r != nil && s.p.err == nil && !r.inTerm {
		r.closer = closer
	}
}

func (r *repairs) setInTerm(is bool) {
	if r != nil {
		r.inTerm = is
	}
}

func (r *repairs) exclude(m modifier, change int) {
	if r != nil && m == prohibited {
		r.excluded += change
	}
}

// excludes notes a clause with a minus sign.
func (r *repairs) excludes(clause string) {
	if r != nil && negativeNumber.MatchString(clause) {
		r.negative = clause
	}
}

func (r *repairs) alternatives(implicit bool) {
	if r != nil && implicit {
		r.implicit = true
	}
}

// maxMarked bounds Reading.Words.
const maxMarked = 20

var markedWord = regexp.MustCompile(`[\pL\pN]([\pL\pN\pM_.-]*[\pL\pN\pM_])?`)

// mark notes the words of a term that a match has.
func (r *repairs) mark(text string) {
	if r != nil && r.excluded == 0 {
		r.words = append(r.words, markedWord.FindAllString(text, maxMarked-len(r.words))...)
	}
}

var openWord = regexp.MustCompile(`(^|\s)\pL[\pL\pN_.-]*$`)

// lastWord notes whether the text ends in words that may be unfinished. Numbers, booleans and excluded words count as whole.
func (r *repairs) lastWord(s *stringParser, words string) {
	if r != nil {
		r.isPrefix = s.rest() == "" && r.excluded == 0 && openWord.MatchString(words) && words != "true" && words != "false"
	}
}

func (r *repairs) reading(text string, typing bool, literal []string) Reading {
	reading := Reading{Query: text, Notices: []string{}, Words: append([]string{}, r.words...), Alternatives: r.implicit}
	if typing && r.isPrefix {
		reading.Query, reading.Prefix = strings.TrimRight(text, ".-")+"*", true
	}
	if r.negative != "" {
		const format = "The minus sign in %.40s excludes records. To find that number, put it in quotes."
		reading.Notices = append(reading.Notices, fmt.Sprintf(format, r.negative))
	}
	if len(literal) > 0 {
		shown := strings.Map(func(r rune) rune {
			if unicode.IsControl(r) {
				return ' '
			}
			return r
		}, strings.Join(slices.Compact(literal), " "))
		reading.Notices = append(reading.Notices, fmt.Sprintf("Searched as text, because it is not valid query syntax: %.200s", shown))
	}
	return reading
}

// parseTyped parses a text only for its errors and for r.
func (p *parser) parseTyped(text string, r *repairs) {
	s := &stringParser{stringLeaves: stringLeaves{p: p, o: p.stringOptions()}, text: text, typed: r}
	if text == "" {
		return
	}
	s.clauses(scope{fields: s.o.fields})
	if s.rest() != "" {
		r.mistake(strings.LastIndexAny(text[:s.pos], " \t\n\r") + 1)
		s.fail("unexpected [%c]", s.text[s.pos])
	}
	r.mistake(0)
}
