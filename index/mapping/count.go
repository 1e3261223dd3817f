package mapping

// FieldCount holds a field's statistics over many documents, for scoring.
type FieldCount struct {
	Docs  int64 `json:"docs"`  // that have it
	Terms int64 `json:"terms"` // in all of them together
}
