package serde

import (
	"slices"
	"strconv"
	"strings"
)

// forms returns the schema as Java's Schema.toString prints it, which is what Confluent's registry stores.
func (t *avroType) forms(normalize bool) (string, []byte) {
	out := newAvroPrinter(normalize, false).print(t, "").out
	return string(out), out
}

// Resolved returns an Avro schema with the referenced types inlined, as in a generated Java class.
func (s *Schema) Resolved(normalize bool) string {
	return string(newAvroPrinter(normalize, true).print(s.language.(*avroType), "").out)
}

// avroPrinter writes a comma after each member, and closeWith takes the last one back.
type avroPrinter struct {
	out     []byte
	sorted  bool // properties and aliases
	inline  bool // also define the types of references
	defined map[*avroType]bool
}

func newAvroPrinter(sorted, inline bool) *avroPrinter {
	return &avroPrinter{sorted: sorted, inline: inline, defined: map[*avroType]bool{}}
}

func (p *avroPrinter) raw(text string) { p.out = append(p.out, text...) }

func (p *avroPrinter) text(key, text string) {
	p.raw(jsonKey(key))
	p.out = append(appendString(p.out, text), ',')
}

// copy writes a member of a definition, if it has one.
func (p *avroPrinter) copy(definition *value, key string) {
	if m := definition.get(key); m != nil && (key != "doc" || m.kind == stringValue) {
		p.out = appendMembers(p.out, []*value{m}, p.sorted)
	}
}

func (p *avroPrinter) names(key string, names []string) {
	p.raw(jsonKey(key) + "[")
	for _, name := range names {
		p.out = append(appendString(p.out, name), ',')
	}
	p.out = append(closeWith(p.out, ']'), ',')
}

func (p *avroPrinter) aliases(names []string) {
	if p.sorted {
		names = slices.Sorted(slices.Values(names))
	}
	if len(names) > 0 {
		p.names("aliases", names)
	}
}

// relative returns a full name as it is written inside a namespace.
func relative(full, namespace string) string {
	name, inside := strings.CutPrefix(full, namespace+".")
	if !inside || strings.Contains(name, ".") || slices.Contains(avroKinds[:], name) {
		return full
	}
	return name
}

func (p *avroPrinter) print(t *avroType, namespace string) *avroPrinter {
	switch {
	case t.kind == avroUnion:
		p.raw("[")
		for _, branch := range t.branches {
			p.print(branch, namespace).raw(",")
		}
		p.out = closeWith(p.out, ']')
	case t.kind < avroRecord && len(t.properties) == 0:
		p.out = appendString(p.out, avroKinds[t.kind])
	case p.defined[t] || t.imported && !p.inline:
		p.out = appendString(p.out, relative(t.fullName(), namespace))
	default:
		p.define(t, namespace)
	}
	return p
}

func (p *avroPrinter) define(t *avroType, namespace string) {
	p.raw("{")
	p.copy(t.definition, "type")
	if t.named() {
		p.defined[t] = true
		p.text("name", t.name)
		if t.namespace != namespace {
			p.text("namespace", t.namespace)
		}
		p.copy(t.definition, "doc")
	}
	switch t.kind {
	case avroRecord:
		p.raw(`"fields":[`)
		for _, f := range t.fields {
			p.field(f, t.namespace)
		}
		p.out = append(closeWith(p.out, ']'), ',')
	case avroEnum:
		p.names("symbols", t.symbols)
		p.copy(t.definition, "default")
	case avroFixed:
		p.raw(`"size":` + strconv.Itoa(t.size) + ",")
	case avroArray, avroMap:
		p.raw(jsonKey(t.elementKey()))
		p.print(t.element, namespace).raw(",")
	}
	p.out = appendMembers(p.out, t.properties, p.sorted)
	var aliases []string
	for _, alias := range t.aliases {
		if t.namespace != "" && !strings.Contains(alias, ".") {
			alias = "." + alias // it has no namespace
		}
		aliases = append(aliases, relative(alias, t.namespace))
	}
	p.aliases(aliases)
	p.out = closeWith(p.out, '}')
}

func (p *avroPrinter) field(f *avroField, namespace string) {
	p.raw("{")
	p.text("name", f.name)
	p.raw(`"type":`)
	p.print(f.typ, namespace).raw(",")
	p.copy(f.definition, "doc")
	p.copy(f.definition, "default")
	if order := strings.ToLower(f.definition.get("order").string()); order != "" && order != "ascending" {
		p.text("order", order)
	}
	p.aliases(f.aliases)
	properties := slices.DeleteFunc(slices.Clone(f.definition.members), func(m *value) bool {
		return slices.Contains([]string{"name", "type", "doc", "default", "order", "aliases"}, m.key)
	})
	p.out = append(closeWith(appendMembers(p.out, properties, p.sorted), '}'), ',')
}
