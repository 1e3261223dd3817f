package brute

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/dsl"
)

var (
	vocabulary = []string{"a", "ab", "abc", "bab", "disk", "dusk", "disc", "full", "idsk", "fuller"}
	levels     = []string{"", "warn", "error", "Error", "info disk", "war"}
	ips        = []string{"10.0.0.1", "10.0.7.9", "192.168.1.1"}
	Stamps     = []int64{0, 4096, 4095, 1767225600000, 1767225600001, 1767225604096, 1767312000000, 1770000000000, 1772000000000}
)

// Drawer generates random values, labeled with their purpose.
type Drawer struct{ T *rapid.T }

// Of picks one of options, N a number within [low, high], and Chance returns true with the given probability.
func (d Drawer) Of(options []string) string { return rapid.SampledFrom(options).Draw(d.T, "of") }
func (d Drawer) N(low, high int) int        { return rapid.IntRange(low, high).Draw(d.T, "n") }
func (d Drawer) Chance(percent int) bool    { return d.N(1, 100) <= percent }
func (d Drawer) long() int64 {
	return rapid.SampledFrom([]int64{-300, -1, 0, 1, 5, 255, 256, 257, 70_000, 1 << 40}).Draw(d.T, "long")
}
func (d Drawer) double() float64 {
	return rapid.SampledFrom([]float64{-2.5, 0, 0.25, 1, 3.5, 1e6}).Draw(d.T, "double")
}
func (d Drawer) stamp() int64 { return rapid.SampledFrom(Stamps).Draw(d.T, "stamp") }

func (d Drawer) day() string { return d.Of(slices.Sorted(maps.Keys(days))) }

func (d Drawer) text(most int) string {
	words := make([]string, d.N(0, most))
	for i := range words {
		words[i] = d.Of(vocabulary)
		if d.Chance(15) {
			words[i] = strings.ToUpper(words[i])
		}
	}
	return strings.Join(words, d.Of([]string{" ", ", ", "/"}))
}

// several generates up to two values: often one, and sometimes none.
func several[T comparable](d Drawer, one func() T) (all []T) {
	for range max(0, d.N(-1, 3)-1) {
		all = append(all, one())
	}
	if len(all) == 0 && d.Chance(60) {
		all = append(all, one())
	}
	return all
}

// Record generates the record at an offset.
func (d Drawer) Record(partition int32, offset int64) *Record {
	r := &Record{Partition: partition, Offset: offset, Timestamp: d.stamp()}
	if d.Chance(5) {
		r.Timestamp = -1
	}
	if d.Chance(70) {
		r.Key = d.Of([]string{"k1", "k2", "k3"})
	}
	text := func() string { return d.text(5) }
	r.Doc = Doc{
		Level: several(d, func() string { return d.Of(levels) }), Msg: several(d, text), Said: several(d, text),
		N: several(d, d.long), D: several(d, d.double), OK: several(d, func() bool { return d.Chance(50) }),
		At: several(d, d.stamp), IP: several(d, func() string { return d.Of(ips) }),
	}
	return r
}

// Str and Num are values as a client writes them.
func Str(text string) dsl.Value     { return dsl.Value{Kind: dsl.String, Text: text} }
func Num[T any](number T) dsl.Value { return dsl.Value{Kind: dsl.Number, Text: fmt.Sprint(number)} }

// Query generates a query tree. Without phrases, the index can decide all of it.
func (d Drawer) Query(depth int, phrases bool) dsl.Query {
	if depth == 0 || d.Chance(45) {
		return d.leaf(phrases)
	}
	several := func() (all []dsl.Query) {
		for range d.N(0, 3) {
			all = append(all, d.Query(depth-1, phrases))
		}
		return all
	}
	switch d.N(0, 6) {
	case 0:
		return dsl.DisMax{Queries: several(), TieBreaker: rapid.SampledFrom([]float64{0, 0.3, 1}).Draw(d.T, "tie")}
	case 1:
		return dsl.ConstantScore{Query: d.Query(depth-1, phrases)}
	case 2:
		return dsl.Boosted{Query: d.Query(depth-1, phrases), Boost: rapid.SampledFrom([]float64{0, 0.5, 3}).Draw(d.T, "boost")}
	case 3:
		return dsl.Lenient{Query: dsl.DisMax{Queries: append(several(), dsl.Term{Field: d.Of([]string{"n", "d", "ip", "ok"}), Value: Str("no such value")})}}
	}
	b := dsl.Bool{Must: several(), Should: several()}
	if d.Chance(50) {
		b.MustNot = several()
	}
	if d.Chance(50) {
		b.Filter = several()
	}
	if d.Chance(40) {
		b.MinimumShouldMatch = dsl.MinimumShouldMatch(d.Of([]string{"1", "2", "-1", "50%", "3", "0"}))
	}
	return b
}

var textFields = []string{"msg", "said", "_value"}

func (d Drawer) leaf(phrases bool) dsl.Query {
	words := func() string {
		return d.Of(append([]string{"disk full", "disk/full", "ab-abc a", "a ab", "full", "none at all", "ab abc bab"}, vocabulary...))
	}
	textOrKeyword := []string{"msg", "said", "level", "_key"}
	spelled := func() string { return d.Of(append([]string{"k1", "warn", "Error", "info disk"}, vocabulary...)) }
	fuzziness := rapid.SampledFrom([]dsl.Fuzziness{{Distance: 1}, {Distance: 2}, dsl.AutoFuzziness, {}}).Draw(d.T, "fuzziness")
	switch d.N(0, 14) {
	case 0:
		return rapid.SampledFrom([]dsl.Query{dsl.MatchAll{}, dsl.MatchAll{}, dsl.MatchNone{}}).Draw(d.T, "all")
	case 1:
		return dsl.Term{Field: d.Of(textOrKeyword), Value: Str(spelled()), CaseInsensitive: d.Chance(30)}
	case 2:
		return rapid.SampledFrom([]dsl.Query{
			dsl.Term{Field: "n", Value: Num(d.long())}, dsl.Term{Field: "n", Value: Str("1.5")}, dsl.Term{Field: "d", Value: Num(d.double())}, dsl.Term{Field: "ok", Value: dsl.Value{Kind: dsl.Boolean, Text: "true"}},
			dsl.Term{Field: "at", Value: Num(d.stamp() + 10_000)}, dsl.Term{Field: d.Of([]string{"at", "_timestamp"}), Value: Str(d.day())}, dsl.Term{Field: "ip", Value: Str(d.Of(ips))}, dsl.Term{Field: "ip", Value: Str("10.0.0.0/21")},
		}).Draw(d.T, "term")
	case 3:
		if d.Chance(50) {
			return dsl.Terms{Field: "n", Values: []dsl.Value{Num(d.long()), Num(d.long()), Num(7)}}
		}
		return dsl.Terms{Field: d.Of(textOrKeyword), Values: []dsl.Value{Str(spelled()), Str(spelled())}}
	case 4, 5:
		return d.rangeQuery()
	case 6:
		return dsl.Prefix{Field: d.Of(textOrKeyword), Value: spelled()[:d.N(0, 1)], CaseInsensitive: d.Chance(30)}
	case 7:
		return dsl.Wildcard{Field: d.Of(textOrKeyword), Pattern: d.Of([]string{"*", "a*", "?isk", "d*k", "*r", "k?", "", "W*"}), CaseInsensitive: d.Chance(30)}
	case 8:
		return dsl.Regexp{Field: d.Of(textOrKeyword), Pattern: d.Of([]string{"d.sk", "(a|b)+c?", ".*", "[a-d]{2,3}", "k[12]", "full(er)?"})}
	case 9:
		return dsl.Fuzzy{Field: d.Of(textOrKeyword), Value: spelled(), Fuzziness: fuzziness, PrefixLength: d.N(0, 2)}
	case 10:
		return dsl.Exists{Field: d.Of([]string{"level", "msg", "n", "d", "ok", "at", "ip", "_key", "_timestamp", "nothing"})}
	case 11:
		return dsl.IDs{Values: []string{fmt.Sprint("0-", d.N(0, 20)), fmt.Sprint("1-", d.N(95, 112))}}
	case 12:
		m := dsl.Match{Field: d.Of(append([]string{"level", dsl.AllFields}, textFields...)), Text: words(), Operator: dsl.Operator(d.N(0, 1)), ZeroTermsAll: d.Chance(20)}
		if d.Chance(30) && m.Field != "level" {
			m.Fuzziness, m.PrefixLength = fuzziness, d.N(0, 1)
		}
		if d.Chance(30) {
			m.MinimumShouldMatch = dsl.MinimumShouldMatch(d.Of([]string{"2", "-1", "60%", "0"}))
		}
		return m
	}
	field := "said"
	if phrases {
		field = d.Of(textFields)
	}
	if d.Chance(50) {
		return dsl.MatchPhrase{Field: field, Text: words()}
	}
	return dsl.MatchPhrasePrefix{Field: field, Text: d.Of([]string{"a a", "disk f", "f", "ab ab a", "full dis"})}
}

func (d Drawer) rangeQuery() dsl.Query {
	q := dsl.Range{Field: d.Of([]string{"n", "d", "at", "_timestamp", "level", "msg"})}
	if q.Field == "at" || q.Field == "_timestamp" {
		q.Format = d.Of([]string{"", "epoch_millis"})
	}
	value := func() dsl.Value {
		switch q.Field {
		case "n":
			return rapid.SampledFrom([]dsl.Value{Num(d.long()), Num(d.long() + 1), Num("1.5"), Num("-1e30")}).Draw(d.T, "bound")
		case "d":
			return Num(d.double())
		case "at", "_timestamp":
			if q.Format == "" {
				return Str(d.day())
			}
			return Num(d.stamp() + int64(d.N(-1, 1)))
		}
		return Str(d.Of([]string{"", "a", "disk", "f", "warn", "E"}))
	}
	for _, bound := range []*dsl.Value{{}, &q.GT, &q.GTE}[d.N(0, 2):][:1] {
		*bound = value()
	}
	bounds := []*dsl.Value{&q.LT, &q.LTE}
	if q.GT.Kind != dsl.None || q.GTE.Kind != dsl.None {
		bounds = append(bounds, &dsl.Value{})
	}
	*bounds[d.N(0, len(bounds)-1)] = value()
	return q
}

// Sorts generates up to two sort keys.
func (d Drawer) Sorts() (sorts []dsl.Sort) {
	for range d.N(0, 2) {
		field := d.Of([]string{"_offset", "_timestamp", "_key", "level", "n", "d", "at", "ok"})
		sorts = append(sorts, dsl.Sort{Field: field, Desc: d.Chance(50), MissingFirst: d.Chance(30)})
	}
	return sorts
}

// Search generates a search over records like those of Record.
func (d Drawer) Search() *dsl.Search {
	aggs, scored := d.Chance(40), d.Chance(15)
	s := &dsl.Search{Now: Now, Query: d.Query(3, !aggs && !scored), Size: d.N(0, 12), From: d.N(0, 2), Sort: d.Sorts(), TrackScores: d.Chance(60)}
	if d.Chance(25) {
		s.PostFilter = d.Query(1, !aggs)
	}
	if scored {
		low := 0.9
		s.MinScore = &low
	}
	if d.Chance(25) {
		s.MaxOffset = []dsl.PartitionOffset{{Partition: 0, Offset: int64(d.N(0, 20))}, {Topic: "t", Partition: 1, Offset: int64(d.N(100, 110))}}
	}
	if d.Chance(15) {
		s.Partitions = []int32{int32(d.N(0, 1))}
	}
	if aggs {
		s.Aggs = d.Aggs(2)
	}
	if d.Chance(30) {
		all := dsl.TrackAll
		s.TrackTotalHits = &all
	}
	return s
}
