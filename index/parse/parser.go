package parse

import (
	"bytes"
	"slices"
	"time"
	"unsafe"

	"github.com/chronik-stream/chronik/internal/base/jsonlex"
)

const (
	// maxFields bounds the fields that all steps add to one record. It is the highest value of search.max.fields.
	maxFields = 1000
	// The fields of a record may take maxGrowth times its size, and freeBytes more. Nested groups could repeat it hundreds of times.
	maxGrowth, freeBytes = 8, 16 << 10
	// maxDepth is the nesting down to which a step can name a field.
	maxDepth = 20
	// maxIdleBytes is the memory that a Parser keeps between records.
	maxIdleBytes = 256 << 10
)

// Parser applies rules to one record after another, and reuses its memory.
type Parser struct {
	rules     *Rules
	timeField string
	zone      *time.Location // of a time that names none

	timestamp int64    // of the record, in ms
	members   []member // the record's own fields, and then the parsed ones
	own       int      // how many of members are the record's
	first     int      // the first member of the current step
	isLine    bool     // members[0] is the record, which is not JSON
	fields    []Field  // of the result
	bytesLeft int
	made      []byte // the names and values that are not parts of the record
	unparsed  []string
	machine   machine
}

// member is a field of the record or of a step, at any depth.
type member struct {
	key, value []byte
	parent     int32 // the object that it is in, or top
	kind       kind
	removed    bool // a field of the record or of a later step has its name
	read, fits bool // whether a step has read it, and whether it has fit one
}

const top = -1

type kind uint8

const (
	plain   kind = iota // value is the text of a string
	encoded             // value is JSON
	object              // value is a JSON object, and its members follow
)

// NewParser returns a Parser that also looks up timeField, unless that is empty. zone is for a time that names none.
func (r *Rules) NewParser(timeField string, zone *time.Location) *Parser {
	return &Parser{rules: r, timeField: timeField, zone: zone}
}

// Parse reads the value of a record. With mayBeJSON, a JSON object has fields. Anything else is a line. timestamp, in ms
// since 1970, gives the year of a time that has none.
func (p *Parser) Parse(value []byte, mayBeJSON bool, timestamp int64) (r Result) {
	p.reset(len(value), timestamp)
	p.isLine = !mayBeJSON || !p.addObject(value)
	if p.isLine { // a hit shows it under one of these names
		p.members = append(p.members[:0],
			member{key: bytesOf("value"), value: value, parent: top},
			member{key: bytesOf("value_base64"), value: bytesOf("null"), parent: top, kind: encoded})
	}
	p.own = len(p.members)
	var sources [maxSteps]int
	for i, s := range p.rules.steps {
		sources[i] = p.find(s.field)
		r.Parsed = sources[i] >= 0 && p.apply(s.read, sources[i]) || r.Parsed
	}
	for i, s := range p.rules.steps {
		if at := sources[i]; at >= 0 && p.members[at].read && !p.members[at].fits && !slices.Contains(p.unparsed, s.field) {
			p.unparsed = append(p.unparsed, s.field)
		}
	}
	r.Fields = p.fields
	r.Unparsed = p.unparsed
	r.Time = p.eventTime()
	return r
}

func (p *Parser) reset(size int, timestamp int64) {
	p.members, p.fields, p.made, p.unparsed = p.members[:0], p.fields[:0], p.made[:0], p.unparsed[:0]
	p.timestamp = timestamp
	p.bytesLeft = maxGrowth*size + freeBytes
	p.machine.allow(size)
}

// Shed drops the memory that a large record has needed. The last Result becomes invalid.
func (p *Parser) Shed() {
	if 64*cap(p.members)+cap(p.made)+p.machine.bytes() > maxIdleBytes {
		*p = *p.rules.NewParser(p.timeField, p.zone)
	}
}

// apply runs one step on a member. A member that is not a string is left alone.
func (p *Parser) apply(read format, source int) (fits bool) {
	text, isString := p.textOf(source)
	if !isString {
		return false
	}
	p.first = len(p.members)
	fits = read(p, bytes.TrimRight(text, "\r\n")) && p.place() // Docker keeps the line break
	if !fits {
		p.members = p.members[:p.first]
	}
	m := &p.members[source]
	m.read = true
	m.fits = m.fits || fits
	return fits
}

// textOf returns the text of a string, or the JSON of any other value.
func (p *Parser) textOf(at int) (text []byte, isString bool) {
	m := &p.members[at]
	if m.kind != encoded || m.value[0] != '"' {
		return m.value, m.kind == plain
	}
	text = m.value[1 : len(m.value)-1]
	if bytes.IndexByte(text, '\\') >= 0 {
		text = p.keep(jsonlex.AppendUnescaped(p.made, text))
	}
	return text, true
}

// keep takes p.made with something appended, and returns what that is.
func (p *Parser) keep(made []byte) []byte {
	start := len(p.made)
	p.made = made
	return made[start:len(made):len(made)]
}

// addString adds a field of the current step.
func (p *Parser) addString(name string, value []byte) { p.add(bytesOf(name), value, plain) }

// addNumber is like addString, but adds a number if JSON can have the value as it is written. So 007 is a string.
func (p *Parser) addNumber(name, value []byte) {
	const exactDigits = 15
	whole, fraction, hasPoint := bytes.Cut(bytes.TrimPrefix(value, []byte("-")), []byte("."))
	isNumber := len(value) <= exactDigits && isDigits(whole) && (whole[0] != '0' || len(whole) == 1) && string(value) != "-0"
	if isNumber && (!hasPoint || isDigits(fraction)) {
		p.add(name, value, encoded)
	} else {
		p.add(name, value, plain)
	}
}

func (p *Parser) add(name, value []byte, k kind) {
	p.members = append(p.members, member{key: name, value: value, parent: top, kind: k})
}

// tooManyFields lets a format stop early, because its step cannot fit any more.
func (p *Parser) tooManyFields() bool { return len(p.members)-p.first > maxFields }

// addObject adds the members of a JSON object, and reports whether the text is one.
func (p *Parser) addObject(text []byte) bool {
	l := jsonlex.New(text)
	if l.Peek() != '{' {
		return false
	}
	p.addMembers(&l, text, top, 0)
	l.Peek()
	return !l.Failed() && l.Pos() == len(text)
}

func readJSON(p *Parser, text []byte) bool { return p.addObject(text) }

func (p *Parser) addMembers(l *jsonlex.Lexer, text []byte, parent int32, depth int) {
	for more := l.Open('{', '}'); more; more = l.Next('}') {
		key := l.Key()
		if l.Escaped() && !l.Failed() {
			key = p.keep(jsonlex.AppendUnescaped(p.made, key))
		}
		if l.Peek() != '{' || depth == maxDepth {
			p.members = append(p.members, member{key: key, value: l.Value(depth + 1), parent: parent, kind: encoded})
			continue
		}
		at, start := len(p.members), l.Pos()
		p.members = append(p.members, member{key: key, parent: parent, kind: object})
		p.addMembers(l, text, int32(at), depth+1)
		p.members[at].value = text[start:l.Pos()]
	}
}

// find returns the member with a dotted path, or -1.
func (p *Parser) find(path string) int {
	if path == Line && p.isLine {
		return 0
	}
	return p.findAmong(len(p.members), path)
}

func (p *Parser) findAmong(members int, path string) int {
	for at := range members {
		if p.hasPath(at, path) {
			return at
		}
	}
	return -1
}

func (p *Parser) hasPath(at int, path string) bool {
	m := &p.members[at]
	rest := len(path) - len(m.key)
	if rest < 0 || (rest == 0) != (m.parent == top) || m.removed || path[rest:] != string(m.key) {
		return false
	}
	return rest == 0 || path[rest-1] == '.' && p.hasPath(int(m.parent), path[:rest-1])
}

// takenPrefix comes before a name that the record has itself. Shippers add host, agent and message, which lines have too.
const takenPrefix = "parsed."

// place makes fields of the members that the current step has added. It reports whether the limits allow that.
func (p *Parser) place() bool {
	earlier, bytesLeft := len(p.fields), p.bytesLeft
	for at, decided := p.first, earlier; at < len(p.members); at++ {
		m := &p.members[at]
		if m.parent != top {
			continue
		}
		decided++
		bytesLeft -= len(m.key) + len(m.value)
		if decided > maxFields || bytesLeft < 0 {
			p.fields = p.fields[:earlier]
			return false
		}
		if p.findAmong(p.own, stringOf(m.key)) >= 0 {
			m.key = p.keep(append(append(p.made, takenPrefix...), m.key...))
			m.removed = p.findAmong(p.own, stringOf(m.key)) >= 0 // the record is an export of parsed hits
		}
		if !m.removed {
			p.fields = append(p.fields, Field{Name: m.key, Value: m.value, IsJSON: m.kind != plain, member: at})
		}
	}
	p.bytesLeft = bytesLeft
	if earlier == 0 {
		return true
	}
	for _, f := range p.fields[:earlier] {
		if hasName(p.fields[earlier:], f.Name) {
			p.members[f.member].removed = true
		}
	}
	p.fields = slices.DeleteFunc(p.fields, func(f Field) bool { return p.members[f.member].removed })
	return true
}

func hasName(fields []Field, name []byte) bool {
	for i := range fields {
		if bytes.Equal(fields[i].Name, name) {
			return true
		}
	}
	return false
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// isDigits reports whether text has only digits, and at least one.
func isDigits(text []byte) bool {
	for _, c := range text {
		if !isDigit(c) {
			return false
		}
	}
	return len(text) > 0
}

// cutWord splits a text at its first space.
func cutWord(text []byte) (word, rest []byte) {
	word, rest, _ = bytes.Cut(text, []byte(" "))
	return word, rest
}

// cutQuoted splits a text that starts with a quotation mark after the closing one. The content keeps its escapes.
func cutQuoted(text []byte) (content, rest []byte, ok bool) {
	if len(text) == 0 || text[0] != '"' {
		return nil, text, false
	}
	for end := 1; ; end++ {
		next := bytes.IndexByte(text[end:], '"')
		if next < 0 {
			return nil, text, false
		}
		end += next
		if backslashes := end - len(bytes.TrimRight(text[:end], `\`)); backslashes%2 == 0 {
			return text[1:end], text[end+1:], true
		}
	}
}

// bytesOf and stringOf convert without copying. The bytes must not change while the string is in use.
func bytesOf(text string) []byte  { return unsafe.Slice(unsafe.StringData(text), len(text)) }
func stringOf(text []byte) string { return unsafe.String(unsafe.SliceData(text), len(text)) }
