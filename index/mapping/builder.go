package mapping

import (
	"bytes"
	"hash/crc32"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/blevesearch/bleve/v2/analysis"

	"github.com/chronik-stream/chronik/index/parse"
	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/index/segment/writer"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// NoTimestamp is the Timestamp of a record that has none.
const NoTimestamp = -1

// maxValues bounds the indexed values of one field in one record. It is half of what a 1 MiB record can hold, which
// would take 100 MiB to index.
const maxValues = 1 << 19

// Record holds the parts of a record that are indexed.
type Record struct {
	Offset    int64
	Timestamp int64  // ms since 1970, or NoTimestamp
	Key       []byte // nil is null, here and in Value
	Value     []byte
	Headers   []Header
	// Undecoded explains why a key or value that names a schema was not decoded. Such data is not indexed.
	Undecoded string
	// LeftOut has the paths of the values that Abridged has removed. It is nil in a whole record.
	LeftOut []string

	parsedTime parse.Time // with LeftOut: parse.Result.Time of the whole record
}

// Header is one header of a record.
type Header struct{ Name, Value []byte } // Value nil is null

// Reason is the reason why a value is not in its record's document.
type Reason uint8

const (
	WrongType     Reason = iota // it does not fit the kind of its field
	TooManyValues               // of one field
	TooManyFields               // search.max.fields is reached; searches read the value from the record
	BadName                     // of a header or a path; searches read the value from the record if they can name it
	NotJSON                     // the whole value, under search.format=json
	NotParsed                   // a text fits no format of search.parse; it is still indexed as it is
	reasons
)

var reasonNames = [reasons]string{
	WrongType: "wrong_type", TooManyValues: "too_many_values",
	TooManyFields: "too_many_fields", BadName: "bad_name", NotJSON: "not_json", NotParsed: "not_parsed",
}

// String returns r as a metric label.
func (r Reason) String() string { return reasonNames[r] }

// Skipped counts, by Reason, the values of one record that are not in its document.
type Skipped [reasons]int

// Builder converts records to documents. It learns fields under search.dynamic and search.headers, and remembers them
// for later records. It is not safe for concurrent use. The documents do not reference it.
type Builder struct {
	// Eager makes it split every text and give it templates with variables, as it does after thousands of different messages. Tests
	// set it before the first record.
	Eager bool

	mapping   *Mapping
	plans     []plan
	byPath    map[string]int // the learned ones among plans
	learned   []int          // the same, in the order first seen
	sorted    []Field        // what Learned returned last; nil after a change
	dynamic   bool           // it learns JSON paths
	keyFields bool           // see addKeyFields
	hidesTime bool           // see withoutTimeOfDay
	root      node           // of the mapped paths
	objects   []int          // plans of fields that Below made
	key       int            // plan of KeyField, or none
	value     int            // plan of ValueField, or none
	event     int            // plan of eventTime, or none
	overflow  int            // plan of OverflowField, or none
	line      int            // plan of Line, or none
	time      int
	ignored   int // plan of IgnoredField
	long      int // how many strings above maxKept its plans keep

	sharing bool // ValueField does not repeat the words of other fields; see segment.InValue
	seen    sightings
	sources int    // how many textSources it has
	records uint64 // that AddTo has read
	latest  int    // the plan of the learned path that was read last, or none

	whole bool // nothing is truncated, because the values are for display and not for the index

	memory *budget.Meter // accounts for collected data; collection stops after its error

	// The state for one record, reused for the next.
	buf                   []byte  // what values point into
	values                []value // in the order seen
	count                 []int   // of values, by plan
	touched               []int   // the plans that have values, in the order seen
	skipped               Skipped
	eventTime             int64  // if event has a value
	sawTime               bool   // it has had a leaf @timestamp
	name                  []byte // of a header's field
	scanner               scanner
	parser                *parse.Parser // nil if the topic parses nothing
	repeated              []wordRange   // of the record; see noteRepeated
	sets                  fieldSets
	words                 wordList
	readings              []reading
	parts                 []part // of readings
	made                  []byte // the terms and templates of readings
	capitals              []byte // of the value that is being read
	setTerms              []string
	setColumn, capitalIDs writer.Ref

	identified, tombstones, ids writer.Ref // see addVersion
}

// plan is a field and what its document fields need.
type plan struct {
	Field
	name       string // Field.IndexName
	repeatName string // empty: equal values count once
	set        string // its term in FieldsField; empty if FieldsField omits it
	flags      segment.Flags
	analyzer   analysis.Analyzer
	direct     bool // see Field.plain
	ofKey      bool // it may be a field of the key, whose words ValueField does not have

	column, repeatColumn writer.Ref
	texts, echoes        *textSource // see sourceOf; nil until it is needed

	// For a learned field.
	summary Field
	next    int                 // the learned path that followed it last time, or none
	long    map[uint32]struct{} // CRCs of the strings above maxKept that the index keeps

	firstValue int  // in the current record, if it has any
	ignored    bool // the current document already records that a value was omitted
}

// value is buf[start:end] as a value of a plan. If that is a text or a Dynamic field, the tag of its leaf comes before start.
type value struct {
	plan, start, end int
	leaf             leafKind
	echoes           int // for a text of ValueField: the plan that has the leaf too, or none
}

const none = -1

// NewBuilder makes a Builder that knows the fields of m, including the learned ones.
func (m *Mapping) NewBuilder() *Builder {
	b := newBuilder(m)
	for _, f := range m.config.Fields {
		if m.byPath[f.Path] == f {
			b.addMapped(f)
		}
	}
	b.dynamic = m.config.Dynamic
	b.sharing = b.value != none && b.plans[b.value].direct
	b.keyFields, b.hidesTime = m.config.Key && m.config.readsJSON(), m.HidesTime()
	b.addMapped(Line)
	b.overflow = b.plan(Field{Path: OverflowField, Kind: Keyword})
	if f := m.byPath[eventTimePath]; f.IsEventTime() {
		b.addMapped(f)
	}
	return b
}

// newBuilder makes a Builder of the learned fields of m and of those that every document has.
func newBuilder(m *Mapping) *Builder {
	b := &Builder{
		mapping: m, byPath: map[string]int{}, sets: fieldSets{terms: map[string]string{}}, parser: m.newParser(),
		key: none, value: none, event: none, overflow: none, line: none, latest: none,
	}
	b.time = b.plan(Field{Path: TimestampField, Kind: Timestamp})
	b.ignored = b.plan(Field{Path: IgnoredField, Kind: Keyword})
	if m.config.Key {
		b.key = b.plan(Field{Path: KeyField, Kind: Keyword})
	}
	for _, f := range m.learned {
		b.addLearned(f)
	}
	return b
}

func (b *Builder) addMapped(f Field) {
	switch at := b.plan(f); {
	case f.Path == ValueField:
		b.value = at
	case f == Line:
		b.line = at
	case f.View == belowView:
		b.objects = append(b.objects, at)
	case f.asKeyword():
		b.root.add(f.Path, at)
		b.root.add(f.Path+keywordSuffix, at) // a chunk that did not learn this path cannot distinguish the two
	default:
		b.root.add(f.Path, at)
		if f.IsEventTime() {
			b.event = at
		}
	}
}

func (b *Builder) plan(f Field) int {
	p := plan{Field: f, name: f.IndexName(), flags: f.flags(), repeatName: f.repeats(), next: none}
	p.direct, p.ofKey = f.plain(), strings.HasPrefix(f.Path, KeyField+".")
	if f.Kind != Timestamp && f.Kind != Dynamic && (f.View == 0 || f.View == declaredView) && f.Path != OverflowField {
		p.set = setEnd + f.Path + setEnd
	}
	switch {
	case f.Kind == Text && f.Analyzer == DefaultAnalyzer:
		p.analyzer = compoundAnalyzer{}
	case f.Kind == Text:
		p.analyzer = analyzerNamed(f.Analyzer)
	}
	b.plans = append(b.plans, p)
	b.count = append(b.count, 0)
	return len(b.plans) - 1
}

// Learned lists the fields that b learned or started with, sorted by path. The chunk that b builds stores them for
// Mapping.With. The caller must not modify the list.
func (b *Builder) Learned() []Field {
	if b.sorted == nil {
		for _, at := range b.learned {
			b.sorted = append(b.sorted, b.plans[at].summary)
		}
		slices.SortFunc(b.sorted, byPath)
	}
	return b.sorted
}

// EventTime returns the @timestamp of the record that b read last, in ms since 1970. ok is false if it has none, or if
// the field is not indexed by itself.
func (b *Builder) EventTime() (ms int64, ok bool) {
	return b.eventTime, b.event != none && b.count[b.event] > 0
}

// collect reads r into values and the related buffers.
func (b *Builder) collect(r *Record) {
	for _, at := range b.touched {
		b.count[at] = 0
	}
	b.forgetIgnored()
	b.repeated, b.sawTime = b.repeated[:0], false
	b.buf, b.values, b.touched, b.skipped = b.buf[:0], b.values[:0], b.touched[:0], Skipped{}
	if b.memory != nil && b.memory.Add(r.cost()) != nil {
		return
	}
	if r.Timestamp != NoTimestamp {
		b.addDigits(b.time, timestampBits(r.Timestamp), timestampDigits)
	}
	if b.key != none && r.Key != nil {
		b.addKey(b.key, r.Key)
	}
	if b.mapping.config.Headers {
		b.addHeaders(r.Headers)
	}
	if b.parser != nil && r.Value != nil {
		b.addParsedValue(r)
	} else if r.Value != nil {
		b.addValue(r.Value)
	}
	b.addKeyFields(r.Key)
	if b.event != none && b.count[b.event] == 0 && r.Timestamp != NoTimestamp {
		b.addEventTime(time.UnixMilli(r.Timestamp))
	}
	if b.overflow != none && b.skipped[TooManyFields]+b.skipped[BadName] > 0 {
		b.addText(b.overflow, []byte(OverflowTerm))
	}
}

func (b *Builder) addHeaders(headers []Header) {
	for _, h := range headers {
		if h.Value == nil || h.IsID() {
			continue
		}
		if len(h.Name) == 0 {
			b.skipped[BadName]++
			continue
		}
		b.name = append(append(b.name[:0], HeaderPrefix...), h.Name...)
		plan, known := b.byPath[string(b.name)]
		if !known {
			if !b.mayLearn(b.name) {
				continue
			}
			plan = b.addLearned(Field{Path: string(b.name), Kind: Keyword})
		}
		b.addKey(plan, h.Value)
	}
}

// mayLearn reports whether b can index another field, and counts the value as skipped if not.
func (b *Builder) mayLearn(path []byte) bool {
	switch {
	case len(path) > maxPath || !utf8.Valid(path) || bytes.Contains(path, []byte(setEnd)):
		b.skipped[BadName]++
	case len(b.learned) >= b.mapping.config.MaxFields:
		b.skipped[TooManyFields]++
	default:
		return true
	}
	return false
}

func (b *Builder) addLearned(summary Field) (at int) {
	if summary.isKey() {
		at = b.plan(summary)
	} else if f, is := summary.Declared(); is {
		at = b.plan(f)
	} else {
		at = b.plan(Field{Path: summary.Path, Kind: Dynamic})
	}
	b.plans[at].summary, b.byPath[summary.Path] = summary, at
	b.learned, b.sorted = append(b.learned, at), nil
	return at
}

func (b *Builder) addValue(v []byte) {
	format := b.mapping.config.Format
	if format == FormatNone {
		return
	}
	if format == FormatJSON || format == FormatAuto && beginsObject(v) {
		if b.addJSON(v) {
			return
		}
		if format == FormatJSON {
			b.skipped[NotJSON]++
			return
		}
	}
	if b.line != none {
		b.addText(b.line, []byte(LineTerm))
	}
	if b.value != none {
		b.buf = append(b.buf, byte(stringLeaf))
		start := len(b.buf)
		b.buf = appendValid(b.buf, v)
		b.addRange(b.value, start)
	}
}

// addRange adds the bytes appended to buf since start as a value. maxValues bounds the values of mapped fields, and
// IgnoredField records an overflow. Other values are bounded only by the record's size and b.memory.
func (b *Builder) addRange(plan, start int) (added bool) {
	p := &b.plans[plan]
	if b.count[plan] == maxValues && plan != b.value && p.set != "" {
		b.buf = b.buf[:start]
		b.ignore(plan, TooManyValues)
		return false
	}
	if b.memory != nil && b.memory.Add(p.cost(b.buf[start:], b.whole)) != nil {
		b.buf = b.buf[:start]
		return false
	}
	b.count[plan]++
	if b.count[plan] == 1 {
		b.touched, p.firstValue = append(b.touched, plan), len(b.values)
	}
	b.values = append(b.values, value{plan: plan, start: start, end: len(b.buf), leaf: stringLeaf, echoes: none})
	return true
}

// keeps reports whether the index has a string of a Dynamic field, or may have it from now on.
func (b *Builder) keeps(p *plan, text []byte) bool {
	if len(text) <= maxKept || len(text) > MaxKeyword {
		return len(text) <= maxKept
	}
	sum := crc32.ChecksumIEEE(text)
	if _, known := p.long[sum]; known || len(p.long) == maxLongPerField || b.long == maxLong {
		return known
	}
	if p.long == nil {
		p.long = map[uint32]struct{}{}
	}
	p.long[sum] = struct{}{}
	b.long++
	return true
}

// ignore counts a field's value as omitted, and records that in the document.
func (b *Builder) ignore(plan int, why Reason) {
	b.skipped[why]++
	if p := &b.plans[plan]; !p.ignored {
		p.ignored = true
		b.addText(b.ignored, []byte(p.Path))
	}
}

func (b *Builder) forgetIgnored() {
	if b.skipped != (Skipped{}) {
		for i := range b.plans {
			b.plans[i].ignored = false
		}
	}
}

// appendValid appends text with U+FFFD in place of each byte that is not UTF-8.
func appendValid(dst, text []byte) []byte {
	if utf8.Valid(text) {
		return append(dst, text...)
	}
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		dst = utf8.AppendRune(dst, r)
		text = text[size:]
	}
	return dst
}

func (b *Builder) addKey(plan int, key []byte) {
	start := len(b.buf)
	if (len(key) <= MaxKeyword || b.whole) && utf8.Valid(key) {
		b.buf = append(b.buf, key...)
	} else {
		b.buf = append(b.buf, KeyTerm(key)...)
	}
	b.addRange(plan, start)
}

func (b *Builder) addEventTime(t time.Time) {
	b.eventTime = t.UnixMilli()
	b.addDate(b.event, t)
}

func (b *Builder) addDate(plan int, t time.Time) {
	start := len(b.buf)
	b.buf = b.plans[plan].appendTime(b.buf, t)
	b.addRange(plan, start)
}

func (b *Builder) addDigits(plan int, u uint64, digits int) {
	start := len(b.buf)
	b.buf = appendHex(b.buf, u, digits)
	b.addRange(plan, start)
}

// Clone returns a copy of r that shares no memory with it.
func (r *Record) Clone() Record {
	c := *r
	c.Key, c.Value, c.Headers = bytes.Clone(r.Key), bytes.Clone(r.Value), slices.Clone(r.Headers)
	for i, h := range c.Headers {
		c.Headers[i] = Header{Name: bytes.Clone(h.Name), Value: bytes.Clone(h.Value)}
	}
	return c
}
