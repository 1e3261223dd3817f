package mapping

import (
	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/index/segment/writer"
)

// part is a text, or a part of one.
type part struct {
	template           wordRange   // in Builder.made; empty if there is none
	note               writer.Note // if the batch has the template
	firstWord, endWord int         // in Builder.words. It has none if note is that of a whole template
	plain              bool        // see wordList.add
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
	if s.exact == nil {
		s.exact = newExactColumns(s.name, s.inValue)
	}
	ok, recur, split, variables := true, true, s.split, 0
	before := b.words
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
		b.parts, b.words.buf, b.words.words = b.parts[:r.firstPart], b.words.buf[:len(before.buf)], b.words.words[:len(before.words)]
	}
	return ok
}

// readWholePart makes a part a template as a whole if it recurs, and reports whether it does.
func (b *Builder) readWholePart(batch *writer.Batch, s *textSource, text []byte) bool {
	start := len(b.made)
	b.made = append(append(b.made, byte(stringLeaf)), text...)
	note, inBatch := s.exact.more.templates.in(batch).Recall(b.made[start:])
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
		capitals := s.exact.capitals.in(batch)
		capitals.AddNumber(capitals.Intern(b.made[r.capitals.start:r.capitals.end]))
	}
}

// addOwnWords adds the words of a part that its template lacks. It returns how many variables the value has so far.
func (b *Builder) addOwnWords(batch *writer.Batch, s *textSource, p *part, template Template, variables int) int {
	own, exact := b.ownWords(batch, s), template.has(exactTag, continuedTag)
	for _, w := range b.words.words[p.firstWord:p.endWord] {
		column := own
		if exact && w.replaced {
			column = s.exact.variables[min(variables, segment.VariableColumns-1)].in(batch)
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
