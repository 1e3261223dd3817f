package dsl

import (
	"encoding/json"
	"time"
)

// Agg is one aggregation. This file and agg_more.go define all its types. Type returns its Elasticsearch name.
type Agg interface {
	isAgg()
	Type() string
}

// NamedAgg is an aggregation with its name and its sub-aggregations, in the request's order. Only bucket aggregations
// have sub-aggregations.
type NamedAgg struct {
	Name string
	Agg  Agg
	Aggs []NamedAgg
	Meta json.RawMessage // returned unchanged with the result; nil if there is none
}

type (
	// TermsAgg has a bucket for each term, and returns the first Size by Order.
	TermsAgg struct {
		Field             string
		Size              int
		MinDocCount       int
		Order             []BucketOrder // never empty; includes _key, so the order is total
		Missing           Value         // the term for records without the field; with None they are in no bucket
		Format            string
		ShowDocCountError bool        // show_term_doc_count_error
		Include, Exclude  *TermFilter // nil: not given
		MaxDocCount       int         // of rare_terms; 0 in a terms aggregation
		Categorize        bool        // it is categorize_text, whose terms are the patterns of the field's values
	}

	// DateHistogramAgg has a bucket for each time interval. Exactly one of Calendar and Fixed is set.
	DateHistogramAgg struct {
		Field          string
		Calendar       CalendarUnit
		Fixed          time.Duration  // at least 1 ms
		Offset         time.Duration  // added to each bucket's start
		TimeZone       *time.Location // never nil
		MinDocCount    int
		ExtendedBounds *MillisBounds // buckets to show even if empty; only with MinDocCount 0
		HardBounds     *MillisBounds // no buckets outside
		Format         string        // of key_as_string; empty: DefaultDateFormat
		Keyed          bool
		Missing        Value
		Order          []BucketOrder // as in TermsAgg
	}

	// HistogramAgg has a bucket for each numeric interval.
	HistogramAgg struct {
		Field            string
		Interval, Offset float64 // Interval > 0
		MinDocCount      int
		ExtendedBounds   *Bounds // as in DateHistogramAgg
		HardBounds       *Bounds
		Format           string
		Keyed            bool
		Missing          Value
		Order            []BucketOrder // as in TermsAgg
	}

	// RangeAgg has a bucket for each numeric range [From, To).
	RangeAgg struct {
		Field   string
		Ranges  []NumberRange // in the client's order
		Keyed   bool
		Missing Value
		Format  string
	}

	// DateRangeAgg has a bucket for each time range [From, To).
	DateRangeAgg struct {
		Field    string
		Ranges   []MillisRange // in the client's order
		TimeZone *time.Location
		Format   string // empty: DefaultDateFormat
		Keyed    bool
		Missing  Value
	}

	// FilterAgg has one bucket with the matching records.
	FilterAgg struct {
		Query   Query
		Missing bool // it was written as a missing aggregation
	}

	// FiltersAgg has a bucket for each filter.
	FiltersAgg struct {
		Filters  []NamedFilter // in the client's order
		Keyed    bool          // false if the client gave a list without names, or requested a list
		Other    bool          // adds a bucket for records that match no filter
		OtherKey string
	}

	// MetricAgg computes one metric over a field, or with Stats all of them.
	MetricAgg struct {
		Op      MetricOp
		Field   string
		Missing Value
		Format  string
		Sigma   float64 // of ExtendedStats
	}

	// CardinalityAgg estimates the number of different values.
	CardinalityAgg struct {
		Field              string
		PrecisionThreshold int // counts up to this are nearly exact; default 3,000, at most 40,000
		Missing            Value
	}

	// PercentilesAgg estimates percentiles.
	PercentilesAgg struct {
		Field       string
		Percents    []float64 // ascending, each within [0, 100]
		Keyed       bool
		Compression float64 // of the t-digest; default 100
		Ranks       bool    // it is percentile_ranks, and Percents are the values whose ranks it estimates
		Missing     Value
		Format      string
	}
)

// MetricOp is the metric that a MetricAgg computes, by its Elasticsearch name.
type MetricOp string

const (
	Min        MetricOp = "min"
	Max        MetricOp = "max"
	Sum        MetricOp = "sum"
	Avg        MetricOp = "avg"
	ValueCount MetricOp = "value_count"
	Stats      MetricOp = "stats"

	ExtendedStats MetricOp = "extended_stats"
)

// ExtendedFigures are the values that ExtendedStats adds to Stats, in response order. Those that start with std_upper or
// std_lower form its std_deviation_bounds.
var ExtendedFigures = []string{
	"sum_of_squares", "variance", "variance_population", "variance_sampling", "std_deviation", "std_deviation_population",
	"std_deviation_sampling", "std_upper", "std_lower", "std_upper_population", "std_lower_population",
	"std_upper_sampling", "std_lower_sampling",
}

// CalendarUnit is an interval of the calendar, whose length varies. Empty: none.
type CalendarUnit string

const (
	Minute  CalendarUnit = "minute"
	Hour    CalendarUnit = "hour"
	Day     CalendarUnit = "day"
	Week    CalendarUnit = "week" // from Monday
	Month   CalendarUnit = "month"
	Quarter CalendarUnit = "quarter"
	Year    CalendarUnit = "year"
)

// BucketOrder orders buckets by _count, by _key, or by a metric inside them.
type BucketOrder struct {
	Path   []string // ["_count"], ["_key"], or the names of aggregations inside, outermost first
	Metric string   // which value of the last aggregation: min, avg, 95.0, …; empty for its only one
	Desc   bool
}

type (
	Bounds       struct{ Min, Max *float64 }
	MillisBounds struct{ Min, Max *int64 } // since 1970; both inclusive
	NumberRange  struct {
		Key      string // empty: not given
		From, To *float64
	}
	MillisRange struct {
		Key      string
		From, To *int64 // since 1970
	}
	NamedFilter struct {
		Name  string // empty where the client gave a list
		Query Query
	}
)

func (TermsAgg) isAgg()         {}
func (DateHistogramAgg) isAgg() {}
func (HistogramAgg) isAgg()     {}
func (RangeAgg) isAgg()         {}
func (DateRangeAgg) isAgg()     {}
func (FilterAgg) isAgg()        {}
func (FiltersAgg) isAgg()       {}
func (MetricAgg) isAgg()        {}
func (CardinalityAgg) isAgg()   {}
func (PercentilesAgg) isAgg()   {}

func (DateHistogramAgg) Type() string { return "date_histogram" }
func (HistogramAgg) Type() string     { return "histogram" }
func (RangeAgg) Type() string         { return "range" }
func (DateRangeAgg) Type() string     { return "date_range" }
func (FiltersAgg) Type() string       { return "filters" }
func (m MetricAgg) Type() string      { return string(m.Op) }
func (CardinalityAgg) Type() string   { return "cardinality" }
func (a TermsAgg) Type() string {
	switch {
	case a.MaxDocCount > 0:
		return "rare_terms"
	case a.Categorize:
		return "categorize_text"
	}
	return "terms"
}

func (a PercentilesAgg) Type() string {
	if a.Ranks {
		return "percentile_ranks"
	}
	return "percentiles"
}

func (a FilterAgg) Type() string {
	if a.Missing {
		return "missing"
	}
	return "filter"
}
