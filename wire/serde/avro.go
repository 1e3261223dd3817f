package serde

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

type avroKind uint8

const (
	avroNull avroKind = iota
	avroBoolean
	avroInt
	avroLong
	avroFloat
	avroDouble
	avroBytes
	avroString
	avroRecord
	avroEnum
	avroFixed
	avroArray
	avroMap
	avroUnion
)

var avroKinds = [...]string{
	"null", "boolean", "int", "long", "float", "double", "bytes", "string", "record", "enum", "fixed", "array", "map",
	"union",
}

// avroType is a node of a schema. Named types are shared, and may be recursive.
type avroType struct {
	kind       avroKind
	definition *value   // nil for a union, and for a primitive that is only a name
	properties []*value // the members of definition that the specification gives no structure

	name, namespace string
	aliases         []string // full names
	imported        bool     // a reference defines it

	fields   []*avroField
	symbols  []string
	size     int
	element  *avroType // of an array or a map
	branches []*avroType

	// How values are shown.
	unit            time.Duration // of a date or timestamp
	decimal, uuid   bool
	scale           int64
	precision       int64 // 0 if there is no limit
	variableDecimal bool  // Debezium's record of a scale and an unscaled value
}

type avroField struct {
	name, key  string // key is the name as JSON
	label      string // the name for error messages
	typ        *avroType
	aliases    []string
	definition *value
	fallback   *value // the default, or nil
}

func (t *avroType) named() bool { return t.name != "" }

func (t *avroType) fullName() string { return qualify(t.name, t.namespace) }

// String names the type in messages and in unions.
func (t *avroType) String() string { return cmp.Or(t.fullName(), avroKinds[t.kind]) }

func qualify(name, namespace string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return strings.TrimPrefix(name, ".")
	}
	return namespace + "." + name
}

func (t *avroType) recordName(*schemaid.Frame) string { return t.fullName() }

// avroParser builds the tree that the walker reads. Like Confluent's registry 7, it does not validate namespaces and the
// defaults of fields: connectors generate invalid ones, and decoding needs neither.
type avroParser struct {
	named     map[string]*avroType
	importing bool
	strict    bool

	// Of the current document.
	text  string
	root  *value
	ahead map[string]avroDefinition // by full name; nil until a name is used before its definition
	depth int
}

// avroDefinition is where a named type is defined, and the namespace around it.
type avroDefinition struct {
	*value
	namespace string
}

func parseAvro(src Source) (*avroType, error) {
	p := avroParser{named: map[string]*avroType{}, importing: true}
	for i, r := range src.References {
		if slices.ContainsFunc(src.References[:i], func(earlier Reference) bool { return earlier.Text == r.Text }) {
			continue
		}
		if _, err := p.document(r.Text); err != nil {
			return nil, fmt.Errorf("reference %.200q: %w", r.Name, err)
		}
	}
	p.importing, p.strict = false, src.Strict
	t, err := p.document(src.Text)
	if err == nil && p.ahead != nil { // the stored form has each definition at its first use, which nests deeper
		stored, _ := t.forms(false)
		_, err = parseJSON(stored)
	}
	return t, err
}

func (p *avroParser) document(text string) (*avroType, error) {
	v, err := parseJSON(withoutComments(text))
	if err != nil {
		return nil, err
	}
	p.text, p.root, p.ahead = text, v, nil
	return p.parse(v, "")
}

func (p *avroParser) fail(v *value, format string, args ...any) error {
	return errorAt(p.text, v.offset, format, args...)
}

func (p *avroParser) parse(v *value, namespace string) (*avroType, error) {
	defer func() { p.depth-- }()
	p.depth++
	if p.depth > 2*maxDepth { // a forward reference takes two levels
		return nil, fmt.Errorf("%w: its types are nested deeper than %d levels", ErrTooLarge, maxDepth)
	}
	switch v.kind {
	case stringValue:
		return p.byName(v, namespace)
	case arrayValue:
		return p.union(v, namespace)
	}
	name := v.get("type").string()
	if name == "" {
		return nil, p.fail(v, `a type must be a name, a union, or an object whose "type" is a name`)
	}
	kind := slices.Index(avroKinds[:avroUnion], name)
	if name == "error" {
		kind = int(avroRecord)
	} else if kind < 0 {
		return p.byName(v.get("type"), namespace)
	}
	if p.ahead != nil {
		if t := p.named[qualify(avroName(v, namespace))]; t != nil && t.definition == v {
			return t, nil // a forward reference has parsed it
		}
	}
	t := &avroType{kind: avroKind(kind), definition: v}
	for _, m := range v.members {
		if !slices.Contains(avroStructure, m.key) && (t.kind != avroEnum || m.key != "default") {
			t.properties = append(t.properties, m)
		}
	}
	if err := p.complete(t, v, namespace); err != nil {
		return nil, err
	}
	t.readLogicalType()
	return t, nil
}

var avroStructure = []string{
	"type", "name", "namespace", "doc", "aliases", "fields", "symbols", "size", "items", "values",
}

func (p *avroParser) byName(v *value, namespace string) (*avroType, error) {
	if kind := slices.Index(avroKinds[:avroRecord], v.text); kind >= 0 {
		return &avroType{kind: avroKind(kind)}, nil
	}
	if t := cmp.Or(p.named[qualify(v.text, namespace)], p.named[v.text]); t != nil {
		return t, nil
	}
	if p.ahead == nil {
		p.ahead = map[string]avroDefinition{}
		p.scan(p.root, "")
	}
	if d := cmp.Or(p.ahead[qualify(v.text, namespace)], p.ahead[v.text]); d.value != nil {
		return p.parse(d.value, d.namespace)
	}
	return nil, p.fail(v, "undefined type %.200q: define it, or list its schema under references", v.text)
}

// scan notes the definitions in a type.
func (p *avroParser) scan(v *value, namespace string) {
	if v.is(arrayValue) {
		for _, branch := range v.members {
			p.scan(branch, namespace)
		}
		return
	}
	switch v.get("type").string() {
	case "array":
		p.scan(v.get("items"), namespace)
	case "map":
		p.scan(v.get("values"), namespace)
	case "record", "error", "enum", "fixed":
		name, own := avroName(v, namespace)
		if len(name)+len(own) > maxNameBytes {
			return
		}
		p.ahead[qualify(name, own)] = avroDefinition{v, namespace}
		if fields := v.get("fields"); fields.is(arrayValue) {
			for _, f := range fields.members {
				p.scan(f.get("type"), own)
			}
		}
	}
}

func (p *avroParser) union(v *value, namespace string) (*avroType, error) {
	t, seen := &avroType{kind: avroUnion}, map[string]bool{}
	for _, m := range v.members {
		branch, err := p.parse(m, namespace)
		if err != nil {
			return nil, err
		}
		if branch.kind == avroUnion || seen[branch.String()] {
			return nil, p.fail(m, "a union cannot hold a union, or two of the same type: %.200s", branch)
		}
		seen[branch.String()], t.branches = true, append(t.branches, branch)
	}
	return t, nil
}

// complete reads the attributes of a type other than its kind.
func (p *avroParser) complete(t *avroType, v *value, namespace string) (err error) {
	if t.kind == avroRecord || t.kind == avroEnum || t.kind == avroFixed {
		if err := p.define(t, v, namespace); err != nil {
			return err
		}
	}
	switch t.kind {
	case avroRecord:
		return p.fields(t, v)
	case avroEnum:
		t.symbols, err = p.names(v, "symbols", true)
		if err == nil && p.strict {
			return p.checkSymbols(t, v)
		}
	case avroFixed:
		if size := v.get("size"); size.is(numberValue) {
			t.size, err = strconv.Atoi(size.text)
			if err == nil && t.size >= 0 {
				return nil
			}
		}
		return p.fail(v, `a fixed needs a "size"`)
	case avroArray, avroMap:
		if v.get(t.elementKey()) == nil {
			return p.fail(v, "%s needs %q", t, t.elementKey())
		}
		t.element, err = p.parse(v.get(t.elementKey()), namespace)
	}
	return err
}

func (t *avroType) elementKey() string {
	if t.kind == avroMap {
		return "values"
	}
	return "items"
}

// maxNameBytes bounds a namespace, which is copied into the full name of every type in it.
const maxNameBytes = 1024

// avroName returns the simple name and the namespace of a definition.
func avroName(v *value, enclosing string) (name, namespace string) {
	name = v.get("name").string()
	if dot := strings.LastIndexByte(name, '.'); dot >= 0 {
		return name[dot+1:], name[:dot]
	} else if own := v.get("namespace"); own.is(stringValue) {
		return name, own.text
	}
	return name, enclosing
}

const avroNameRule = "invalid name %.200q: use letters, digits and underscores, and no digit first"

func validAvroName(name string) bool {
	for i, r := range name {
		if r != '_' && !unicode.IsLetter(r) && (i == 0 || !unicode.IsDigit(r)) {
			return false
		}
	}
	return true
}

func (p *avroParser) checkSymbols(t *avroType, v *value) error {
	seen := map[string]bool{}
	for _, m := range v.get("symbols").members {
		if !validAvroName(m.text) {
			return p.fail(m, avroNameRule, m.text)
		} else if seen[m.text] {
			return p.fail(m, "enum %s has the symbol %.200q twice", t, m.text)
		}
		seen[m.text] = true
	}
	if fallback := v.get("default"); fallback.is(stringValue) && !seen[fallback.text] {
		return p.fail(fallback, "the default of enum %s is not one of its symbols", t)
	}
	return nil
}

func (p *avroParser) define(t *avroType, v *value, namespace string) (err error) {
	t.name, t.namespace = avroName(v, namespace)
	t.imported = p.importing
	switch {
	case t.name == "" || len(t.name)+len(t.namespace) > maxNameBytes:
		return p.fail(v, `a %s needs a "name" of at most %d bytes`, avroKinds[t.kind], maxNameBytes)
	case p.strict && !validAvroName(t.name):
		return p.fail(v, avroNameRule, t.name)
	case p.named[t.fullName()] != nil || slices.Contains(avroKinds[:avroRecord], t.fullName()):
		return p.fail(v, "type %s is already defined", t)
	}
	p.named[t.fullName()] = t
	t.aliases, err = p.names(v, "aliases", false)
	for i, alias := range t.aliases {
		t.aliases[i] = qualify(alias, t.namespace)
	}
	return err
}

func (p *avroParser) names(v *value, key string, required bool) (names []string, _ error) {
	list := v.get(key)
	if list == nil && !required {
		return nil, nil
	}
	if !list.is(arrayValue) || slices.ContainsFunc(list.members, func(m *value) bool { return m.string() == "" }) {
		return nil, p.fail(cmp.Or(list, v), "%q must be an array of names", key)
	}
	for _, m := range list.members {
		names = append(names, m.text)
	}
	return names, nil
}

func (p *avroParser) fields(t *avroType, v *value) (err error) {
	list, seen := v.get("fields"), map[string]bool{}
	if !list.is(arrayValue) {
		return p.fail(v, `record %s needs an array of "fields"`, t)
	}
	for _, m := range list.members {
		f := &avroField{name: m.get("name").string(), definition: m, fallback: m.get("default")}
		f.label = "field " + f.name
		switch order := strings.ToLower(m.get("order").string()); {
		case f.name == "" || m.get("type") == nil:
			return p.fail(m, `a field needs a "name" and a "type"`)
		case p.strict && !validAvroName(f.name):
			return p.fail(m, avroNameRule, f.name)
		case p.strict && !slices.Contains([]string{"", "ascending", "descending", "ignore"}, order):
			return p.fail(m, `"order" must be ascending, descending or ignore`)
		case seen[f.name]:
			return p.fail(m, "record %s has two fields named %.200q", t, f.name)
		}
		f.typ, err = p.parse(m.get("type"), t.namespace)
		if err != nil {
			return err
		}
		f.aliases, err = p.names(m, "aliases", false)
		if err != nil {
			return err
		}
		f.key, seen[f.name], t.fields = jsonKey(f.name), true, append(t.fields, f)
	}
	return nil
}

const day = 24 * time.Hour

// readLogicalType reads logicalType and Kafka Connect's connect.name. As the specification requires, a logical type that
// does not fit the base type is ignored.
func (t *avroType) readLogicalType() {
	logical, connect := t.definition.get("logicalType").string(), t.definition.get("connect.name").string()
	switch name := cmp.Or(logical, connect); name {
	case "date":
		t.showAsTime(day)
	case "timestamp-millis", "local-timestamp-millis":
		t.showAsTime(time.Millisecond)
	case "timestamp-micros", "local-timestamp-micros":
		t.showAsTime(time.Microsecond)
	case "timestamp-nanos", "local-timestamp-nanos":
		t.showAsTime(time.Nanosecond)
	case "decimal", connectDecimal:
		t.readDecimal(connect == connectDecimal)
	case "uuid":
		t.uuid = t.kind == avroFixed && t.size == len(schemaid.GUID{})
	case variableDecimal:
		t.variableDecimal = len(t.fields) == 2 && t.fields[0].typ.kind == avroInt && t.fields[1].typ.kind == avroBytes
	default:
		t.showAsTime(connectTimes[name])
	}
	for _, f := range t.fields {
		f.typ.showAsTime(debeziumTime(connect, f.name))
	}
}

// readDecimal accepts any scale from Kafka Connect, whose decimals need no precision.
func (t *avroType) readDecimal(connect bool) {
	if t.kind != avroBytes && t.kind != avroFixed {
		return
	}
	var err error
	if scale := cmp.Or(t.definition.get("scale"), t.definition.get("connect.parameters").get("scale")); scale != nil {
		t.scale, err = strconv.ParseInt(scale.text, 10, 32)
	}
	var precision int64
	if given := t.definition.get("precision"); given.is(numberValue) {
		precision, _ = strconv.ParseInt(given.text, 10, 32) // 0 is invalid
	}
	fits := t.kind == avroBytes || float64(precision) <= (8*float64(t.size)-1)*math.Log10(2)
	if precision > 0 && fits && t.scale >= 0 && t.scale <= precision {
		t.precision = precision
	}
	t.decimal = err == nil && (connect || t.precision > 0)
}

// showAsTime has no effect with a unit of 0. Days are an int, and the other units a long.
func (t *avroType) showAsTime(unit time.Duration) {
	if unit == day && t.kind == avroInt || unit != day && unit != 0 && t.kind == avroLong {
		t.unit = unit
	}
	for _, branch := range t.branches {
		branch.showAsTime(unit)
	}
}
