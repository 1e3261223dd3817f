package dsl

import (
	"time"

	"github.com/chronik-stream/chronik/index/internal/script"
)

// Aggregations that return records, page through buckets, or compute from other aggregations.
type (
	// TopHitsAgg returns the first hits of a bucket. Only the page, the sort order and the display options of Search are
	// set. For top_metrics, Search.DocvalueFields are the metrics.
	TopHitsAgg struct {
		Search  *Search
		Metrics bool // it is top_metrics
	}

	// CompositeAgg is a page of buckets, one for each combination of the values of its sources, in their order.
	CompositeAgg struct {
		Sources []CompositeSource
		Size    int
		After   []Value   // one for each source, or nil for the first page; None stands for null
		Terms   *TermsAgg // of multi_terms: its size, order and least count; else nil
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
		Minimum  string // the smallest unit: one of AutoUnits
		TimeZone *time.Location
		Format   string
		Missing  Value
	}

	// PipelineAgg computes from the results of other aggregations. One that IsParent adds a value to each bucket of the
	// histogram that it is in. Any other summarizes the buckets of the aggregation Path[0] next to it.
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

		// Of bucket_script, bucket_selector and bucket_sort, which have no Path. Inputs are the script's variables, or the
		// sort keys.
		Inputs     []PipelineInput
		Script     *script.Expression
		From, Size int // of bucket_sort
	}

	// PipelineInput is a figure of a bucket that a PipelineAgg reads.
	PipelineInput struct {
		Name string // of the variable
		BucketOrder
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
	BucketScript        PipelineOp = "bucket_script"
	BucketSelector      PipelineOp = "bucket_selector"
	BucketSort          PipelineOp = "bucket_sort"
)

// IsParent reports whether a works on the buckets around it.
func (a PipelineAgg) IsParent() bool {
	return a.Op == Derivative || a.Op == CumulativeSum || a.Op == SerialDiff || a.Op == BucketScript ||
		a.Op == BucketSelector || a.Op == BucketSort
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

func (AutoDateHistogramAgg) Type() string { return "auto_date_histogram" }
func (a PipelineAgg) Type() string        { return string(a.Op) }

func (a CompositeAgg) Type() string {
	if a.Terms != nil {
		return "multi_terms"
	}
	return "composite"
}

func (a TopHitsAgg) Type() string {
	if a.Metrics {
		return "top_metrics"
	}
	return "top_hits"
}
