package exec

import (
	"github.com/chronik-stream/chronik/index/mapping"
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
	hash  uint64
	state *state // that got it last; nil until the ordinal is seen, and if only the records have its values
}

func (r *run) sketchCollector(p *aggPlan, values fieldValues) collector {
	const hashBytes = 16
	return &sketchCollector{fieldValues: values, field: p.field, memory: r.limits.Memory, table: make([]knownHash, r.tableSize(values.column, hashBytes))}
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
		var known *knownHash
		if int(ordinal) < len(c.table) {
			known = &c.table[ordinal]
		}
		switch {
		case len(c.table) > 0 && ordinal == 0 && c.missing == nil:
		case known == nil || known.state == nil:
			err = c.addTerms(uint64(docs[i]), known, s)
		case known.state != s:
			known.state = s
			s.sketch.add(known.hash)
		}
		if err != nil {
			return err
		}
	}
	return s.grown(s.sketch.bytes(), c.memory)
}

// addTerms adds the values of a document, and fills in the entry of its ordinal, which may be nil.
func (c *sketchCollector) addTerms(doc uint64, known *knownHash, s *state) error {
	terms, err := c.terms(doc)
	for _, term := range terms {
		c.key = c.field.AppendIdentity(c.key[:0], term)
		hash := hashOf(c.key[0], c.key[1:])
		s.sketch.add(hash)
		if known != nil && !c.column.asked {
			*known = knownHash{hash, s}
		}
	}
	return err
}
