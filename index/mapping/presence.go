package mapping

import (
	"encoding/binary"
	"strings"
)

// FieldsField records which fields a document has. One term per field would be a seventh of the indexing work for a log
// line, and most records of a topic have the same few fields, so all field names of a document form one term.
//
//	\0level\0msg\0user.id\0
//
// maxSets bounds the terms that a Builder joins, and MaxKeyword their length. Beyond that each name is a term by itself, which
// is a set of one: whatever a producer sends, its documents add few terms.
const maxSets = 64

// setEnd delimits the names in a set, and occurs in no name.
const setEnd = "\x00"

// HasField reports whether documents with that term of FieldsField have the field path.
func HasField(term, path string) bool { return strings.Contains(term, setEnd+path+setEnd) }

// fieldSets caches the FieldsField term for each sequence of plans. It is "" if the names are too long for one term.
type fieldSets struct {
	terms map[string]string
	key   []byte
}

// appendFieldSets appends the terms of FieldsField for the current document. Times and Dynamic fields are left out: a
// range over all their values finds the documents that have them.
func (b *Builder) appendFieldSets(terms []string) []string {
	s := &b.sets
	s.key = s.key[:0]
	for _, at := range b.touched {
		if b.plans[at].set != "" {
			s.key = binary.AppendUvarint(s.key, uint64(at))
		}
	}
	if len(s.key) == 0 {
		return terms
	}
	term, known := s.terms[string(s.key)]
	if !known && len(s.terms) < maxSets {
		term = b.joinedNames()
		s.terms[string(s.key)] = term
	}
	if term != "" {
		return append(terms, term)
	}
	for _, at := range b.touched {
		if b.plans[at].set != "" {
			terms = append(terms, b.plans[at].set)
		}
	}
	return terms
}

func (b *Builder) joinedNames() string {
	var term strings.Builder
	for _, at := range b.touched {
		if b.plans[at].set != "" {
			term.WriteString(setEnd + b.plans[at].Path)
		}
	}
	term.WriteString(setEnd)
	if term.Len() > MaxKeyword {
		return ""
	}
	return term.String()
}
