package dsl

// Query is one node of the tree. The types in this file are all there are:
//
//	MatchAll MatchNone
//	Term Terms Range Prefix Wildcard Regexp Fuzzy Exists IDs
//	Match MatchPhrase MatchPhrasePrefix               analyse their text
//	Bool DisMax ConstantScore Boosted Lenient Named   hold other nodes
//
// multi_match is a DisMax of its fields, most_fields being a DisMax whose TieBreaker is 1. A Field may be a
// pattern with '*' where Elasticsearch allows one (multi_match, exists, query strings): ExpandFields replaces
// such leaves by what they mean for the fields of one topic.
type Query interface{ isQuery() }

type (
	// MatchAll matches every record with score 1.
	MatchAll struct{}

	// MatchNone matches nothing.
	MatchNone struct{}

	// Term matches a value as it is indexed, not analyzed. Term, Terms, Match and MatchPhrase on _id become IDs.
	Term struct {
		Field           string
		Value           Value
		CaseInsensitive bool // ASCII letters only, as in Elasticsearch
	}

	// Terms matches any of its values. It has at most Limits.MaxTerms, and may have none or duplicates.
	Terms struct {
		Field  string
		Values []Value
	}

	// Range matches between its bounds. An absent bound has Kind None. There is at least one bound, at most one of GT
	// and GTE, and at most one of LT and LTE. For a date field, use Dates to parse the bounds.
	Range struct {
		Field            string
		GT, GTE, LT, LTE Value
		Format           string // of the dates; empty: DefaultDateFormat
		TimeZone         string // for dates without a zone; empty means UTC. Zone always accepts it
		Folded           bool   // see Prefix
	}

	// Prefix matches terms that begin with Value.
	Prefix struct {
		Field, Value    string
		CaseInsensitive bool

		// Folded lower-cases the text as the field's analyzer would. It is set for query strings, where Error* finds
		// error. A prefix clause keeps its text as written.
		Folded bool
	}

	// Wildcard matches whole terms: '*' any run, '?' one character, '\' takes the next one literally.
	Wildcard struct {
		Field, Pattern  string
		CaseInsensitive bool
		Folded          bool // see Prefix
	}

	// Regexp matches whole terms. Pattern has at most Limits.MaxRegexpBytes, and its syntax is not checked here.
	Regexp struct {
		Field, Pattern  string
		CaseInsensitive bool
		Folded          bool // see Prefix
	}

	// Fuzzy matches terms within an edit distance, the first PrefixLength characters being equal.
	Fuzzy struct {
		Field, Value string
		Fuzziness    Fuzziness
		PrefixLength int
		Folded       bool // see Prefix
	}

	// Exists matches records that have the field.
	Exists struct{ Field string }

	// IDs matches records by the _id that they were written with, and others by PARTITION-OFFSET.
	IDs struct{ Values []string }

	// Match analyzes Text and matches any (Or) or all (And) of its terms. MinimumShouldMatch, if set, applies to Or. On
	// a field that is not text, it is the same as Term.
	Match struct {
		Field, Text        string
		Operator           Operator
		MinimumShouldMatch MinimumShouldMatch
		Fuzziness          Fuzziness // of each term; zero: exact
		PrefixLength       int       // with Fuzziness
		Analyzer           string    // empty: the field's own
		ZeroTermsAll       bool      // a text without terms matches all records instead of none
		LeftOut            bool      // see MatchPhrase
		TimeZone           string    // see Range
		LastPrefix         bool      // the last term is a prefix: match_bool_prefix
	}

	// MatchPhrase matches the terms of Text at adjacent positions, in order.
	MatchPhrase struct {
		Field, Text, Analyzer string
		ZeroTermsAll          bool

		// LeftOut drops a text without terms from the enclosing clause. It is set for query strings, where "the AND
		// payment" searches for payment. Other clauses use ZeroTermsAll.
		LeftOut bool

		TimeZone string // see Range
		Slop     int    // how many positions terms may be moved by; swapping two takes 2
	}

	// MatchPhrasePrefix is MatchPhrase whose last term is a prefix.
	MatchPhrasePrefix struct {
		Field, Text, Analyzer string
		ZeroTermsAll          bool
		LeftOut               bool
		TimeZone              string
		Slop                  int
	}

	// Bool matches where all of Must and Filter and none of MustNot match, and at least Required() of
	// Should. The scores of Must and Should add up. All four may be empty: then it matches every record.
	Bool struct {
		Must, Should, MustNot, Filter []Query
		MinimumShouldMatch            MinimumShouldMatch
		// HasQueryString means that the clauses hold whole query strings, not the parts of one. Such a clause is never LeftOut:
		// it matches what it would match alone.
		HasQueryString bool
	}

	// DisMax matches where any of Queries does. Its score is the best one's plus TieBreaker times the sum
	// of the others'.
	DisMax struct {
		Queries    []Query
		TieBreaker float64
	}

	// ConstantScore matches what Query does, with score 1.
	ConstantScore struct{ Query Query }

	// Boosted multiplies the score of Query by Boost, which is at least 0 and never 1.
	Boosted struct {
		Query Query
		Boost float64
	}

	// Lenient makes a value that does not fit its field's type match nothing, instead of failing the search.
	Lenient struct{ Query Query }

	// Named is NAME:VALUE in a query string, which may also be text that was pasted from a line, like nginx:1.25. It matches
	// what Query does, and the records that lack the field Name and contain Pattern, which is the clause as a wildcard pattern.
	Named struct {
		Query         Query
		Name, Pattern string
	}
)

// ID names a record: its partition and its offset there.
type ID struct {
	Partition int32
	Offset    int64
}

// AllFields is the pattern for the default fields of a query that names none.
const AllFields = "*"

func (MatchAll) isQuery()          {}
func (MatchNone) isQuery()         {}
func (Term) isQuery()              {}
func (Terms) isQuery()             {}
func (Range) isQuery()             {}
func (Prefix) isQuery()            {}
func (Wildcard) isQuery()          {}
func (Regexp) isQuery()            {}
func (Fuzzy) isQuery()             {}
func (Exists) isQuery()            {}
func (IDs) isQuery()               {}
func (Match) isQuery()             {}
func (MatchPhrase) isQuery()       {}
func (MatchPhrasePrefix) isQuery() {}
func (Bool) isQuery()              {}
func (DisMax) isQuery()            {}
func (ConstantScore) isQuery()     {}
func (Boosted) isQuery()           {}
func (Named) isQuery()             {}
func (Lenient) isQuery()           {}

// Required returns how many Should clauses must match. With Must or Filter, the default is none, and they only affect
// the score. Otherwise it is at least one, regardless of MinimumShouldMatch.
func (b Bool) Required() int {
	switch {
	case len(b.Should) == 0:
		return 0
	case len(b.Must) > 0 || len(b.Filter) > 0:
		return b.MinimumShouldMatch.Count(len(b.Should))
	}
	return max(1, b.MinimumShouldMatch.Count(len(b.Should)))
}

// open reports whether the range has no bounds, which makes it equivalent to Exists.
func (r Range) open() bool {
	return r.GT.Kind == None && r.GTE.Kind == None && r.LT.Kind == None && r.LTE.Kind == None
}
