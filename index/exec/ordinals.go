package exec

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"sort"

	"github.com/chronik-stream/chronik/index/internal/timetext"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
)

// A column stores an ordinal for each document, which is the position of its value in the dictionary of its segment.
// Ordinals sort like values, so a bucket of a date histogram is a range of them, and so are the values that cannot be
// among the top hits. Counting and sorting thus compare ordinals. They decode only the terms at the ends of those
// ranges, and cache nothing between searches.

// ordinalSpan is the ordinals [from, end).
type ordinalSpan struct{ from, end uint32 }

func (s ordinalSpan) has(ordinal uint32) bool { return ordinal-s.from < s.end-s.from }

// hasOrdinals reports whether c is not nil, and reads the ordinals of the index.
func (c *column) hasOrdinals() bool { return c != nil && c.indexed != nil && c.unindexed == nil }

// around returns the span around an ordinal above 0 whose terms pass test. Those terms must be adjacent, and include
// that of the ordinal.
func (c *column) around(ordinal uint32, test func(term []byte) bool) (s ordinalSpan, err error) {
	fails := func(other int) (failed bool) {
		err = cmp.Or(err, c.indexed.Walk(uint64(other), false, func(_ uint64, term []byte) { failed = !test(term) }))
		return failed || err != nil
	}
	from, end := c.indexed.Segment(uint64(ordinal))
	at := int(ordinal)
	s.from = uint32(at - gallop(at-int(from), func(i int) bool { return fails(at - 1 - i) }))
	s.end = uint32(at + 1 + gallop(int(end)-at-1, func(i int) bool { return fails(at + 1 + i) }))
	return s, err
}

// gallop is like sort.Search, but its cost grows with the result and not with n.
func gallop(n int, found func(int) bool) int {
	low, high := 0, 0
	for high < n && !found(high) {
		low, high = high+1, 4*high+3
	}
	return low + sort.Search(min(high, n)-low, func(i int) bool { return found(low + i) })
}

// orderOf numbers the parts of f's dictionary in which terms are in the order of their values. A Dynamic field has one
// for each type of value. It returns 0 for a term in no such part.
func orderOf(f mapping.Field, term []byte) int {
	if f.Kind != mapping.Dynamic || mapping.IsNumber(term) {
		return 1
	}
	if len(term) == 0 || f.InRecord(term) {
		return 0
	}
	if _, isString := mapping.StringOf(term); isString && !f.Words() {
		if _, isNumber := f.Number(term); isNumber { // it sorts as text
			return 0
		}
	}
	return int(term[0])
}

// cutoff holds what a search for hits has learned about one part of a dictionary (see orderOf).
type cutoff struct {
	part ordinalSpan
	late ordinalSpan // these sort after all wanted hits
}

// cutoffs spare a search for hits the sort keys of most documents. The last wanted hit only moves forward, so a value
// that has sorted after it always will, and so will all values beyond that one.
type cutoffs struct {
	key    *sortKey // the first of the search
	values *column
	all    []cutoff
	part   []byte // a buffer
}

// find returns the cutoff for an ordinal, or nil.
func (c *cutoffs) find(ordinal uint32) *cutoff {
	for i := len(c.all) - 1; i >= 0; i-- {
		if c.all[i].part.has(ordinal) {
			return &c.all[i]
		}
	}
	return nil
}

// excludes reports whether a document is known to sort after all wanted hits.
func (c *cutoffs) excludes(doc uint64) bool {
	if len(c.all) == 0 {
		return false
	}
	ordinal, _ := c.values.indexed.Ordinal(doc)
	known := c.find(uint32(ordinal))
	return known != nil && known.late.has(uint32(ordinal))
}

// learn notes a document that sorts after last, the key of the last wanted hit.
func (c *cutoffs) learn(doc uint64, last []byte) error {
	if !c.values.hasOrdinals() {
		return nil
	}
	ordinal, _ := c.values.indexed.Ordinal(doc)
	terms, err := c.values.terms(doc)
	if err != nil || ordinal == 0 || c.values.asked {
		return err
	}
	order := orderOf(c.key.field, terms[0])
	c.part = c.key.appendTerm(c.part[:0], terms[0])
	if order == 0 || bytes.HasPrefix(last, c.part) { // in a tie, the first key does not decide
		return nil
	}
	known := c.find(uint32(ordinal))
	if known == nil {
		part, err := c.values.around(uint32(ordinal), func(term []byte) bool { return orderOf(c.key.field, term) == order })
		if err != nil {
			return err
		}
		c.all = append(c.all, cutoff{part: part})
		known = &c.all[len(c.all)-1]
	}
	known.late = ordinalSpan{uint32(ordinal), known.part.end}
	if c.key.desc {
		known.late = ordinalSpan{known.part.from, uint32(ordinal) + 1}
	}
	return nil
}

// classifier numbers documents so that those of one class have the same bucket keys. The keys are then computed once
// for each class. Classes are small numbers, except noClass.
type classifier interface {
	// classify writes the class of each document to classes. If it returns true, all have the class of the first one,
	// which is not noClass, and the others may not have been written.
	classify(docs, classes []uint32) (same bool, err error)
}

// noClass is the class of a document whose keys must be computed for it alone.
const noClass = segment.NoOrdinal

// classifierOf returns the classifier for an aggregation on one field, or nil if none pays off.
func (r *run) classifierOf(values *column, round *rounding) classifier {
	const classBytes = 48 // of a knownClass
	switch {
	case values == nil || values.constant:
		return oneClass{}
	case !values.hasOrdinals():
		return nil
	case round != nil:
		return &timeClasses{values: values, round: round}
	case r.tableSize(values, classBytes) > 0:
		return valueClasses{values.indexed}
	}
	return nil
}

// tableSize returns the length of a table with an entry for each ordinal of a column, and counts its memory. It is 0 if
// few ordinals would be seen twice, or if the table would take much of the memory that is left.
func (r *run) tableSize(c *column, entryBytes int64) int {
	if !c.hasOrdinals() {
		return 0
	}
	n := c.indexed.Ordinals()
	if bytes := int64(n) * entryBytes; n > r.query.cost()/2+64 || bytes > r.limits.Memory.Most()/16 || r.limits.Memory.Add(bytes) != nil {
		return 0
	}
	return int(n)
}

// oneClass is for a field that has the same value, or none, in all documents of the chunk.
type oneClass struct{}

func (oneClass) classify(_, classes []uint32) (bool, error) {
	classes[0] = 0
	return true, nil
}

// valueClasses has a class for each ordinal.
type valueClasses struct{ *segment.Column }

func (c valueClasses) classify(docs, classes []uint32) (bool, error) {
	c.OrdinalsOf(docs, classes)
	return false, nil
}

// timeClasses has a class for each bucket of a date histogram in each segment. Class 0 is for documents without a value.
type timeClasses struct {
	values *column
	round  *rounding
	spans  []timeSpan // sorted
	recent timeSpan
	count  uint32 // of classes, besides 0
	docs   int    // that were classified
}

type timeSpan struct {
	ordinalSpan
	class uint32
}

const (
	// maxTimeSpans bounds the cost of inserting one. Times mostly follow the log, so those that are dropped are rarely
	// needed again.
	maxTimeSpans = 4096
	// docsPerTimeSpan is how many documents get their keys in the time that finding a span takes.
	docsPerTimeSpan = 32
	// freeTimeSpans are found before that ratio is known.
	freeTimeSpans = 16
)

func (c *timeClasses) classify(docs, classes []uint32) (bool, error) {
	c.docs += len(docs)
	least, greatest, known := c.values.indexed.OrdinalBounds(docs)
	if known && c.recent.has(least) && c.recent.has(greatest) {
		classes[0] = c.recent.class
		return true, nil
	}
	c.values.indexed.OrdinalsOf(docs, classes)
	span, same := c.recent, true
	for i, ordinal := range classes {
		if !span.has(ordinal) {
			var err error
			span, err = c.spanOf(ordinal)
			if err != nil {
				return false, err
			}
			same = same && i == 0
		}
		classes[i] = span.class
	}
	c.recent = span
	return same && span.class != noClass, nil
}

// spanOf returns the span of an ordinal, which is empty if its class is noClass.
func (c *timeClasses) spanOf(ordinal uint32) (timeSpan, error) {
	switch ordinal {
	case 0:
		return timeSpan{ordinalSpan{0, 1}, 0}, nil
	case noClass:
		return timeSpan{class: noClass}, nil
	}
	at := sort.Search(len(c.spans), func(i int) bool { return c.spans[i].end > ordinal })
	if at < len(c.spans) && c.spans[at].has(ordinal) {
		return c.spans[at], nil
	}
	if c.count >= freeTimeSpans && int(c.count) > c.docs/docsPerTimeSpan {
		return timeSpan{class: noClass}, nil
	}
	bucket, err := c.bucketOf(ordinal)
	if err != nil || bucket == (ordinalSpan{}) {
		return timeSpan{class: noClass}, err
	}
	if len(c.spans) == maxTimeSpans {
		c.spans, at = c.spans[:0], 0
	}
	c.count++
	c.spans = slices.Insert(c.spans, at, timeSpan{bucket, c.count})
	const spanBytes = 128 // with its knownClass
	return c.spans[at], c.values.memory.Add(spanBytes)
}

// bucketOf returns the ordinals around one whose times are in the same bucket, or nothing if it is not a time.
func (c *timeClasses) bucketOf(ordinal uint32) (ordinalSpan, error) {
	f := c.values.field
	read := func(term []byte) (ms int64, order int) {
		v, ok := f.Number(term)
		if !ok || !(math.Abs(v) < 1<<62) { // the conversion to an integer must keep the order
			return 0, 0
		}
		order = orderOf(f, term)
		for _, unit := range timetext.UnixUnits { // times rise with the numbers only within one unit
			if f.Kind == mapping.Dynamic && order != 0 && v >= unit.End {
				order += 1 << 8
			}
		}
		return timeOf(f.Kind, term, v), order
	}
	var ms int64
	var order int
	err := c.values.indexed.Walk(uint64(ordinal), false, func(_ uint64, term []byte) { ms, order = read(term) })
	if err != nil || order == 0 {
		return ordinalSpan{}, err
	}
	start := c.round.down(ms)
	end := c.round.end + c.round.offset
	return c.values.around(ordinal, func(term []byte) bool {
		other, otherOrder := read(term)
		return otherOrder == order && other >= start && other < end
	})
}
