package exec

import (
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/stats"
)

// An auto_date_histogram counts in the smallest unit that has not produced too many buckets so far. state.unit is the
// index of that unit. At the end, runs of adjacent buckets are merged.

// autoUnit is one of dsl.AutoUnits.
type autoUnit struct {
	calendar dsl.CalendarUnit // empty: a second
	suffix   string
	runs     []int // how many may be joined into one bucket
}

var autoUnits = []autoUnit{
	{"", "s", []int{1, 5, 10, 30}}, {dsl.Minute, "m", []int{1, 5, 10, 30}}, {dsl.Hour, "h", []int{1, 3, 12}},
	{dsl.Day, "d", []int{1, 7}}, {dsl.Month, "M", []int{1, 3}}, {dsl.Year, "y", []int{1, 5, 10, 20, 50, 100}},
}

// autoHistogram returns the histogram of a unit.
func autoHistogram(a dsl.AutoDateHistogramAgg, unit int) dsl.DateHistogramAgg {
	if unit == 0 {
		return dsl.DateHistogramAgg{Fixed: time.Second, TimeZone: a.TimeZone}
	}
	return dsl.DateHistogramAgg{Calendar: autoUnits[unit].calendar, TimeZone: a.TimeZone}
}

func autoRounding(a dsl.AutoDateHistogramAgg, unit int) *stats.Rounding {
	return stats.NewRounding(autoHistogram(a, unit))
}

// isTooFine reports whether this many buckets of a unit require a larger unit.
func isTooFine(a dsl.AutoDateHistogramAgg, unit, buckets int) bool {
	return unit < len(autoUnits)-1 && buckets > a.Buckets*slices.Max(autoUnits[unit].runs)
}

// coarsen merges the buckets of s into buckets of the given unit, if that is larger than the current unit.
func (s *state) coarsen(named dsl.NamedAgg, unit int) {
	if unit <= s.unit {
		return
	}
	round, fine := autoRounding(named.Agg.(dsl.AutoDateHistogramAgg), unit), s.buckets
	s.unit, s.buckets = unit, map[string]*bucket{}
	for _, key := range sortedKeys(fine) {
		s.add(nil, named, string(intKey(round.Down(keyInt(key)))), fine[key])
	}
}

// autoCollector has a collector for each unit.
type autoCollector struct {
	units []*bucketCollector
	agg   dsl.AutoDateHistogramAgg

	// For the current document.
	first   int64
	several bool // it has a time other than first
}

func (r *run) autoCollector(b *bucketCollector, a dsl.AutoDateHistogramAgg, values fieldValues) collector {
	c := &autoCollector{agg: a}
	for unit := range autoUnits {
		one, round := *b, autoRounding(a, unit)
		one.values, one.classifier = []*column{values.column}, r.classifierOf(values.column, autoHistogram(a, unit))
		one.visit = uint64(unit) << 56 // a bucket may go from one to the next
		one.keys = numberKeys{values, b.plan.field, func(_ float64, ms int64, to *keyList) {
			if len(to.keys) == 0 {
				c.first = ms
			}
			c.several = c.several || ms != c.first
			to.addBits(uint64(round.Down(ms)) ^ 1<<63)
		}}
		c.units = append(c.units, &one)
	}
	return c
}

func (c *autoCollector) collect(docs []uint32, s *state) error {
	b := c.units[s.unit]
	err := b.collect(docs, s)
	if c.several { // the record would count twice when its buckets are joined
		return dsl.Errorf(dsl.IllegalArgument, "[auto_date_histogram] needs one date per record, but field [%s] "+
			"has several; use [date_histogram]", b.plan.field.Path)
	}
	for before := len(s.buckets); isTooFine(c.agg, s.unit, before); before = len(s.buckets) {
		s.coarsen(b.plan.named, s.unit+1)
		*b.left += before - len(s.buckets)
	}
	return err
}

func (f *finisher) autoDateHistogram(r *AggResult, p part, a dsl.AutoDateHistogramAgg) {
	starts := f.autoStarts(p, a)
	unit := autoUnits[p.unit]
	run := unit.runs[len(unit.runs)-1]
	if at := slices.IndexFunc(unit.runs, func(run int) bool { return (len(starts)+run-1)/run <= a.Buckets }); at >= 0 {
		run = unit.runs[at]
	}
	r.Interval = strconv.Itoa(run) + unit.suffix
	for some := range slices.Chunk(starts, run) {
		first := string(intKey(some[0]))
		for _, start := range some[1:] {
			if b := p.buckets[string(intKey(start))]; b != nil {
				p.add(nil, p.named, first, b)
			}
		}
		b := f.interval(p, p.buckets[first])
		b.Key, b.KeyText = some[0], dsl.FormatDate(some[0], a.Format, a.TimeZone)
		r.Buckets = append(r.Buckets, b)
	}
}

// autoStarts chooses the unit, and returns where its buckets start from the first to the last, empty ones included.
func (f *finisher) autoStarts(p part, a dsl.AutoDateHistogramAgg) (starts []int64) {
	for {
		low, high := int64(math.MaxInt64), int64(math.MinInt64)
		for key := range p.buckets {
			low, high = min(low, keyInt(key)), max(high, keyInt(key))
		}
		round := autoRounding(a, p.unit)
		for starts = starts[:0]; low <= high && !isTooFine(a, p.unit, len(starts)); low = round.Next(low) {
			starts = append(starts, low)
			if len(starts) > liveBuckets*f.limits.MaxBuckets {
				f.left = -1
				return nil
			}
		}
		if !isTooFine(a, p.unit, len(starts)) {
			return starts
		}
		p.coarsen(p.named, p.unit+1)
	}
}
