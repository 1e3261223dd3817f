package dsl

import (
	"math"
	"slices"
	"strings"
	"time"
)

func (p *parser) pipeline(kind string, n node) Agg {
	a := PipelineAgg{Op: PipelineOp(kind), Gaps: SkipGaps, Lag: 1, Sigma: 2, Keyed: true, Percents: defaultPercents}
	if a.Op == CumulativeSum {
		a.Gaps = InsertZeros
	}
	for _, o := range p.options(kind, n) {
		switch {
		case o.name == "buckets_path":
			if paths := p.listOrOne(o); len(paths) == 1 {
				a.Path = []string{p.string(paths[0])} // unsplit until resolvePipelines has seen its siblings
			}
		case o.name == "format":
			a.Format = p.valueFormat(o)
		case o.name == "gap_policy" && a.Op != CumulativeSum:
			a.Gaps = p.gapPolicy(o)
		case o.name == "lag" && a.Op == SerialDiff:
			a.Lag = p.integer(o, 1, math.MaxInt32)
		case o.name == "unit" && a.Op == Derivative:
			a.Unit = p.derivativeUnit(o)
		case o.name == "sigma" && a.Op == ExtendedStatsBucket:
			a.Sigma = p.sigma(o)
		case o.name == "percents" && a.Op == PercentilesBucket:
			a.Percents = p.percents(o)
		case o.name == "keyed" && a.Op == PercentilesBucket:
			a.Keyed = p.boolean(o)
		default:
			p.unknown(o)
		}
	}
	if a.Path == nil {
		p.fail(n.at, IllegalArgument, "[%s] needs one [buckets_path]", kind)
	}
	return a
}

func (p *parser) derivativeUnit(o option) time.Duration {
	const day = 24 * time.Hour
	const year = day / 10000 * 3652425 // the average, as in Elasticsearch
	lengths := map[CalendarUnit]time.Duration{
		Minute: time.Minute, Hour: time.Hour, Day: day, Week: 7 * day, Month: year / 12, Quarter: year / 4, Year: year,
	}
	if o.text == "second" {
		return time.Second
	}
	if unit, known := calendarUnits[o.text]; known {
		return lengths[unit]
	}
	return p.fixedInterval(o)
}

func (p *parser) sigma(o option) float64 {
	sigma := p.number(o)
	if sigma < 0 {
		p.fail(o.at, IllegalArgument, "[sigma] must be greater than or equal to 0, found [%s]", o.text)
	}
	return sigma
}

// resolvePipelines checks the pipeline aggregations among aggs, which are inside parent, or at the top if it is nil.
func (p *parser) resolvePipelines(at int, parent Agg, aggs []NamedAgg) {
	if p.err != nil {
		return
	}
	for i := range aggs {
		a, is := aggs[i].Agg.(PipelineAgg)
		if !is {
			continue
		}
		if a.Path == nil {
			p.resolveInputs(at, parent, aggs[i], aggs)
			continue
		}
		if a.IsParent() && !isHistogram(parent) {
			p.fail(at, IllegalArgument, "%s aggregation [%s] must have a histogram, date_histogram or auto_date_histogram as parent", a.Op, aggs[i].Name)
		}
		text := a.Path[0]
		if why := a.resolve(aggs); why != "" {
			p.fail(at, IllegalArgument, "invalid buckets_path [%s] in [%s]: %s", text, aggs[i].Name, why)
			return
		}
		aggs[i].Agg = a
	}
	if len(PipelineOrder(aggs)) < len(aggs) {
		p.fail(at, IllegalArgument, "the buckets_path of a pipeline aggregation leads back to itself")
	}
}

func isHistogram(a Agg) bool {
	switch a.(type) {
	case HistogramAgg, DateHistogramAgg, AutoDateHistogramAgg:
		return true
	}
	return false
}

// resolve splits the path. If it leads to no metric, it returns the reason.
func (a *PipelineAgg) resolve(inside []NamedAgg) (why string) {
	a.Path = strings.Split(a.Path[0], ">")
	for i, step := range a.Path {
		last, summarized := i == len(a.Path)-1, i == 0 && !a.IsParent()
		if last && !summarized && (step == "_count" || step == "_key" && i <= 1) {
			return ""
		}
		agg, rest, found := findAgg(inside, step)
		if !found {
			return "there is no aggregation [" + step + "]"
		}
		_, single := agg.Agg.(FilterAgg)
		switch {
		case summarized && (single || !isBucket(agg.Agg)):
			return "[" + agg.Name + "] is not an aggregation with several buckets"
		case summarized && last && rest != "": // days._count, days.bytes
			a.Path = []string{agg.Name + ">" + rest}
			return a.resolve(inside)
		case last && !hasFigure(agg.Agg, rest) && !hasPipelineFigure(agg.Agg, rest):
			return "[" + agg.Name + "] has no figure [" + rest + "]"
		case !last && (rest != "" || !single && !summarized):
			return "[" + step + "] is not a single bucket"
		}
		a.Path[i], a.Metric, inside = agg.Name, rest, agg.Aggs
	}
	return ""
}

func hasPipelineFigure(agg Agg, metric string) bool {
	a, is := agg.(PipelineAgg)
	switch {
	case !is || a.Op == BucketSelector || a.Op == BucketSort:
		return false
	case a.Op == StatsBucket:
		return hasFigure(MetricAgg{Op: Stats}, metric)
	case a.Op == ExtendedStatsBucket:
		return hasFigure(MetricAgg{Op: ExtendedStats}, metric)
	case a.Op == PercentilesBucket:
		return hasFigure(PercentilesAgg{Percents: a.Percents}, metric)
	}
	return metric == "" || metric == "value" || metric == "normalized_value" && a.Unit > 0
}

// PipelineOrder returns the indexes of aggs in the client's order, except that an aggregation comes before the
// pipelines that read it. Those in a cycle are missing.
func PipelineOrder(aggs []NamedAgg) (order []int) {
	visited, done := make([]bool, len(aggs)), make([]bool, len(aggs))
	var visit func(i int) bool
	visit = func(i int) bool {
		if visited[i] {
			return done[i]
		}
		visited[i] = true
		a, _ := aggs[i].Agg.(PipelineAgg)
		for _, in := range append(slices.Clip(a.Inputs), PipelineInput{BucketOrder: BucketOrder{Path: a.Path}}) {
			read := slices.IndexFunc(aggs, func(n NamedAgg) bool { return len(in.Path) > 0 && n.Name == in.Path[0] })
			if read >= 0 && !visit(read) {
				return false
			}
		}
		order, done[i] = append(order, i), true
		return true
	}
	for i := range aggs {
		visit(i)
	}
	return order
}
