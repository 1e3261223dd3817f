package mapping

import (
	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/index/segment/writer"
)

// AddTo handles each distinct value once for a batch. It looks a value up among the batch's templates, and types and splits
// only a new one. It first reads all values of the record, which can fail, and then adds them, which cannot.

// textSource is where the words of some values go: those of a text field, of the strings of a Dynamic field, or of other
// values that only ValueField has words for.
type textSource struct {
	variety
	name                    string // of the text field. If it is empty, a document's own words go to ValueField
	templatesName, wordName string
	own, templates, words   writer.Ref
	inValue                 segment.Flags // segment.InValue, or 0
	record                  uint64        // the last Builder.records that it may have given a template
	dynamic                 bool          // its ids do not count toward the length of ValueField
}

// reading is what AddTo adds for a value that is a plain text, or of a Dynamic field.
type reading struct {
	*value
	source *textSource // nil if it has no words anywhere
	note   writer.Note
	known  bool // note is complete, because the batch has the whole value

	term, template     wordRange // in Builder.made; each is empty if there is none
	firstWord, endWord int       // in Builder.words
}

// echoPrefix begins the name of the templates for the values of a path that are words only in ValueField.
const echoPrefix = "value:"

// textsOf returns the source for the words of p itself.
func (b *Builder) textsOf(p *plan) *textSource {
	if p.texts == nil {
		f := p.Field
		if f.Kind == Dynamic {
			f = f.WordField()
		}
		p.texts = b.newTextSource(f.IndexName(), b.shares(p) && f.Path != ValueField)
		p.texts.name, p.texts.dynamic = f.IndexName(), p.Kind == Dynamic
	}
	return p.texts
}

// echoesOf returns the source for the values of p that are words only in ValueField, such as numbers.
func (b *Builder) echoesOf(p *plan) *textSource {
	if p.echoes == nil {
		p.echoes = b.newTextSource(echoPrefix+p.Path, true)
	}
	return p.echoes
}

func (b *Builder) newTextSource(name string, inValue bool) *textSource {
	s := &textSource{templatesName: segment.TemplatesOf(name), wordName: segment.WordsOf(name)}
	s.varied, s.unique = b.Eager, b.Eager
	if inValue {
		s.inValue = segment.InValue
	}
	return s
}

func (s *textSource) templatesIn(batch *writer.Batch) *writer.Column {
	return batch.Column(&s.templates, s.templatesName, segment.HasValues)
}

// readAll fills b.readings. It stops at an error of b.memory.
func (b *Builder) readAll(batch *writer.Batch) {
	b.readings, b.made, b.words.buf, b.words.words = b.readings[:0], b.made[:0], b.words.buf[:0], b.words.words[:0]
	b.records++
	for i := 0; i < len(b.values) && b.memory.Err() == nil; i++ {
		v := &b.values[i]
		p := &b.plans[v.plan]
		if !p.direct && p.Kind != Dynamic {
			continue
		}
		b.readings = append(b.readings, reading{value: v})
		r := &b.readings[len(b.readings)-1]
		single := b.count[v.plan] == 1
		switch {
		case v.echoes != none:
			r.source, single = b.echoesOf(&b.plans[v.echoes]), true
		case v.plan == b.value:
			r.source, single = b.textsOf(p), b.count[b.line] > 0 && i == p.firstValue // parsed values follow the line
		case p.Kind != Dynamic || v.leaf == stringLeaf:
			r.source = b.textsOf(p)
		case b.shares(p):
			r.source = b.echoesOf(p)
		}
		b.read(batch, r, single && r.source != nil && r.source.record != b.records && v.end-v.start <= maxTemplate)
	}
}

// read completes a reading. With templated, the value may get a template.
func (b *Builder) read(batch *writer.Batch, r *reading, templated bool) {
	s, p, text, whole := r.source, &b.plans[r.plan], b.buf[r.start:r.end], b.buf[r.start-1:r.end]
	if templated {
		s.values++
		s.record = b.records // a document has at most one template for a field
		if !s.varied {
			r.note, r.known = s.templatesIn(batch).Recall(whole)
		}
		if r.known {
			return
		}
		s.noteWhole(&b.seen, r.plan, whole)
	}
	kind := Kind(0)
	if p.Kind == Dynamic {
		kind = b.readTerm(r)
		if hasWords(kind) && r.leaf != stringLeaf { // a number that only a string can hold
			r.source, templated = b.textsOf(p), false
		}
	}
	r.firstWord = len(b.words.words)
	plain, lineStart := false, len(b.words.buf)
	if r.source != nil && !(kind == Keyword && IsID(text)) && b.memory.Add(wordsCost(text)) == nil {
		plain = b.words.add(text)
	}
	if plain && len(b.repeated) > 0 && r.plan == b.value && b.count[b.line] > 0 && r.value == &b.values[p.firstValue] {
		b.dropRepeated(r.firstWord, lineStart)
	}
	r.endWord = len(b.words.words)
	if plain && string(b.made[r.term.start:r.term.end]) == LongValue {
		b.setTerm(r, PlainValue)
	}
	switch start := len(b.made); {
	case !templated:
	case !s.varied:
		b.made = append(b.made, whole...)
		r.template = wordRange{start, len(b.made)}
	case !s.isProse() && r.endWord > r.firstWord && b.words.constants > 1:
		b.readTemplate(batch, r)
		if r.template.end > 0 && s.unique && plain && kind == Keyword && isMessage(text) {
			b.setTerm(r, PlainValue)
		}
	}
}

// readTerm makes the term of a value of a Dynamic field, and notes its kind in the learned field.
func (b *Builder) readTerm(r *reading) (kind Kind) {
	p, text := &b.plans[r.plan], b.buf[r.start:r.end]
	r.term.start = len(b.made)
	b.made, kind = appendDynamicTerm(b.made, r.leaf, text)
	r.term.end = len(b.made)
	if kind == Keyword && !b.keeps(p, text) {
		b.setTerm(r, LongValue)
	}
	if kind != p.summary.Kind {
		if joined := join(p.summary, learnedField(p.Path, kind)); joined != p.summary {
			p.summary, b.sorted = joined, nil
		}
	}
	return kind
}

func (b *Builder) setTerm(r *reading, term string) {
	r.term = wordRange{len(b.made), len(b.made) + len(term)}
	b.made = append(b.made, term...)
}

// readTemplate gives a reading its template with variables, if that recurs.
func (b *Builder) readTemplate(batch *writer.Batch, r *reading) {
	s, start := r.source, len(b.made)
	b.made = appendTemplate(b.made, b.buf[r.start:r.end], b.words.variables)
	note, inBatch := s.templatesIn(batch).Recall(b.made[start:])
	if b.Eager || inBatch && s.recurs() || !inBatch && s.admits(&b.seen, r.plan, b.made[start:]) {
		r.template, r.note.Template = wordRange{start, len(b.made)}, note.Template
	}
}

// addReading adds a value to the current document.
func (b *Builder) addReading(batch *writer.Batch, r *reading) {
	s, p := r.source, &b.plans[r.plan]
	if p.Kind == Dynamic {
		values := batch.Column(&p.column, p.name, p.flags)
		if !r.known {
			r.note.Value = values.Intern(b.made[r.term.start:r.term.end])
		}
		values.AddNumber(r.note.Value)
		values.Lengthen(1)
	}
	if s == nil {
		return
	}
	if !r.known {
		b.addWords(batch, r)
	}
	if r.note.Template > 0 {
		s.templatesIn(batch).AddNumber(r.note.Template)
	}
	if s.name != "" {
		b.ownWords(batch, s).Lengthen(r.note.Length)
	}
	if s.inValue != 0 {
		b.ownWords(batch, b.textsOf(&b.plans[b.value])).Lengthen(r.note.Shared)
	}
}

// ownWords returns the column for the words that a document has itself.
func (b *Builder) ownWords(batch *writer.Batch, s *textSource) *writer.Column {
	if s.name == "" {
		s = b.textsOf(&b.plans[b.value])
	}
	return batch.Column(&s.own, s.name, segment.HasLengths|s.inValue)
}

// addWords adds the words of a value to the document or to its template, if that is new, and completes its note.
func (b *Builder) addWords(batch *writer.Batch, r *reading) {
	s, template := r.source, b.made[r.template.start:r.template.end]
	_, whole := ParseTemplate(template)
	var number uint32
	var ofTemplate *writer.Column
	if len(template) > 0 && r.note.Template == 0 {
		number, ofTemplate = s.templatesIn(batch).Intern(template), batch.Column(&s.words, s.wordName, s.inValue)
	}
	own := b.ownWords(batch, s)
	for _, w := range b.words.words[r.firstWord:r.endWord] {
		word := b.words.buf[w.start:w.end]
		switch {
		case len(template) == 0 || !whole && w.digit:
			own.AddNumber(own.Intern(word))
		case number > 0:
			ofTemplate.AddToTemplate(word, number)
			r.note.Template = number
		}
		r.note.Length++
		if !s.dynamic || !w.digit || !IsID(word) {
			r.note.Shared++
		}
	}
	if number > 0 {
		s.templatesIn(batch).Remember(number, r.note)
	}
}
