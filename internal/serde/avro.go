package serde

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/avro"

	"github.com/chronik-stream/chronik/internal/schemaid"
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
	variableDecimal bool // Debezium's record of a scale and an unscaled value
}

type avroField struct {
	name, key  string // key is the name as JSON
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

// avroParser builds the tree that the walker reads, and is as lenient as Java's parser without validation. The library
// judges names, defaults and logical types.
type avroParser struct {
	text      string
	named     map[string]*avroType
	importing bool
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
	p.importing = false
	t, err := p.document(src.Text)
	if err == nil && src.Strict {
		_, err = avro.Parse(string(newAvroPrinter(false, true).print(t, "").out))
	}
	return t, err
}

func (p *avroParser) document(text string) (*avroType, error) {
	v, err := parseJSON(text, true)
	if err != nil {
		return nil, err
	}
	p.text = text
	return p.parse(v, "")
}

func (p *avroParser) fail(v *value, format string, args ...any) error {
	return errorAt(p.text, v.offset, format, args...)
}

func (p *avroParser) parse(v *value, namespace string) (*avroType, error) {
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
	return nil, p.fail(v, "undefined type %.200q: define it first, or list its schema under references", v.text)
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

// complete reads what a type has beside its kind.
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
	case avroFixed:
		if size := v.get("size"); size.is(numberValue) {
			if t.size, err = strconv.Atoi(size.text); err == nil && t.size >= 0 {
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

func (p *avroParser) define(t *avroType, v *value, namespace string) (err error) {
	if own := v.get("namespace"); own.is(stringValue) {
		namespace = own.text
	}
	t.name, t.namespace, t.imported = v.get("name").string(), namespace, p.importing
	if dot := strings.LastIndexByte(t.name, '.'); dot >= 0 {
		t.namespace, t.name = t.name[:dot], t.name[dot+1:]
	}
	switch {
	case t.name == "" || len(t.name)+len(t.namespace) > maxNameBytes:
		return p.fail(v, `a %s needs a "name" of at most %d bytes`, avroKinds[t.kind], maxNameBytes)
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
		switch {
		case f.name == "" || m.get("type") == nil:
			return p.fail(m, `a field needs a "name" and a "type"`)
		case seen[f.name]:
			return p.fail(m, "record %s has two fields named %.200q", t, f.name)
		}
		if f.typ, err = p.parse(m.get("type"), t.namespace); err != nil {
			return err
		}
		if f.aliases, err = p.names(m, "aliases", false); err != nil {
			return err
		}
		f.key, seen[f.name], t.fields = jsonKey(f.name), true, append(t.fields, f)
	}
	return nil
}

const day = 24 * time.Hour

// readLogicalType notes what logicalType and Kafka Connect's connect.name say. One that does not fit its type is
// ignored, as the specification asks.
func (t *avroType) readLogicalType() {
	logical, connect := t.definition.get("logicalType").string(), t.definition.get("connect.name").string()
	switch cmp.Or(logical, connect) {
	case "date", "io.debezium.time.Date", "org.apache.kafka.connect.data.Date":
		t.showAsTime(avroInt, day)
	case "timestamp-millis", "local-timestamp-millis", "io.debezium.time.Timestamp",
		"org.apache.kafka.connect.data.Timestamp":
		t.showAsTime(avroLong, time.Millisecond)
	case "timestamp-micros", "local-timestamp-micros", "io.debezium.time.MicroTimestamp":
		t.showAsTime(avroLong, time.Microsecond)
	case "timestamp-nanos", "local-timestamp-nanos", "io.debezium.time.NanoTimestamp":
		t.showAsTime(avroLong, time.Nanosecond)
	case "decimal", "org.apache.kafka.connect.data.Decimal":
		var err error
		if scale := cmp.Or(t.definition.get("scale"), t.definition.get("connect.parameters").get("scale")); scale != nil {
			t.scale, err = strconv.ParseInt(scale.text, 10, 32)
		}
		t.decimal = err == nil
	case "uuid":
		t.uuid = t.kind == avroFixed && t.size == len(schemaid.GUID{})
	case "io.debezium.data.VariableScaleDecimal":
		t.variableDecimal = len(t.fields) == 2 && t.fields[0].typ.kind == avroInt && t.fields[1].typ.kind == avroBytes
	}
	if strings.HasSuffix(connect, ".Envelope") || strings.HasPrefix(connect, "io.debezium.connector.") {
		for _, f := range t.fields {
			if f.name == "ts_ms" {
				f.typ.showAsTime(avroLong, time.Millisecond)
			}
		}
	}
}

func (t *avroType) showAsTime(kind avroKind, unit time.Duration) {
	if t.kind == kind {
		t.unit = unit
	}
	for _, branch := range t.branches {
		branch.showAsTime(kind, unit)
	}
}
