package writer

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"slices"

	"github.com/chronik-stream/chronik/index/segment"
)

// A record without a @timestamp has its own timestamp in that field too, with more leading digits. Stored twice, it is
// a sixth of the index of a log line. So a field that only puts a prefix before the numbers of another one refers to it.

// hasOneNumber reports whether c is a column with at most one hex term for each document.
func (c *Column) hasOneNumber() bool {
	return c.flags == segment.HasValues && len(c.entries) > 0 && c.hexFlag() != 0 && !c.hasMany()
}

// addPrefixed records a field whose terms are those of source with a prefix.
func (f *file) addPrefixed(name, source string, prefix []byte) {
	entry := appendSized(appendSized([]byte{byte(segment.Prefixed)}, bytesOf(source)), prefix)
	f.directory = append(f.directory, directoryEntry{name, entry})
}

func appendSized(out, text []byte) []byte {
	return append(binary.AppendUvarint(out, uint64(len(text))), text...)
}

// writePrefixed writes c as a reference, if that is possible. The source with the shortest terms is never one itself.
func (b *builder) writePrefixed(c *Column) bool {
	if !c.hasOneNumber() { // or a wide record would compare all pairs of its fields
		return false
	}
	var source *Column
	var prefix []byte
	for _, other := range b.columns {
		if p := c.prefixTo(other); len(p) > len(prefix) {
			source, prefix = other, p
		}
	}
	if source == nil {
		return false
	}
	stored, _ := hex.AppendDecode(nil, prefix) // prefixTo has checked it
	b.file.addPrefixed(c.name, source.name, stored)
	return true
}

// prefixTo returns the prefix that c has before each term of other, in the same documents. It is nil if they differ in
// any other way.
func (c *Column) prefixTo(other *Column) []byte {
	if len(c.terms) != len(other.terms) || len(c.entries) != len(other.entries) || len(c.text) <= len(other.text) {
		return nil
	}
	prefix, ok := bytes.CutSuffix(c.textOf(&c.terms[0]), other.textOf(&other.terms[0]))
	for i := 0; ok && i < len(c.terms); i++ {
		rest, found := bytes.CutPrefix(c.textOf(&c.terms[i]), prefix)
		ok = found && bytes.Equal(rest, other.textOf(&other.terms[i]))
	}
	if !ok || !slices.Equal(c.entries, other.entries) || !other.hasOneNumber() {
		return nil
	}
	return prefix
}

// keepPrefixed merges a field that is the same reference in all segments with its source, and reports whether it is.
func (m *merger) keepPrefixed(name string) bool {
	var source string
	var prefix []byte
	for _, p := range m.parts {
		if f := p.Field(name); f != nil {
			source, prefix = f.Source()
			break
		}
	}
	differs := func(p *mergePart) bool {
		f := p.Field(name)
		if f == nil {
			return p.Field(source) != nil
		}
		s, before := f.Source()
		return s != source || !bytes.Equal(before, prefix)
	}
	if len(prefix) == 0 || slices.ContainsFunc(m.parts, differs) {
		return false
	}
	hasValue := func(s stretch) bool {
		for f := s.part.Field(source); f != nil && s.first < s.end; s.first++ {
			if len(f.Values(s.first, m.old[:0])) > 0 {
				return true
			}
		}
		return false
	}
	if slices.ContainsFunc(m.from, hasValue) { // otherwise the source is not written
		m.file.addPrefixed(name, source, prefix)
	}
	return true
}
