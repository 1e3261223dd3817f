package schema

import (
	"fmt"
	"strings"
)

// Kind is how a field's values are indexed.
type Kind uint8

const (
	Keyword   Kind = iota + 1 // the value as it is; see KeyTerm for long ones
	Text                      // analysed
	Long                      // a whole number of 64 bits
	Double                    // a float64; never NaN
	Date                      // ms since 1970 as a long
	Boolean                   // the terms false and true
	IP                        // an IPv6 address, or an IPv4 address as one
	Timestamp                 // ms since 1970, the record's own: like Date, but narrower
)

var kindNames = [...]string{
	Keyword: "keyword", Text: "text", Long: "long", Double: "double", Date: "date",
	Boolean: "boolean", IP: "ip", Timestamp: "date",
}

// String is the name of k in search.fields, which is also Elasticsearch's.
func (k Kind) String() string { return kindNames[k] }

// MarshalText writes the name, so that a list of fields can be kept as JSON.
func (k Kind) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// UnmarshalText reads what MarshalText wrote. A Timestamp, which no mapped or learned field is, becomes a Date.
func (k *Kind) UnmarshalText(text []byte) error {
	for kind := Keyword; kind < Timestamp; kind++ {
		if kind.String() == string(text) {
			*k = kind
			return nil
		}
	}
	return fmt.Errorf("unknown field type %q; valid types: %s", text, strings.Join(kindNames[Keyword:Timestamp], ", "))
}

// Names of the fields that documents have of themselves.
const (
	ValueField     = "_value"     // the text of the whole value
	TimestampField = "_timestamp" // kind Timestamp; absent where the record has none
	KeyField       = "_key"
	HeaderPrefix   = "_header."
	FieldsField    = "_fields"  // which fields this document has, to ask what exists: see HasField
	IDField        = "_id"      // OffsetTerm; Bleve stores it
	IgnoredField   = "_ignored" // a Keyword: the fields with values that are not in the index, as Elasticsearch has it

	timestampAlias = "@timestamp" // what Elasticsearch clients expect; a mapped field of that name wins
	rangeSuffix    = "#r"
	repeatSuffix   = "#n"
)

// Field is one field of a topic's documents. Its Path is also its name in the index.
type Field struct {
	Path      string `json:"path"` // keys of the JSON value, joined by dots
	Kind      Kind   `json:"kind"`
	Analyzer  string `json:"analyzer,omitempty"`  // of a Text; of any other see Short
	Positions bool   `json:"positions,omitempty"` // of a Text: its terms know where they stood, for phrases
}

// Ranged says whether the field has a second one, RangeName, that makes ranges cheap. See Cover.
func (f Field) Ranged() bool { return len(f.levels()) > 0 }

// RangeName is the name in the index of the field that holds the prefixes of f's terms.
func (f Field) RangeName() string { return f.Path + rangeSuffix }

// RepeatName is the name in the index of the field that says which values of f a document has more than once: see Repeats.
func (f Field) RepeatName() string { return f.Path + repeatSuffix }

// Short says that the index has only some of the values of f, and LongValue in place of the others: the record has them. f was learned
// from records, and nobody said what for. Most such fields have few values, like a level or a status, and cost next to nothing. One that
// has another value in every record would cost more than all words of the record together. Only dates are all there, for histograms.
func (f Field) Short() bool { return f.learned() && f.Kind != Date }

func (f Field) learned() bool { return f.Analyzer != "" && f.Kind != Text }

// Words says that the words of a keyword can be searched, too, as those of a text. The index has no terms of these words: those of
// ValueField lead to the documents, and the values tell which of them match.
func (f Field) Words() bool { return f.Kind == Keyword && f.Short() && f.Analyzer != keywordAnalyzer }

// LongValue stands for a value that the index does not have.
const LongValue = "…"

const (
	maxShort   = 64  // bytes of a value that it may have
	maxLearned = 256 // different values of a field that a Builder lets it have

	keywordAnalyzer = "keyword"
)

// DocValues says whether the field can be sorted by and aggregated.
func (f Field) DocValues() bool { return f.Kind != Text }

// Fold is text in the case of f's terms, for the start of a word or a pattern, which cannot be analysed.
func (f Field) Fold(text string) string {
	switch {
	case f.Kind != Text || f.Analyzer == keywordAnalyzer:
		return text
	case f.Analyzer == DefaultAnalyzer || f.Analyzer == "tr":
		return string(foldCase([]byte(text), f.Analyzer == "tr"))
	}
	return strings.ToLower(text) // as all other analyzers do
}

// String is the field as search.fields would name it, without what is default.
func (f Field) String() string {
	options := ""
	if f.Kind == Text && f.Analyzer != DefaultAnalyzer {
		options = "analyzer=" + f.Analyzer
	}
	if f.Positions {
		if options != "" {
			options += ","
		}
		options += "positions=true"
	}
	if options != "" {
		options = "(" + options + ")"
	}
	return f.Path + ":" + f.Kind.String() + options
}
