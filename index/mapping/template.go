package mapping

import (
	"bytes"
	"slices"
)

// A text that recurs is a template: the index has its words once, and a document names it by a number (see package segment).
//
//   - While a field has few different values, each is a template as a whole.
//   - Otherwise, a template is a text with placeholders for its variables, which are mostly the words with a digit. Unless the index
//     has the value itself, a document has its variables in order, so that they and the template give back its text: see Texts.
//   - Once the templates of texts with several parts take much space, each part has its own. A part is a line of a stack trace, or
//     begins with a quoted string of an access log. Such parts recur, although their combinations do not.
//   - A text without a template, such as prose, has only words of its own.
//
// All of this affects only size and speed. A search gets the same words, frequencies and lengths in each form.

// Template is the term of a template: a tag, and its text. The tag of a whole text is its leafKind.
type Template []byte

// The tags of templates with placeholders.
const (
	exactTag     = 'v'
	continuedTag = 'c' // like exactTag, and further parts follow
	looseTag     = 'w' // a document has the variables among its own words, without their order
)

// A placeholder has three bytes. The middle one is this, which UTF-8 does not use.
const placeholder = 0xff

// ExampleWords are what AppendExample puts in place of variables.
var ExampleWords = []string{"0_00", "0_0a", "0_0_", "a_00", "a_0a", "a_0_", "__00", "__0a", "__0_"}

func (t Template) has(tags ...byte) bool { return len(t) > 0 && slices.Contains(tags, t[0]) }

// IsWhole reports whether t has no placeholders, and is all of its text or part.
func (t Template) IsWhole() bool { return len(t) > 0 && !t.has(exactTag, continuedTag, looseTag) }

// IsContinued reports whether t is only the first part of its texts.
func (t Template) IsContinued() bool { return t.has(continuedTag) }

// AppendExample appends a text that has the template. All such texts have the words for which segment.IsVariable is false in the same positions.
func (t Template) AppendExample(dst []byte) []byte {
	text := t[min(len(t), 1):]
	for at := bytes.IndexByte(text, placeholder); at >= 0; at = bytes.IndexByte(text, placeholder) {
		dst, text = append(append(dst, text[:at]...), "_0"...), text[at+1:]
	}
	return append(dst, text...)
}

// HasDigit reports whether a text has an ASCII digit.
func HasDigit(text []byte) bool { return slices.ContainsFunc(text, isDigit) }

// isMessage reports whether the index may have a template in place of a string.
func isMessage(text []byte) bool { return bytes.Count(text, []byte(" ")) >= 3 && HasDigit(text) }

// appendTemplate appends the template for a text, whose variables wordList has found. Beside punctuation that can join words, a
// placeholder begins or ends like its variable, with a letter, a digit or neither. That decides which compounds its neighbors form.
func appendTemplate(dst []byte, tag byte, text []byte, variables []wordRange) []byte {
	like := func(edge, beside int) byte {
		switch c := text[edge]; {
		case beside < 0 || beside == len(text) || !mayJoin(text[beside]) || isDigit(c):
			return '0'
		case c == '_':
			return c
		}
		return 'a'
	}
	dst = append(dst, tag)
	done := 0
	for _, v := range variables {
		dst = append(append(dst, text[done:v.start]...), like(v.start, v.start-1), placeholder, like(v.end-1, v.end))
		done = v.end
	}
	return append(dst, text[done:]...)
}

// minPart is the length in bytes below which a part costs more than it saves.
const minPart = 16

// partLength returns the length of the first part of a text. The next begins with a line break, or with a quote after a space. A part has
// the same words alone as in its text, so none begins where innerWords would look back past its start.
func partLength(text []byte) int {
	for at := minPart; at+2 < len(text); at++ {
		if c := text[at]; (c == '\n' || c == '"' && text[at-1] == ' ') && text[at+1] != ':' && text[at+2] != ':' {
			return at
		}
	}
	return len(text)
}
