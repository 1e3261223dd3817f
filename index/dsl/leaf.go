package dsl

// Leaf is a query on one field. Every type with a Field is a Leaf. A query that is neither a Leaf nor contains other
// nodes is rejected when the search is planned.
type Leaf interface {
	Query
	FieldName() string        // its Field, which may be a pattern; see ExpandFields
	onField(name string) Leaf // the same on another field
}

func (q Term) FieldName() string              { return q.Field }
func (q Terms) FieldName() string             { return q.Field }
func (q Range) FieldName() string             { return q.Field }
func (q Prefix) FieldName() string            { return q.Field }
func (q Wildcard) FieldName() string          { return q.Field }
func (q Regexp) FieldName() string            { return q.Field }
func (q Fuzzy) FieldName() string             { return q.Field }
func (q Exists) FieldName() string            { return q.Field }
func (q Match) FieldName() string             { return q.Field }
func (q MatchPhrase) FieldName() string       { return q.Field }
func (q MatchPhrasePrefix) FieldName() string { return q.Field }

func (q Term) onField(name string) Leaf              { q.Field = name; return q }
func (q Terms) onField(name string) Leaf             { q.Field = name; return q }
func (q Range) onField(name string) Leaf             { q.Field = name; return q }
func (q Prefix) onField(name string) Leaf            { q.Field = name; return q }
func (q Wildcard) onField(name string) Leaf          { q.Field = name; return q }
func (q Regexp) onField(name string) Leaf            { q.Field = name; return q }
func (q Fuzzy) onField(name string) Leaf             { q.Field = name; return q }
func (q Exists) onField(name string) Leaf            { q.Field = name; return q }
func (q Match) onField(name string) Leaf             { q.Field = name; return q }
func (q MatchPhrase) onField(name string) Leaf       { q.Field = name; return q }
func (q MatchPhrasePrefix) onField(name string) Leaf { q.Field = name; return q }

// withPattern reports whether q is a leaf whose field is a pattern. Term and Terms take their field literally, as in
// Elasticsearch.
func withPattern(q Query) (leaf Leaf, is bool) {
	switch q.(type) {
	case Term, Terms:
		return nil, false
	}
	leaf, is = q.(Leaf)
	return leaf, is && isPattern(leaf.FieldName())
}
