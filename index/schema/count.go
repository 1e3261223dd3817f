package schema

import (
	"github.com/blevesearch/bleve/v2/document"
	index "github.com/blevesearch/bleve_index_api"
)

// FieldCount holds a field's statistics over many documents, for scoring.
type FieldCount struct {
	Docs  int64 `json:"docs"`  // that have it
	Terms int64 `json:"terms"` // in all of them together
}

// Count adds the fields of an analyzed document to counts.
func Count(doc *document.Document, counts map[string]FieldCount) {
	doc.VisitFields(func(f index.Field) {
		if !isCounted(f.Options()) {
			return
		}
		c := counts[f.Name()]
		counts[f.Name()] = FieldCount{c.Docs + 1, c.Terms + int64(f.AnalyzedLength())}
	})
}

// isCounted is false for a field that only describes other fields.
func isCounted(o index.FieldIndexingOptions) bool { return !o.SkipFreqNorm() || o.IncludeDocValues() }
