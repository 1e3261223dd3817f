package exec

import (
	"bytes"
	"slices"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// column reads the values of one field, document by document. All users of the field share it.
type column struct {
	field   mapping.Field
	memory  *budget.Meter
	counted int64           // of indexed.Bytes
	indexed *segment.Column // nil if own has the values
	doc     uint64
	read    bool
	buf     []byte
	values  [][]byte                                // each once
	own     func(doc uint64) (term string, _ error) // computes values that the index does not hold; nil if it holds them
	record  *decider                                // supplies values that the index lacks; nil if it has all
	texts   *texts                                  // supplies the strings that have templates; nil without record
	asked   bool                                    // values come from the record or from texts, and may have duplicates
	dates   bool                                    // a record that was read has a date

	constant bool // all documents have the same value, or none

	// If the chunk does not index the field, the documents that can have it. Documents must then be read in order.
	unindexed cursor
}

// column returns the column of f. It reads records where the index lacks values.
func (o *opener) column(f mapping.Field) (*column, error) {
	if c := o.columns[f]; c != nil {
		return c, nil
	}
	c := o.indexColumn(f)
	unindexed, indexed, err := o.unindexed(f)
	if err != nil {
		return nil, err
	}
	if !indexed {
		c.unindexed, c.constant = unindexed, isEmpty(unindexed)
		o.inOrder = o.inOrder || !c.constant
	}
	if (f.Short() || !indexed) && o.chunk.Record != nil {
		c.record, c.texts = o.newDecider(existsNode{[]mapping.Field{f}}), o.newTexts(f)
	}
	if o.columns == nil {
		o.columns = map[mapping.Field]*column{}
	}
	o.columns[f] = c
	return c, nil
}

// indexColumn returns a new column with what the index has of f.
func (o *opener) indexColumn(f mapping.Field) *column {
	c := &column{field: f, memory: o.limits.Memory, buf: make([]byte, 0, 64)} // never nil, because an empty value is a value
	if _, own := ownFields[f.Path]; own {
		c.constant = sameInChunk(f)
		c.own = o.ownTerms(f.Path)
	} else {
		c.indexed = o.snapshot.Column(f.IndexName())
	}
	return c
}

// add adds a value of the current document.
func (c *column) add(term string) {
	start := len(c.buf)
	c.buf = append(c.buf, term...)
	c.values = append(c.values, c.buf[start:len(c.buf):len(c.buf)])
}

// terms returns a document's values, which are valid until the next document is read. Each value occurs once, because
// the index stores a set.
func (c *column) terms(doc uint64) ([][]byte, error) {
	if c.read && c.doc == doc {
		return c.values, nil
	}
	c.doc, c.read = doc, true
	c.buf, c.values = c.buf[:0], c.values[:0]
	if c.own != nil {
		term, err := c.own(doc)
		c.add(term)
		return c.values, err
	}
	c.asked = false
	if c.unindexed != nil {
		if at, err := c.unindexed.seek(doc); err != nil || at != doc || c.record == nil {
			return nil, err
		}
		return c.ask(doc)
	}
	var err error
	c.values, err = c.indexed.Terms(doc)
	if bytes := c.indexed.Bytes(); bytes > c.counted && err == nil {
		err, c.counted = c.memory.Add(bytes-c.counted), bytes
	}
	if err != nil || c.record == nil || !slices.ContainsFunc(c.values, c.field.InRecord) {
		return c.values, err
	}
	text, ok, err := c.texts.of(doc)
	if err != nil {
		return nil, err
	}
	if !ok {
		return c.ask(doc)
	}
	c.buf = c.field.AppendStringTerm(c.buf, text)
	c.values, c.asked = append(c.values[:0], c.buf), true
	return c.values, nil
}

// ask reads the values from a document's record.
func (c *column) ask(doc uint64) ([][]byte, error) {
	c.buf, c.values, c.asked = c.buf[:0], c.values[:0], true
	there, err := c.record.read(doc)
	if err != nil || !there {
		return nil, err
	}
	c.record.record.each(c.field, func(v recordValue) {
		c.add(v.term)
		c.dates = c.dates || c.field.Kind == mapping.Dynamic && mapping.IsDate(c.values[len(c.values)-1])
	})
	if len(c.values) > 1 { // as in the index, only numbers, dates and booleans count more than once
		slices.SortFunc(c.values, bytes.Compare)
		c.values = slices.CompactFunc(c.values, func(a, b []byte) bool {
			return bytes.Equal(a, b) && !c.field.Repeats(a)
		})
	}
	return c.values, nil
}
