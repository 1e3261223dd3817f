package search

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"

	"github.com/chronik-stream/chronik/index/exec/brute"
)

// object is JSON to be sent.
type object = map[string]any

// drawer generates searches from the indexed records, so that most searches have hits.
type drawer struct {
	*rand.Rand
	records []*brute.Record
	// decided excludes phrases on text fields without positions. Those are confirmed against the records, which
	// aggregations do not read.
	decided bool
}

var (
	keywords  = []string{"package", "section", "priority", "depends", "tags", "level", "service", "user.id"}
	texts     = []string{"_value", "description", "maintainer", "msg", "request"}
	positions = []string{"request"} // the text fields that have positions
	numbers   = []string{"installed_size", "size", "latency_ms", "status", "seconds"}
)

func (d *drawer) of(options []string) string { return options[d.IntN(len(options))] }

func (d *drawer) chance(percent int) bool { return d.IntN(100) < percent }

// holding returns a record that has the field.
func (d *drawer) holding(field string) *brute.Record {
	for {
		if r := d.records[d.IntN(len(d.records))]; valueOf(r, field) != nil {
			return r
		}
	}
}

func (d *drawer) value(field string) any { return valueOf(d.holding(field), field) }

// spelled returns a value from which a pattern can be built.
func (d *drawer) spelled(field string) string {
	if field != "_value" {
		return fmt.Sprint(d.value(field))
	}
	return fmt.Sprint(d.value(d.of([]string{"description", "request", "msg"})))
}

// words returns adjacent words of a text, up to the given number.
func (d *drawer) words(field string, most int) []string {
	for {
		if all := brute.Words(d.spelled(field)); len(all) > 0 {
			from := d.IntN(len(all))
			return all[from:min(len(all), from+1+d.IntN(most))]
		}
	}
}

var plain = regexp.MustCompile(`^[a-z0-9_]{3,}$`)

// word returns a long enough ASCII term of a text.
func (d *drawer) word(field string) string {
	for {
		if word := d.words(field, 1)[0]; plain.MatchString(word) {
			return word
		}
	}
}

// term returns a term of a text or keyword field.
func (d *drawer) term() (field, term string) {
	if d.chance(50) {
		field = d.of(texts)
		return field, d.word(field)
	}
	field = d.of(keywords)
	return field, d.spelled(field)
}

// clause generates a clause of the named type, including its nested clauses.
func (d *drawer) clause(name string, depth int) object { return object{name: clauses[name](d, depth)} }

func (d *drawer) any(depth int) object {
	names := leaves
	if depth > 0 && d.chance(40) {
		names = []string{"bool", "constant_score"}
	}
	return d.clause(d.of(names), depth-1)
}

func (d *drawer) several(depth, most int) (all []object) {
	for range 1 + d.IntN(most) {
		all = append(all, d.any(depth))
	}
	return all
}

var leaves = []string{
	"match_all", "match_none", "term", "terms", "range", "prefix", "wildcard", "regexp", "fuzzy", "exists", "ids", "match", "match_phrase",
	"match_phrase_prefix", "multi_match", "query_string", "simple_query_string",
}

// clauses are all that package dsl knows. init fills the map, because compound clauses refer back to it.
var clauses map[string]func(d *drawer, depth int) any

func init() {
	clauses = map[string]func(d *drawer, depth int) any{
		"match_all":  func(*drawer, int) any { return object{} },
		"match_none": func(*drawer, int) any { return object{} },
		"term": func(d *drawer, _ int) any {
			if d.chance(30) {
				return d.otherTerm()
			}
			field, term := d.term()
			if d.chance(20) {
				return object{field: object{"value": strings.ToUpper(term), "case_insensitive": true}}
			}
			return object{field: term}
		},
		"terms": func(d *drawer, _ int) any {
			field := d.of(append(keywords, "status", "latency_ms"))
			return object{field: []any{d.value(field), d.value(field), d.value(field)}}
		},
		"range": func(d *drawer, _ int) any { return d.rangeClause() },
		"prefix": func(d *drawer, _ int) any {
			field, term := d.term()
			return object{field: term[:min(len(term), 3+d.IntN(3))]}
		},
		"wildcard": func(d *drawer, _ int) any {
			field, term := d.term()
			at := d.IntN(len(term))
			return object{field: object{"value": strings.NewReplacer(`\`, "?", "*", "?").Replace(term[:at]) + d.of([]string{"*", "?", "?*"})}}
		},
		"regexp": func(d *drawer, _ int) any {
			field := d.of(texts)
			word := d.word(field)
			at := 1 + d.IntN(len(word)-1)
			return object{field: word[:at] + d.of([]string{".", "[a-z]+", "(s|[0-9])?", ".{0,2}"}) + word[at:]}
		},
		"fuzzy": func(d *drawer, _ int) any {
			field := d.of(texts)
			return object{field: object{"value": d.misspelt(d.word(field)), "fuzziness": []any{1, 2, "AUTO"}[d.IntN(3)], "prefix_length": 1 + d.IntN(2)}}
		},
		"exists": func(d *drawer, _ int) any {
			return object{"field": d.of(append(append(keywords, numbers...), "client", "ts", "description"))}
		},
		"ids": func(d *drawer, _ int) any {
			return object{"values": []string{d.records[d.IntN(len(d.records))].ID(), d.records[d.IntN(len(d.records))].ID(), "0-99999999"}}
		},
		"match": func(d *drawer, _ int) any { return d.match() },
		"match_phrase": func(d *drawer, _ int) any {
			field := d.phrased()
			return object{field: strings.Join(d.words(field, 3), " ")}
		},
		"match_phrase_prefix": func(d *drawer, _ int) any { field := d.phrased(); return object{field: d.begun(field)} },
		"multi_match": func(d *drawer, _ int) any {
			field := d.of(texts)
			return object{"query": strings.Join(d.words(field, 3), " "), "type": d.of([]string{"best_fields", "most_fields"}), "fields": []string{field, d.of([]string{"_value", "maintainer^2"})}}
		},
		"bool":           func(d *drawer, depth int) any { return d.boolean(depth) },
		"constant_score": func(d *drawer, depth int) any { return object{"filter": d.any(depth), "boost": 1 + d.IntN(3)} },
		"query_string": func(d *drawer, _ int) any {
			return object{"query": d.queryString(), "default_operator": d.of([]string{"and", "or"})}
		},
		"simple_query_string": func(d *drawer, _ int) any {
			field := d.of(texts)
			text := d.word(field) + d.of([]string{" ", " | ", " + "}) + d.word(field) + d.of([]string{"", "*", "~1"}) + " -" + d.word(field)
			return object{"query": text, "fields": []string{field}}
		},
	}
}

// otherTerm returns a term of a field that is neither text nor keyword.
func (d *drawer) otherTerm() object {
	switch d.IntN(4) {
	case 0:
		return object{"client": d.of([]string{"10.1.0.0/16", "10.0.3.0/24", fmt.Sprint(d.value("client"))})}
	case 1:
		return object{"ok": d.chance(50)}
	}
	field := d.of(numbers)
	return object{field: d.value(field)}
}

func (d *drawer) rangeClause() object {
	field := d.of(append(numbers, "_timestamp", "ts", "package", "section"))
	bound := func() any {
		if field == "_timestamp" {
			return d.records[d.IntN(len(d.records))].Timestamp
		}
		return d.value(field)
	}
	low, high := bound(), bound()
	r := object{}
	if !d.chance(20) {
		r[d.of([]string{"gt", "gte"})] = low
	}
	if len(r) == 0 || !less(high, low) && d.chance(80) {
		r[d.of([]string{"lt", "lte"})] = high
	}
	if field == "_timestamp" {
		r["format"] = "epoch_millis"
	}
	return object{field: r}
}

func less(a, b any) bool {
	x, isNumber := a.(json.Number)
	if !isNumber {
		return fmt.Sprint(a) < fmt.Sprint(b) // or both are times of equal length
	}
	left, _ := x.Float64()
	right, _ := b.(json.Number).Float64()
	return left < right
}

func (d *drawer) misspelt(word string) string {
	at := 2 + d.IntN(len(word)-2)
	return word[:at] + d.of([]string{"", "x", word[at:]}) + word[min(len(word), at+1):]
}

func (d *drawer) match() object {
	field := d.of(append(texts, "section"))
	if field == "section" {
		return object{field: d.value(field)}
	}
	m := object{"query": strings.Join(d.words(field, 4), " "), "operator": d.of([]string{"and", "or"})}
	switch d.IntN(4) {
	case 0:
		m["fuzziness"] = "AUTO"
	case 1:
		m["minimum_should_match"] = d.of([]string{"2", "-1", "60%"})
	}
	return object{field: m}
}

// phrased returns a text to take phrases from.
func (d *drawer) phrased() string {
	if d.decided {
		return d.of(positions)
	}
	return d.of([]string{"request", "description", "description", "maintainer"})
}

// begun returns a phrase whose last word is cut short.
func (d *drawer) begun(field string) string {
	words := d.words(field, 3)
	last := &words[len(words)-1]
	*last = (*last)[:1+d.IntN(len(*last))]
	return strings.ToValidUTF8(strings.Join(words, " "), "")
}

func (d *drawer) boolean(depth int) object {
	b := object{"must": d.several(depth, 2)}
	if d.chance(50) {
		b = object{"should": d.several(depth, 3)}
		if d.chance(30) {
			b["minimum_should_match"] = 1
		}
	}
	if d.chance(50) {
		b["must_not"] = d.any(depth)
	}
	if d.chance(30) {
		b["filter"] = d.any(depth)
	}
	return b
}

func (d *drawer) queryString() string {
	field := d.of([]string{"description", "maintainer", "request"})
	word := d.word(field)
	parts := []string{
		field + ":" + word, field + ":(" + word + " OR " + d.word(field) + ")", "+" + word, "-" + field + ":" + d.word(field), "NOT " + word,
		field + ":" + strings.ToUpper(word[:2]) + "*", field + ":" + word + "~1", word + "^2", "_exists_:" + d.of(keywords),
		fmt.Sprintf("status:[%v TO %v}", 200+d.IntN(100), 300+d.IntN(200)), "size:>" + fmt.Sprint(d.value("size")), "section:" + fmt.Sprint(d.value("section")),
	}
	return d.of(parts) + d.of([]string{" ", " AND ", " OR "}) + d.of(parts)
}
