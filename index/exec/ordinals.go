package exec

import (
	"bytes"
	"cmp"
	"sort"

	"github.com/chronik-stream/chronik/index/dsl"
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

	// Documents mostly begin a span, so its end is far. The first term of a block is the cheapest to read, so those find its block.
	const block = segment.BlockTerms
	next := at + block - (at-int(from))%block
	blocks := gallop((int(end)-next+block-1)/block, func(i int) bool { return fails(next + i*block) })
	low, high := max(at, next+(blocks-1)*block)+1, min(int(end), next+blocks*block)
	search := sort.Search
	if blocks == 0 {
		search = gallop
	}
	s.end = uint32(low + search(high-low, func(i int) bool { return fails(low + i) }))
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
	part       ordinalSpan
	beyondPage ordinalSpan // these sort after all wanted hits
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
	return known != nil && known.beyondPage.has(uint32(ordinal))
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
	known.beyondPage = ordinalSpan{uint32(ordinal), known.part.end}
	if c.key.desc {
		known.beyondPage = ordinalSpan{known.part.from, uint32(ordinal) + 1}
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
func (r *run) classifierOf(values *column, agg dsl.Agg) classifier {
	const classBytes = 48 // of a knownClass
	_, histogram := agg.(dsl.DateHistogramAgg)
	_, ranges := agg.(dsl.DateRangeAgg)
	switch near := neighborsIn(agg); {
	case !r.tuning.classes:
		return nil
	case values == nil || values.constant:
		return oneClass{}
	case !values.hasOrdinals():
		return nil
	case histogram || ranges: // times follow the log, so the next document is mostly in the same span
		return &spanClasses{tuning: r.tuning, values: values, near: near}
	case near != nil:
		return &spanClasses{tuning: r.tuning, values: values, near: near, table: make([]uint32, r.tableSize(values, 4, r.tuning.byBlock))}
	case r.tableSize(values, classBytes, r.tuning.byOrdinal) > 0:
		return valueClasses{values.indexed}
	}
	return nil
}

// tableSize returns the length of a table with an entry for each ordinal of a column, and counts its memory. It is 0 if
// there are more than perMatch ordinals for each match, or if the table would take much of the memory that is left.
func (r *run) tableSize(c *column, entryBytes int64, perMatch float64) int {
	if !c.hasOrdinals() {
		return 0
	}
	n := c.indexed.Ordinals()
	bytes := int64(n) * entryBytes
	if float64(n) > perMatch*float64(r.query.cost())+r.tuning.freeOrdinals || bytes > r.limits.Memory.Most()/16 || r.limits.Memory.Add(bytes) != nil {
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
