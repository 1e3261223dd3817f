package mapping

import (
	"bytes"
	"encoding/binary"

	"github.com/chronik-stream/chronik/index/segment"
)

// The columns of variables have them in lower case, because they are also the words that a search finds. One more column has the
// capitals of a document's variables. For each variable with a capital, its term has the variable's number, and a bit for each of its bytes
// that is not a small letter. So all times like 31T12 have the same term.
const capitalsPrefix = "capitals:"

// appendCapitals appends that for a variable with the given number, unless it has no capital.
func appendCapitals(dst []byte, number int, variable []byte) []byte {
	capitals := false
	for _, c := range variable {
		capitals = capitals || class[c] == upper
	}
	if !capitals {
		return dst
	}
	dst = binary.AppendUvarint(dst, uint64(number))
	for i, c := range variable {
		if i%8 == 0 {
			dst = append(dst, 0)
		}
		if !isSmall(c) {
			dst[len(dst)-1] |= 1 << (i % 8)
		}
	}
	return dst
}

// restoreCapitals is the inverse of appendCapitals. It changes the variable, and returns the capitals of the later ones.
func restoreCapitals(variable []byte, number int, capitals []byte) []byte {
	next, size := binary.Uvarint(capitals)
	if size <= 0 || next != uint64(number) || size+(len(variable)+7)/8 > len(capitals) {
		return capitals
	}
	for i, c := range variable {
		if isSmall(c) && capitals[size+i/8]>>(i%8)&1 != 0 {
			variable[i] -= 'a' - 'A'
		}
	}
	return capitals[size+(len(variable)+7)/8:]
}

func isSmall(c byte) bool { return 'a' <= c && c <= 'z' }

// Texts gives back the texts of a field from their templates and variables. One goroutine uses it.
type Texts struct {
	First, More *segment.Column // the templates of the first part of each text, and of the others

	snapshot *segment.Snapshot
	name     string
	room     int64 // for the terms that each of its columns keeps

	// These are opened when a text needs them.
	variables []*segment.Column
	capitals  *segment.Column

	parts, ordinals []uint32 // of More, and of a column of variables
	text            []byte
}

// NewTexts returns the Texts of f, which is a Text or Dynamic. They keep about cacheBytes of the templates and variables that they have read.
func NewTexts(s *segment.Snapshot, f Field, cacheBytes int64) *Texts {
	if f.Kind == Dynamic {
		f = f.WordField()
	}
	name := f.IndexName()
	return &Texts{
		First: s.Column(segment.TemplatesOf(name)), More: s.Column(segment.TemplatesOf(segment.MoreOf(name))),
		snapshot: s, name: name, room: cacheBytes / (segment.VariableColumns + 3),
	}
}

// Of returns the text of a document, which is valid until the next call. It has no other value in the field. ok is false if the index
// cannot give back the text.
func (t *Texts) Of(doc uint64) (text []byte, ok bool, err error) {
	ordinal, _ := t.First.Ordinal(doc)
	if ordinal == 0 {
		return nil, false, nil
	}
	var template Template
	template, err = t.First.Term(uint32(ordinal), t.room)
	if err != nil || template.has(looseTag) {
		return nil, false, err
	}
	if template.IsWhole() {
		return template[1:], true, nil
	}
	r, err := t.restorer(doc)
	t.text, t.parts = t.text[:0], t.parts[:0]
	if err == nil && template.IsContinued() {
		t.parts, err = t.More.AppendOrdinals(t.parts, doc)
	}
	for i := 0; err == nil; i++ {
		t.text, err = r.append(t.text, template)
		if err != nil || i == len(t.parts) {
			break
		}
		template, err = t.More.Term(t.parts[i], t.room)
	}
	return t.text, err == nil, err
}

// Bytes returns how much memory t holds.
func (t *Texts) Bytes() int64 {
	held := t.First.Bytes() + t.More.Bytes() + int64(cap(t.text)+4*cap(t.parts)+4*cap(t.ordinals))
	for _, c := range t.variables {
		held += c.Bytes()
	}
	if t.capitals != nil {
		held += t.capitals.Bytes()
	}
	return held
}

// restorer fills in the variables of one document.
type restorer struct {
	*Texts
	doc      uint64
	next     int    // the number of the next variable
	capitals []byte // of the remaining ones
}

func (t *Texts) restorer(doc uint64) (r restorer, err error) {
	if t.variables == nil {
		for column := range segment.VariableColumns {
			t.variables = append(t.variables, t.snapshot.Column(segment.VariablesOf(t.name, column)))
		}
		t.capitals = t.snapshot.Column(capitalsPrefix + t.name)
	}
	r = restorer{Texts: t, doc: doc}
	if ordinal, _ := t.capitals.Ordinal(doc); ordinal > 0 {
		r.capitals, err = t.capitals.Term(uint32(ordinal), t.room)
	}
	return r, err
}

// append appends the text of a template with the next variables.
func (r *restorer) append(dst []byte, template Template) ([]byte, error) {
	text := template[min(len(template), 1):]
	for at := bytes.IndexByte(text, placeholder); at >= 0; at = bytes.IndexByte(text, placeholder) {
		variable, err := r.variable()
		if err != nil {
			return dst, err
		}
		if at == 0 || at == len(text)-1 {
			return dst, segment.ErrFormat
		}
		dst, text = append(append(dst, text[:at-1]...), variable...), text[at+2:]
		if len(r.capitals) > 0 {
			r.capitals = restoreCapitals(dst[len(dst)-len(variable):], r.next, r.capitals)
		}
		r.next++
	}
	return append(dst, text...), nil
}

// variable returns the next variable in lower case.
func (r *restorer) variable() (_ []byte, err error) {
	column := min(r.next, segment.VariableColumns-1)
	values, at := r.variables[column], r.next-column
	if at == 0 {
		r.ordinals, err = values.AppendOrdinals(r.ordinals[:0], r.doc)
	}
	if err != nil || at >= len(r.ordinals) {
		return nil, segment.ErrFormat
	}
	return values.Term(r.ordinals[at], r.room)
}
