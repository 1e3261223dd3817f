package dsl

import (
	"fmt"
	"math"
	"strings"
	"time"
)

// Search is a parsed request, from a body and a URL or from a pair of _msearch lines.
type Search struct {
	Now     time.Time // what "now" means in every date of this request, on every node
	Options Options

	Query      Query  // never nil
	PostFilter Query  // or nil: drops hits after the aggregations have seen them
	Reading    string // how a query string was read, if that may surprise; else empty
	MinScore   *float64
	Collapse   string // a field; only the first hit for each of its values is returned. It is among DocvalueFields
	Aggs       []NamedAgg

	From, Size  int
	Sort        []Sort  // empty: best score first
	SearchAfter []Value // one per Sort key (or the score alone without Sort), or none; None stands for null
	AfterPlace  *Place  // the record that SearchAfter came from, which breaks ties; may be nil
	TrackScores bool    // score hits even where Sort does not need it

	// TrackTotalHits is the number up to which hits are counted exactly: 0 for none, and TrackAll for all. Nil selects
	// the default.
	TrackTotalHits *int

	Source         Source
	Fields         []FieldFormat
	DocvalueFields []FieldFormat
	Highlight      []Highlight
	Version        bool // show _version of hits

	Timeout    time.Duration
	Partitions []int32 // search only these, of every topic; nil: all

	// Aliases has the other names of each topic, which a query on _index also matches. The node that received the request sets it.
	Aliases map[string][]string

	History bool // also find the versions that are replaced, and tombstones

	MinOffset         []PartitionOffset // respond only after the record at this offset is visible
	MaxOffset         []PartitionOffset // see only the records before this offset: the snapshot of an earlier page
	WaitHighWatermark bool              // respond only after the high watermarks at arrival are visible
	WaitTimeout       time.Duration     // for MinOffset and WaitHighWatermark; after it the result is partial
}

// TrackAll as TrackTotalHits counts every hit.
const TrackAll = math.MaxInt

// Options holds what a client specifies besides the search itself, in the URL or in a header line of _msearch.
type Options struct {
	Indices           []string // header line only: names, patterns, exclusions. Empty: those of the URL
	IgnoreUnavailable bool     // a named topic that is missing is skipped
	ForbidNoIndices   bool     // a pattern without topics is an error (allow_no_indices=false)
	ForbidPartial     bool     // allow_partial_search_results=false: 503 instead of a partial result
	AcceptTimeout     bool     // the request has a timeout or allows partial results, so running out of time is no error
	Preference        string   // the same string goes to the same replicas
	Routing           []string // keys: search only the partitions they belong to
	LocalStatistics   bool     // search_type=query_then_fetch: skip the gathering of term statistics
	TypedKeys         bool     // response: aggregation names carry their type, as in sterms#level
	TotalHitsAsInt    bool     // response: hits.total is a number
	Pretty            bool     // response: indented JSON
}

// Sort is one sort key.
type Sort struct {
	Field        string // a field name, or _score, _offset, _doc (= _offset), _timestamp, _key
	Desc         bool
	Missing      Value  // the value for records without the field; None sorts them last
	MissingFirst bool   // missing=_first
	UnmappedType string // the type to assume if a topic lacks the field; if empty, that is an error
	Format       string // of dates in the hit's sort values
}

// Place is a record's position. Hits with equal sort keys are ordered by it: by topic, partition and offset.
type Place struct {
	Topic string
	ID
}

// String formats the place as topic:partition:offset, the last of a hit's sort values.
func (p Place) String() string {
	return fmt.Sprintf("%s:%d:%d", p.Topic, p.Partition, p.Offset)
}

// ParsePlace reads what String wrote.
func ParsePlace(v Value) (*Place, bool) {
	topic, rest, _ := strings.Cut(v.Text, ":")
	partition, offset, _ := strings.Cut(rest, ":")
	id, ok := ParseID(partition + "-" + offset)
	return &Place{topic, id}, ok && topic != "" && v.Kind == String
}

// Source selects the parts of a record's value to return. Paths may contain '*'. The zero value returns everything.
type Source struct {
	Disabled           bool
	Includes, Excludes []string
}

// FieldFormat asks for a field, or a pattern with '*', under fields of each hit.
type FieldFormat struct {
	Field, Format   string // Format empty: as in the record
	IncludeUnmapped bool
}

// Highlight requests highlighted fragments of a field or a pattern. The options for all fields are already merged in.
type Highlight struct {
	Field             string
	PreTags, PostTags []string // never empty
	FragmentSize      int      // characters; default 100
	NumberOfFragments int      // default 5; 0: the whole field as one
	NoMatchSize       int      // characters of the field's beginning to show if nothing matches
	AnyField          bool     // require_field_match=false: terms queried in other fields count too
	ByScore           bool     // order=score: best fragment first
	EncodeHTML        bool     // encoder=html
	Query             Query    // highlight_query, or nil: that of the search
}

// PartitionOffset is an offset in a partition. An empty Topic means the only topic of the search.
type PartitionOffset struct {
	Topic     string
	Partition int32
	Offset    int64
}
