package mapping

import (
	"bytes"
	"strconv"
	"unsafe"
)

// A Dynamic field has no type of its own. Each term encodes its value's type, so a value is indexed the same way
// regardless of other records, and the terms of one type are adjacent and in order:
//
//	200                      c069                    a number, see number.appendTerm
//	"200"                    qc069 200               a string that is a number: that number, and the string
//	"GET"                    sGET                    any other string, as KeyTerm has it
//	"2026-01-31T12:00:00Z"   t8000019c13eaf200       a string that is a date, as DateTerm has it
//	true                     ytrue
//	a long string, a message …                       LongValue or PlainValue: its templates or the record have it
//
// A second field, Field.WordField, has the words of all strings.
const (
	quotedTag  = 'q'
	stringTag  = 's'
	dateTag    = 't'
	booleanTag = 'y'
)

// View distinguishes the fields that share a Path. The zero value is a field whose name in the index is its Path.
type View uint8

const (
	keywordView  View = iota + 1 // PATH.keyword: every string is text, even if it is a number or a date
	wordView                     // the words of a Dynamic field
	belowView                    // has a value in each record with a leaf below the Path; it is never indexed
	eventView                    // @timestamp
	declaredView                 // a field of search.mapping; see declared.go
	subfieldView                 // PATH.keyword of a mapped text: like keywordView, but JSON numbers and booleans are text too
	lineView                     // see Line
)

// OnlyStrings reports whether f, which is Dynamic, reads every value as the string that its record spells.
func (f Field) OnlyStrings() bool { return f.View == subfieldView }

// asKeyword reports whether f, which is Dynamic, reads every string as text.
func (f Field) asKeyword() bool { return f.View == keywordView || f.OnlyStrings() }

// Names in the index that no Path can have.
const (
	valuesPrefix  = "="
	wordsPrefix   = "#"
	repeatsPrefix = "*"
	eventTimeName = ":time"

	// OverflowField has OverflowTerm in documents whose record has a field that the chunk does not index.
	OverflowField = ":overflow"
	OverflowTerm  = "1"
)

// Line has LineTerm in the documents of records that are indexed as text, and not as JSON.
var Line = Field{Path: ":line", Kind: Keyword, View: lineView}

// LineTerm is the only term of Line.
const LineTerm = "1"

// IndexName returns the name of f in the index.
func (f Field) IndexName() string {
	switch {
	case f.View == eventView:
		return eventTimeName
	case f.View == wordView:
		return wordsPrefix + f.Path
	case f.Kind == Dynamic:
		return valuesPrefix + f.Path
	}
	return f.Path
}

// WordField returns the Text field that has the words of f, which is Dynamic.
func (f Field) WordField() Field {
	return Field{Path: f.Path, Kind: Text, Analyzer: DefaultAnalyzer, View: wordView}
}

// ValuesField returns the Dynamic field whose words f has. ok is false if f is not a WordField.
func (f Field) ValuesField() (_ Field, ok bool) {
	return Field{Path: f.Path, Kind: Dynamic}, f.View == wordView
}

// Below returns a field that exists in the records with a value below path. Only an Extractor can read it.
func Below(path string) Field { return Field{Path: path, Kind: Dynamic, View: belowView} }

// textOf returns text as a string without copying it. The string must not outlive the caller's use of text.
func textOf(text []byte) string { return unsafe.String(unsafe.SliceData(text), len(text)) }

// bytesOf is the inverse of textOf. The bytes must not be changed.
func bytesOf(text string) []byte { return unsafe.Slice(unsafe.StringData(text), len(text)) }

// appendLeafTerm appends the term of a JSON leaf, and returns the Kind that the leaf suggests for its field. A string
// that is a number gives 0.
func appendLeafTerm(dst []byte, leaf leafKind, text []byte) ([]byte, Kind) {
	if leaf == booleanLeaf {
		return append(append(dst, booleanTag), text...), Boolean
	}
	if leaf == numberLeaf || len(text) <= maxShort {
		switch n, ok := parseNumber(textOf(text)); {
		case ok && leaf == numberLeaf && !isHugeInteger(n, textOf(text)):
			if _, whole := n.int64(); whole && !bytes.ContainsAny(text, ".eE") {
				return n.appendTerm(dst), Long
			}
			return n.appendTerm(dst), Double
		case ok && len(text) <= maxShort:
			return append(append(n.appendTerm(append(dst, quotedTag)), ' '), text...), 0
		}
		if ms, ok := ParseTime(textOf(text)); ok {
			return appendDateTerm(dst, ms), Date
		}
	}
	return appendStringTerm(dst, text), Keyword
}

// appendDynamicTerm is like appendLeafTerm, but does not spend time on a string that is too long to be kept.
func appendDynamicTerm(dst []byte, leaf leafKind, text []byte) ([]byte, Kind) {
	if len(text) > MaxKeyword {
		return append(dst, LongValue...), Keyword
	}
	return appendLeafTerm(dst, leaf, text)
}

func appendDateTerm(dst []byte, ms int64) []byte {
	return appendHex(append(dst, dateTag), uint64(ms)^signBit, wideDigits)
}

func appendStringTerm(dst, text []byte) []byte {
	if len(text) > MaxKeyword {
		return append(append(dst, stringTag), KeyTerm(text)...)
	}
	return append(append(dst, stringTag), text...)
}

// appendTerm is appendLeafTerm for the view of f.
func (f Field) appendTerm(dst []byte, leaf leafKind, text []byte) ([]byte, Kind) {
	if f.OnlyStrings() {
		leaf = stringLeaf
	}
	term, kind := appendLeafTerm(dst, leaf, text)
	if kind == Date && f.asKeyword() {
		return appendStringTerm(dst, text), Keyword
	}
	return term, kind
}

// AppendStringTerm appends the term that a string has in f.
func (f Field) AppendStringTerm(dst, text []byte) []byte {
	term, _ := f.appendTerm(dst, stringLeaf, text)
	return term
}

func (f Field) stringTerm(text string) string { return string(f.AppendStringTerm(nil, []byte(text))) }

// ScalarTerm returns the term of the number or boolean that text spells, for a Dynamic field.
func ScalarTerm(text string) (term string, ok bool) {
	if text == "true" || text == "false" {
		return string(booleanTag) + text, true
	}
	n, ok := parseNumber(text)
	if ok && isHugeInteger(n, text) {
		return Field{}.stringTerm(text), true
	}
	return string(n.appendTerm(nil)), ok
}

// NumberRanges returns the term intervals of a Dynamic field for numbers between two bounds, one for JSON numbers and
// one for strings. A nil bound is unbounded. ok is false if a bound is not a number.
func NumberRanges(lo, hi *Bound) (numbers, quoted Interval, ok bool) {
	const behind = "!" // sorts after the space of a quoted number, and before any further digit
	numbers = Interval{Lo: "0", End: "g"}
	for _, b := range [...]struct {
		bound *Bound
		to    *string
	}{{lo, &numbers.Lo}, {hi, &numbers.End}} {
		if b.bound == nil {
			continue
		}
		n, ok := parseBound(b.bound.Text)
		if !ok {
			return nothing, nothing, false
		}
		*b.to = string(n.appendTerm(nil))
		if b.bound.Exclusive == (b.to == &numbers.Lo) {
			*b.to += behind
		}
	}
	return numbers, Interval{string(quotedTag) + numbers.Lo, string(quotedTag) + numbers.End}, true
}

// TextRanges returns the terms of a Dynamic field that can have a text that starts with prefix. Spelling returns
// the text of each. dates is the terms of the dates whose text can start with it; only their records have that text.
func TextRanges(prefix string) (terms []Interval, dates Interval) {
	tagged := func(start string) Interval { return Interval{start, start + "\xff"} }
	terms, dates = []Interval{tagged(string(stringTag) + prefix), tagged(string(booleanTag) + prefix)}, nothing
	if prefix == "" || decimalDigits(prefix) {
		terms = append(terms, Interval{"0", "g"}, tagged(string(quotedTag)))
	}
	if mayStartTime(prefix) {
		dates = tagged(string(dateTag))
	}
	return terms, dates
}

// InRecord reports whether a term of f lacks its value. The record has that, and Texts may have it too.
func (f Field) InRecord(term []byte) bool {
	switch {
	case f.Kind != Dynamic:
		return false
	case IsNumber(term) || hasTag(term, booleanTag):
		return f.OnlyStrings()
	case hasTag(term, dateTag):
		return f.asKeyword()
	}
	return bytes.HasPrefix(term, []byte(LongValue))
}

// InRecords returns the terms for which InRecord is true.
func (f Field) InRecords() (terms []Interval) {
	if f.Kind == Dynamic {
		terms = append(terms, Interval{LongValue, PlainValue + "\x00"})
	}
	if f.asKeyword() {
		terms = append(terms, Interval{string(dateTag), string(dateTag + 1)})
	}
	if f.OnlyStrings() {
		terms = append(terms, Interval{"0", "g"}, Interval{string(booleanTag), string(booleanTag + 1)})
	}
	return terms
}

// MayBeInRecord reports whether a string of f, which is Dynamic, may have a term for which InRecord is true.
func (f Field) MayBeInRecord(text string) bool {
	_, isDate := ParseTime(text)
	_, isScalar := ScalarTerm(text)
	return len(text) > maxKept || isMessage(bytesOf(text)) || (isDate && f.asKeyword()) || (isScalar && f.OnlyStrings())
}

// IsStrings reports whether an interval of TextRanges has strings, which also have words.
func IsStrings(i Interval) bool { return i.Lo[0] == stringTag || i.Lo[0] == quotedTag }

// IsNumber reports whether a term of a Dynamic field is a JSON number.
func IsNumber(term []byte) bool { return len(term) > 0 && term[0] <= 'f' }

// TypeEnd returns where the terms with the type of a term of a Dynamic field end.
func TypeEnd(term []byte) []byte {
	if len(term) == 0 || IsNumber(term) {
		return []byte("g")
	}
	return []byte{term[0] + 1}
}

func hasTag(term []byte, tag byte) bool { return len(term) > 0 && term[0] == tag }

// Spelling returns the text of a term of a Dynamic field. ok is false for a date and for LongValue.
func Spelling(term []byte) (text string, ok bool) {
	if text, ok := StringOf(term); ok {
		return string(text), true
	}
	if hasTag(term, booleanTag) {
		return string(term[1:]), true
	}
	n, ok := parseNumberTerm(term)
	return n.String(), ok
}

// StringOf returns the string that a term of a Dynamic field holds. ok is false if it holds none.
func StringOf(term []byte) (text []byte, ok bool) {
	switch {
	case hasTag(term, stringTag):
		return term[1:], true
	case hasTag(term, quotedTag):
		_, text, ok = bytes.Cut(term, []byte{' '})
	}
	return text, ok
}

// dynamicNumber returns a term's numeric value for arithmetic.
func dynamicNumber(term []byte) (n number, ok bool) {
	switch {
	case hasTag(term, quotedTag):
		term, _, _ = bytes.Cut(term[1:], []byte{' '})
	case hasTag(term, dateTag):
		ms, ok := ParseDate(term[1:])
		return int64Number(ms), ok
	case hasTag(term, booleanTag):
		return number{floor: float64(oneIf(string(term[1:]) == "true"))}, true
	}
	return parseNumberTerm(term)
}

// WholeOf returns the integer, or the date in ms since 1970, of a term of a Dynamic field. ok is false if it has none.
func WholeOf(term []byte) (v int64, ok bool) {
	n, ok := dynamicNumber(term)
	if !ok || hasTag(term, booleanTag) {
		return 0, false
	}
	return n.int64()
}

// dynamicValue implements Field.Value for a Dynamic field.
func dynamicValue(term []byte) any {
	if text, ok := StringOf(term); ok {
		return string(text)
	}
	if hasTag(term, booleanTag) {
		return string(term[1:]) == "true"
	}
	if n, ok := dynamicNumber(term); ok {
		return n.value()
	}
	return string(term)
}

// SortValue is like Value, but converts a numeric string to its number, unless f is PATH.keyword.
func (f Field) SortValue(term []byte) any {
	if f.Words() && hasTag(term, quotedTag) {
		if n, ok := dynamicNumber(term); ok {
			return n.value()
		}
	}
	return f.Value(term)
}

// AppendTyped appends a term of f as a mapped field would have it, after one byte with that field's Kind. So equal
// values give equal bytes, whether their field is mapped or Dynamic.
func (f Field) AppendTyped(dst, term []byte) []byte {
	switch f.Kind {
	case Dynamic:
	case Date: // as in Elasticsearch, the keys of date_nanos are milliseconds
		return append(append(dst, byte(Date)), term[:min(len(term), wideDigits)]...)
	case Double:
		if v, ok := ParseDouble(term); ok {
			return f.appendNumber(dst, number{floor: v})
		}
		fallthrough
	default:
		return append(append(dst, byte(f.Kind)), term...)
	}
	if text, ok := StringOf(term); ok {
		return append(append(dst, byte(Keyword)), text...)
	}
	switch {
	case hasTag(term, dateTag):
		return append(append(dst, byte(Date)), term[1:]...)
	case hasTag(term, booleanTag):
		return append(append(dst, byte(Boolean)), term[1:]...)
	}
	n, ok := parseNumberTerm(term)
	if !ok {
		return append(append(dst, byte(Keyword)), term...)
	}
	return f.appendNumber(dst, n)
}

func (f Field) appendNumber(dst []byte, n number) []byte {
	if v, whole := n.int64(); whole {
		return appendHex(append(dst, byte(Long)), uint64(v)^signBit, wideDigits)
	}
	if v, exact := n.value().(uint64); exact && f.Kind == Dynamic { // a Double would round it
		return strconv.AppendUint(append(dst, byte(Keyword)), v, 10)
	}
	return appendHex(append(dst, byte(Double)), doubleBits(n.floor), wideDigits)
}
