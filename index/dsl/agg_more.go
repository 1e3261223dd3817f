package dsl

import "time"

// Aggregations that return records, page through buckets, or compute from other aggregations.
type (
	// TopHitsAgg is the first hits of a bucket. Of Search, only the page, the sort order and what hits show are set.
	// For top_metrics, Search.DocvalueFields are the metrics.
	TopHitsAgg struct {
		Search  *Search
		Metrics bool // it is top_metrics
	}

	// CompositeAgg is a page of buckets, one for each combination of the values of its sources, in their order.
	CompositeAgg struct {
		Sources []CompositeSource
		Size    int
		After   []Value // one for each source, or nil for the first page; None stands for null
	}

	// CompositeSource is one part of a composite key.
	CompositeSource struct {
		Name          string
		Agg           Agg // a TermsAgg, HistogramAgg or DateHistogramAgg
		Desc          bool
		MissingBucket bool
	}

	// AutoDateHistogramAgg is a date histogram whose interval is chosen to give at most Buckets buckets.
	AutoDateHistogramAgg struct {
		Field    string
		Buckets  int
		Minimum  string // the least unit: one of AutoUnits
		TimeZone *time.Location
		Format   string
		Missing  Value
	}

	// PipelineAgg computes from the results of other aggregations. One that IsParent adds a value to each bucket of the
	// histogram that it is in. Any other summarizes the buckets of the aggregation Path[0] beside it.
	PipelineAgg struct {
		Op     PipelineOp
		Path   []string // names of aggregations, outermost first; the last may be _count or _key
		Metric string   // as in BucketOrder
		Gaps   GapPolicy
		Lag    int           // of serial_diff
		Unit   time.Duration // of derivative; 0: none
		Format string

		Sigma    float64   // of extended_stats_bucket
		Percents []float64 // of percentiles_bucket
		Keyed    bool
	}
)

// AutoUnits are the units of auto_date_histogram, ascending.
var AutoUnits = []string{"second", "minute", "hour", "day", "month", "year"}

// PipelineOp is the type of a PipelineAgg, by its Elasticsearch name.
type PipelineOp string

// The pipeline aggregations.
const (
	Derivative          PipelineOp = "derivative"
	CumulativeSum       PipelineOp = "cumulative_sum"
	SerialDiff          PipelineOp = "serial_diff"
	AvgBucket           PipelineOp = "avg_bucket"
	MinBucket           PipelineOp = "min_bucket"
	MaxBucket           PipelineOp = "max_bucket"
	SumBucket           PipelineOp = "sum_bucket"
	StatsBucket         PipelineOp = "stats_bucket"
	ExtendedStatsBucket PipelineOp = "extended_stats_bucket"
	PercentilesBucket   PipelineOp = "percentiles_bucket"
)

// IsParent reports whether a adds a value to each bucket around it.
func (a PipelineAgg) IsParent() bool {
	return a.Op == Derivative || a.Op == CumulativeSum || a.Op == SerialDiff
}

// GapPolicy specifies how to treat a bucket that has no records or no value.
type GapPolicy string

// The gap policies.
const (
	SkipGaps    GapPolicy = "skip"
	InsertZeros GapPolicy = "insert_zeros"
	KeepValues  GapPolicy = "keep_values" // as SkipGaps, but a value of an empty bucket counts
)

// TermFilter is the include or exclude option of a TermsAgg: a list of values, or else a regular expression.
type TermFilter struct {
	Values  []Value // nil: Pattern applies
	Pattern string
}

func (TopHitsAgg) isAgg()           {}
func (CompositeAgg) isAgg()         {}
func (AutoDateHistogramAgg) isAgg() {}
func (PipelineAgg) isAgg()          {}

func (CompositeAgg) Type() string         { return "composite" }
func (AutoDateHistogramAgg) Type() string { return "auto_date_histogram" }
func (a PipelineAgg) Type() string        { return string(a.Op) }

func (a TopHitsAgg) Type() string {
	if a.Metrics {
		return "top_metrics"
	}
	return "top_hits"
}
