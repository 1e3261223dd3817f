package differential

import (
	"maps"
	"slices"
	"strings"
)

// Rule is an intended difference from OpenSearch. Each is described in docs/migrate/elasticsearch.md.
type Rule string

// The rules that change a search before OpenSearch gets it.
const (
	wholeValue   Rule = "a term-level query on a string also matches the whole value"
	wholeRange   Rule = "a range on a string compares whole values"
	compoundPart Rule = "a compound is also found by its parts"
	typedPhrase  Rule = "a word with punctuation is a phrase"
	moreDates    Rule = "more forms of dates are dates"
	partialDate  Rule = "a month or a year covers its whole period"
	wordless     Rule = "the total of exists includes strings without words"
	exactTerms   Rule = "terms are counted exactly, as with a large shard_size"
	bareKeyword  Rule = "strings sort and aggregate without .keyword"
)

// Search is the body of a request.
type Search struct {
	Body      string
	Reference string // what OpenSearch gets; empty if it has no equivalent
	Rules     []Rule // that make Reference differ from Body
	Ordered   bool   // the order of the hits is defined
	Paged     bool   // the next page is to be compared, too
}

type (
	obj  = map[string]any
	list = []any
)

// either is a part of a search that OpenSearch gets in another form.
type either struct {
	rule         Rule
	ours, theirs any
}

// text is the concatenation of strings, some of which are inside an either.
type text []any

// render replaces each either in v by one of its sides. If rules is not nil, that is OpenSearch's.
func render(v any, rules map[Rule]bool) any {
	switch v := v.(type) {
	case either:
		if rules == nil {
			return render(v.ours, nil)
		}
		rules[v.rule] = true
		return render(v.theirs, rules)
	case text:
		var b strings.Builder
		for _, part := range v {
			b.WriteString(render(part, rules).(string))
		}
		return b.String()
	case obj:
		out := obj{}
		for key, inner := range v {
			out[key] = render(inner, rules)
		}
		return out
	case list:
		out := make(list, len(v))
		for i, inner := range v {
			out[i] = render(inner, rules)
		}
		return out
	}
	return v
}

// generator makes one search.
type generator struct {
	*Data
	free bool // fields and values are combined whatever their types, so OpenSearch is no reference
	aggs int  // made so far
}

// Search generates a search that OpenSearch can answer too.
func (d *Data) Search() Search { return (&generator{Data: d}).search() }

// FreeSearch generates a search that applies any query to any field. It has no Reference.
func (d *Data) FreeSearch() Search { return (&generator{Data: d, free: true}).search() }

func (g *generator) search() (s Search) {
	body := obj{"track_total_hits": true, "query": g.query(2)}
	switch n := g.IntN(10); {
	case n < 3: // all hits, by score
		body["size"], body["_source"] = len(g.Documents), list{"seq"}
	case n < 6:
		s.Ordered, s.Paged = true, g.page(body)
	default:
		body["size"], body["aggs"] = 0, g.aggregations(2, true)
		if g.chance(0.5) {
			delete(body, "query")
		}
	}
	if g.chance(0.05) {
		body["post_filter"] = g.query(0)
	}
	s.Body = marshal(render(body, nil))
	if !g.free {
		rules := map[Rule]bool{}
		s.Reference = marshal(render(body, rules))
		s.Rules = slices.Sorted(maps.Keys(rules))
	}
	return s
}

// page asks for some sorted hits, and reports whether search_after can follow.
func (g *generator) page(body obj) bool {
	body["size"], body["sort"] = 1+g.IntN(12), g.sort()
	g.display(body)
	if g.chance(0.4) {
		delete(body, "query")
	}
	switch g.IntN(6) {
	case 0:
		body["from"] = g.IntN(20)
	case 1:
		body["collapse"] = obj{"field": keyword(g.single(tagKind, integerKind, bigKind, quotedKind, proseKind))}
	default:
		return true
	}
	return false
}

// sort returns a total order.
func (g *generator) sort() list {
	keys := several(g.chooser, 0, 2, func() any {
		f := g.field(exactKinds...)
		options := obj{"order": pick(g.chooser, "asc", "desc")}
		if g.chance(0.3) {
			options["missing"] = pick(g.chooser, "_first", "_last")
		} else if (f.kind == integerKind || f.kind == tagKind) && g.chance(0.2) {
			options["missing"] = g.sample(f)
		}
		return g.keyed(f, func(name string) any { return obj{name: options} })
	})
	return append(keys, obj{"seq": pick(g.chooser, "asc", "desc")})
}

// display chooses what a hit shows.
func (g *generator) display(body obj) {
	patterns := func() list { return several(g.chooser, 1, 3, func() any { return g.pathPattern() }) }
	body["_source"] = false
	switch g.IntN(8) {
	case 0:
		body["_source"] = patterns()
	case 1:
		body["_source"] = obj{"includes": patterns(), "excludes": patterns()}
	case 2:
		body["_source"], body["size"] = obj{"excludes": patterns()}, 2
	case 3:
		body["fields"] = list{g.shownField(tagKind, proseKind, foreignKind, longKind), g.shownField(dateKind),
			g.shownField(integerKind, bigKind, fractionKind, quotedKind, booleanKind)}
	case 4:
		body["docvalue_fields"] = list{keyword(g.field(tagKind, integerKind, bigKind, fractionKind, booleanKind, dateKind))}
	}
}

// shownField returns an element of fields.
func (g *generator) shownField(of ...kind) any {
	switch f := g.field(of...); {
	case strings.Contains(f.path, ".") && g.dotted != 0 && g.dotted != 1 && !g.free:
		return "seq" // OpenSearch misses values if a document has both {"a.b":1} and {"a":{"c":1}}
	case f.kind == dateKind && g.chance(0.5) && !g.free:
		return obj{"field": f.path, "format": pick(g.chooser, "epoch_millis", "yyyy-MM-dd HH:mm")}
	default:
		if head, tail, is := strings.Cut(f.path, "-header-"); is { // no other name ends in the same way
			return head + "*r-" + tail
		}
		return f.path
	}
}

// pathPattern returns a path, an object above it, or a pattern for either.
func (g *generator) pathPattern() string {
	path := g.field().path
	parts := strings.Split(path, ".")
	above := strings.Join(parts[:1+g.IntN(len(parts))], ".")
	return pick(g.chooser, path, above, above+".*", above+"*", "*."+parts[len(parts)-1], string([]rune(path)[:1])+"*")
}

// exactKinds are the kinds that both servers sort and aggregate in the same way.
var exactKinds = []kind{
	tagKind, tagKind, proseKind, richKind, foreignKind, integerKind, bigKind, fractionKind, quotedKind, booleanKind,
	dateKind, logDateKind,
}

// field returns a field of one of the kinds, or of any if there are none.
func (g *generator) field(of ...kind) *field {
	from := g.fields
	if g.chance(0.7) {
		from = from[:g.common]
	}
	anyKind := len(of) == 0 || g.free && g.chance(0.3)
	for {
		if f := pick(g.chooser, from...); anyKind || slices.Contains(of, f.kind) {
			return f
		}
	}
}

// single is like field, for a field with at most one value.
func (g *generator) single(of ...kind) *field {
	for {
		if f := g.field(of...); !f.multi {
			return f
		}
	}
}

// sample returns a value that f has, or could have.
func (g *generator) sample(f *field) any {
	switch {
	case g.free && g.chance(0.3):
		return pick(g.chooser, g.field().values...)
	case f.kind != logDateKind && g.chance(0.1):
		return g.value(f.kind, false)
	}
	return pick(g.chooser, f.values...)
}

// keyword returns the name under which OpenSearch has the whole values of f.
func keyword(f *field) string {
	if f.kind <= mixedKind || f.kind == logDateKind {
		return f.path + ".keyword"
	}
	return f.path
}

// keyed returns a part of a search that names the whole values of f, which with builds.
func (g *generator) keyed(f *field, with func(name string) any) any {
	switch {
	case g.free:
		return with(pick(g.chooser, f.path, keyword(f)))
	case f.kind == logDateKind && g.chance(0.7):
		return either{moreDates, with(f.path), with(f.path + isoSuffix)}
	case (f.kind == proseKind || f.kind == foreignKind) && g.chance(0.5): // none of their values is a number
		return either{bareKeyword, with(f.path), with(keyword(f))}
	}
	return with(keyword(f))
}

func (g *generator) exactName(f *field) any { return g.keyed(f, func(name string) any { return name }) }

// dated is keyed for the dates of f.
func dated(f *field, with func(name string) any) any {
	if f.kind == logDateKind {
		return either{moreDates, with(f.path), with(f.path + isoSuffix)}
	}
	return with(f.path)
}

// maybe sets an option, sometimes, to one of the values.
func (g *generator) maybe(options obj, name string, values ...any) obj {
	if g.chance(0.3) {
		options[name] = pick(g.chooser, values...)
	}
	return options
}
