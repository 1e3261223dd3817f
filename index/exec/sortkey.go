package exec

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/internal/timetext"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/stats"
)

// The sort keys that are not fields.
const (
	scoreKey = "_score"
	docKey   = "_doc"
)

// sortKey encodes one part of a hit's key:
//
//	1 missing first | 2 value | 3 missing last
//	of a value, each byte inverted if descending:
//	    's' text, 0x00 as 0x00 0xff, then 0x00 0x01; kind
//	    'n' float64 whose bits sort, what it lacks of the whole number (2 bytes); kind
//
// Numbers of all kinds sort together, because topics may map a field to different kinds. Numbers come before strings in
// both directions: descending, a string begins with 'm'. Release 0.2 has 's' there, so peers exchange that (see
// retagged).
type sortKey struct {
	field        mapping.Field
	known        bool // the mapping has the field
	score        bool
	offset       bool
	desc         bool
	missingFirst bool
	missing      []byte // key part for records without the field; nil: according to missingFirst
	format       string
	literal      bool // a string sorts as text even if it is a number
	eventTime    bool // it is @timestamp, even if another field substitutes for it
	foreign      bool // search_after comes from a hit of another topic, whose field may be of another kind
}

const (
	missingFirst = 1
	present      = 2
	missingLast  = 3

	offsetKind = 0xf0 // distinct from the kinds of fields
	scoreKind  = 0xf1
	nanosKind  = 0xf2

	// The float64 of a date_nanos has its milliseconds, with a fraction in steps of this many nanoseconds. The rest fits in two bytes.
	nanosStep = 31250
)

// sorts compiles a sort order. The default is by score.
func (c *compiler) sorts(given []dsl.Sort) ([]sortKey, error) {
	if len(given) == 0 {
		given = []dsl.Sort{{Field: scoreKey, Desc: true}}
	}
	keys := make([]sortKey, len(given))
	for i, s := range given {
		k, err := c.sort(s)
		if err != nil {
			return nil, err
		}
		keys[i] = k
	}
	return keys, nil
}

func (c *compiler) sort(s dsl.Sort) (sortKey, error) {
	k := sortKey{desc: s.Desc, missingFirst: s.MissingFirst, format: s.Format, foreign: c.search.AfterPlace != nil && c.search.AfterPlace.Topic != c.topic}
	switch s.Field {
	case scoreKey:
		k.score = true
		return k, nil
	case offsetField, docKey:
		k.offset = true
		return k, nil
	}
	k.field, k.known = c.mapping.Field(s.Field)
	if f, _ := c.mapping.mapping.Resolve(s.Field); f.IsEventTime() {
		k.eventTime = true
	}
	_, learned := c.mapping.mapping.Summary(k.field)
	unheard := k.field.Kind == mapping.Dynamic && !learned && c.mapping.mapping.ListsAll()
	switch {
	case (!k.known || unheard) && s.UnmappedType == "" && !c.part:
		return k, dsl.Errorf(dsl.IllegalArgument, "No mapping found for [%s] in order to sort on", s.Field)
	case !k.known:
		return k, nil
	case !k.field.DocValues() && c.part:
		c.mapping.leaveOut(dsl.Errorf(dsl.IllegalArgument, "field [%s] of kind [%s] cannot be sorted by", s.Field, k.field.Kind))
		k.known = false
		return k, nil
	case !k.field.DocValues():
		return k, dsl.Errorf(dsl.IllegalArgument, "field [%s] of kind [%s] cannot be sorted by: map it as a keyword, number or date", s.Field, k.field.Kind)
	}
	if s.Missing.Kind != dsl.None {
		part, err := k.appendValue(nil, s.Missing, c.search.Now)
		if err != nil {
			return k, err
		}
		k.missing = part
	}
	return k, nil
}

// compareKeys compares keys, or prefixes with the same number of parts.
func compareKeys(a, b []byte) int { return bytes.Compare(a, b) }

func (k *sortKey) appendMissing(dst []byte) []byte {
	switch {
	case k.missing != nil:
		return append(dst, k.missing...)
	case k.missingFirst:
		return append(dst, missingFirst)
	}
	return append(dst, missingLast)
}

func (k *sortKey) kind() byte {
	switch {
	case k.score:
		return scoreKind
	case k.offset:
		return offsetKind
	case k.field.Nanos:
		return nanosKind
	case k.eventTime, k.field.Kind == mapping.Dynamic && k.format != "":
		return byte(mapping.Date)
	case k.field.Kind == mapping.Dynamic: // an integer or a date, which search_after cannot distinguish
		return byte(mapping.Long)
	}
	return byte(k.field.Kind)
}

// finish inverts what follows the first byte of the part that begins at start.
func (k *sortKey) finish(dst []byte, start int) []byte {
	if k.desc {
		for i := start + 1; i < len(dst); i++ {
			dst[i] = ^dst[i]
		}
	}
	return dst
}

func (k *sortKey) appendScore(dst []byte, score float64) []byte {
	return k.appendNumber(dst, score, 0, k.kind())
}

func (k *sortKey) appendOffset(dst []byte, offset int64) []byte {
	return k.appendWhole(dst, offset, k.kind())
}

func (k *sortKey) appendNumber(dst []byte, v float64, rest int, kind byte) []byte {
	start := len(dst)
	dst = append(dst, present, 'n')
	dst = binary.BigEndian.AppendUint64(dst, stats.SortableBits(v))
	dst = binary.BigEndian.AppendUint16(dst, uint16(rest+1<<15))
	return k.finish(append(dst, kind), start)
}

// appendWhole appends an integer without the precision loss of a float64.
func (k *sortKey) appendWhole(dst []byte, v int64, kind byte) []byte {
	near := float64(v)
	if near == 1<<63 {
		return k.appendNumber(dst, near, int(v-math.MaxInt64)-1, kind)
	}
	return k.appendNumber(dst, near, int(v-int64(near)), kind)
}

// appendTime appends a time from its millisecond and the nanoseconds after that.
func (k *sortKey) appendTime(dst []byte, ms int64, nanos int) []byte {
	if nanos == 0 {
		return k.appendWhole(dst, ms, k.kind())
	}
	return k.appendNumber(dst, float64(ms)+float64(nanos/nanosStep*nanosStep)/1e6, nanos%nanosStep, k.kind())
}

func (k *sortKey) appendUnsigned(dst []byte, v uint64) []byte {
	near := min(float64(v), 1<<64-2048) // the greatest float64 that a uint64 holds
	return k.appendNumber(dst, near, int(v-uint64(near)), byte(mapping.Long))
}

func (k *sortKey) appendText(dst []byte, text []byte, kind byte) []byte {
	start := len(dst)
	dst = append(dst, present, 's')
	if k.desc {
		dst[start+1] = 'm'
	}
	for _, c := range text {
		dst = append(dst, c)
		if c == 0 {
			dst = append(dst, 0xff)
		}
	}
	return k.finish(append(dst, 0, 1, kind), start)
}

// appendFirst appends the key part for whichever of a document's terms sorts first.
func (k *sortKey) appendFirst(dst []byte, terms [][]byte) []byte {
	if len(terms) == 0 {
		return k.appendMissing(dst)
	}
	start := len(dst)
	dst = k.appendTerm(dst, terms[0])
	for _, term := range terms[1:] {
		end := len(dst)
		dst = k.appendTerm(dst, term)
		if compareKeys(dst[end:], dst[start:end]) < 0 {
			end = start + copy(dst[start:], dst[end:])
		}
		dst = dst[:end]
	}
	return dst
}

// appendDynamic is like appendTerm, for a Dynamic field.
func (k *sortKey) appendDynamic(dst []byte, term []byte) []byte {
	value := k.field.SortValue
	if k.literal {
		value = k.field.Value
	}
	switch v := value(term).(type) {
	case int64:
		return k.appendWhole(dst, v, k.kind())
	case uint64:
		return k.appendUnsigned(dst, v)
	case float64:
		return k.appendNumber(dst, v, 0, byte(mapping.Double))
	case bool:
		return k.appendText(dst, strconv.AppendBool(nil, v), byte(mapping.Boolean))
	case string:
		return k.appendText(dst, []byte(v), byte(mapping.Keyword))
	}
	return k.appendMissing(dst)
}

// dynamicTerm returns the term of a value that the client wrote, in a Dynamic field.
func dynamicTerm(f mapping.Field, v dsl.Value) []byte {
	term, ok := mapping.ScalarTerm(v.Text)
	if !ok || v.Kind == dsl.String || f.OnlyStrings() {
		term, _, _ = f.Term(v.Text)
	}
	return []byte(term)
}

// appendTerm appends the key part for a term.
func (k *sortKey) appendTerm(dst []byte, term []byte) []byte {
	switch k.field.Kind {
	case mapping.Dynamic:
		return k.appendDynamic(dst, term)
	case mapping.Long, mapping.Date, mapping.Timestamp:
		if k.field.Unsigned {
			if v, is := k.field.Value(term).(uint64); is {
				return k.appendUnsigned(dst, v)
			}
		}
		return k.appendTime(dst, wholeOf(k.field.Kind, term, 0), mapping.NanosOf(term))
	case mapping.Double:
		v, _ := mapping.ParseDouble(term)
		return k.appendNumber(dst, v, 0, k.kind())
	}
	return k.appendText(dst, term, k.kind())
}

// appendValue appends the key part for a value from the request, for search_after and missing.
func (k *sortKey) appendValue(dst []byte, v dsl.Value, now time.Time) ([]byte, error) {
	if !k.foreign || k.field.Kind == mapping.Dynamic || k.score || k.offset || v.Kind == dsl.None {
		return k.appendFitting(dst, v, now)
	}
	number := k.field.Kind == mapping.Long || k.field.Kind == mapping.Double
	if whole, err := strconv.ParseInt(v.Text, 10, 64); err == nil && v.Kind == dsl.Number && k.field.Kind == mapping.Keyword {
		return k.appendWhole(dst, whole, byte(mapping.Long)), nil
	}
	key, err := k.appendFitting(dst, v, now)
	if err != nil || number && v.Kind == dsl.String {
		return k.appendText(dst, []byte(v.Text), byte(mapping.Keyword)), nil
	}
	return key, nil
}

func (k *sortKey) appendFitting(dst []byte, v dsl.Value, now time.Time) ([]byte, error) {
	whole, err := strconv.ParseInt(v.Text, 10, 64)
	number, numberErr := strconv.ParseFloat(v.Text, 64)
	kind := k.kind()
	switch {
	case v.Kind == dsl.None:
		return k.appendMissing(dst), nil
	case k.field.Kind == mapping.Dynamic:
		if v.Kind == dsl.String && k.format != "" {
			if ms, err := dsl.ParseDate(v, k.format, "", false, now); err == nil {
				return k.appendWhole(dst, ms, kind), nil
			}
		}
		return k.appendDynamic(dst, dynamicTerm(k.field, v)), nil
	case k.score || k.field.Kind == mapping.Double:
		if numberErr != nil || math.IsNaN(number) {
			return nil, k.misfit(v)
		}
		return k.appendNumber(dst, number+0, 0, kind), nil
	case k.offset || k.field.Kind == mapping.Long:
		if large, notUnsigned := strconv.ParseUint(v.Text, 10, 64); err != nil && notUnsigned == nil {
			return k.appendUnsigned(dst, large), nil
		}
		if err != nil && numberErr == nil && !math.IsNaN(number) {
			return k.appendNumber(dst, number, 0, kind), nil
		}
		if err != nil {
			return nil, k.misfit(v)
		}
		return k.appendWhole(dst, whole, kind), nil
	case isDate(k.field.Kind):
		return k.appendDate(dst, v, now)
	case !k.known:
		return k.appendText(dst, []byte(v.Text), kind), nil
	}
	term, _, err := k.field.Term(v.Text)
	if err != nil {
		return nil, k.misfit(v)
	}
	return k.appendText(dst, []byte(term), kind), nil
}

// leastNanos is the number from which a sort value is the nanoseconds of a date_nanos. As milliseconds, it would be in the year 5138.
const leastNanos = 1e14

// appendDate is appendFitting for a date. It keeps the nanoseconds if the value may be that of a hit in a field with Nanos.
func (k *sortKey) appendDate(dst []byte, v dsl.Value, now time.Time) ([]byte, error) {
	exact := k.field.Nanos || k.foreign
	if whole, err := strconv.ParseInt(v.Text, 10, 64); err == nil && (k.format == "" || v.Kind == dsl.Number) {
		if exact && whole >= leastNanos {
			return k.appendTime(dst, whole/1e6, int(whole%1e6)), nil
		}
		return k.appendTime(dst, whole, 0), nil
	}
	t, err := dsl.ParseTime(v, k.format, "", false, now)
	return k.appendTime(dst, t.UnixMilli(), t.Nanosecond()%1e6*int(oneIf(exact))), err
}

func (k *sortKey) misfit(v dsl.Value) error {
	return dsl.Errorf(dsl.IllegalArgument, "[%s] is no value to sort by field [%s]", v.Text, k.field.Path)
}

// afterKey is the key that search_after names.
func afterKey(keys []sortKey, s *dsl.Search) (key []byte, err error) {
	values := s.SearchAfter
	if len(values) == 0 {
		return nil, nil
	}
	for i := range keys {
		if i == len(values) {
			break
		}
		v := values[i]
		if s.AfterPlace == nil { // otherwise the values are those of a hit, which has milliseconds
			v = keys[i].inMillis(v)
		}
		key, err = keys[i].appendValue(key, v, time.Time{})
		if err != nil {
			return nil, err
		}
	}
	return key, nil
}

// inMillis converts a number for a field whose times may have another unit.
func (k *sortKey) inMillis(v dsl.Value) dsl.Value {
	if v.Kind != dsl.Number || !k.field.IsEventTime() && !k.field.Seconds {
		return v
	}
	if t, ok := timetext.UnixTime(v.Text); ok {
		v.Text = strconv.FormatInt(t.UnixMilli(), 10)
		if k.field.Nanos && t.Nanosecond()%1e6 != 0 {
			v.Text = strconv.FormatInt(t.UnixNano(), 10)
		}
	}
	return v
}

// number returns the number at the start of a key, with float64 precision. ok is false if it is not a number.
func (k *sortKey) number(key []byte) (v float64, ok bool) {
	const head = 1 + 1 + 8
	if len(key) < head || key[0] != present {
		return 0, false
	}
	part := k.finish(slices.Clone(key[:head]), 0)
	return stats.FromSortableBits(binary.BigEndian.Uint64(part[2:])), part[1] == 'n'
}

// wholeNumber is like number, but returns an integer, and only if that is exact.
func (k *sortKey) wholeNumber(key []byte) (v int64, ok bool) {
	near, ok := k.number(key)
	return int64(math.Floor(near)), ok && math.Abs(near) < 1<<53
}
