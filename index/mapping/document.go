package mapping

import (
	"strings"

	"github.com/blevesearch/bleve/v2/analysis"
	index "github.com/blevesearch/bleve_index_api"

	"github.com/chronik-stream/chronik/index/segment"
)

// flags returns what an index stores for f. Values can be read by document, and texts have lengths for scoring. A field that
// describes other fields has neither, and is not counted (CountBatch).
func (f Field) flags() segment.Flags {
	switch {
	case f.Path == OverflowField && f.Kind == Keyword:
		return 0
	case f.Positions:
		return segment.HasLengths | segment.HasPlaces
	case f.Kind == Text:
		return segment.HasLengths
	}
	return segment.HasValues
}

// field is the texts of one field in one document, if they need an analyzer of Bleve's or positions.
type field struct {
	name   string
	flags  segment.Flags
	terms  []string // the words of the texts, after analysis
	places []index.TokenLocation

	analyzer analysis.Analyzer
	texts    [][]byte // until then; analysis may overwrite them
}

func (f *field) Name() string                  { return f.name }
func (f *field) Flags() segment.Flags          { return f.flags }
func (f *field) Terms() []string               { return f.terms }
func (f *field) Places() []index.TokenLocation { return f.places }

// Analyze builds the terms, only once.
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
	if f.flags&segment.HasPlaces != 0 {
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
	f.texts = nil
}

// place returns the position of a token in one of the texts.
func (f *field) place(text int, token *analysis.Token) index.TokenLocation {
	at := index.TokenLocation{Start: token.Start, End: token.End, Position: token.Position}
	if len(f.texts) > 1 {
		at.ArrayPositions = []uint64{uint64(text)} // a phrase must not reach from one value into the next
	}
	return at
}
