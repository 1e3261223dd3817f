package mapping

import (
	"slices"

	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/index/segment/writer"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// AddTo adds the document of r to batch. Before allocating, it adds to memory what the document needs until its segment
// is written. If it fails or panics, batch has no part of the document.
func (b *Builder) AddTo(batch *writer.Batch, r *Record, memory *budget.Meter) (Skipped, error) {
	b.memory = memory
	defer b.shed()
	b.collect(r)
	if memory.Err() != nil {
		return Skipped{}, memory.Err()
	}
	analyzed := b.analyze()
	b.readAll(batch)
	if memory.Err() != nil {
		return Skipped{}, memory.Err()
	}

	batch.Begin(r.Offset)
	for _, v := range b.values {
		if p := &b.plans[v.plan]; p.analyzer == nil && p.Kind != Dynamic {
			batch.Column(&p.column, p.name, p.flags).Add(b.buf[v.start:v.end])
		}
	}
	for i := range b.readings {
		b.addReading(batch, &b.readings[i])
	}
	for _, f := range analyzed {
		batch.AddField(f)
	}
	for _, at := range b.touched {
		b.addRepeats(batch, at)
	}
	b.addVersion(batch, r)
	b.setTerms = b.appendFieldSets(b.setTerms[:0])
	for _, set := range b.setTerms {
		batch.Column(&b.setColumn, FieldsField, 0).AddString(set)
	}
	return b.skipped, nil
}

// analyze splits the texts that are not plain, and returns their fields.
func (b *Builder) analyze() (fields []*field) {
	for _, v := range b.values {
		p := &b.plans[v.plan]
		if p.analyzer == nil || p.direct {
			continue
		}
		at := slices.IndexFunc(fields, func(f *field) bool { return f.name == p.name })
		if at < 0 {
			at, fields = len(fields), append(fields, &field{name: p.name, flags: p.flags, analyzer: p.analyzer})
		}
		fields[at].texts = append(fields[at].texts, b.buf[v.start:v.end:v.end])
	}
	for _, f := range fields {
		f.Analyze()
	}
	return fields
}

func (b *Builder) addRepeats(batch *writer.Batch, plan int) {
	p := &b.plans[plan]
	if p.repeatName == "" || b.count[plan] < 2 {
		return
	}
	terms := make([]string, 0, b.count[plan])
	for _, v := range b.values[p.firstValue:] {
		if v.plan == plan {
			term := b.buf[v.start:v.end]
			if p.Kind == Dynamic {
				term, _ = appendDynamicTerm(nil, v.leaf, term)
			}
			terms = append(terms, textOf(term))
		}
		if len(terms) == cap(terms) {
			break
		}
	}
	for _, term := range p.repeated(terms) {
		batch.Column(&p.repeatColumn, p.repeatName, segment.HasValues).AddString(term)
	}
}

// CountBatch adds the fields of the documents of batch to counts.
func CountBatch(batch *writer.Batch, counts map[string]FieldCount) {
	for c := range batch.Columns() {
		if docs, terms := c.Counts(); docs > 0 && c.Flags()&(segment.HasValues|segment.HasLengths) != 0 {
			sum := counts[c.Name()]
			counts[c.Name()] = FieldCount{sum.Docs + docs, sum.Terms + terms}
		}
	}
}
