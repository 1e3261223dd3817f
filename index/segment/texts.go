package segment

import (
	"iter"
	"strings"
)

// Logs repeat their texts, whole or apart from some numbers. So the words of a text field can be in two places:
//
//	#msg              failed -> documents 7, 9      words that list their documents
//	templates:#msg    0 1 2 1 1 0 2 0 …             a column with at most one template for each document
//	words:#msg        failed -> templates 1, 2      words that list the ordinals of templates
//
// A document has each of its words in only one of the two. The lengths in #msg count both. ValueField also has the words of
// all fields with the flag InValue, without storing them again. A Snapshot hides all this: it returns the documents of a word,
// with their frequencies, as if one list had them.

// ValueField is the text field with the words of a whole record.
const ValueField = "_value"

// No path of a mapped field has a colon.
const (
	templatesPrefix = "templates:"
	wordsPrefix     = "words:"
)

// TemplatesOf returns the name of the column with the templates of a text field.
func TemplatesOf(text string) string { return templatesPrefix + text }

// IsTemplates reports whether name is a result of TemplatesOf.
func IsTemplates(name string) bool { return strings.HasPrefix(name, templatesPrefix) }

// WordsOf returns the name of the field with the words of the templates of a text field.
func WordsOf(text string) string { return wordsPrefix + text }

// TextOfWords is the inverse of WordsOf. ok is false for any other name.
func TextOfWords(name string) (text string, ok bool) { return strings.CutPrefix(name, wordsPrefix) }

// sources yields the fields whose dictionaries together have the terms of the named field.
func (s *Segment) sources(name string) iter.Seq[*Field] {
	return func(yield func(*Field) bool) {
		for _, f := range [...]*Field{s.Field(name), s.Field(WordsOf(name))} {
			if f != nil && f.Terms > 0 && !yield(f) {
				return
			}
		}
		if name != ValueField {
			return
		}
		for _, f := range s.shared {
			if f.Terms > 0 && !yield(s.loading.field(f)) {
				return
			}
		}
	}
}

// column returns the column in which the documents of f's terms are found, or nil if its lists have them.
func (f *Field) column() *Field {
	if f.Flags&HasValues != 0 {
		return f
	}
	return f.templates
}

// text returns the name of the text field that f has words of.
func (f *Field) text() string { return strings.TrimPrefix(f.Name, wordsPrefix) }
