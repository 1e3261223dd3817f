package mapping

import (
	"fmt"
	"strconv"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/chronik-stream/chronik/index/segment"
)

// Kind is how a field's values are indexed.
type Kind uint8

const (
	Keyword   Kind = iota + 1 // the value as it is; see KeyTerm for long ones
	Text                      // analyzed
	Long                      // a whole number of 64 bits
	Double                    // a float64; never NaN
	Date                      // ms since 1970 as a long
	Boolean                   // the terms false and true
	IP                        // an IPv6 address, or an IPv4 address as one
	Timestamp                 // ms since 1970, the record's own: like Date, but narrower
	Dynamic                   // any JSON value, indexed by its own type; see dynamic.go
)

var kindNames = [...]string{
	Keyword: "keyword", Text: "text", Long: "long", Double: "double", Date: "date",
	Boolean: "boolean", IP: "ip", Timestamp: "date", Dynamic: "dynamic",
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

// Names of the built-in fields of a document.
const (
	ValueField     = segment.ValueField // the text of the whole value
	TimestampField = "_timestamp"       // kind Timestamp; absent where the record has none
	KeyField       = "_key"
	HeaderPrefix   = "_header."
	OwnPrefix      = "_source." // before the name of a value's own field, if that is also the name of a built-in one
	FieldsField    = "_fields"  // the fields that this document has, for exists queries; see HasField
	IDField        = "_id"      // OffsetTerm; Bleve stores it
	IgnoredField   = "_ignored" // a Keyword that lists the fields with unindexed values, as in Elasticsearch

	eventTimePath = "@timestamp" // always a date, unless it is mapped as another kind
	repeatSuffix  = "#n"
)

// Field is one field of a topic's documents.
type Field struct {
	Path      string `json:"path"` // keys of the JSON value, joined by dots
	Kind      Kind   `json:"kind"`
	Analyzer  string `json:"analyzer,omitempty"`  // of a Text, and of a learned path
	Positions bool   `json:"positions,omitempty"` // for a Text: its terms have positions, for phrases
	Seconds   bool   `json:"seconds,omitempty"`   // for a Date: a number is seconds since 1970, not milliseconds
	Numbers
	Mixed bool `json:"mixed,omitempty"` // of a learned path: some values are not of its Kind
	View  View `json:"-"`
}

// eventTime is @timestamp: the first date in the value's field of that name, or else the record's timestamp.
var eventTime = Field{Path: eventTimePath, Kind: Date, View: eventView}

// IsEventTime reports whether f is @timestamp, as Mapping.Resolve returns it for JSON values.
func (f Field) IsEventTime() bool { return f.View == eventView }

// RepeatName returns the index name of the field that records which values of f a document has more than once. See
// Repeats.
func (f Field) RepeatName() string {
	if f.Kind == Dynamic {
		return repeatsPrefix + f.Path
	}
	return f.IndexName() + repeatSuffix
}

// Short reports whether the index has a placeholder for some strings of f. Only the records have those.
func (f Field) Short() bool { return f.Kind == Dynamic }

func (f Field) learned() bool { return f.Analyzer != "" && f.Kind != Text }

// Words reports whether queries on f search its words, too: it is Dynamic, and not PATH.keyword.
func (f Field) Words() bool { return f.Kind == Dynamic && f.View == 0 }

// The placeholders for a string that the index does not have.
const (
	LongValue = "…"
	// PlainValue is for ASCII text in which each run of letters and digits is a word, or a part of one. So its words show which
	// patterns can match it.
	PlainValue = LongValue + "a"
)

// A Dynamic field keeps strings of up to maxKept bytes, as PATH.keyword does in Elasticsearch, except for the messages that a
// template stands for: see template.go. Longer ones are mostly either texts, which would double the size of the index, or a few
// values that repeat. So it keeps the first few. These choices only affect speed.
const (
	maxShort        = 64 // a longer string is not read as a number or a date
	maxKept         = 256
	maxLongPerField = 256
	maxLong         = 2048 // in all fields of a Builder

	keywordAnalyzer = "keyword"
)

// DocValues reports whether the field can be sorted by and aggregated.
func (f Field) DocValues() bool { return f.Kind != Text }

// Fold converts text to the case of f's terms. It is for prefixes and patterns, which cannot be analyzed.
func (f Field) Fold(text string) string {
	switch {
	case f.Kind != Text || f.Analyzer == keywordAnalyzer:
		return text
	case f.Analyzer == DefaultAnalyzer:
		return string(foldCase([]byte(norm.NFKC.String(text)), false))
	case f.Analyzer == "tr":
		return string(foldCase([]byte(text), true))
	}
	return strings.ToLower(text) // as all other analyzers do
}

// String returns the field in the syntax of search.fields, omitting defaults.
func (f Field) String() string {
	var options []string
	add := func(isSet bool, option string) {
		if isSet {
			options = append(options, option)
		}
	}
	add(f.Kind == Text && f.Analyzer != DefaultAnalyzer, "analyzer="+f.Analyzer)
	add(f.Positions, "positions=true")
	add(f.Seconds, secondsOption)
	add(f.Nanos, NanosOption)
	add(f.Unsigned, UnsignedOption)
	add(f.Scale != 0, ScaleOption+"="+strconv.FormatFloat(f.Scale, 'g', -1, 64))
	if options == nil {
		return f.Path + ":" + f.Kind.String()
	}
	return f.Path + ":" + f.Kind.String() + "(" + strings.Join(options, ",") + ")"
}
