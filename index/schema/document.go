package schema

import (
	"strings"
	"unsafe"

	"github.com/blevesearch/bleve/v2/analysis"
	"github.com/blevesearch/bleve/v2/document"
	index "github.com/blevesearch/bleve_index_api"

	"github.com/chronik-stream/chronik/index/invert"
)

// These options specify what an index stores for a field. Values can also be read by document, and texts have lengths
// for scoring. A field that describes other fields has neither, and is not counted (Count).
const (
	sharedOptions = index.IndexField | index.SkipFreqNorm
	valueOptions  = index.IndexField | index.DocValues
	textOptions   = index.IndexField
	phraseOptions = textOptions | index.IncludeTermVectors
)

func (f Field) options() index.FieldIndexingOptions {
	switch {
	case f.Path == OverflowField && f.Kind == Keyword:
		return sharedOptions
	case f.Positions:
		return phraseOptions
	case f.Kind == Text:
		return textOptions
	case f.Kind == Boolean:
		return sharedOptions | index.DocValues
	}
	return valueOptions
}

// field is one field of one document, with all its values. Bleve's own TextField holds one value, so several would need
// several fields, whose terms Bleve would then merge.
type field struct {
	name    string
	options index.FieldIndexingOptions
	terms   []string // the values or, after analysis, the words of the texts
	places  []index.TokenLocation

	analyzer analysis.Analyzer
	texts    [][]byte // the values of a Text until then, which analysis may overwrite
	shared   [][]byte // more values of ValueField, whose ids other fields have
}

var (
	_ document.Field = (*field)(nil)
	_ invert.Field   = (*field)(nil)
)

func (f *field) Name() string                        { return f.name }
func (f *field) Options() index.FieldIndexingOptions { return f.options }
func (f *field) AnalyzedLength() int                 { return len(f.terms) }
func (f *field) Terms() []string                     { return f.terms }
func (f *field) Places() []index.TokenLocation       { return f.places }
func (f *field) ArrayPositions() []uint64            { return nil } // those of stored values
func (f *field) Value() []byte                       { return nil } // nothing is stored
func (f *field) EncodedFieldType() byte              { return 't' } // as of Bleve's TextField
func (f *field) NumPlainTextBytes() uint64           { return 0 }   // a statistic of Bleve's
func (f *field) Size() int                           { return int(unsafe.Sizeof(*f)) }

// Analyze builds the terms only once, because a failed batch may be retried after texts were overwritten. Bleve may call
// it on any goroutine.
func (f *field) Analyze() {
	if f.texts == nil {
		return
	}
	streams, words, size := make([]analysis.TokenStream, len(f.texts)), 0, 0
	for i, text := range f.texts {
		streams[i] = bounded(f.analyzer.Analyze(text))
		words += len(streams[i])
		for _, token := range streams[i] {
			size += len(token.Term)
		}
	}
	f.terms = make([]string, 0, words)
	if f.options.IncludeTermVectors() {
		f.places = make([]index.TokenLocation, 0, words)
	}
	var all strings.Builder // one string for all words
	all.Grow(size)
	for i, stream := range streams {
		for _, token := range stream {
			start := all.Len()
			all.Write(token.Term)
			f.terms = append(f.terms, all.String()[start:])
			if f.places != nil {
				f.places = append(f.places, f.place(i, token))
			}
		}
	}
	for _, text := range f.shared {
		for _, token := range f.analyzer.Analyze(text) {
			if !IsID(token.Term) {
				f.terms = append(f.terms, string(token.Term))
			}
		}
	}
	f.texts, f.shared = nil, nil
}

// place returns the position of a token in one of the texts.
func (f *field) place(text int, token *analysis.Token) index.TokenLocation {
	at := index.TokenLocation{Start: token.Start, End: token.End, Position: token.Position}
	if len(f.texts) > 1 {
		at.ArrayPositions = []uint64{uint64(text)} // a phrase must not reach from one value into the next
	}
	return at
}

// AnalyzedTokenFrequencies serves Bleve's own segment builder, as Terms serves package invert.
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
