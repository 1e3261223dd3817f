package mapping

import index "github.com/blevesearch/bleve_index_api"

// FieldCount holds a field's statistics over many documents, for scoring.
type FieldCount struct {
	Docs  int64 `json:"docs"`  // that have it
	Terms int64 `json:"terms"` // in all of them together
}

// isCounted is false for a field that only describes other fields.
func isCounted(o index.FieldIndexingOptions) bool { return !o.SkipFreqNorm() || o.IncludeDocValues() }
