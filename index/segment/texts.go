package segment

import (
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Logs repeat their texts, whole or apart from some numbers. So the words of a text field can be in several places:
//
//	#msg                  failed -> documents 7, 9      words that list their documents
//	templates:#msg        0 1 2 1 1 0 2 0 …             a column with at most one template for each document
//	words:#msg            failed -> templates 1, 2      words that list the ordinals of templates
//	templates:more:#msg   (3 1 1) () (2) …              the templates of the further parts of a text, in order
//	words:more:#msg       pool -> templates 1, 3        their words
//	variables:0:#msg      4 0 9 9 …                     columns whose terms are words: see VariablesOf
//
// Each occurrence of a word is in only one of them. The lengths in #msg count all.
// ValueField also has the words of all fields with the flag InValue, without storing them again. A Snapshot hides all this: it
// returns the documents of a word, with their frequencies, as if one list had them.

// ValueField is the text field with the words of a whole record.
const ValueField = "_value"

// OwnValueField names the words of ValueField that it does not get from another field.
const OwnValueField = "own:" + ValueField

// No path of a mapped field has a colon.
const (
	templatesPrefix = "templates:"
	wordsPrefix     = "words:"
	morePrefix      = "more:"
	variablesPrefix = "variables:"
)

// TemplatesOf returns the name of the column with the templates of a text field.
func TemplatesOf(text string) string { return templatesPrefix + text }

// IsTemplates reports whether name is a result of TemplatesOf.
func IsTemplates(name string) bool { return strings.HasPrefix(name, templatesPrefix) }

// WordsOf returns the name of the field with the words of the templates of a text field.
func WordsOf(text string) string { return wordsPrefix + text }

// TextOfWords is the inverse of WordsOf. ok is false for any other name.
func TextOfWords(name string) (text string, ok bool) { return strings.CutPrefix(name, wordsPrefix) }

// MoreOf returns the name under which a text field has the templates and words of the parts after the first.
func MoreOf(text string) string { return morePrefix + text }

// VariableColumns is how many columns have the variables of a text. The last has all remaining ones, in order. The others have one
// each, because a line mostly begins with its time, whose numbers take only a few bits if they are apart from the rest.
const VariableColumns = 5

// VariablesOf returns the name of one of those columns.
func VariablesOf(text string, column int) string {
	return variablesPrefix + strconv.Itoa(column) + ":" + text
}

// IsVariable reports whether a word may be a variable: it has a digit, or IsHexGroup.
func IsVariable(word []byte) bool {
	return slices.ContainsFunc(word, func(c byte) bool { return '0' <= c && c <= '9' }) || IsHexGroup(word)
}

// IsHexGroup reports whether a word is four hex digits that are all letters. One UUID in twenty has such a group.
func IsHexGroup(word []byte) bool {
	return len(word) == 4 && !slices.ContainsFunc(word, func(c byte) bool { return c|0x20 < 'a' || c|0x20 > 'f' })
}

// TextOf returns the text field whose words are the terms of a field, which is mostly that field itself.
func TextOf(name string) string {
	if numbered, is := strings.CutPrefix(name, variablesPrefix); is {
		_, text, _ := strings.Cut(numbered, ":")
		return text
	}
	if text, is := TextOfWords(name); is {
		return strings.TrimPrefix(text, morePrefix)
	}
	return name
}

// addSource records of which fields f has terms.
func (s *Segment) addSource(f *Field) {
	text := TextOf(f.Name)
	s.sourcesOf[text] = append(s.sourcesOf[text], f)
	switch {
	case text == ValueField:
		s.sourcesOf[OwnValueField] = append(s.sourcesOf[OwnValueField], f)
	case f.Flags&InValue != 0:
		s.sourcesOf[ValueField] = append(s.sourcesOf[ValueField], f)
	}
}

// sources yields the fields whose dictionaries together have the terms of the named field.
func (s *Segment) sources(name string) iter.Seq[*Field] {
	return func(yield func(*Field) bool) {
		for _, f := range s.sourcesOf[name] {
			if f.Terms > 0 && !yield(s.loading.field(f)) {
				return
			}
		}
	}
}

// sourcesOfTerm is like sources, without the variables if the term is none. Each lookup in tiered storage takes a download.
func (s *Segment) sourcesOfTerm(name string, term []byte) iter.Seq[*Field] {
	return func(yield func(*Field) bool) {
		for f := range s.sources(name) {
			if (!strings.HasPrefix(f.Name, variablesPrefix) || IsVariable(term)) && !yield(f) {
				return
			}
		}
	}
}

// SharedTexts returns the other text fields whose words ValueField has.
func (s *Snapshot) SharedTexts() []string {
	texts := map[string]bool{}
	for _, p := range s.parts {
		for _, f := range p.sourcesOf[ValueField] {
			texts[TextOf(f.Name)] = true
		}
	}
	delete(texts, ValueField)
	return slices.Sorted(maps.Keys(texts))
}

// column returns the column in which the documents of f's terms are found, or nil if its lists have them.
func (f *Field) column() *Field {
	if f.Flags&HasValues != 0 {
		return f
	}
	return f.templates
}

// excludes reports whether no document has a word both in f and in other. ValueField can have the template of a line, and the words
// of the line's parsed fields.
func (f *Field) excludes(other *Field) bool {
	text := strings.TrimPrefix(f.Name, wordsPrefix)
	return text == strings.TrimPrefix(other.Name, wordsPrefix) && text != ValueField
}
