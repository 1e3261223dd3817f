package exec

import "github.com/chronik-stream/chronik/index/dsl"

// extremeCollector collects min or max. Ordinals sort like values, so it decodes one value of a block, or with all
// documents only those at the ends of the dictionary.
type extremeCollector struct {
	*numberCollector
	run    *run
	ranker *ranker
}

func (r *run) extremeCollector(c *numberCollector) (collector, error) {
	k, err := r.rankerOfBlocks([]sortKey{{field: c.field, desc: c.op == dsl.Max}}, []*column{c.column})
	return &extremeCollector{c, r, k}, err
}

func (c *extremeCollector) collect(docs []uint32, s *state) error {
	docs, err := c.ranker.contenders(docs, 1)
	if err != nil {
		return err
	}
	return c.numberCollector.collect(docs, s)
}

func (c *extremeCollector) collectWhole(s *state) (done bool, err error) {
	if complete, err := c.run.dictionaryHasAll(c.field); err != nil || !complete || c.missing != nil {
		return false, err
	}
	parts, err := c.column.parts()
	for _, part := range parts {
		for _, ordinal := range []uint32{part.from, part.end - 1} {
			term, err := c.column.termAt(ordinal)
			if err != nil {
				return true, err
			}
			if v, ok := c.field.Number(term); ok {
				c.add([]float64{v}, s)
			}
		}
	}
	return true, err
}

// valueCounter collects value_count of a column whose ordinals each stand for one value.
type valueCounter struct{ *numberCollector }

func (c valueCounter) collect(docs []uint32, s *state) (err error) {
	c.ordinals, err = resized(c.ordinals, len(docs), c.memory)
	if err != nil {
		return err
	}
	c.column.indexed.OrdinalsOf(docs, c.ordinals)
	for i, ordinal := range c.ordinals {
		switch {
		case ordinal == noClass:
			if err := c.addTerms(uint64(docs[i]), s); err != nil {
				return err
			}
		case ordinal > 0 || c.missing != nil:
			s.figures.Count++
		}
	}
	return nil
}
