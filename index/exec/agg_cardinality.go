package exec

import (
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/stats"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// sketchCollector collects a cardinality.
type sketchCollector struct {
	fieldValues
	field  mapping.Field
	memory *budget.Meter
	key    []byte

	table    []knownHash // by ordinal, if that pays off
	ordinals []uint32    // of the current block
}

type knownHash struct {
	hash  uint64 // 0 until its block of the dictionary is read; noHash if the terms of its documents must be read
	state *state // that got it last
}

// noHash can also be a real hash, whose documents then only take longer.
const noHash = 1

func (r *run) sketchCollector(p *aggPlan, values fieldValues) collector {
	const hashBytes = 16
	c := &sketchCollector{fieldValues: values, field: p.field, memory: r.limits.Memory}
	c.table = make([]knownHash, r.tableSize(values.column, hashBytes, r.tuning.byBlock))
	if len(c.table) > 0 {
		c.table[0].hash = noHash
	}
	return c
}

func (c *sketchCollector) collect(docs []uint32, s *state) (err error) {
	c.ordinals, err = resized(c.ordinals, len(docs), c.memory)
	if err != nil {
		return err
	}
	if len(c.table) > 0 {
		c.column.indexed.OrdinalsOf(docs, c.ordinals)
	}
	for i, ordinal := range c.ordinals {
		switch {
		case len(c.table) > 0 && ordinal == 0 && c.missing == nil:
		case int(ordinal) >= len(c.table) || c.table[ordinal].hash <= noHash && !c.learn(ordinal):
			if err := c.addTerms(uint64(docs[i]), s); err != nil {
				return err
			}
		case c.table[ordinal].state != s:
			c.table[ordinal].state = s
			s.sketch.Add(c.table[ordinal].hash)
		}
	}
	return s.grown(s.sketch.Bytes(), c.memory)
}

// learn reports whether the table has the hash of an ordinal. It reads the ordinal's block of the dictionary if need be.
func (c *sketchCollector) learn(ordinal uint32) bool {
	if c.table[ordinal].hash == 0 {
		c.table[ordinal].hash = noHash
		_ = c.column.indexed.Walk(uint64(ordinal), true, func(other uint64, term []byte) { // addTerms reports an error
			c.table[other].hash = noHash
			if !c.field.InRecord(term) {
				c.table[other].hash = max(noHash, c.hashOf(term))
			}
		})
	}
	return c.table[ordinal].hash > noHash
}

func (c *sketchCollector) hashOf(term []byte) uint64 {
	c.key = c.field.AppendIdentity(c.key[:0], term)
	return stats.Hash(c.key[0], c.key[1:])
}

func (c *sketchCollector) addTerms(doc uint64, s *state) error {
	terms, err := c.terms(doc)
	for _, term := range terms {
		s.sketch.Add(c.hashOf(term))
	}
	return err
}
