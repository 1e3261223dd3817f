package exec

import (
	"cmp"
	"math"
	"slices"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// numberCollector collects a metric or percentiles. It adds the numbers in the order of their documents, on which a
// digest depends.
type numberCollector struct {
	fieldValues
	field  mapping.Field
	op     dsl.MetricOp // empty for percentiles
	memory *budget.Meter

	// table has the number for each ordinal, if that pays off. NaN: its block of the dictionary has not been read. Inf:
	// the terms of its documents must be read. Without a missing value, ordinal 0 has a number that is never added.
	table []float64

	ordinals []uint32  // of the current block
	numbers  []float64 // a buffer with room for as many
}

func (r *run) metricCollector(p *aggPlan, values fieldValues, op dsl.MetricOp) (collector, error) {
	plain := &numberCollector{fieldValues: values, field: p.field, op: op, memory: r.limits.Memory}
	switch {
	case !values.column.hasOrdinals():
	case op == dsl.Min || op == dsl.Max:
		return r.extremeCollector(r.numberCollector(p, values, op))
	case op == dsl.ValueCount && values.repeats == nil:
		if complete, err := r.dictionaryHasAll(p.field); err != nil || complete {
			return valueCounter{plain}, err
		}
	}
	return r.numberCollector(p, values, op), nil
}

func (r *run) numberCollector(p *aggPlan, values fieldValues, op dsl.MetricOp) *numberCollector {
	c := &numberCollector{fieldValues: values, field: p.field, op: op, memory: r.limits.Memory}
	perMatch := r.tuning.byBlock
	if op == dsl.Min || op == dsl.Max { // extremeCollector passes on few documents
		perMatch = r.tuning.byOrdinal
	}
	if values.repeats == nil {
		c.table = slices.Repeat([]float64{math.NaN()}, r.tableSize(values.column, 8, perMatch))
	}
	if len(c.table) > 0 {
		c.table[0] = 0
		if values.missing != nil {
			c.table[0] = math.Inf(1)
		}
	}
	return c
}

func (c *numberCollector) collect(docs []uint32, s *state) error {
	var ordinalsErr, numbersErr error
	c.ordinals, ordinalsErr = resized(c.ordinals, len(docs), c.memory)
	c.numbers, numbersErr = resized(c.numbers, len(docs), c.memory)
	if err := cmp.Or(ordinalsErr, numbersErr); err != nil {
		return err
	}
	if len(c.table) > 0 {
		c.column.indexed.OrdinalsOf(docs, c.ordinals)
	}
	n, numbers, table := 0, c.numbers, c.table
	for i, ordinal := range c.ordinals {
		if int(ordinal) < len(table) && (table[ordinal] <= math.MaxFloat64 || c.learn(ordinal)) {
			numbers[n] = table[ordinal]
			n += int(min(ordinal, 1)) // whether a document has the field is too unpredictable for a branch
			continue
		}
		c.add(numbers[:n], s)
		n = 0
		if err := c.addTerms(uint64(docs[i]), s); err != nil {
			return err
		}
	}
	c.add(numbers[:n], s)
	if s.digest == nil {
		return nil
	}
	return s.grown(s.digest.Bytes(), c.memory)
}

func (c *numberCollector) add(numbers []float64, s *state) {
	if s.digest != nil {
		s.digest.AddAll(numbers)
		return
	}
	if c.op == dsl.ValueCount {
		s.figures.Count += int64(len(numbers))
		return
	}
	s.figures.AddAll(numbers, c.op == dsl.ExtendedStats)
}

// addTerms adds the numbers of a document that the table does not have.
func (c *numberCollector) addTerms(doc uint64, s *state) error {
	return c.each(doc, func(term []byte, times int64) {
		if v, ok := c.field.Number(term); ok || c.op == dsl.ValueCount { // which also counts other values
			for range times { // in a digest, a single heavy cluster would place them all at its center
				c.add([]float64{v}, s)
			}
		}
	})
}

// learn reports whether the table has a number for an ordinal. It reads the ordinal's block of the dictionary if need be.
func (c *numberCollector) learn(ordinal uint32) bool {
	if math.IsNaN(c.table[ordinal]) {
		c.table[ordinal] = math.Inf(1)
		_ = c.column.indexed.Walk(uint64(ordinal), true, func(other uint64, term []byte) { // addTerms reports an error
			v, ok := c.field.Number(term)
			if !ok || c.field.InRecord(term) {
				v = math.Inf(1)
			}
			c.table[other] = v
		})
	}
	return c.table[ordinal] <= math.MaxFloat64
}
