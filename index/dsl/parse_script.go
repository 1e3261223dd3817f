package dsl

import (
	"math"
	"strconv"

	"github.com/chronik-stream/chronik/index/internal/script"
)

// bucketScript is bucket_script or bucket_selector.
func (p *parser) bucketScript(kind string, n node) Agg {
	a := PipelineAgg{Op: PipelineOp(kind), Gaps: SkipGaps}
	var source *option
	for _, o := range p.options(kind, n) {
		switch {
		case o.name == "buckets_path":
			a.Inputs = p.variables(o)
		case o.name == "script":
			source = &o
		case o.name == "gap_policy":
			a.Gaps = p.gapPolicy(o)
		case o.name == "format" && a.Op == BucketScript:
			a.Format = p.valueFormat(o)
		default:
			p.unknown(o)
		}
	}
	if source == nil || len(a.Inputs) == 0 || len(a.Inputs) > p.limits.MaxFields {
		p.fail(n.at, IllegalArgument, "[%s] needs a [script], and 1 to %d variables in [buckets_path]", kind, p.limits.MaxFields)
		return a
	}
	var names []string
	for _, in := range a.Inputs {
		names = append(names, in.Name)
	}
	text, constants := p.script(*source)
	var err error
	a.Script, err = script.Parse(text, names, constants, a.Op == BucketSelector)
	if err != nil {
		p.fail(source.at, IllegalArgument, "[%s] cannot run the script: %v", kind, err)
	}
	return a
}

// variables reads paths by name. Without names they are _value, or _value0, _value1 and so on.
func (p *parser) variables(o option) (inputs []PipelineInput) {
	add := func(name string, path option) {
		inputs = append(inputs, PipelineInput{name, BucketOrder{Path: []string{p.string(path)}}})
	}
	switch o.kind {
	case '{':
		for _, variable := range p.options(o.name, o.node) {
			add(variable.name, variable)
		}
	case '[':
		for i, path := range p.list(o) {
			add("_value"+strconv.Itoa(i), path)
		}
	default:
		add("_value", o)
	}
	return inputs
}

func (p *parser) script(given option) (source string, constants map[string]string) {
	if given.kind != '{' {
		return p.string(given), nil
	}
	constants = map[string]string{}
	for _, o := range p.options(given.name, given.node) {
		switch o.name {
		case "source", "inline":
			source = p.string(o)
		case "lang":
			p.only(o, "painless")
		case "params":
			for _, constant := range p.options(o.name, o.node) {
				p.number(constant)
				constants[constant.name] = constant.text
			}
		default:
			p.unknown(o)
		}
	}
	return source, constants
}

func (p *parser) gapPolicy(o option) GapPolicy {
	return GapPolicy(p.oneOf(o, string(SkipGaps), string(InsertZeros), string(KeepValues)))
}

func (p *parser) bucketSort(kind string, n node) Agg {
	a := PipelineAgg{Op: BucketSort, Gaps: SkipGaps, Size: math.MaxInt32}
	for _, o := range p.options(kind, n) {
		switch o.name {
		case "sort":
			for _, item := range p.listOrOne(o) {
				a.Inputs = append(a.Inputs, p.bucketSortKeys(item)...)
			}
		case "from":
			a.From = p.integer(o, 0, math.MaxInt32)
		case "size":
			a.Size = p.integer(o, 1, math.MaxInt32)
		case "gap_policy":
			a.Gaps = p.gapPolicy(o)
		default:
			p.unknown(o)
		}
	}
	if len(a.Inputs) > p.limits.MaxFields {
		p.fail(n.at, IllegalArgument, "[%s] takes %d sort keys at most [search.max.request.fields]", kind, p.limits.MaxFields)
	}
	return a
}

// bucketSortKeys reads "name", {"name": "desc"} or {"name": {"order": "desc"}}.
func (p *parser) bucketSortKeys(item option) (keys []PipelineInput) {
	if item.kind != '{' {
		return []PipelineInput{{BucketOrder: BucketOrder{Path: []string{p.string(item)}}}}
	}
	for _, key := range p.options("sort", item.node) {
		order, directions := BucketOrder{Path: []string{key.name}}, []option{key}
		if key.kind == '{' {
			directions = p.options(key.name, key.node)
		}
		for _, o := range directions {
			if key.kind == '{' && o.name != "order" {
				p.unknown(o)
			}
			order.Desc = p.oneOf(o, "asc", "desc") == "desc"
		}
		keys = append(keys, PipelineInput{BucketOrder: order})
	}
	return keys
}

// resolveInputs checks the inputs of a script or a sort, which is one of aggs inside parent.
func (p *parser) resolveInputs(at int, parent Agg, named NamedAgg, aggs []NamedAgg) {
	a := named.Agg.(PipelineAgg)
	if _, single := parent.(FilterAgg); single || parent == nil {
		p.fail(at, IllegalArgument, "%s aggregation [%s] must be inside an aggregation with several buckets", a.Op, named.Name)
	}
	for i := range a.Inputs {
		in := &a.Inputs[i]
		one := PipelineAgg{Op: a.Op, Path: in.Path}
		if why := one.resolve(aggs); why != "" {
			p.fail(at, IllegalArgument, "invalid buckets_path [%s] in [%s]: %s", in.Path[0], named.Name, why)
			return
		}
		in.Path, in.Metric = one.Path, one.Metric
	}
}
