package exec

import (
	"math"
	"strconv"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/internal/timetext"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/mutant"
)

// timeFormat returns the format in which a request's times for f are read, given the one that the request names. A number has the
// unit that it would have in a record.
func timeFormat(f mapping.Field, named string) string {
	switch {
	case named != "":
		return named
	case f.Seconds:
		return "strict_date_optional_time||epoch_second"
	case f.Kind == mapping.Dynamic || f.Kind == mapping.Timestamp || f.IsEventTime():
		return dsl.AnyUnit
	}
	return ""
}

// times returns the first and the last millisecond of a range on f.
func (c *compiler) times(f mapping.Field, q dsl.Range) (first, last int64, err error) {
	q.Format = timeFormat(f, q.Format)
	return q.Dates(c.search.Now)
}

// period returns the first and the last millisecond of the time that text names, such as a whole day.
func (c *compiler) period(f mapping.Field, text string) (first, last int64, err error) {
	v := dsl.Value{Kind: dsl.String, Text: text}
	return c.times(f, dsl.Range{GTE: v, LTE: v, TimeZone: c.zone})
}

// zoneOf returns the time zone of the dates in the text of a query.
func zoneOf(q dsl.Leaf) string {
	if mutant.On(mutant.ZoneIgnored) {
		return ""
	}
	switch q := q.(type) {
	case dsl.Match:
		return q.TimeZone
	case dsl.MatchPhrase:
		return q.TimeZone
	}
	return ""
}

// timeTerms returns the terms of f, a Date or a Timestamp, that lie in a range.
func (c *compiler) timeTerms(f mapping.Field, q dsl.Range) (mapping.Interval, error) {
	if f.Nanos {
		q.Format = timeFormat(f, q.Format)
		first, last, err := q.Times(c.search.Now)
		return f.TimeRange(first, last), err
	}
	first, last, err := c.times(f, q)
	return f.DateRange(first, last), err
}

// date matches the documents with a time in the period that text names.
func (c *compiler) date(f mapping.Field, text string) (node, error) {
	if first, last, err := c.period(f, text); err == nil && first == last && f.Kind == mapping.Date && !f.Nanos {
		return termNode{f, mapping.DateTerm(first)}, nil
	}
	v := dsl.Value{Kind: dsl.String, Text: text}
	return c.rangeOf(f, dsl.Range{GTE: v, LTE: v, TimeZone: c.zone})
}

// timesBetween matches the values of a Dynamic field that are times from first to last: dates, and Unix times in any unit.
func timesBetween(f mapping.Field, first, last int64) node {
	nodes := []node{rangeNode{f, f.DateRange(first, last)}}
	for _, unit := range timetext.UnixUnits {
		scale := math.Pow10(-unit.Exponent)
		from, end := float64(first)*scale, (float64(last)+1)*scale
		if max(from, unit.From) >= min(end, unit.End) {
			continue
		}
		low, high := plainNumber(unit.From), plainNumber(unit.End)
		if from > unit.From {
			low = scaledNumber(first, -unit.Exponent)
		}
		if end < unit.End && last < math.MaxInt64 {
			high = scaledNumber(last+1, -unit.Exponent)
		}
		numbers, quoted, _ := mapping.NumberRanges(&mapping.Bound{Text: low}, &mapping.Bound{Text: high, Exclusive: true})
		nodes = append(nodes, rangeNode{f, numbers}, rangeNode{f, quoted})
	}
	return anyOf(nodes...)
}

func plainNumber(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

// scaledNumber spells n times ten to a power exactly.
func scaledNumber(n int64, exponent int) string {
	return strconv.FormatInt(n, 10) + "e" + strconv.Itoa(exponent)
}

// timeOf returns the value of a term as a time in milliseconds. v is its number.
func timeOf(kind mapping.Kind, term []byte, v float64) int64 {
	whole := wholeOf(kind, term, v)
	if kind != mapping.Dynamic || mapping.IsDate(term) {
		return whole
	}
	if ms, ok := timetext.Millis(v, whole); ok {
		return ms
	}
	return whole
}
