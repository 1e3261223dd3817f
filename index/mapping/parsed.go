package mapping

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"github.com/chronik-stream/chronik/index/internal/timetext"
	"github.com/chronik-stream/chronik/index/parse"
)

// A document is its record and the fields that search.parse finds in it. Those are indexed and shown like the record's own,
// so nothing else knows where a field came from. IgnoredField lists the fields whose text fits no format.

// ParseRules are the values of search.parse, search.time.field and search.time.zone.
type ParseRules struct {
	Parse     string `json:"parse,omitempty"`
	TimeField string `json:"time_field,omitempty"`
	TimeZone  string `json:"time_zone,omitempty"`
}

// compiledRules holds the rules that are in use, by their text. A grok pattern takes a millisecond to compile.
var compiledRules internTable[compiled]

type compiled struct {
	*parse.Rules
	err error
}

func rulesOf(text string) *compiled {
	return compiledRules.get(text, func() *compiled {
		rules, err := parse.Compile(text)
		if err != nil {
			rules = new(parse.Rules)
		}
		return &compiled{rules, err}
	})
}

// parses reports whether a record has to be parsed before it is indexed.
func (c Config) parses() bool { return c.Format != FormatNone && (c.Parse != "" || c.TimeField != "") }

// hasFields reports whether a value can have fields.
func (c Config) hasFields() bool { return c.readsJSON() || c.parses() }

// NoJSON is the TimeForm of a config that reads neither JSON nor fields in text.
const NoJSON = "no-json"

// TimeForm is equal for the configs that read the same @timestamp from every record. It is empty if c reads only JSON.
func (c Config) TimeForm() (form string) {
	if c.parses() {
		sum := sha256.Sum256([]byte(c.Parse + "\n" + c.TimeField + "\n" + c.TimeZone))
		form = hex.EncodeToString(sum[:8])
	}
	if !c.readsJSON() {
		form += NoJSON
	}
	return form
}

// newParser returns nil if m parses nothing.
func (m *Mapping) newParser() *parse.Parser {
	if m.rules == nil {
		return nil
	}
	return m.rules.NewParser(m.config.TimeField, m.zone)
}

func (m *Mapping) parse(p *parse.Parser, r *Record) parse.Result {
	if p == nil || r.Value == nil {
		return parse.Result{}
	}
	return p.Parse(r.Value, m.config.readsJSON(), r.Timestamp)
}

// addParsedValue is addValue for a topic that parses its records.
func (b *Builder) addParsedValue(r *Record) {
	parsed := b.mapping.parse(b.parser, r)
	if r.LeftOut != nil {
		parsed.Time = r.parsedTime
	}
	switch { // first, because the record's own @timestamp is only the fallback
	case !parsed.Time.Found || b.event == none:
	case parsed.Time.At.IsZero():
		b.ignore(b.event, WrongType)
	default:
		b.addEventTime(parsed.Time.At)
	}
	b.addValue(r.Value)
	b.prepareScanner()
	for _, f := range parsed.Fields {
		if b.memory.Add(recordByteCost*int64(len(f.Name)+len(f.Value))) != nil {
			return
		}
		b.scanner.scanField(f, &b.root)
		if !f.IsJSON || isDigit(f.Value[0]) { // other JSON may have escapes and names
			b.noteRepeated(r.Value, f.Value)
		}
	}
	for _, name := range parsed.Unparsed {
		b.skipped[NotParsed]++
		b.addText(b.ignored, bytesOf(name))
	}
}

// noteRepeated notes a parsed value that is a part of the line, and has the same words there. ValueField gets those words from
// the field, so the line need not add its variables again. Times and addresses would otherwise nearly double the index.
func (b *Builder) noteRepeated(line, value []byte) {
	start := cap(line) - cap(value)
	end := start + len(value)
	if len(value) == 0 || start < 0 || end > len(line) || &line[start] != &value[0] || len(b.mapping.config.Disabled) > 0 {
		return
	}
	const separators = ` "=[]?`
	if (start == 0 || strings.IndexByte(separators, line[start-1]) >= 0) && (end == len(line) || strings.IndexByte(separators, line[end]) >= 0) {
		b.repeated = append(b.repeated, wordRange{start, end})
	}
}

// dropRepeated removes from the last words of b.words, which are those of an ASCII line, the variables that parsed values have too.
func (b *Builder) dropRepeated(first, lineStart int) {
	kept, parts := b.words.words[:first], b.repeated
	for _, w := range b.words.words[first:] {
		start, end := w.start-lineStart, w.end-lineStart
		for len(parts) > 0 && parts[0].end < end { // a format finds most values in the order of the line
			parts = parts[1:]
		}
		if !w.variable || len(parts) == 0 || start < parts[0].start {
			kept = append(kept, w)
		}
	}
	b.words.words = kept
}

// withParsed adds the parsed fields of r to its source, which is a JSON object.
func (m *Mapping) withParsed(source []byte, r *Record) []byte {
	parsed := m.parse(m.newParser(), r)
	if len(parsed.Fields) == 0 {
		return source
	}
	source = bytes.TrimRight(source, " \t\r\n") // it has a member, which a step has read
	return append(parsed.AppendMembers(source[:len(source)-len("}")]), '}')
}

// Abridged returns r without its large values, and with their paths in LeftOut, which is never empty.
func (m *Mapping) Abridged(r Record) Record {
	short := r.abridged()
	if m.rules != nil {
		p := m.rules.NewParser(cmp.Or(m.config.TimeField, eventTimePath), m.zone)
		short.parsedTime = m.parse(p, &r).Time
	}
	if m.config.Parse != "" { // any field may have come from them
		short.LeftOut = []string{AnyPath}
	}
	return short
}

// Preview is what search.parse and search.time.field make of one record.
type Preview struct {
	Text     string   // the record, as valid UTF-8
	Fields   []byte   // a JSON object, or nil
	Fits     bool     // some step has fit, and Unparsed is empty
	Unparsed []string // the fields whose text fits no step
	Time     parse.Time
}

// Preview returns what m parses from r. It keeps no reference to r.
func (m *Mapping) Preview(r *Record) Preview {
	parsed := m.parse(m.newParser(), r)
	return Preview{
		Text: string(appendValid(nil, r.Value)), Fields: parsed.JSON(),
		Fits: parsed.Parsed && len(parsed.Unparsed) == 0, Unparsed: parsed.Unparsed, Time: parsed.Time,
	}
}

// Suggest returns rules that suit some records of a topic.
func (c Config) Suggest(samples []parse.Sample) (r ParseRules) {
	r.Parse, r.TimeField = parse.Suggest(samples, c.readsJSON())
	return r
}

// WithRules returns c with other rules. The error lists their mistakes.
func (c Config) WithRules(r ParseRules) (Config, error) {
	p := parser{settings: map[string]string{KeyParse: r.Parse, KeyTimeField: r.TimeField, KeyTimeZone: r.TimeZone}}
	c.readParse(&p)
	return c, p.err()
}

func (c *Config) readParse(p *parser) {
	p.text(KeyParse, func(raw string) error {
		c.Parse = raw
		if raw == "" {
			return nil
		}
		if c.Format == FormatNone {
			return errors.New("a topic with search.format=none does not read its values; remove that config first")
		}
		return rulesOf(raw).err
	})
	p.text(KeyTimeZone, func(raw string) error {
		c.TimeZone = raw
		if _, known := timetext.Zone(raw); !known {
			return fmt.Errorf("%.100q is not a time zone such as Europe/Berlin or +01:00", raw)
		}
		return nil
	})
	p.text(KeyTimeField, func(raw string) error {
		c.TimeField = raw
		if raw != "" && (len(raw) > maxPath || isReserved(raw) || strings.ContainsAny(raw, "*,\n")) {
			return fmt.Errorf("%.100q is not the name of one field of the value, such as time", raw)
		}
		return nil
	})
}
