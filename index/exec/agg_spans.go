package exec

import (
	"math"
	"slices"
	"sort"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/internal/timetext"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/stats"
)

// number is a value, and the time in milliseconds that it stands for.
type number struct {
	value float64
	ms    int64
}

// neighbors returns a test for the numbers that are in the same buckets as one. Those must be adjacent.
type neighbors func(number) func(other number) bool

// neighborsIn returns the neighbors in an aggregation, or nil if it does not divide numbers into intervals.
func neighborsIn(agg dsl.Agg) neighbors {
	switch a := agg.(type) {
	case dsl.DateHistogramAgg:
		return inSameBucket(stats.NewRounding(a))
	case dsl.HistogramAgg:
		return alike(func(x, y number) bool {
			return math.Floor((x.value-a.Offset)/a.Interval) == math.Floor((y.value-a.Offset)/a.Interval)
		})
	case dsl.RangeAgg:
		return alike(func(x, y number) bool {
			return !slices.ContainsFunc(a.Ranges, func(r dsl.NumberRange) bool {
				return divides(r.From, x.value, y.value) || divides(r.To, x.value, y.value)
			})
		})
	case dsl.DateRangeAgg:
		return alike(func(x, y number) bool {
			return !slices.ContainsFunc(a.Ranges, func(r dsl.MillisRange) bool { return divides(r.From, x.ms, y.ms) || divides(r.To, x.ms, y.ms) })
		})
	}
	return nil
}

func alike(same func(x, y number) bool) neighbors {
	return func(x number) func(number) bool { return func(y number) bool { return same(x, y) } }
}

func divides[T int64 | float64](bound *T, x, y T) bool {
	return bound != nil && (x < *bound) != (y < *bound)
}

func inSameBucket(r *stats.Rounding) neighbors {
	return func(n number) func(number) bool {
		start, end := r.Bucket(n.ms)
		return func(other number) bool { return other.ms >= start && other.ms < end }
	}
}

// spanClasses has a class for each interval of numbers or times in each segment. Class 0 is for documents without a value.
type spanClasses struct {
	tuning *tuning
	values *column
	near   neighbors
	spans  []classSpan // sorted
	table  []uint32    // in place of spans: one more than the class of each ordinal, or 0; may be empty
	recent classSpan
	count  uint32 // of classes, besides 0
	docs   int    // that were classified
}

type classSpan struct {
	ordinalSpan
	class uint32
}

func (c *spanClasses) classify(docs, classes []uint32) (bool, error) {
	c.docs += len(docs)
	least, greatest, known := c.values.indexed.OrdinalBounds(docs)
	if known && c.recent.has(least) && c.recent.has(greatest) {
		classes[0] = c.recent.class
		return true, nil
	}
	c.values.indexed.OrdinalsOf(docs, classes)
	if len(c.table) > 0 {
		return false, c.lookUp(classes)
	}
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

// lookUp replaces ordinals by their classes in the table.
func (c *spanClasses) lookUp(ordinals []uint32) error {
	for i, ordinal := range ordinals {
		if ordinal == 0 || ordinal == noClass {
			continue
		}
		if c.table[ordinal] == 0 {
			span, err := c.newSpan(ordinal)
			if err != nil {
				return err
			}
			for other := span.from; other < span.end; other++ {
				c.table[other] = span.class + 1
			}
		}
		ordinals[i] = c.table[ordinal] - 1 // noClass if it is not a number
	}
	return nil
}

// spanOf returns the span of an ordinal, which is empty if its class is noClass.
func (c *spanClasses) spanOf(ordinal uint32) (classSpan, error) {
	switch ordinal {
	case 0:
		return classSpan{ordinalSpan{0, 1}, 0}, nil
	case noClass:
		return classSpan{class: noClass}, nil
	}
	at := sort.Search(len(c.spans), func(i int) bool { return c.spans[i].end > ordinal })
	if at < len(c.spans) && c.spans[at].has(ordinal) {
		return c.spans[at], nil
	}
	if c.count >= c.tuning.freeClassSpans && int(c.count) > c.docs/c.tuning.docsPerClassSpan {
		return classSpan{class: noClass}, nil
	}
	span, err := c.newSpan(ordinal)
	if err != nil || span.class == noClass {
		return span, err
	}
	if len(c.spans) >= c.tuning.maxClassSpans {
		c.spans, at = c.spans[:0], 0
	}
	c.spans = slices.Insert(c.spans, at, span)
	return span, nil
}

// newSpan is like spanOf, for an ordinal that has none yet.
func (c *spanClasses) newSpan(ordinal uint32) (classSpan, error) {
	bucket, err := c.bucketOf(ordinal)
	if err != nil || bucket == (ordinalSpan{}) {
		return classSpan{class: noClass}, err
	}
	c.count++
	const spanBytes = 128 // with its knownClass
	return classSpan{bucket, c.count}, c.values.memory.Add(spanBytes)
}

// bucketOf returns the ordinals around one whose numbers are in the same buckets, or nothing if it is not a number.
func (c *spanClasses) bucketOf(ordinal uint32) (ordinalSpan, error) {
	f := c.values.field
	read := func(term []byte) (_ number, order int) {
		v, ok := f.Number(term)
		if !ok || !(math.Abs(v) < 1<<62) { // the conversion to an integer must keep the order
			return number{}, 0
		}
		order = orderOf(f, term)
		for _, unit := range timetext.UnixUnits { // times rise with the numbers only within one unit
			if f.Kind == mapping.Dynamic && order != 0 && v >= unit.End {
				order += 1 << 8
			}
		}
		return number{v, timeOf(f.Kind, term, v)}, order
	}
	var n number
	var order int
	err := c.values.indexed.Walk(uint64(ordinal), false, func(_ uint64, term []byte) { n, order = read(term) })
	if err != nil || order == 0 {
		return ordinalSpan{}, err
	}
	near := c.near(n)
	return c.values.around(ordinal, func(term []byte) bool {
		other, otherOrder := read(term)
		return otherOrder == order && near(other)
	})
}
