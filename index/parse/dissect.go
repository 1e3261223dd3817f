package parse

import (
	"bytes"
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// dissect is a pattern of Elasticsearch's dissect processor: keys, and the text between them.
//
//	%{time} %{+time} [%{level->}] %{?ignored} %{*pair}=%{&pair} %{message}
type dissect struct {
	prefix string
	keys   []dissectKey
	fields []dissectField
}

// dissectKey takes the text up to its delimiter.
type dissectKey struct {
	name      string
	modifier  string
	order     int // among the keys that are appended to one field
	padded    bool
	delimiter string // only that of the last key may be empty
	at        int    // in the pattern
}

// dissectField lists the keys that make one field.
type dissectField struct {
	name   string
	nameOf int // the key whose text is the name, or -1
	parts  []int
}

const maxDissectKeys = 256

var dissectKeyForm = regexp.MustCompile(`^([+?*&]?)([^\s%{}/|]*?)(?:/(\d{1,3}))?(->)?$`)

func compileDissect(pattern string) (format, *Error) {
	d := new(dissect)
	d.prefix, _, _ = strings.Cut(pattern, "%{")
	for at := len(d.prefix); at < len(pattern); {
		inside, rest, closed := strings.Cut(pattern[at+len("%{"):], "}")
		parts := dissectKeyForm.FindStringSubmatch(inside)
		if !closed || parts == nil || parts[2] == "" && parts[1] != "" && parts[1] != "?" {
			return nil, errorAt(at, "a key is like %%{name}, %%{+name}, %%{name->}, %%{?name}, %%{*name} or %%{&name}")
		}
		key := dissectKey{modifier: parts[1], name: fieldName(parts[2]), padded: parts[4] != "", at: at}
		key.order, _ = strconv.Atoi(parts[3]) // 0 without one
		key.delimiter, _, _ = strings.Cut(rest, "%{")
		at = len(pattern) - len(rest) + len(key.delimiter)
		switch {
		case key.delimiter == "" && rest != "":
			return nil, errorAt(at, "two keys need text between them")
		case len(d.keys) == maxDissectKeys:
			return nil, errorAt(key.at, "a pattern may have %d keys at most", maxDissectKeys)
		}
		d.keys = append(d.keys, key)
	}
	return d.read, d.group()
}

// group finds the keys of each field.
func (d *dissect) group() *Error {
	for i, key := range d.keys {
		same := slices.IndexFunc(d.fields, func(f dissectField) bool { return f.name == key.name && f.nameOf < 0 })
		switch {
		case key.name == "" || key.modifier == "?":
		case key.modifier == "*":
			if !slices.ContainsFunc(d.keys, func(k dissectKey) bool { return k.name == key.name && k.modifier == "&" }) {
				return errorAt(key.at, "the name %%{*%s} needs a value %%{&%[1]s}", key.name)
			}
		case key.modifier == "&":
			nameOf := slices.IndexFunc(d.keys, func(k dissectKey) bool { // Logstash marks the name with ?
				return k.name == key.name && (k.modifier == "*" || k.modifier == "?")
			})
			if nameOf < 0 {
				return errorAt(key.at, "the value %%{&%s} needs a name %%{*%[1]s}", key.name)
			}
			d.fields = append(d.fields, dissectField{nameOf: nameOf, parts: []int{i}})
		case key.modifier == "+" && same >= 0:
			d.fields[same].parts = append(d.fields[same].parts, i)
		default:
			d.fields = append(d.fields, dissectField{name: key.name, nameOf: -1, parts: []int{i}})
		}
	}
	for _, f := range d.fields {
		slices.SortStableFunc(f.parts, func(a, b int) int { return d.keys[a].order - d.keys[b].order })
	}
	if len(d.fields) == 0 {
		return errorAt(0, "the pattern names no field; add a key such as %%{message}")
	}
	return nil
}

func (d *dissect) read(p *Parser, text []byte) bool {
	text, found := bytes.CutPrefix(text, bytesOf(d.prefix))
	values := make([][]byte, 0, 16)
	for i := 0; i < len(d.keys) && found; i++ {
		value, delimiter := text, bytesOf(d.keys[i].delimiter)
		if len(delimiter) > 0 {
			value, text, found = bytes.Cut(text, delimiter)
		}
		for d.keys[i].padded && len(delimiter) > 0 && bytes.HasPrefix(text, delimiter) {
			text = text[len(delimiter):]
		}
		values = append(values, value)
	}
	if !found {
		return false
	}
	for _, f := range d.fields {
		name := bytesOf(f.name)
		if f.nameOf >= 0 {
			name = values[f.nameOf]
		}
		p.add(name, d.join(p, f.parts, values), plain)
	}
	return true
}

// join appends values as Logstash does: each after the delimiter that precedes its key, or after a space.
func (d *dissect) join(p *Parser, parts []int, values [][]byte) []byte {
	if len(parts) == 1 {
		return values[parts[0]]
	}
	made := append(p.made, values[parts[0]]...)
	for _, i := range parts[1:] {
		before := cmp.Or(d.prefix, " ")
		if i > 0 {
			before = d.keys[i-1].delimiter
		}
		made = append(append(made, before...), values[i]...)
	}
	return p.keep(made)
}
