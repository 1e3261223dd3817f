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
	name        string // of the text field. If it is empty, a document's own words go to ValueField
	own         writer.Ref
	first, more templateColumns // for the first part of a text, and for the others
	variables   [segment.VariableColumns]namedColumn
	capitals    namedColumn
	inValue     segment.Flags // segment.InValue, or 0
	record      uint64        // the last Builder.records that it may have given a template
	dynamic     bool          // its ids do not count toward the length of ValueField
}

type templateColumns struct{ templates, words namedColumn }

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

// part is a text, or a part of one.
type part struct {
	template           wordRange   // in Builder.made; empty if there is none
	note               writer.Note // if the batch has the template
	firstWord, endWord int         // in Builder.words. It has none if note is that of a whole template
	plain              bool        // see wordList.add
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
	columnsOf := func(name string, flags segment.Flags) templateColumns {
		return templateColumns{namedColumn{name: segment.TemplatesOf(name), flags: flags}, namedColumn{name: segment.WordsOf(name), flags: s.inValue}}
	}
	s.first, s.more = columnsOf(name, segment.HasValues), columnsOf(segment.MoreOf(name), segment.Ordered)
	for i := range s.variables {
		s.variables[i] = namedColumn{name: segment.VariablesOf(name, i), flags: segment.HasValues | s.inValue}
	}
	s.variables[len(s.variables)-1].flags |= segment.Ordered
	s.capitals = namedColumn{name: capitalsPrefix + name, flags: segment.HasValues}
	return s
}

// columnsOf returns the columns for a part of a value, by its number.
func (s *textSource) columnsOf(part int) *templateColumns {
	if part == 0 {
		return &s.first
	}
	return &s.more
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

// readText makes a text one part, without a template.
func (b *Builder) readText(r *reading, text []byte) {
	lineStart := len(b.words.buf)
	p := b.readWords(text)
	if p.plain && b.isRepeated(r) {
		b.dropRepeated(p.firstWord, lineStart)
		p.endWord = len(b.words.words)
	}
	b.parts = append(b.parts, p)
}

func (b *Builder) readWords(text []byte) part {
	p := part{firstWord: len(b.words.words)}
	p.plain = b.words.add(text)
	p.endWord = len(b.words.words)
	return p
}

// readParts gives each part of a value a template, so that they give back its text. If one does not get it, the value has no parts.
func (b *Builder) readParts(batch *writer.Batch, r *reading) (ok bool) {
	s, text := r.source, b.buf[r.start:r.end]
	ok, recur, split, variables := true, true, s.split, 0
	b.capitals = b.capitals[:0]
	for number := 0; len(text) > 0; number++ {
		piece, tag := text, byte(exactTag)
		if split {
			piece = text[:partLength(text)]
		}
		text = text[len(piece):]
		if number == 0 && len(text) > 0 {
			tag = continuedTag
		}
		if number > 0 && b.readWholePart(batch, s, piece) {
			continue
		}
		b.parts = append(b.parts, b.readWords(piece))
		used, recurs := b.readTemplate(batch, r, number, &b.parts[len(b.parts)-1], tag, piece)
		ok, recur = ok && used, recur && recurs
		for _, v := range b.words.variables {
			b.capitals = appendCapitals(b.capitals, variables, piece[v.start:v.end])
			variables++
		}
	}
	s.noteTemplates(recur)
	if ok {
		r.capitals = b.stash(b.capitals)
	} else {
		b.parts = b.parts[:r.firstPart]
	}
	return ok
}

// readWholePart makes a part a template as a whole if it recurs, and reports whether it does.
func (b *Builder) readWholePart(batch *writer.Batch, s *textSource, text []byte) bool {
	start := len(b.made)
	b.made = append(append(b.made, byte(stringLeaf)), text...)
	note, inBatch := s.more.templates.in(batch).Recall(b.made[start:])
	p := part{note: note, plain: note.Plain}
	switch {
	case inBatch:
	case s.admitsPart(b.made[start:]):
		p = b.readWords(text)
	default:
		b.made = b.made[:start]
		return false
	}
	p.template = wordRange{start, len(b.made)}
	b.parts = append(b.parts, p)
	return true
}

// readTemplate gives the part with a number its template with placeholders, if that is used. b.words has just read its text.
func (b *Builder) readTemplate(batch *writer.Batch, r *reading, number int, p *part, tag byte, text []byte) (used, recurs bool) {
	s, start := r.source, len(b.made)
	b.made = appendTemplate(b.made, tag, text, b.words.variables)
	p.note, used = s.columnsOf(number).templates.in(batch).Recall(b.made[start:])
	recurs = used
	if !used {
		used, recurs = s.admits(b.made[start:], tag != looseTag && (b.plans[r.plan].Kind != Dynamic || b.isLong(r)))
	}
	used = used || b.Eager
	if used {
		p.template = wordRange{start, len(b.made)}
	}
	return used, recurs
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

// addParts adds the templates, variables and other words of a value, and completes its note.
func (b *Builder) addParts(batch *writer.Batch, r *reading) {
	s, variables := r.source, 0
	for number, p := range b.parts[r.firstPart:r.endPart] {
		columns, template := s.columnsOf(number), Template(b.made[p.template.start:p.template.end])
		whole := template.IsWhole()
		if !whole {
			variables = b.addOwnWords(batch, s, &p, template, variables)
		}
		if !whole || p.note.Template == 0 {
			p.note.Length, p.note.Shared = b.lengthsOf(s, &p)
		}
		if len(template) > 0 && p.note.Template == 0 {
			p.note.Value, p.note.CapitalID, p.note.Plain = r.note.Value, r.note.CapitalID, p.plain
			b.addTemplate(batch, columns, &p, template, number == 0 && whole)
		}
		if p.note.Template > 0 {
			columns.templates.in(batch).AddNumber(p.note.Template)
		}
		r.note.Length, r.note.Shared = r.note.Length+p.note.Length, r.note.Shared+p.note.Shared
	}
	if r.capitals.end > r.capitals.start {
		capitals := s.capitals.in(batch)
		capitals.AddNumber(capitals.Intern(b.made[r.capitals.start:r.capitals.end]))
	}
}

// addOwnWords adds the words of a part that its template lacks. It returns how many variables the value has so far.
func (b *Builder) addOwnWords(batch *writer.Batch, s *textSource, p *part, template Template, variables int) int {
	own, exact := b.ownWords(batch, s), template.has(exactTag, continuedTag)
	for _, w := range b.words.words[p.firstWord:p.endWord] {
		column := own
		if exact && w.replaced {
			column = s.variables[min(variables, len(s.variables)-1)].in(batch)
			variables++
		}
		if len(template) == 0 || w.variable {
			column.AddNumber(column.Intern(b.words.buf[w.start:w.end]))
		}
	}
	return variables
}

// lengthsOf returns how many words a part has, and how many of them count in ValueField.
func (b *Builder) lengthsOf(s *textSource, p *part) (length, shared uint32) {
	for _, w := range b.words.words[p.firstWord:p.endWord] {
		if !s.dynamic || !w.variable || !IsID(b.words.buf[w.start:w.end]) {
			shared++
		}
	}
	return uint32(p.endWord - p.firstWord), shared
}

// addTemplate adds a template with its words, and notes its number. A document need not name a whole value that has no words.
func (b *Builder) addTemplate(batch *writer.Batch, to *templateColumns, p *part, template Template, isValue bool) {
	templates, words := to.templates.in(batch), to.words.in(batch)
	if note, known := templates.Recall(template); known { // from an earlier part of the same text
		p.note.Template = note.Template
		return
	}
	number, whole := templates.Intern(template), template.IsWhole()
	for _, w := range b.words.words[p.firstWord:p.endWord] {
		if whole || !w.variable {
			words.AddToTemplate(b.words.buf[w.start:w.end], number)
		}
	}
	if !isValue || p.endWord > p.firstWord {
		p.note.Template = number
	}
	templates.Remember(number, p.note)
}
