package mapping

import (
	"slices"

	"github.com/chronik-stream/chronik/index/segment/writer"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// AddTo adds the document of r to batch. Before allocating, it adds to memory what the document needs until its segment
// is written. If it fails or panics, batch is unchanged.
func (b *Builder) AddTo(batch *writer.Batch, r *Record, memory *budget.Meter) (Skipped, error) {
	b.memory = memory
	defer b.shed()
	b.collect(r)
	if memory.Err() != nil {
		return Skipped{}, memory.Err()
	}
	analyzed := b.analyze()

	batch.Begin(r.Offset)
	for _, v := range b.values {
		switch p := &b.plans[v.plan]; {
		case p.analyzer == nil:
			b.addTerm(batch, p, v)
		case p.direct:
			b.addWords(batch, p, v)
		}
	}
	for _, f := range analyzed {
		batch.AddField(f)
	}
	for _, at := range b.touched {
		b.addRepeats(batch, at)
	}
	b.setTerms = b.appendFieldSets(b.setTerms[:0])
	for _, set := range b.setTerms {
		batch.Column(&b.setColumn, FieldsField, sharedOptions).AddString(set)
	}
	return b.skipped, nil
}

// analyze splits all texts. The words of plain ones go to b.words, and it returns the fields of the others.
func (b *Builder) analyze() (fields []*field) {
	b.words.buf, b.words.words = b.words.buf[:0], b.words.words[:0]
	var last *value
	for i := range b.values {
		v := &b.values[i]
		switch p := &b.plans[v.plan]; {
		case p.analyzer == nil:
		case !p.direct:
			at := slices.IndexFunc(fields, func(f *field) bool { return f.name == p.name })
			if at < 0 {
				at, fields = len(fields), append(fields, &field{name: p.name, options: p.options, analyzer: p.analyzer})
			}
			fields[at].texts = append(fields[at].texts, b.buf[v.start:v.end:v.end])
		case last != nil && string(b.buf[last.start:last.end]) == string(b.buf[v.start:v.end]): // the same text, for ValueField
			v.firstWord, v.endWord = last.firstWord, last.endWord
		default:
			v.firstWord = len(b.words.words)
			b.words.add(b.buf[v.start:v.end])
			v.endWord, last = len(b.words.words), v
		}
	}
	for _, f := range fields {
		f.Analyze()
	}
	return fields
}

// addWords adds a plain text.
func (b *Builder) addWords(batch *writer.Batch, p *plan, v value) {
	column, words := batch.Column(&p.column, p.name, p.options), b.words.words[v.firstWord:v.endWord]
	if !v.inValue {
		for _, w := range words {
			column.Add(b.words.buf[w.start:w.end])
		}
		return
	}
	whole := &b.plans[b.value]
	twin := batch.Column(&whole.column, whole.name, whole.options)
	for _, w := range words {
		column.AddWithTwin(b.words.buf[w.start:w.end], twin, IsID)
	}
}

// addTerm adds a value that is not a text, and its prefixes.
func (b *Builder) addTerm(batch *writer.Batch, p *plan, v value) {
	batch.Column(&p.column, p.name, p.options).Add(b.buf[v.start:v.end])
	start := v.end
	for _, drop := range p.levels {
		end := start + 1 + (v.end - v.start) - drop
		batch.Column(&p.rangeColumn, p.rangeName, sharedOptions).Add(b.buf[start:end])
		start = end
	}
}

func (b *Builder) addRepeats(batch *writer.Batch, plan int) {
	p := &b.plans[plan]
	if p.repeatName == "" || b.count[plan] < 2 {
		return
	}
	terms := make([]string, 0, b.count[plan])
	for _, v := range b.values[p.firstValue:] {
		if v.plan == plan {
			terms = append(terms, textOf(b.buf[v.start:v.end]))
		}
		if len(terms) == cap(terms) {
			break
		}
	}
	for _, term := range p.repeated(terms) {
		batch.Column(&p.repeatColumn, p.repeatName, valueOptions).AddString(term)
	}
}

// CountBatch adds the fields of the documents of batch to counts.
func CountBatch(batch *writer.Batch, counts map[string]FieldCount) {
	for c := range batch.Columns() {
		if isCounted(c.Options()) {
			docs, terms := c.Counts()
			sum := counts[c.Name()]
			counts[c.Name()] = FieldCount{sum.Docs + docs, sum.Terms + terms}
		}
	}
}
