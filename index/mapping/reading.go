package mapping

import (
	"slices"

	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/index/segment/writer"
)

// AddTo handles each distinct value once for a batch. It looks a value up among the batch's templates, and types and splits
// only a new one. It first reads all values of the record, which can fail, and then adds them, which cannot.

// textSource is where the words of some values go: those of a text field, of the strings of a Dynamic field, or of other
// values that only ValueField has words for.
type textSource struct {
	variety
	name    string // of the text field. If it is empty, a document's own words go to ValueField
	own     writer.Ref
	first   templateColumns // for a text, or its first part
	exact   *exactColumns   // nil until a value gets exact templates, which most fields never do
	inValue segment.Flags   // segment.InValue, or 0
	record  uint64          // the last Builder.records that it may have given a template
	dynamic bool            // its ids do not count toward the length of ValueField
}

type templateColumns struct{ templates, words namedColumn }

// exactColumns have what else it takes to give back a text.
type exactColumns struct {
	more      templateColumns // for the further parts
	variables [segment.VariableColumns]namedColumn
	capitals  namedColumn
}

// namedColumn is a field of every batch.
type namedColumn struct {
	name  string
	flags segment.Flags
	ref   writer.Ref
}

func (c *namedColumn) in(batch *writer.Batch) *writer.Column {
	return batch.Column(&c.ref, c.name, c.flags)
}

// reading is what AddTo adds for a value that is a plain text, or of a Dynamic field.
type reading struct {
	*value
	source *textSource // nil if it has no words anywhere
	note   writer.Note
	known  bool // note is complete, because the batch has the whole value

	term, capitals     wordRange // in Builder.made; each is empty if there is none
	firstPart, endPart int       // in Builder.parts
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
	b.sources++
	s := &textSource{variety: variety{seen: &b.seen, salt: b.sources, varied: b.Eager, unique: b.Eager, split: b.Eager}}
	if inValue {
		s.inValue = segment.InValue
	}
	s.first = newTemplateColumns(name, segment.HasValues, s.inValue)
	return s
}

func newTemplateColumns(name string, flags, inValue segment.Flags) templateColumns {
	return templateColumns{namedColumn{name: segment.TemplatesOf(name), flags: flags}, namedColumn{name: segment.WordsOf(name), flags: inValue}}
}

func newExactColumns(name string, inValue segment.Flags) *exactColumns {
	c := &exactColumns{
		more:     newTemplateColumns(segment.MoreOf(name), segment.Ordered, inValue),
		capitals: namedColumn{name: capitalsPrefix + name, flags: segment.HasValues},
	}
	for i := range c.variables {
		c.variables[i] = namedColumn{name: segment.VariablesOf(name, i), flags: segment.HasValues | inValue}
	}
	c.variables[len(c.variables)-1].flags |= segment.Ordered
	return c
}

// columnsOf returns the columns for a part of a value, by its number.
func (s *textSource) columnsOf(part int) *templateColumns {
	if part == 0 {
		return &s.first
	}
	return &s.exact.more
}

// readAll fills b.readings. It stops at an error of b.memory.
func (b *Builder) readAll(batch *writer.Batch) {
	b.readings, b.parts, b.made = b.readings[:0], b.parts[:0], b.made[:0]
	b.words.buf, b.words.words = b.words.buf[:0], b.words.words[:0]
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
		case b.shares(p) && !IsNumberID(b.buf[v.start:v.end]):
			r.source = b.echoesOf(p)
		}
		b.read(batch, r, single && r.source != nil && r.source.record != b.records && v.end-v.start <= maxTemplate)
	}
}

// read completes a reading. With templated, the value may get a template.
func (b *Builder) read(batch *writer.Batch, r *reading, templated bool) {
	s, p, text, whole := r.source, &b.plans[r.plan], b.buf[r.start:r.end], b.buf[r.start-1:r.end]
	if templated {
		s.values, s.textBytes = s.values+1, s.textBytes+len(text)
		s.record = b.records // a document has templates for at most one value of a field
		if !s.varied {
			r.note, r.known = s.first.templates.in(batch).Recall(whole)
		}
		if r.known {
			return
		}
		s.noteWhole(whole)
	}
	kind := Kind(0)
	if p.Kind == Dynamic {
		kind = b.readTerm(r)
		if hasWords(kind) && r.leaf != stringLeaf { // a number that only a string can hold
			r.source, templated = b.textsOf(p), false
		}
	}
	isID := false
	if kind == Keyword {
		isID, r.note.CapitalID = isIDInAnyCase(text)
	}
	if r.source == nil || isID || b.memory.Add(wordsCost(text)) != nil {
		text = nil
	}
	r.firstPart = len(b.parts)
	varied := templated && s.varied && !s.isProse() && len(text) > 0
	exact := varied && b.wantsText(r, kind)
	restorable := exact && b.readParts(batch, r)
	if !restorable {
		b.readText(r, text)
	}
	r.endPart = len(b.parts)
	switch first := &b.parts[r.firstPart]; {
	case templated && !s.varied:
		first.template = b.stash(whole)
	case varied && !exact && b.words.constants > 1:
		_, recurs := b.readTemplate(batch, r, 0, first, looseTag, text)
		s.noteTemplates(recurs)
	}
	if p.Kind == Dynamic && (restorable || b.isLong(r)) {
		r.term = b.stash(bytesOf(placeholderFor(b.parts[r.firstPart:])))
	}
}

// wantsText reports whether searches need the text of a value from its templates. They do unless the index has the value itself. A parsed
// line cannot have all its variables, because its fields have some of them.
func (b *Builder) wantsText(r *reading, kind Kind) bool {
	if b.plans[r.plan].Kind == Dynamic {
		return kind == Keyword && (b.isLong(r) || r.source.unique && isMessage(b.buf[r.start:r.end]))
	}
	return r.source.name != "" && !b.isRepeated(r)
}

func (b *Builder) isLong(r *reading) bool {
	return string(b.made[r.term.start:r.term.end]) == LongValue
}

// isRepeated reports whether a value is a line whose parsed fields repeat some of it.
func (b *Builder) isRepeated(r *reading) bool {
	return len(b.repeated) > 0 && r.plan == b.value && b.count[b.line] > 0 && r.value == &b.values[b.plans[r.plan].firstValue]
}

// placeholderFor returns the term of a Dynamic field for a string that it does not keep.
func placeholderFor(parts []part) string {
	if slices.ContainsFunc(parts, func(p part) bool { return !p.plain }) {
		return LongValue
	}
	return PlainValue
}

// stash copies a term or a template to b.made.
func (b *Builder) stash(term []byte) wordRange {
	b.made = append(b.made, term...)
	return wordRange{len(b.made) - len(term), len(b.made)}
}

// readTerm makes the term of a value of a Dynamic field, and notes its kind in the learned field.
func (b *Builder) readTerm(r *reading) (kind Kind) {
	p, text := &b.plans[r.plan], b.buf[r.start:r.end]
	r.term.start = len(b.made)
	b.made, kind = appendDynamicTerm(b.made, r.leaf, text)
	r.term.end = len(b.made)
	if kind == Keyword && !b.keeps(p, text) {
		r.term = b.stash(bytesOf(LongValue))
	}
	if kind != p.summary.Kind {
		if joined := join(p.summary, learnedField(p.Path, kind)); joined != p.summary {
			p.summary, b.sorted = joined, nil
		}
	}
	return kind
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
	if r.note.CapitalID {
		batch.Column(&b.capitalIDs, CapitalIDsField, 0).AddString(p.name)
	}
	if s == nil {
		return
	}
	if !r.known {
		b.addParts(batch, r)
	} else if r.note.Template > 0 {
		s.first.templates.in(batch).AddNumber(r.note.Template)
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
