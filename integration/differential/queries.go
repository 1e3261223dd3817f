package differential

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"
)

func clause(name, field string, v any) obj { return obj{name: obj{field: v}} }

func anyOf(queries ...any) obj { return obj{"bool": obj{"should": queries}} }

func (g *generator) query(depth int) any {
	inner := func(least, most int) list {
		return several(g.chooser, least, most, func() any { return g.query(depth - 1) })
	}
	switch n := g.IntN(20); {
	case depth > 0 && n < 4:
		b := obj{}
		for range 1 + g.IntN(2) {
			b[pick(g.chooser, "must", "filter", "should", "should", "must_not")] = inner(1, 2)
		}
		if b["should"] != nil {
			g.maybe(b, "minimum_should_match", 0, 1, 2, "50%", -1)
		}
		return obj{"bool": b}
	case depth > 0 && n == 4:
		return pick(g.chooser, obj{"dis_max": obj{"queries": inner(1, 3)}},
			obj{"constant_score": obj{"filter": g.query(0)}})
	case n < 9:
		return g.queryString()
	case n == 9:
		return pick(g.chooser, g.simpleQueryString, g.multiMatch, g.exists)()
	}
	return pick(g.chooser, g.wordQuery, g.wordQuery, g.patternQuery, g.richQuery, g.keywordQuery, g.keywordQuery,
		g.scalarQuery, g.numberRange, g.dateQuery)()
}

func (g *generator) exists() any {
	f := g.field()
	above, _, _ := strings.Cut(f.path, ".")
	if above == f.path {
		above = "nowhere"
	}
	return clause("exists", "field", pick[any](g.chooser, existing(f, func(name string) any { return name }), above))
}

// existing returns a part of a search that asks whether f exists, which with builds.
func existing(f *field, with func(name string) any) any {
	if f.kind == tagKind || f.kind == mixedKind {
		return either{wordless, with(f.path), with(keyword(f))}
	}
	return with(f.path)
}

// plainKinds have only words that both servers split in the same way.
var plainKinds = []kind{tagKind, proseKind, proseKind, longKind}

// run returns up to most adjacent words of a value of f.
func (g *generator) run(f *field, most int) []string {
	all := strings.Fields(strings.ReplaceAll(fmt.Sprint(g.sample(f)), ", ", " "))
	if len(all) == 0 {
		return []string{"missing"}
	}
	all = all[pick(g.chooser, g.IntN(len(all)), max(0, len(all)-most)):]
	all = all[:min(len(all), 1+g.IntN(most))]
	all[len(all)-1] = strings.TrimSuffix(all[len(all)-1], ",")
	return all
}

func (g *generator) word(f *field) string { return strings.ToLower(g.run(f, 1)[0]) }

// cut returns a beginning of s.
func (g *generator) cut(s string) string {
	runes := []rune(s)
	return string(runes[:min(len(runes), 1+g.IntN(len(runes)+1))])
}

// misspelled returns s with a character changed, missing or swapped.
func (g *generator) misspelled(s string) string {
	r := []rune(s)
	if len(r) < 3 {
		return s
	}
	i := g.IntN(len(r) - 1)
	return string(r[:i]) + pick(g.chooser, "x"+string(r[i+1]), string(r[i+1]), string([]rune{r[i+1], r[i]})) + string(r[i+2:])
}

// fuzzy adds the options of a fuzzy query.
func (g *generator) fuzzy(options obj) any {
	options["fuzziness"] = pick[any](g.chooser, "AUTO", 1, 2)
	return options
}

func (g *generator) wordQuery() any {
	f := g.field(plainKinds...)
	run := g.run(f, 4)
	phrase := strings.Join(run, " ")
	switch g.IntN(8) {
	case 0:
		return clause("match", f.path, g.maybe(obj{"query": phrase + " " + g.word(f)}, "operator", "and", "or"))
	case 1:
		return clause("match", f.path, obj{"query": phrase,
			"minimum_should_match": pick[any](g.chooser, 2, "75%", -1, "2<50%")})
	case 2:
		return clause("match", f.path, g.fuzzy(obj{"query": g.misspelled(g.word(f))}))
	case 3:
		g.Shuffle(len(run), func(i, j int) { run[i], run[j] = run[j], run[i] })
		return clause("match_phrase", f.path, obj{"query": strings.Join(run, " "), "slop": g.IntN(5)})
	case 4:
		return clause(pick(g.chooser, "match_phrase_prefix", "match_bool_prefix"), f.path, g.cut(phrase))
	case 5:
		return clause("terms", f.path, several(g.chooser, 1, 3, func() any { return g.word(f) }))
	case 6:
		return pick(g.chooser, clause("term", f.path, g.word(f)), clause("prefix", f.path, g.cut(g.word(f))),
			clause("wildcard", f.path, "*"+g.cut(g.word(f))+"*"))
	}
	return clause("match_phrase", f.path, phrase)
}

func (g *generator) multiMatch() any {
	f := g.field(plainKinds...)
	return obj{"multi_match": obj{
		"query": strings.Join(g.run(f, 3), " "), "fields": list{f.path, g.field(plainKinds...).path + "^2"},
		"type": pick(g.chooser, "best_fields", "most_fields", "phrase", "phrase_prefix", "bool_prefix"),
	}}
}

// wildcard returns a pattern that s matches.
func (g *generator) wildcard(s string) string {
	r := []rune(s)
	from := g.IntN(len(r) + 1)
	to := from + g.IntN(len(r)-from+1)
	escape := strings.NewReplacer(`*`, `\*`, `?`, `\?`, `\`, `\\`).Replace
	if from < len(r) && g.chance(0.3) {
		return escape(string(r[:from])) + "?" + escape(string(r[from+1:]))
	}
	return escape(string(r[:from])) + "*" + escape(string(r[to:]))
}

var notPlain = regexp.MustCompile(`[[:punct:]]`)

// regexp returns an expression that s matches.
func (g *generator) regexp(s string) string {
	r := []rune(s)
	r = r[:min(len(r), 20)]
	return notPlain.ReplaceAllString(string(r[:g.IntN(len(r)+1)]), `\$0`) +
		pick(g.chooser, ".*", "[a-z]*", "(e|o|t).+", ".{0,3}", "[^ ]+")
}

// termLevel returns a query on the terms of a field, made from the text s.
func (g *generator) termLevel(s string) func(field string) any {
	name, options := "term", obj{"value": s}
	switch g.IntN(6) {
	case 0:
		name, options["value"] = "prefix", g.cut(s)
	case 1:
		name, options["value"] = "wildcard", g.wildcard(s)
	case 2:
		name, options["value"] = "regexp", g.regexp(s)
	case 3:
		if len(s) > 3 && len(s) < 30 {
			fuzzy := g.fuzzy(obj{"value": g.misspelled(s)})
			return func(field string) any { return clause("fuzzy", field, fuzzy) }
		}
	}
	// OpenSearch folds only ASCII, and then does not find an empty string.
	if s != "" && !strings.ContainsFunc(s, func(r rune) bool { return r > unicode.MaxASCII }) {
		g.maybe(options, "case_insensitive", true)
	}
	if name == "regexp" && strings.Contains(options["value"].(string), "[a-z]") { // nor does it fold a range
		delete(options, "case_insensitive")
	}
	return func(field string) any { return clause(name, field, options) }
}

// patternQuery is a term-level query on a string without .keyword.
func (g *generator) patternQuery() any {
	f := g.field(tagKind, proseKind, foreignKind)
	on := g.termLevel(pick(g.chooser, g.word(f), fmt.Sprint(g.sample(f))))
	q := either{wholeValue, on(f.path), anyOf(on(f.path), on(keyword(f)))}
	if f.kind == foreignKind { // Chronik also compares the pattern with each character of these words
		return obj{"bool": obj{"must": q, "must_not": clause("terms", f.path, list{"エラー", "サーバー", "오류", "서버"})}}
	}
	return q
}

func (g *generator) keywordQuery() any {
	f := g.field(tagKind, proseKind, richKind, foreignKind, logDateKind)
	value := func() any { return fmt.Sprint(g.sample(f)) }
	switch g.IntN(8) {
	case 0:
		return clause("terms", keyword(f), several(g.chooser, 1, 4, value))
	case 1:
		return clause(pick(g.chooser, "match", "match_phrase"), keyword(f), value())
	case 2:
		bounds := g.bounds(value)
		if f.kind == proseKind && g.chance(0.5) && !areNumbers(bounds) { // as in numberRange
			return either{wholeRange, clause("range", f.path, bounds), clause("range", keyword(f), bounds)}
		}
		return clause("range", keyword(f), bounds)
	}
	return g.termLevel(value().(string))(keyword(f))
}

// richQuery looks for words that the servers split differently.
func (g *generator) richQuery() any {
	f := g.field(richKind, foreignKind)
	typed := g.run(f, 1)[0]
	if f.kind == foreignKind && g.chance(0.5) {
		return clause("match_phrase", f.path, strings.Join(g.run(f, 3), " "))
	}
	switch n := g.IntN(6); {
	case f.kind == foreignKind || n < 2:
		return either{typedPhrase, clause("match", f.path, typed), clause("match_phrase", f.path, typed)}
	case n == 2:
		part := pick(g.chooser, compoundParts...)
		return either{compoundPart, clause("match", f.path, part), clause("regexp", f.path, `(.*[.:])?`+part+`([.:].*)?`)}
	case n == 3:
		return clause("term", f.path, strings.ToLower(pick(g.chooser, compounds...)))
	case n == 4:
		pattern := pick(g.chooser, "*.pdf", "*.example.*", "api*org", "java.*exception", "10.0.0.*",
			"10.0.*", "java.n*", "v1.*")
		return clause("query_string", "query", escaped(f.path)+":"+pattern)
	}
	return clause("match_phrase", f.path, strings.Join(g.run(f, 3), " "))
}

var scalarKinds = []kind{integerKind, bigKind, fractionKind, quotedKind, booleanKind}

// scalarQuery looks for equal numbers or booleans, written with or without quotes.
func (g *generator) scalarQuery() any {
	f := g.field(append(scalarKinds, mixedKind)...)
	value := func() any { v := g.sample(f); return pick[any](g.chooser, v, v, fmt.Sprint(v)) }
	switch {
	case g.chance(0.3):
		return clause("terms", keyword(f), several(g.chooser, 1, 4, value))
	case f.kind == mixedKind && g.chance(0.5):
		return clause("match_phrase", f.path, value())
	}
	return clause(pick(g.chooser, "term", "match", "match_phrase"), keyword(f), value())
}

func (g *generator) bounds(value func() any) obj {
	bounds, sides := obj{}, 1+g.IntN(3)
	if sides&1 != 0 {
		bounds[pick(g.chooser, "gt", "gte")] = value()
	}
	if sides&2 != 0 {
		bounds[pick(g.chooser, "lt", "lte")] = value()
	}
	return bounds
}

func areNumbers(bounds obj) bool {
	for _, v := range bounds {
		if _, err := strconv.ParseFloat(fmt.Sprint(v), 64); err != nil {
			return false
		}
	}
	return true
}

func (g *generator) numberRange() any {
	f := g.field(integerKind, bigKind, fractionKind, quotedKind)
	return clause("range", keyword(f), g.bounds(func() any { // see Tuning in docs/search/search.md for why not f.path
		v := g.sample(f)
		return pick[any](g.chooser, v, v, fmt.Sprint(v), float64(g.IntN(2000)-200)/4)
	}))
}

var zones = list{"Europe/Berlin", "America/New_York", "Asia/Kolkata", "+02:00", "-03:30", "UTC"}

// date returns a date as a query can have it.
func (g *generator) date() string {
	t := g.time()
	if g.chance(0.25) {
		return t.Format(time.RFC3339) + "||" + pick(g.chooser, "/d", "/h", "+1d/d", "-36h", "/w", "-1M/M", "+90m/m")
	}
	return g.isoDate(t)
}

func (g *generator) dateQuery() any {
	f := g.field(dateKind, logDateKind)
	name, v := "range", any(nil)
	form := g.IntN(8)
	switch form {
	case 0:
		name, v = pick(g.chooser, "term", "match"), g.date()
		if f.kind == dateKind {
			v = pick(g.chooser, v, g.sample(f))
		}
	case 1:
		v = g.bounds(func() any {
			month := pick(g.chooser, "2026-03", "2026-04")
			return either{partialDate, month, month + "||/M"}
		})
	case 2:
		bounds := g.bounds(func() any { return g.time().Format("02.01.2006 15:04") })
		bounds["format"] = "dd.MM.yyyy HH:mm"
		v = g.maybe(bounds, "time_zone", zones...)
	case 3:
		bounds := g.bounds(func() any { return g.time().Unix() })
		bounds["format"] = "epoch_second"
		v = bounds
	case 4: // without a time zone, by which OpenSearch would shift them
		v = g.bounds(func() any { ms := g.time().UnixMilli(); return pick[any](g.chooser, ms, fmt.Sprint(ms)) })
	default:
		v = g.maybe(g.bounds(func() any { return g.date() }), "time_zone", zones...)
	}
	if (form == 3 || form == 4) && f.kind <= mixedKind { // numeric bounds on text, as in numberRange
		return clause(name, keyword(f), v)
	}
	return dated(f, func(field string) any { return clause(name, field, v) })
}

var special = regexp.MustCompile(`[-+=&|><!(){}\[\]^"~*?:\\/ ]`)

// escaped returns s as one word of a query string.
func escaped(s string) string { return special.ReplaceAllString(s, `\$0`) }

func (g *generator) queryString() any {
	options := g.maybe(obj{"query": g.clauses(1)}, "default_operator", "AND", "OR")
	if g.chance(0.3) {
		options["default_field"] = g.field(plainKinds...).path
	}
	return obj{"query_string": options}
}

func (g *generator) clauses(depth int) text {
	var all text
	for i := range 1 + g.IntN(3) {
		if i > 0 {
			all = append(all, pick(g.chooser, " ", " AND ", " OR ", " OR ", " && ", " || "))
		}
		all = append(all, pick(g.chooser, "", "", "", "", "", "", "+", "-", "NOT "))
		if depth > 0 && g.chance(0.15) {
			all = append(all, "(", g.clauses(depth-1), ")")
		} else {
			all = append(all, g.stringClause())
		}
	}
	return all
}

func (g *generator) stringClause() any {
	switch g.IntN(10) {
	case 0:
		return `"` + strings.Join(g.run(g.field(proseKind), 3), " ") + ` error"`
	case 1: // in parentheses, or adjacent words would be one text, which OpenSearch looks for field by field
		return "(" + pick(g.chooser, words[:44]...) + pick(g.chooser, "", "", "*", "^2") + ")"
	case 2:
		form := pick(g.chooser, "_exists_:%s", "%s:*")
		return existing(g.field(), func(name string) any { return fmt.Sprintf(form, escaped(name)) })
	case 3:
		f := g.field(scalarKinds...)
		value := func() string { return escaped(fmt.Sprint(g.sample(f))) }
		return escaped(f.path) + ":" + pick(g.chooser, value(), "("+value()+" OR "+value()+")", `"`+value()+`"`)
	case 4:
		f := g.field(integerKind, bigKind, fractionKind, quotedKind)
		return escaped(keyword(f)) + ":" + g.stringRange(func() string {
			if v := fmt.Sprint(g.sample(f)); !math.IsNaN(number(v)) {
				return v
			}
			return "7"
		})
	case 5:
		condition := pick(g.chooser, g.stringRange(func() string { return escaped(g.date()) }), g.time().Format(time.DateOnly))
		return dated(g.field(dateKind, logDateKind), func(name string) any { return escaped(name) + ":" + condition })
	case 6:
		f := g.field(tagKind, richKind, foreignKind)
		value := escaped(fmt.Sprint(g.sample(f)))
		return escaped(keyword(f)) + ":" + pick(g.chooser, `"`+value+`"`, escaped(g.cut(g.run(f, 1)[0]))+"*")
	}
	f := g.field(plainKinds...)
	word, run := g.word(f), strings.Join(g.run(f, 3), " ")
	value := pick(g.chooser, word, strings.ToUpper(g.cut(word))+"*", g.wildcard(word), "("+run+")",
		`"`+run+`"`, `"`+run+`"~2`, "/"+g.regexp(word)+"/", "("+word+" AND NOT "+g.word(f)+")")
	if value == "*" { // this asks whether the field exists
		return existing(f, func(name string) any { return escaped(name) + ":*" })
	}
	return escaped(f.path) + ":" + value
}

// number returns NaN if v is not a number, with or without quotes.
func number(v any) float64 {
	f, err := strconv.ParseFloat(fmt.Sprint(v), 64)
	if err != nil {
		return math.NaN()
	}
	return f
}

func (g *generator) stringRange(value func() string) string {
	if g.chance(0.4) {
		return pick(g.chooser, ">", ">=", "<", "<=") + value()
	}
	return pick(g.chooser, "[", "{") + pick(g.chooser, value(), value(), "*") + " TO " +
		pick(g.chooser, value(), "*") + pick(g.chooser, "]", "}")
}

func (g *generator) simpleQueryString() any {
	f := g.field(plainKinds...)
	parts := several(g.chooser, 1, 4, func() string {
		word := g.word(f)
		return pick(g.chooser, "", "", "+ ", "| ", "-") +
			pick(g.chooser, word, g.cut(word)+"*", `"`+strings.Join(g.run(f, 3), " ")+`"`, "("+word+" | "+g.word(f)+")")
	})
	options := obj{"query": strings.Join(parts, " "), "fields": list{f.path, g.field(plainKinds...).path}}
	return obj{"simple_query_string": g.maybe(options, "default_operator", "and")}
}
