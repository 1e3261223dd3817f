package parse

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"
	"sync"

	"github.com/elastic/go-grok/patterns"

	"github.com/chronik-stream/chronik/internal/base/re2"
)

// A grok pattern is a regular expression in Ruby's syntax, with references such as %{IP:client}. It is translated into Go's
// syntax, in which each group with a meaning gets a number as its name. The references are those of elastic/go-grok. Its
// compiler is not used, because it takes neither Logstash's field names nor assertions, and names no position.

const (
	maxInstructions = 32 << 10 // COMBINEDAPACHELOG has about 3,500
	maxExpanded     = 128 << 10
	maxClasses      = 64 // such as \pL, each of which is parsed into several KiB
)

// letter is \w with the letters of most other scripts. \pL would take several KiB each time.
const letter = `[\w\x{c0}-\x{1fff}\x{3040}-\x{d7ff}]`

// rubyEscapes are those that Go lacks.
var rubyEscapes = map[string]string{`\h`: `[[:xdigit:]]`, `\Z`: `\z`} // a step drops the line break at the end

var definitions = sync.OnceValue(func() map[string]string {
	all := map[string]string{}
	for _, set := range []map[string]string{
		patterns.AWS, patterns.Bind9, patterns.Bro, patterns.Exim, patterns.Firewalls, patterns.HAProxy, patterns.Httpd,
		patterns.Java, patterns.Junos, patterns.Maven, patterns.MCollective, patterns.MongoDB, patterns.PostgreSQL,
		patterns.Rails, patterns.Redis, patterns.Ruby, patterns.Squid, patterns.Syslog, patterns.Default,
	} {
		maps.Copy(all, set)
	}
	// The library has these without assertions, or narrower than in Logstash. %{GREEDYDATA}%{NUMBER} would get only the last digit.
	all["BASE10NUM"] = `(?<![\d.+-])(?>[+-]?(?:\d+(?:\.\d+)?|\.\d+))`
	all["IPV4"] = `(?<!\d)` + all["IPV4"] + `(?!\d)`
	all["IPV6"] = `(?:` + all["IPV6"] + `)(?![.:]?[[:xdigit:]])`
	all["WORD"] = `(?<!` + letter + `)` + letter + `+(?!` + letter + `)`
	all["TIME"] += `(?!\d)`
	all["SECOND"] = `(?:60|[0-5]?\d)(?:[:.,]\d+)?`
	all["MONTHNUM"] = `1[0-2]|0?[1-9]`
	all["MONTHNUM2"] = patterns.Default["MONTHNUM"]
	all["URIPATH"] = strings.Replace(all["URIPATH"], "]+", "]*", 1) // a path may end with a slash
	all["UNIXPATH"] = strings.Replace(all["UNIXPATH"], "]+", "]*", 1)
	all["SYSLOGPROG"] = `%{PROG:process.name}(?:\[%{POSINT:process.pid:int}\])?`
	return all
})

// group is a group of the expression that captures a field, or else is an assertion.
type group struct {
	field, typ string
	opener     string // of an assertion, such as (?!
	at         int    // in the pattern
}

// translator writes a pattern in Go's syntax.
type translator struct {
	out    strings.Builder
	groups []group
	at     int // the position in the user's pattern that is being translated
}

var (
	reference  = regexp.MustCompile(`^%\{(\w+)(?::([^\s:{}]+)(?::(\w+))?)?\}`)
	namedGroup = regexp.MustCompile(`^\(\?P?<([^\s:<>=!]+)(?::(\w+))?>`)
	assertion  = regexp.MustCompile(`^\(\?(?:<?[=!]|>)`)
	flagGroup  = regexp.MustCompile(`^\(\?[im-]+[:)]`)
	// atom is an escape, a class or one character, whose parentheses are text.
	atom = regexp.MustCompile(`^(?s:\\[pPx]\{[^}]*\}|\\x[[:xdigit:]]{2}|\\[pP]?.|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]\\])*\]|.)`)
)

// translate appends a pattern, which is inside depth references.
func (t *translator) translate(pattern string, depth int) *Error {
	var open []int // the positions of the groups that are not closed yet
	for at := 0; at < len(pattern); {
		if depth == 0 {
			t.at = at
		}
		piece, err := t.piece(pattern[at:], depth)
		switch {
		case err != nil:
			return err
		case t.out.Len() > maxExpanded:
			return errorAt(t.at, "the pattern is too large")
		case piece[0] == '(' && !strings.HasSuffix(piece, ")"):
			open = append(open, t.at)
		case piece == ")" && len(open) == 0:
			return errorAt(t.at, `this parenthesis closes no group; to match one, write \)`)
		case piece == ")":
			open = open[:len(open)-1]
		}
		at += len(piece)
	}
	if len(open) > 0 {
		return errorAt(open[len(open)-1], `this group is not closed; to match a parenthesis, write \(`)
	}
	return nil
}

// piece translates and returns the start of a text.
func (t *translator) piece(text string, depth int) (string, *Error) {
	if strings.HasPrefix(text, "%{") {
		return t.reference(text, depth)
	}
	if text[0] == '(' {
		if m := namedGroup.FindStringSubmatch(text); m != nil {
			return m[0], t.open(group{field: m[1], typ: m[2]})
		}
		if opener := assertion.FindString(text); opener != "" {
			return opener, t.open(group{opener: opener})
		}
		if flags := flagGroup.FindString(text); flags != "" {
			t.out.WriteString(strings.ReplaceAll(flags, "m", "s")) // in Ruby, (?m) lets a dot match a line break
			return flags, nil
		}
	}
	piece := atom.FindString(text)
	if piece == "[" {
		return "", errorAt(t.at, `this class is not closed; to match a bracket, write \[`)
	}
	t.out.WriteString(cmp.Or(rubyEscapes[piece], piece))
	return piece, nil
}

func (t *translator) reference(text string, depth int) (string, *Error) {
	m := reference.FindStringSubmatch(text)
	if m == nil {
		return "", errorAt(t.at, "a reference is like %%{IP}, %%{IP:client} or %%{NUMBER:bytes:int}")
	}
	definition, known := definitions()[m[1]]
	if !known {
		return "", errorAt(t.at, "unknown pattern %s; write its regular expression instead, as (?<name>...)", m[1])
	}
	if m[2] == "" {
		t.out.WriteString("(?:")
	} else if err := t.open(group{field: m[2], typ: m[3]}); err != nil {
		return "", err
	}
	err := t.translate(definition, depth+1)
	t.out.WriteString(")")
	return m[0], err
}

func (t *translator) open(g group) *Error {
	switch g.typ {
	case "", "string", "int", "long", "float", "double", "bool", "boolean":
	default:
		return errorAt(t.at, "unknown type %q; valid types: int, long, float, double, boolean", g.typ)
	}
	g.field = fieldName(g.field)
	g.at = t.at
	fmt.Fprintf(&t.out, "(?P<%d>", len(t.groups))
	t.groups = append(t.groups, g)
	return nil
}

// grok is a compiled pattern.
type grok struct {
	groups  []group
	program *program
}

func compileGrok(pattern string) (format, *Error) {
	t := new(translator)
	if err := t.translate(pattern, 0); err != nil {
		return nil, err
	}
	if strings.Count(strings.ToLower(pattern), `\p`) > maxClasses {
		return nil, errorAt(0, "the pattern is too large")
	}
	tree, err := syntax.Parse(t.out.String(), syntax.Perl&^syntax.OneLine) // in Ruby, ^ and $ match at each line
	if invalid, is := errors.AsType[*syntax.Error](err); is {
		return nil, errorAt(positionOf(pattern, invalid.Expr), "%s: %.40s", invalid.Code, invalid.Expr)
	}
	if err != nil || re2.Size(tree) > maxInstructions {
		return nil, errorAt(0, "the pattern is too large")
	}
	hasField := false
	for _, g := range t.groups {
		hasField = hasField || g.field != ""
	}
	if !hasField {
		return nil, errorAt(0, "the pattern names no field; name one as in %%{IP:client} or (?<client>...)")
	}
	compiled, invalid := compileProgram(tree, t.groups)
	return (&grok{t.groups, compiled}).read, invalid
}

// positionOf finds the first occurrence of a part of a pattern that is not inside an escape or a class. If there is none, the
// part is inside one.
func positionOf(pattern, part string) int {
	for at := 0; at < len(pattern); at += len(atom.FindString(pattern[at:])) {
		if strings.HasPrefix(pattern[at:], part) {
			return at
		}
	}
	return max(strings.Index(pattern, part), 0)
}

// read leaves out the groups that match nothing, as Logstash does.
func (g *grok) read(p *Parser, text []byte) bool {
	if !p.machine.find(g.program, text, len(g.groups)) {
		return false
	}
	for i, group := range g.groups {
		start, end := p.machine.marks[2*i], p.machine.marks[2*i+1]
		if group.field != "" && start >= 0 && start < end {
			p.addTyped(bytesOf(group.field), text[start:end], group.typ)
		}
	}
	return true
}

// addTyped adds a value with the type that its reference names. A value that does not have that type stays a string.
func (p *Parser) addTyped(name, value []byte, typ string) {
	switch typ {
	case "int", "long", "float", "double":
		if whole, err := strconv.ParseInt(stringOf(value), 10, 64); err == nil {
			p.add(name, p.keep(strconv.AppendInt(p.made, whole, 10)), encoded)
			return
		}
		if v, err := strconv.ParseFloat(stringOf(value), 64); err == nil && math.Abs(v) < 1<<53 {
			if typ == "int" || typ == "long" {
				v = float64(int64(v))
			}
			p.add(name, p.keep(strconv.AppendFloat(p.made, v, 'f', -1, 64)), encoded)
			return
		}
	case "bool", "boolean":
		if lower := bytes.ToLower(value); string(lower) == "true" || string(lower) == "false" {
			p.add(name, lower, encoded)
			return
		}
	}
	p.add(name, value, plain)
}
