package mapping

import (
	"slices"

	"github.com/blevesearch/bleve/v2/document"
	index "github.com/blevesearch/bleve_index_api"
)

// This file is the reference for AddTo. It builds a plain Bleve document of each record, which Bleve's own segment builder
// can index: see TestSegmentIsTheOneThatBleveBuilds.

// Build returns the document for r, and reports what it omitted.
func (b *Builder) Build(r *Record) (*document.Document, Skipped) {
	b.collect(r)
	return b.assemble(r.Offset), b.skipped
}

// placedPlan is a plan with the slots of its values in the current document.
type placedPlan struct {
	*plan
	start, placed int
}

func (f *field) AnalyzedLength() int       { return len(f.terms) }
func (f *field) ArrayPositions() []uint64  { return nil }
func (f *field) Value() []byte             { return nil }
func (f *field) EncodedFieldType() byte    { return 't' }
func (f *field) NumPlainTextBytes() uint64 { return 0 }
func (f *field) Size() int                 { return 0 }

// sharingField is ValueField with the texts of learned paths, whose ids other fields have.
type sharingField struct {
	*field
	shared [][]byte
}

func (f *sharingField) Analyze() {
	f.field.Analyze()
	for _, text := range f.shared {
		for _, token := range f.analyzer.Analyze(text) {
			if !IsID(token.Term) {
				f.terms = append(f.terms, string(token.Term))
			}
		}
	}
	f.shared = nil
}

// AnalyzedTokenFrequencies serves Bleve's own segment builder.
func (f *field) AnalyzedTokenFrequencies() index.TokenFrequencies {
	freqs := make(index.TokenFrequencies, len(f.terms))
	for i, term := range f.terms {
		freq := freqs[term]
		if freq == nil {
			freq = &index.TokenFreq{Term: []byte(term)}
			freqs[term] = freq
		}
		switch {
		case f.options.SkipFreqNorm():
		case f.options.IncludeDocValues():
			freq.SetFrequency(1)
		default:
			freq.SetFrequency(freq.Frequency() + 1)
		}
		if f.places != nil {
			freq.Locations = append(freq.Locations, &f.places[i])
		}
	}
	return freqs
}

// assemble builds the document from the collected values. All its fields share one array, and so do their terms:
//
//	terms of n   prefixes of n   terms of level   …   those of FieldsField
func (b *Builder) assemble(offset int64) *document.Document {
	terms, texts, fields := 0, 0, 1
	plans := map[int]*placedPlan{}
	for _, at := range b.touched {
		p := &placedPlan{plan: &b.plans[at]}
		plans[at] = p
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
		a.place(v, plans[v.plan], b.count[v.plan])
	}
	for _, at := range b.touched {
		a.addFields(plans[at], b.count[at])
	}
	a.addFieldSets(b)
	doc := document.NewDocument(OffsetTerm(offset))
	doc.Fields = make([]document.Field, len(a.fields), len(a.fields)+1) // Bleve adds _id
	for i := range a.fields {
		doc.Fields[i] = &a.fields[i]
		if a.fields[i].name == ValueField {
			doc.Fields[i] = &sharingField{&a.fields[i], a.sharedTexts(b.values)}
		}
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
func (a *assembly) place(v value, p *placedPlan, count int) {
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
func (a *assembly) addFields(p *placedPlan, count int) {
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
