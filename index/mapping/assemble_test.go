package mapping

import (
	"slices"

	"github.com/blevesearch/bleve/v2/analysis"
	"github.com/blevesearch/bleve/v2/document"
	index "github.com/blevesearch/bleve_index_api"

	"github.com/chronik-stream/chronik/index/segment"
)

// This file is the reference for AddTo. It builds a plain Bleve document of each record, without templates and with all words
// of ValueField in that field. Bleve's own segment builder can index it: see TestSegmentIsTheOneThatBleveBuilds.

// Build returns the document for r, and reports what it omitted.
func (b *Builder) Build(r *Record) (*document.Document, Skipped) {
	b.collect(r)
	return b.assemble(r.Offset), b.skipped
}

func (f *field) Options() index.FieldIndexingOptions {
	switch {
	case f.flags&segment.HasPlaces != 0:
		return index.IndexField | index.IncludeTermVectors
	case f.flags&segment.HasLengths != 0:
		return index.IndexField
	case f.flags&segment.HasValues != 0:
		return index.IndexField | index.DocValues
	}
	return index.IndexField | index.SkipFreqNorm
}

func (f *field) AnalyzedLength() int       { return len(f.terms) }
func (f *field) ArrayPositions() []uint64  { return nil }
func (f *field) Value() []byte             { return nil }
func (f *field) EncodedFieldType() byte    { return 't' }
func (f *field) NumPlainTextBytes() uint64 { return 0 }
func (f *field) Size() int                 { return 0 }

// sharingField is ValueField with the texts of learned paths, whose ids do not count toward its length.
type sharingField struct {
	*field
	shared [][]byte
	ids    int
}

func (f *sharingField) AnalyzedLength() int { return len(f.terms) - f.ids }

func (f *sharingField) Analyze() {
	f.field.Analyze()
	for _, text := range f.shared {
		for _, token := range f.analyzer.Analyze(text) {
			f.terms = append(f.terms, string(token.Term))
			if IsID(token.Term) {
				f.ids++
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
		case f.Options().SkipFreqNorm():
		case f.Options().IncludeDocValues():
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

// assemble builds the document from the collected values.
func (b *Builder) assemble(offset int64) *document.Document {
	var fields []*field
	of := func(f Field) *field {
		at := slices.IndexFunc(fields, func(other *field) bool { return other.name == f.IndexName() })
		if at < 0 {
			at, fields = len(fields), append(fields, &field{name: f.IndexName(), flags: f.flags()})
		}
		return fields[at]
	}
	addText := func(f Field, analyzer analysis.Analyzer, text []byte) {
		to := of(f)
		to.analyzer, to.texts = analyzer, append(to.texts, slices.Clone(text))
	}
	var shared [][]byte
	all := map[int][]string{} // the terms of each plan, before any is replaced
	b.made = nil
	for i, v := range b.values {
		p, text := &b.plans[v.plan], b.buf[v.start:v.end]
		inValue := b.shares(p) && v.plan != b.value
		switch {
		case p.analyzer != nil:
			addText(p.Field, p.analyzer, text)
		case p.Kind != Dynamic:
			of(p.Field).terms = append(of(p.Field).terms, string(text))
			all[v.plan] = append(all[v.plan], string(text))
		default:
			r := reading{value: &b.values[i]}
			kind := b.readTerm(&r)
			term := string(b.made[r.term.start:r.term.end])
			if term == LongValue && !IsID(text) && new(wordList).add(text) {
				term = PlainValue
			}
			of(p.Field).terms, all[v.plan] = append(of(p.Field).terms, term), append(all[v.plan], term)
			isID, capitals := isIDInAnyCase(text)
			if kind == Keyword && capitals {
				marks := of(Field{Path: CapitalIDsField})
				marks.flags, marks.terms = 0, append(marks.terms, p.name)
			}
			if kind == Keyword && isID || v.leaf == numberLeaf && IsNumberID(text) {
				text = nil
			}
			if hasWords(kind) {
				addText(p.WordField(), compoundAnalyzer{}, text)
			}
			if hasWords(kind) && inValue {
				shared, text = append(shared, slices.Clone(text)), nil
			}
		}
		if inValue {
			addText(b.plans[b.value].Field, compoundAnalyzer{}, text)
		}
	}
	for at, terms := range all {
		if p := &b.plans[at]; p.repeatName != "" && p.repeated(terms) != nil {
			fields = append(fields, &field{name: p.repeatName, flags: segment.HasValues, terms: p.repeated(terms)})
		}
	}
	if sets := b.appendFieldSets(nil); sets != nil {
		fields = append(fields, &field{name: FieldsField, terms: sets})
	}
	doc := document.NewDocument(OffsetTerm(offset))
	for _, f := range fields {
		if f.name == ValueField {
			doc.Fields = append(doc.Fields, &sharingField{field: f, shared: shared})
		} else {
			doc.Fields = append(doc.Fields, f)
		}
	}
	return doc
}
