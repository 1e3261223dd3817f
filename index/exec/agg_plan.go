package exec

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
)

// aggPlan is an aggregation for one mapping.
type aggPlan struct {
	named   dsl.NamedAgg
	agg     dsl.Agg // of named
	field   mapping.Field
	known   bool         // records can have the field
	shown   mapping.Kind // the kind of its values if known, or 0
	missing []byte       // the term for records without the field; nil if they have no value
	filters []node       // of filter and filters
	subs    []aggPlan

	filter     termFilter   // of terms
	candidates candidateSet // of terms
	untyped    bool         // for terms: the keys depend on the field's kind, which only the records reveal
	sorts      []sortKey    // of top_hits
	metrics    []aggPlan    // of top_metrics: they have the fields
	sources    []sourcePlan // of composite
	after      []byte

	messages messageField // of categorize_text
}

func (c *compiler) aggs(named []dsl.NamedAgg) ([]aggPlan, error) {
	plans := make([]aggPlan, len(named))
	for i, n := range named {
		p, err := c.agg(n)
		if err != nil {
			return nil, err
		}
		plans[i] = p
	}
	return plans, nil
}

func (c *compiler) agg(n dsl.NamedAgg) (p aggPlan, err error) {
	p.named, p.agg = n, n.Agg
	if err := c.limits.Memory.Add(nodeCost + stateCost + mapCost); err != nil {
		return p, err
	}
	switch a := n.Agg.(type) {
	case dsl.TermsAgg:
		if a.Categorize {
			p.messages, err = c.messageField(a.Field)
			break
		}
		err = c.aggField(&p, n.Name, a.Field, a.Missing, anyKind)
		include, includeErr := c.keyMatcher(p.field, a.Include)
		exclude, excludeErr := c.keyMatcher(p.field, a.Exclude)
		p.filter, err = termFilter{include, exclude}, cmp.Or(err, includeErr, excludeErr)
		p.untyped = quotesMissing(a) && p.known && p.shown == 0 && !c.mapping.mapping.ListsAll()
	case dsl.TopHitsAgg:
		err = c.top(&p, a)
	case dsl.CompositeAgg:
		err = c.composite(&p, n.Name, a)
	case dsl.PipelineAgg:
	case dsl.AutoDateHistogramAgg:
		err = c.aggField(&p, n.Name, a.Field, c.inMillis(a.Missing, a.Format, a.TimeZone), dateKind)
	case dsl.DateHistogramAgg:
		err = c.aggField(&p, n.Name, a.Field, c.inMillis(a.Missing, a.Format, a.TimeZone), dateKind)
	case dsl.DateRangeAgg:
		err = c.aggField(&p, n.Name, a.Field, c.inMillis(a.Missing, a.Format, a.TimeZone), dateKind)
	case dsl.HistogramAgg:
		err = c.aggField(&p, n.Name, a.Field, a.Missing, numberKind)
	case dsl.RangeAgg:
		err = c.aggField(&p, n.Name, a.Field, a.Missing, numberKind)
	case dsl.PercentilesAgg:
		err = c.aggField(&p, n.Name, a.Field, a.Missing, numberKind)
	case dsl.CardinalityAgg:
		err = c.aggField(&p, n.Name, a.Field, a.Missing, anyKind)
	case dsl.MetricAgg:
		want := numberKind
		if a.Op == dsl.ValueCount {
			want = anyKind
		}
		err = c.aggField(&p, n.Name, a.Field, a.Missing, want)
	case dsl.FilterAgg:
		p.filters, err = c.aggFilters([]dsl.NamedFilter{{Query: a.Query}})
	case dsl.FiltersAgg:
		p.filters, err = c.aggFilters(a.Filters)
	default:
		err = dsl.Errorf(dsl.ParsingException, "aggregation %T is not known", a)
	}
	if err != nil {
		return p, err
	}
	p.subs, err = c.aggs(n.Aggs)
	if err != nil {
		return p, err
	}
	return p, c.checkTopOrders(n)
}

// inMillis reads a date in the format and the time zone of its aggregation. Other values are unchanged.
func (c *compiler) inMillis(v dsl.Value, format string, zone *time.Location) dsl.Value {
	ms, err := dsl.ParseDate(v, format, zone.String(), false, c.search.Now)
	if v.Kind != dsl.String || err != nil {
		return v
	}
	return dsl.Value{Kind: dsl.Number, Text: strconv.FormatInt(ms, 10)}
}

func (c *compiler) aggFilters(filters []dsl.NamedFilter) ([]node, error) {
	nodes := make([]node, len(filters))
	for i, f := range filters {
		n, err := c.query(f.Query)
		if err != nil {
			return nil, err
		}
		nodes[i] = n
	}
	return nodes, nil
}

// The kinds of fields that each aggregation accepts.
func anyKind(mapping.Kind) bool { return true }

func dateKind(k mapping.Kind) bool {
	return k == mapping.Date || k == mapping.Timestamp || k == mapping.Long
}

func numberKind(k mapping.Kind) bool {
	return dateKind(k) || k == mapping.Double || k == mapping.Boolean
}

// aggField finds the field of an aggregation. A field that the topic lacks has no values.
func (c *compiler) aggField(p *aggPlan, name, path string, missing dsl.Value, takes func(mapping.Kind) bool) error {
	if err := c.checkType(path, false); err != nil {
		return err
	}
	if of, is := strings.CutSuffix(path, patternSuffix); is {
		return dsl.Errorf(dsl.IllegalArgument, "field [%s] is only for queries: use the aggregation [categorize_text] on [%s]", path, of)
	}
	if value := c.mapping.mapping.Constant(path); value != "" {
		missing = dsl.Value{Kind: dsl.String, Text: value}
	}
	p.field, p.known = c.mapping.Field(path)
	if p.known && p.field.Kind == mapping.Dynamic {
		return c.dynamicAggField(p, name, missing, takes)
	}
	if p.known && c.part && !(takes(p.field.Kind) && p.field.DocValues()) {
		c.mapping.leaveOut(fmt.Errorf("field [%s] of kind [%s] cannot be aggregated by [%s]", path, p.field.Kind, name))
		p.known = false
	}
	switch {
	case !p.known:
		p.field = mapping.Field{Path: path, Kind: mapping.Keyword}
		if missing.Kind == dsl.Number || !takes(mapping.Keyword) {
			p.field.Kind = mapping.Double
		}
	case !p.field.DocValues():
		return dsl.Errorf(dsl.IllegalArgument, "field [%s] of kind [%s] cannot be aggregated by [%s]: map it as a keyword, number or date", path, p.field.Kind, name)
	case !takes(p.field.Kind):
		return dsl.Errorf(dsl.IllegalArgument, "field [%s] of kind [%s] is not supported for aggregation [%s] of type [%s]", path, p.field.Kind, name, p.agg.Type())
	}
	if p.known {
		p.shown = p.field.Kind
	}
	if missing.Kind == dsl.None {
		return nil
	}
	term, some, err := p.field.Term(missing.Text)
	if err != nil || !some {
		return dsl.Errorf(dsl.IllegalArgument, "[missing] of aggregation [%s]: [%s] is no value of field [%s]", name, missing.Text, path)
	}
	p.missing = []byte(term)
	return nil
}

// dynamicAggField is aggField for a Dynamic field. The aggregation uses the values that have a suitable type. It is
// rejected only if none of the field's known types is suitable.
func (c *compiler) dynamicAggField(p *aggPlan, name string, missing dsl.Value, takes func(mapping.Kind) bool) error {
	summary, learned := c.mapping.mapping.Summary(p.field)
	if learned {
		p.shown = summary.Kind
	}
	if learned && !summary.Mixed && !c.part && !takes(summary.Kind) && !(summary.Kind == mapping.Double && takes(mapping.Long)) {
		return dsl.Errorf(dsl.IllegalArgument, "field [%s] of kind [%s] is not supported for aggregation [%s] of type [%s]",
			p.field.Path, summary.Kind, name, p.agg.Type())
	}
	if missing.Kind == dsl.None {
		return nil
	}
	p.missing = dynamicTerm(p.field, missing)
	if mapping.IsDate(p.missing) { // whether or not a chunk has learned the field
		p.shown = mapping.Date
	}
	_, isNumber := p.field.Number(p.missing)
	if !isNumber && !takes(mapping.Keyword) {
		return dsl.Errorf(dsl.IllegalArgument, "[missing] of aggregation [%s]: [%s] is no value of field [%s]", name, missing.Text, p.field.Path)
	}
	if term, ok := mapping.ScalarTerm(missing.Text); ok && learned && summary.Kind != mapping.Keyword {
		p.missing = []byte(term) // Grafana quotes every value
	}
	return nil
}

func aggsNeedRecords(aggs []aggPlan) bool {
	return slices.ContainsFunc(aggs, func(p aggPlan) bool { return slices.ContainsFunc(p.filters, needsRecords) || aggsNeedRecords(p.subs) })
}

func untypedAggs(aggs []aggPlan) bool {
	return slices.ContainsFunc(aggs, func(p aggPlan) bool { return p.untyped || untypedAggs(p.subs) })
}
