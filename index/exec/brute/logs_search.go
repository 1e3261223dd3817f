package brute

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

type object = map[string]any

// LogSearches generates the bodies of searches in the result of LogLines. They ask for values that the records have.
type LogSearches struct {
	*rand.Rand
	Records []*Record
	// Wide adds collapse, top_hits, composite, sibling aggregations and limits for the total.
	Wide bool
}

var (
	logKeywords = []string{"level", "pod", "namespace", "node", "cluster", "user", "trace", "tags", "error.code"}
	logNumbers  = []string{"seq", "status", "ms", "load"}
	// fewValues are the fields that have a bounded number of values, and only one in each record.
	fewValues = []string{"level.keyword", "pod.keyword", "namespace.keyword", "node.keyword", "cluster.keyword", "error.code.keyword", "status"}
)

func (g LogSearches) chance(percent int) bool   { return g.IntN(100) < percent }
func (g LogSearches) of(names ...string) string { return pick(g.Rand, names...) }

// Search generates one.
func (g LogSearches) Search() map[string]any {
	body := object{"query": g.query(2), "size": pick(g.Rand, 0, 1, 10, Length(g.Rand, 300)), "track_total_hits": true}
	if g.chance(20) {
		body["query"] = object{"match_all": object{}}
	}
	if g.chance(60) {
		body["sort"] = g.sort()
	}
	if g.chance(10) {
		body["post_filter"] = g.query(0)
	}
	if g.chance(50) {
		body["aggs"] = g.aggs(2, true)
	}
	if !g.Wide {
		return body
	}
	if g.chance(25) {
		body["track_total_hits"] = pick[any](g.Rand, false, Length(g.Rand, len(g.Records)))
	} else if g.chance(50) {
		delete(body, "track_total_hits")
	}
	if g.chance(12) && body["sort"] != nil {
		body["collapse"] = object{"field": g.of(append([]string{"user.keyword", "seq"}, fewValues...)...)}
	}
	return body
}

func (g LogSearches) sort() (keys []object) {
	for range 1 + g.IntN(2) {
		name := g.of("@timestamp", "@timestamp", "_timestamp", "_offset", g.of(logNumbers...), g.of(logKeywords...)+keywordSuffix)
		options := object{"order": g.of("asc", "desc")}
		if g.chance(20) && name != "_offset" {
			options["missing"] = "_first"
		}
		if strings.HasSuffix(name, keywordSuffix) {
			options["unmapped_type"] = "keyword" // a short log may lack the field
		}
		keys = append(keys, object{name: options})
	}
	return keys
}

func (g LogSearches) query(depth int) object {
	if depth == 0 || g.chance(55) {
		return pick(g.Rand, g.onText, g.onText, g.onKeyword, g.onNumber)()
	}
	several := func(most int) (all []object) {
		for range 1 + g.IntN(most) {
			all = append(all, g.query(depth-1))
		}
		return all
	}
	if g.chance(10) {
		return object{"dis_max": object{"queries": several(3), "tie_breaker": 0.25}}
	}
	clauses := object{}
	for range 1 + g.IntN(2) {
		clauses[g.of("must", "filter", "must_not")] = several(1)
	}
	if g.chance(40) {
		clauses = pick(g.Rand, clauses, object{})
		clauses["should"], clauses["minimum_should_match"] = several(3), pick(g.Rand, 0, 1, 1, 2)
	}
	return object{"bool": clauses}
}

// values returns those of a random record that has the field, unless that is too rare.
func (g LogSearches) values(field string) *values {
	for range 100 {
		if r := pick(g.Rand, g.Records...); r.has(field) {
			return r.field(field)
		}
	}
	return &values{terms: []string{"none"}, texts: [][]string{{"none"}}, numbers: []float64{float64(logStart.UnixMilli())}}
}

func (g LogSearches) onText() object {
	field, all := g.of("message", "_value"), g.values("message").texts[0]
	words := all[g.IntN(max(1, len(all)-1)):]
	words = words[:min(len(words), 2+g.IntN(2))]
	phrase, word, other := strings.Join(words, " "), words[0], g.of(logWords...)
	start, rest := word[:(len(word)+1)/2], word[len(word)/3:]
	on := func(kind string, v any) object { return object{kind: object{field: v}} }
	return pick(g.Rand,
		on("match_phrase", phrase), on("match_phrase", phrase), on("match_phrase", word+" "+other),
		on("match_phrase_prefix", other+" "+start), on("match_phrase_prefix", phrase[:len(phrase)-len(words[len(words)-1])/2]),
		on("match", word), on("match", phrase+" "+other), on("match", object{"query": phrase, "operator": "and"}),
		on("terms", []string{word, other}), on("prefix", start), on("wildcard", "*"+rest+"*"), on("regexp", start+"[a-z]+"),
		on("fuzzy", object{"value": other[1:] + "x", "fuzziness": 2}),
	)
}

func (g LogSearches) onKeyword() object {
	name := g.of(logKeywords...)
	value := func() string { return g.values(name + keywordSuffix).terms[0] }
	on := func(kind string, v any) object { return object{kind: object{name + keywordSuffix: v}} }
	one := value()
	return pick(g.Rand,
		on("term", one), on("term", one), on("terms", []string{one, value(), value()}), on("prefix", one[:len(one)-1]),
		on("wildcard", "*"+one[len(one)-1:]), on("range", object{"gte": one}), object{"exists": object{"field": name + keywordSuffix}},
	)
}

func (g LogSearches) onNumber() object {
	name := g.of(append([]string{"@timestamp", "@timestamp"}, logNumbers...)...)
	value := func() float64 { return g.values(name).numbers[0] }
	on := func(kind string, v any) object { return object{kind: object{name: v}} }
	a, b := value(), value()
	return pick(g.Rand,
		on("term", a), on("terms", []float64{a, b, value()}), on("range", object{"gt": a}), on("range", object{"lte": a}),
		on("range", object{"gte": min(a, b), "lt": max(a, b)}),
	)
}

func (g LogSearches) aggs(depth int, top bool) object {
	name := "inner"
	if top {
		name = "a"
	}
	aggs := object{name: g.agg(depth, top)}
	if g.Wide && g.chance(25) {
		aggs["sibling"] = g.agg(depth-1, top)
	}
	return aggs
}

func (g LogSearches) agg(depth int, top bool) object {
	var agg object
	switch kind := g.IntN(10); {
	case depth <= 0 || kind < 2:
		return g.metric()
	case kind < 4 && top:
		return g.manyBuckets()
	case kind < 6:
		agg = object{"terms": g.terms(g.of(append([]string{"tags.keyword"}, fewValues...)...))}
	case kind == 6:
		interval := g.of("1h", "6h")
		if top {
			interval = g.of("1m", "10m", "1h")
		}
		agg = object{"date_histogram": object{"field": g.of("@timestamp", "_timestamp"), "fixed_interval": interval, "min_doc_count": 1}}
	case kind == 7:
		agg = object{"histogram": object{"field": g.of("ms", "status", "load"), "interval": pick(g.Rand, 100, 250), "min_doc_count": g.IntN(2)}}
	case kind == 8:
		name := g.of(logNumbers...)
		at := g.values(name).numbers[0]
		agg = object{"range": object{"field": name, "ranges": []object{{"to": at, "key": "low"}, {"from": at, "key": "high"}}}}
	default:
		agg = pick(g.Rand,
			object{"filter": g.query(1)},
			object{"filters": object{"filters": object{"x": g.query(0), "y": g.query(0)}, "other_bucket_key": "rest"}})
	}
	if g.chance(50) {
		agg["aggs"] = g.aggs(depth-1, false)
	}
	return agg
}

func (g LogSearches) terms(field string) object {
	order := pick(g.Rand, object{"_count": "desc"}, object{"_count": "desc"}, object{"_count": "asc"}, object{"_key": g.of("asc", "desc")})
	return object{"field": field, "size": Length(g.Rand, 30), "order": order}
}

// manyBuckets returns an aggregation that has far more buckets than it shows.
func (g LogSearches) manyBuckets() object {
	if !g.Wide {
		return object{"terms": g.terms("user.keyword")}
	}
	field := g.of("user.keyword", "user.keyword", "trace.keyword", "seq", "ms")
	terms := g.terms(field)
	agg := object{"terms": terms}
	if g.chance(40) {
		var sources []object
		for i := range 1 + g.IntN(2) {
			source := object{"field": g.of(field, g.of(fewValues...)), "order": g.of("asc", "desc"), "missing_bucket": g.chance(30)}
			sources = append(sources, object{fmt.Sprint("s", i): object{"terms": source}})
		}
		agg = object{"composite": object{"sources": sources, "size": Length(g.Rand, 50)}}
	}
	if g.chance(50) {
		agg["aggs"] = object{"m": object{g.of("sum", "avg", "max"): object{"field": g.of("status", "load")}}, "a": g.metric()}
		terms["order"] = pick[any](g.Rand, terms["order"], object{"m": g.of("asc", "desc")})
	}
	return agg
}

func (g LogSearches) metric() object {
	switch g.IntN(6) {
	case 0:
		return object{"cardinality": object{"field": g.of(append([]string{"tags.keyword", "ms"}, fewValues...)...)}}
	case 1:
		if g.Wide {
			return object{"top_hits": object{"size": 1 + g.IntN(3), "sort": g.sort()}}
		}
	}
	return object{g.of("min", "max", "sum", "avg", "stats", "value_count"): object{"field": g.of(logNumbers...)}}
}
