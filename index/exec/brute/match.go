package brute

import (
	"fmt"
	"math"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
)

// Model is the records of a topic.
type Model struct {
	Indexed []*Record       // without those deleted from the index
	Deleted []*Record       // deleted from the index, but still counted by scores
	Starts  map[int32]int64 // log start offsets by partition; lower offsets are not found

	// Dynamic means that the topic learns its fields. A whole value then scores 1, and an id by its rarity alone. The ids in
	// fields do not add to the length of _value.
	Dynamic bool

	frequencies map[frequency]float64 // once counted
	expressions map[string]*regexp.Regexp
}

// frequency identifies a statistic of a field over the first records.
type frequency struct {
	records     int
	field, term string
	what        sum
}

type sum int

const (
	ofTerm   sum = iota // records that have the term
	ofField             // records that have the field, or had
	ofLength            // their terms
)

// Match reports whether r matches q, and returns its score.
func (m *Model) Match(q dsl.Query, r *Record) (bool, float64) {
	yes := func(ok bool) (bool, float64) { return ok, oneIf(ok) }
	switch q := q.(type) {
	case dsl.MatchAll:
		return true, 1
	case dsl.MatchNone:
		return false, 0
	case dsl.Term:
		if day, ok := days[q.Value.Text]; ok && isDate(r.Kinds.Of(q.Field)) {
			return yes(slices.ContainsFunc(r.field(q.Field).numbers, day.has))
		}
		return m.term(q, r)
	case dsl.Terms:
		return yes(slices.ContainsFunc(q.Values, func(v dsl.Value) bool {
			ok, _ := m.term(dsl.Term{Field: q.Field, Value: v}, r)
			return ok
		}))
	case dsl.Range:
		return yes(inRange(q, r))
	case dsl.Prefix:
		return yes(anyString(r, q.Field, func(s string) bool {
			return strings.HasPrefix(fold(s, q.CaseInsensitive), fold(q.Value, q.CaseInsensitive || folds(q.Folded, q.Field, r)))
		}))
	case dsl.Wildcard:
		return yes(anyString(r, q.Field, func(s string) bool {
			return Glob(fold(q.Pattern, q.CaseInsensitive || folds(q.Folded, q.Field, r)), fold(s, q.CaseInsensitive))
		}))
	case dsl.Regexp:
		return yes(anyString(r, q.Field, m.expression(fold(q.Pattern, folds(q.Folded, q.Field, r))).MatchString))
	case dsl.Fuzzy:
		q.Value = fold(q.Value, folds(q.Folded, q.Field, r))
		best := nearest(r.field(q.Field).terms, q.Value, q.Fuzziness.Edits(q.Value), q.PrefixLength)
		if q.Fuzziness.Edits(q.Value) == 0 {
			return m.term(dsl.Term{Field: q.Field, Value: dsl.Value{Kind: dsl.String, Text: q.Value}}, r)
		}
		return best > 0, best
	case dsl.Exists:
		return yes(r.has(q.Field))
	case dsl.IDs:
		return yes(slices.Contains(q.Values, dsl.ID{Partition: r.Partition, Offset: r.Offset}.String()))
	case dsl.Match:
		return m.matchText(q, r)
	case dsl.MatchPhrase:
		return m.phrase(q.Field, Words(q.Text), false, r)
	case dsl.MatchPhrasePrefix:
		return m.phrase(q.Field, Words(q.Text), true, r)
	case dsl.Bool:
		return m.boolean(q, r)
	case dsl.DisMax:
		found, best, sum := false, 0.0, 0.0
		for _, inner := range q.Queries {
			if ok, score := m.Match(inner, r); ok {
				found, best, sum = true, max(best, score), sum+score
			}
		}
		return found, best + q.TieBreaker*(sum-best)
	case dsl.ConstantScore:
		ok, _ := m.Match(q.Query, r)
		return yes(ok)
	case dsl.Boosted:
		ok, score := m.Match(q.Query, r)
		return ok, q.Boost * score
	case dsl.Named: // all fields of the model are mapped
		return m.Match(q.Query, r)
	case dsl.Lenient:
		return m.Match(q.Query, r)
	}
	panic(fmt.Sprintf("%T", q))
}

func oneIf(ok bool) float64 {
	if ok {
		return 1
	}
	return 0
}

// folds reports whether a query string's value for a field is case-folded like the field's text.
func folds(asked bool, field string, r *Record) bool {
	return asked && r.Kinds.Of(field) == mapping.Text
}

func (m *Model) expression(pattern string) *regexp.Regexp {
	if m.expressions == nil {
		m.expressions = map[string]*regexp.Regexp{}
	}
	if m.expressions[pattern] == nil {
		m.expressions[pattern] = regexp.MustCompile("^(" + pattern + ")$")
	}
	return m.expressions[pattern]
}

func fold(s string, yes bool) string {
	if yes {
		return strings.ToLower(s)
	}
	return s
}

func anyString(r *Record, field string, ok func(string) bool) bool {
	return slices.ContainsFunc(r.field(field).terms, ok)
}

// Glob reports whether pattern, with * and ?, matches s.
func Glob(pattern, s string) bool {
	switch {
	case pattern == "":
		return s == ""
	case pattern[0] == '*':
		return Glob(pattern[1:], s) || s != "" && Glob(pattern, s[1:])
	}
	if pattern[0] == '?' && s != "" {
		_, size := utf8.DecodeRuneInString(s)
		return Glob(pattern[1:], s[size:])
	}
	return s != "" && pattern[0] == s[0] && Glob(pattern[1:], s[1:])
}

// nearest returns 1/(1+edits) for the closest of terms, or 0 if none is within edits.
func nearest(terms []string, text string, edits, prefix int) (best float64) {
	prefix = min(prefix, len(text))
	for _, term := range terms {
		if strings.HasPrefix(term, text[:prefix]) {
			if d := distance([]rune(text), []rune(term), edits); d <= edits {
				best = max(best, 1/float64(1+d))
			}
		}
	}
	return best
}

// distance counts the edits from a to b, or is more than most.
func distance(a, b []rune, most int) int {
	switch {
	case most < 0:
		return 1
	case len(a) == 0 || len(b) == 0:
		return len(a) + len(b)
	case a[0] == b[0]:
		return distance(a[1:], b[1:], most)
	}
	d := 1 + min(distance(a[1:], b, most-1), distance(a, b[1:], most-1), distance(a[1:], b[1:], most-1))
	if len(a) > 1 && len(b) > 1 && a[0] == b[1] && a[1] == b[0] {
		d = min(d, 1+distance(a[2:], b[2:], most-1))
	}
	return d
}

func (m *Model) term(q dsl.Term, r *Record) (bool, float64) {
	text := q.Value.Text
	switch {
	case r.Kinds.Of(q.Field) == mapping.IP:
		for _, ip := range r.field(q.Field).terms {
			network, err := netip.ParsePrefix(text)
			if ip == text || err == nil && network.Contains(netip.MustParseAddr(ip)) {
				return true, 1
			}
		}
		return false, 0
	case isNumber(r.Kinds.Of(q.Field)):
		want, err := strconv.ParseFloat(text, 64)
		if err == nil && slices.Contains(r.field(q.Field).numbers, want) {
			return true, 1
		}
		return false, 0
	case q.CaseInsensitive:
		if anyString(r, q.Field, func(s string) bool { return strings.EqualFold(s, text) }) {
			return true, 1
		}
		return false, 0
	}
	if !slices.Contains(r.field(q.Field).terms, text) {
		return false, 0
	}
	if m.Dynamic && strings.HasSuffix(q.Field, keywordSuffix) {
		return true, 1
	}
	return true, m.bm25(q.Field, text, r)
}

// count computes a statistic over records, and caches it.
func (m *Model) count(of frequency, has func(*Record) float64, records ...[]*Record) float64 {
	of.records = len(m.Indexed)
	if n, counted := m.frequencies[of]; counted {
		return n
	}
	n := 0.0
	for _, r := range slices.Concat(records...) {
		n += has(r)
	}
	if m.frequencies == nil {
		m.frequencies = map[frequency]float64{}
	}
	m.frequencies[of] = n
	return n
}

// bm25 is the textbook formula, times 2.2.
func (m *Model) bm25(field, term string, r *Record) float64 {
	docs := m.count(frequency{field: field, what: ofField}, func(r *Record) float64 { return oneIf(r.has(field)) }, m.Indexed, m.Deleted)
	have := m.count(frequency{field: field, term: term}, func(r *Record) float64 { return oneIf(slices.Contains(r.field(field).terms, term)) }, m.Indexed)
	idf := math.Log(1 + (docs-have+0.5)/(have+0.5))
	if r.Kinds.Of(field) != mapping.Text || m.Dynamic && (mapping.IsID([]byte(term)) || field == "_value" && mapping.IsNumberID([]byte(term))) {
		return idf
	}
	length := func(r *Record) float64 {
		v := r.field(field)
		return float64(len(v.terms)) - oneIf(m.Dynamic)*float64(v.ids)
	}
	tf := 0.0
	for _, s := range r.field(field).terms {
		if s == term {
			tf++
		}
	}
	terms := m.count(frequency{field: field, what: ofLength}, length, m.Indexed, m.Deleted)
	average := math.Max(1, terms/docs)
	return 2.2 * idf * tf / (tf + 1.2*(0.25+0.75*length(r)/average))
}

// span is some time, from its first to its last millisecond.
type span struct{ first, last float64 }

func (s span) has(v float64) bool { return s.first <= v && v <= s.last }

func (s span) bound(end bool) float64 {
	if end {
		return s.last
	}
	return s.first
}

// days maps written dates to the periods that they name.
var days = map[string]span{
	"1970":                {0, 365*86_400_000 - 1},
	"2026-01":             {millis("2026-01-01T00:00:00Z"), millis("2026-02-01T00:00:00Z") - 1},
	"2026-01-01":          {millis("2026-01-01T00:00:00Z"), millis("2026-01-02T00:00:00Z") - 1},
	"2026-01-01T00:00":    {millis("2026-01-01T00:00:00Z"), millis("2026-01-01T00:01:00Z") - 1},
	"1970-01-01T00:00:04": {4000, 4999},
}

func inRange(q dsl.Range, r *Record) bool {
	for _, bound := range []*dsl.Value{&q.GT, &q.GTE, &q.LT, &q.LTE} {
		bound.Text = fold(bound.Text, folds(q.Folded, q.Field, r))
	}
	if isNumber(r.Kinds.Of(q.Field)) {
		bound := func(v dsl.Value, end bool) float64 {
			if day, ok := days[v.Text]; ok {
				return day.bound(end)
			}
			if f, err := strconv.ParseFloat(v.Text, 64); err == nil {
				return f
			}
			return millis(v.Text)
		}
		return slices.ContainsFunc(r.field(q.Field).numbers, func(v float64) bool {
			return (q.GT.Kind == dsl.None || v > bound(q.GT, true)) && (q.GTE.Kind == dsl.None || v >= bound(q.GTE, false)) &&
				(q.LT.Kind == dsl.None || v < bound(q.LT, false)) && (q.LTE.Kind == dsl.None || v <= bound(q.LTE, true))
		})
	}
	return anyString(r, q.Field, func(v string) bool {
		return (q.GT.Kind == dsl.None || v > q.GT.Text) && (q.GTE.Kind == dsl.None || v >= q.GTE.Text) &&
			(q.LT.Kind == dsl.None || v < q.LT.Text) && (q.LTE.Kind == dsl.None || v <= q.LTE.Text)
	})
}

func (m *Model) matchText(q dsl.Match, r *Record) (bool, float64) {
	if q.Field == dsl.AllFields {
		q.Field = "_value"
	}
	if r.Kinds.Of(q.Field) != mapping.Text {
		return m.term(dsl.Term{Field: q.Field, Value: dsl.Value{Kind: dsl.String, Text: q.Text}}, r)
	}
	things := Typed(q.Text)
	if len(things) == 0 {
		return q.ZeroTermsAll, oneIf(q.ZeroTermsAll)
	}
	found, sum := 0, 0.0
	for _, words := range things {
		if ok, score := m.thing(q, words, r); ok {
			found, sum = found+1, sum+score
		}
	}
	need := 1
	if q.Operator == dsl.And {
		need = len(things)
	} else if len(things) > 1 {
		need = max(1, q.MinimumShouldMatch.Count(len(things)))
	}
	return found >= need, sum
}

// thing matches text that was typed without spaces: its words must be adjacent, or each match fuzzily.
func (m *Model) thing(q dsl.Match, words []string, r *Record) (bool, float64) {
	if len(words) > 1 && q.Fuzziness == (dsl.Fuzziness{}) {
		return m.phrase(q.Field, words, false, r)
	}
	sum := 0.0
	for _, word := range words {
		ok, score := m.Match(dsl.Fuzzy{Field: q.Field, Value: word, Fuzziness: q.Fuzziness, PrefixLength: q.PrefixLength}, r)
		if !ok {
			return false, 0
		}
		sum += score
	}
	return true, sum
}

func (m *Model) phrase(field string, terms []string, prefix bool, r *Record) (bool, float64) {
	if len(terms) == 0 {
		return false, 0
	}
	same := func(i int, word string) bool {
		return word == terms[i] || prefix && i == len(terms)-1 && strings.HasPrefix(word, terms[i])
	}
	for _, value := range r.field(field).texts {
		for start := 0; start+len(terms) <= len(value); start++ {
			ok := true
			for i := range terms {
				ok = ok && same(i, value[start+i])
			}
			if ok {
				return true, m.phraseScore(field, terms, prefix, r)
			}
		}
	}
	return false, 0
}

func (m *Model) phraseScore(field string, terms []string, prefix bool, r *Record) (sum float64) {
	if prefix {
		if len(terms) == 1 {
			return 1
		}
		terms = terms[:len(terms)-1]
	}
	for _, term := range terms {
		sum += m.bm25(field, term, r)
	}
	return sum
}

func (m *Model) boolean(q dsl.Bool, r *Record) (bool, float64) {
	sum, found := 0.0, 0
	for _, inner := range q.Must {
		ok, score := m.Match(inner, r)
		if !ok {
			return false, 0
		}
		sum += score
	}
	for _, inner := range q.Filter {
		if ok, _ := m.Match(inner, r); !ok {
			return false, 0
		}
	}
	for _, inner := range q.MustNot {
		if ok, _ := m.Match(inner, r); ok {
			return false, 0
		}
	}
	for _, inner := range q.Should {
		if ok, score := m.Match(inner, r); ok {
			found, sum = found+1, sum+score
		}
	}
	if len(q.Must)+len(q.Filter)+len(q.MustNot)+len(q.Should) == 0 {
		return true, 1
	}
	return found >= q.Required(), sum
}
