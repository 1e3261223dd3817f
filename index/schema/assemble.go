package schema

import (
	"slices"

	"github.com/blevesearch/bleve/v2/document"
)

// assemble builds the document from the collected values. All its fields share one array, and so do their terms:
//
//	terms of n   prefixes of n   terms of level   …   those of FieldsField
func (b *Builder) assemble(offset int64) *document.Document {
	terms, texts, fields := 0, 0, 1
	for _, at := range b.touched {
		p := &b.plans[at]
		p.placed = 0
		fields++
		switch {
		case p.analyzer != nil:
			p.start = texts
			texts += b.count[at]
			continue
		case p.levels != nil:
			fields++
		}
		if p.repeatName != "" && b.count[at] > 1 {
			fields++
		}
		p.start = terms
		terms += b.count[at] * (1 + len(p.levels))
	}
	a := assembly{
		data:   slices.Clone(b.buf),
		text:   string(b.buf),
		fields: make([]field, 0, fields),
		terms:  make([]string, terms, terms+1),
		texts:  make([][]byte, texts),
	}
	for _, v := range b.values {
		a.place(v, &b.plans[v.plan], b.count[v.plan])
	}
	for _, at := range b.touched {
		a.addFields(&b.plans[at], b.count[at])
		if at == b.value {
			a.fields[len(a.fields)-1].shared = a.sharedTexts(b.values)
		}
	}
	a.addFieldSets(b)
	doc := document.NewDocument(OffsetTerm(offset))
	doc.Fields = make([]document.Field, len(a.fields), len(a.fields)+1) // Bleve adds _id
	for i := range a.fields {
		doc.Fields[i] = &a.fields[i]
	}
	return doc
}

// assembly is the memory of one document.
type assembly struct {
	data   []byte // a copy of the collected bytes for texts, which analysis may overwrite
	text   string // another copy for terms, which must not change
	fields []field
	terms  []string
	texts  [][]byte
}

// place stores v in the next slot of its plan, which has count values.
func (a *assembly) place(v value, p *plan, count int) {
	at := p.start + p.placed
	p.placed++
	if p.analyzer != nil {
		a.texts[at] = a.data[v.start:v.end:v.end]
		return
	}
	a.terms[at] = a.text[v.start:v.end]
	at = p.start + count + (p.placed-1)*len(p.levels)
	start := v.end
	for _, drop := range p.levels {
		end := start + 1 + (v.end - v.start) - drop
		a.terms[at] = a.text[start:end]
		start, at = end, at+1
	}
}

// addFields creates the field of a plan, and a second field if the plan is Ranged.
func (a *assembly) addFields(p *plan, count int) {
	f := field{name: p.name, options: p.options, analyzer: p.analyzer}
	end := p.start + count
	if p.analyzer != nil {
		f.texts = a.texts[p.start:end]
	} else {
		f.terms = a.terms[p.start:end]
	}
	a.fields = append(a.fields, f)
	if p.levels != nil {
		prefixes := a.terms[end : end+count*len(p.levels)]
		a.fields = append(a.fields, field{name: p.rangeName, options: sharedOptions, terms: prefixes})
	}
	if p.repeatName == "" || count < 2 {
		return
	}
	if again := p.repeated(f.terms); again != nil {
		a.fields = append(a.fields, field{name: p.repeatName, options: valueOptions, terms: again})
	}
}

// sharedTexts returns the texts of learned paths that are part of ValueField.
func (a *assembly) sharedTexts(values []value) (texts [][]byte) {
	for _, v := range values {
		if v.inValue {
			texts = append(texts, a.data[v.start:v.end:v.end])
		}
	}
	return texts
}

// addFieldSets builds the field that lists a document's other fields.
func (a *assembly) addFieldSets(b *Builder) {
	sets := len(a.terms)
	a.terms = b.appendFieldSets(a.terms)
	if len(a.terms) > sets {
		a.fields = append(a.fields, field{name: FieldsField, options: sharedOptions, terms: a.terms[sets:]})
	}
}
