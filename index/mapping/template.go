package mapping

import (
	"bytes"
	"hash/crc32"

	"github.com/chronik-stream/chronik/index/segment"
)

// A text that recurs is a template: the index has its words once, and a document names it by a number (see package segment).
//
//   - While a field has few different values, each is a template as a whole. Its term is its leafKind and its text.
//   - Otherwise, a template is a text with placeholders for its variables, which are the words with a digit. A document has
//     its variables as words of its own. The term is variablesTag and that text.
//   - A text without a recurring template, such as prose, has only words of its own.
//
// Once most messages of a Dynamic field are different, it has PlainValue for those that have a template with variables. All of
// this affects only size and speed. A search gets the same words, frequencies and lengths in each form.

const variablesTag = 'v'

const (
	maxTemplate = 16 << 10 // bytes

	// The templates of each form may take this many bytes in a field, and so many more for each of its values.
	wholeBytes, wholeBytesPerValue       = 64 << 10, 2
	variableBytes, variableBytesPerValue = 256 << 10, 4

	// A field whose first values are nearly all different, as ids and times are, does not use up its whole templates.
	firstValues = 1024

	// A field keeps this many different messages whole, and one more for so many of its values. Sorting and aggregating by
	// the others has to read records, which must not happen to user agents, for example.
	wholeMessages, valuesPerMessage = 2048, 8

	// A field that has had this many more new templates than recurring ones is prose. Then only one value in sampleEvery is
	// looked at, to notice a change.
	proseMisses, sampleEvery = 512, 16
)

// TemplatesName returns the index name of the column with the templates of f, which is a Text or Dynamic.
func (f Field) TemplatesName() string {
	if f.Kind == Dynamic {
		f = f.WordField()
	}
	return segment.TemplatesOf(f.IndexName())
}

// ParseTemplate returns the text of a template. If that is not whole, its words without a digit are those of each value, in
// the same positions, and its other words are placeholders.
func ParseTemplate(term []byte) (text []byte, whole bool) {
	if len(term) == 0 {
		return nil, false
	}
	return term[1:], term[0] != variablesTag
}

// HasDigit reports whether a word is a variable.
func HasDigit(word []byte) bool {
	for _, c := range word {
		if isDigit(c) {
			return true
		}
	}
	return false
}

// isMessage reports whether the index may have a template in place of a string.
func isMessage(text []byte) bool { return bytes.Count(text, []byte(" ")) >= 3 && HasDigit(text) }

// appendTemplate appends the term of the template for a text, whose variables wordList has found. Leaving a variable in it is
// always right, so only plain ones are replaced. A placeholder begins and ends like its variable, with a letter, a digit or
// neither, because that decides which compounds its neighbors form. Nothing reads it as an escape or a color code.
func appendTemplate(dst, text []byte, variables []wordRange) []byte {
	like := func(c byte) byte {
		switch {
		case isDigit(c):
			return '0'
		case c == '_':
			return c
		}
		return 'a'
	}
	dst = append(dst, variablesTag)
	done := 0
	for _, v := range variables {
		if v.start == 0 || !mayBeginCode[text[v.start-1]] || escapeLength(text[v.start-1], text[v.start:v.end]) == 0 {
			dst = append(append(dst, text[done:v.start]...), like(text[v.start]), '_', '0', like(text[v.end-1]))
			done = v.end
		}
	}
	return append(dst, text[done:]...)
}

// variety is what a Builder has seen of the values of a field in its chunk.
type variety struct {
	values        int
	wholes        int // its whole templates
	wholeBytes    int // of those
	variableBytes int // of the others
	messages      int // that are different
	misses        int // see proseMisses

	varied bool // it has too many values for whole templates
	unique bool // it has too many messages to keep them
}

// noteWhole notes a value that may be new.
func (v *variety) noteWhole(seen *sightings, salt int, term []byte) {
	message := !v.unique && isMessage(term)
	if v.varied && !message || seen.see(salt, term) {
		return
	}
	v.wholeBytes += len(term)
	v.wholes++
	v.varied = v.varied || v.wholeBytes > wholeBytes+wholeBytesPerValue*v.values || v.values >= firstValues && 8*v.wholes > 7*v.values
	if message {
		v.messages++
		v.unique = v.messages > wholeMessages+v.values/valuesPerMessage
	}
}

// isProse reports whether the current value is not worth making a template of.
func (v *variety) isProse() bool { return v.misses >= proseMisses && v.values%sampleEvery != 0 }

// admits reports whether a template with variables is used: it has been before, or there is room and it recurs. A long one is
// used at once, because a phrase would otherwise have to be looked for in its record.
func (v *variety) admits(seen *sightings, salt int, term []byte) bool {
	admitted := -salt - 1
	if seen.has(admitted, term) {
		return v.recurs()
	}
	wanted := len(term) > maxKept && v.misses < proseMisses
	if seen.see(salt, term) {
		wanted = v.recurs()
	} else {
		v.misses = min(v.misses+1, 2*proseMisses)
	}
	if !wanted || v.variableBytes > variableBytes+variableBytesPerValue*v.values {
		return false
	}
	v.variableBytes += len(term)
	seen.see(admitted, term)
	return true
}

// recurs notes a template that is not new, and reports whether it is used.
func (v *variety) recurs() bool {
	v.misses = max(v.misses-1, 0)
	return v.misses < proseMisses
}

// sightings remembers texts by a few bits of their hash. It forgets some, and may take a new one for a known one.
type sightings struct {
	prints []uint16 // its length is a power of two
	added  int
}

const minSightings, maxSightings = 1 << 10, 1 << 18

func (s *sightings) slot(salt int, text []byte) (slot *uint16, print uint16) {
	hash := (uint64(crc32.Checksum(text, castagnoli)) | uint64(salt)<<32) * 0x9e3779b97f4a7c15
	hash = (hash ^ hash>>32) * 0x9e3779b97f4a7c15
	if s.prints == nil {
		s.prints = make([]uint16, minSightings)
	}
	return &s.prints[int(hash>>24&0xffffff)&(len(s.prints)-1)], uint16(hash>>48) | 1
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (s *sightings) has(salt int, text []byte) bool {
	slot, print := s.slot(salt, text)
	return *slot == print
}

// see remembers a text, and reports whether it was known.
func (s *sightings) see(salt int, text []byte) (known bool) {
	slot, print := s.slot(salt, text)
	if *slot == print {
		return true
	}
	*slot = print
	s.added++
	if s.added > len(s.prints)/4 && len(s.prints) < maxSightings {
		s.prints = append(s.prints, s.prints...) // each print is in both slots that it may now belong in
	}
	return false
}
