package exec

import (
	"bytes"
	"slices"

	index "github.com/blevesearch/bleve_index_api"

	"github.com/chronik-stream/chronik/index/inverted"
	"github.com/chronik-stream/chronik/index/schema"
	"github.com/chronik-stream/chronik/internal/budget"
)

// column reads the values of one field, document by document. All that need the field share it.
type column struct {
	field   schema.Field
	memory  *budget.Meter
	counted int64            // of direct.Bytes
	direct  *inverted.Column // nil: reader has the values
	reader  index.DocValueReader
	doc     uint64
	read    bool
	id      [8]byte
	buf     []byte
	values  [][]byte // each once
	visit   index.DocValueVisitor
	own     func(doc uint64) (term string, err error) // of what the index does not hold; nil: it does
	record  *decider                                  // has the values where the index does not (schema.LongValue); nil: it always does
	asked   bool                                      // values are those of the record, equal ones as often as they are there
}

// column is that of f.
func (o *opener) column(f schema.Field) (*column, error) {
	if c := o.columns[f.Path]; c != nil {
		return c, nil
	}
	c := &column{field: f, memory: o.limits.Memory, buf: make([]byte, 0, 64)} // never nil: an empty value is one
	var err error
	if _, own := ownFields[f.Path]; own {
		c.own = func(doc uint64) (string, error) {
			offset, err := o.offset(doc)
			return ownTerm(f.Path, o.place(offset)), err
		}
	} else if o.direct != nil {
		c.direct = o.direct.Column(f.Path)
	} else {
		c.reader, err = o.chunk.Reader.DocValueReader([]string{f.Path})
	}
	if err != nil {
		return nil, err
	}
	if f.Short() && o.chunk.Record != nil {
		c.record = o.newDecider(existsNode{[]schema.Field{f}})
	}
	c.visit = func(_ string, term []byte) {
		start := len(c.buf)
		c.buf = append(c.buf, term...)
		c.values = append(c.values, c.buf[start:len(c.buf):len(c.buf)])
	}
	if o.columns == nil {
		o.columns = map[string]*column{}
	}
	o.columns[f.Path] = c
	return c, nil
}

// terms are the values of a document, valid until the next one is read. A document has each value once: what is
// indexed is a set.
func (c *column) terms(doc uint64) ([][]byte, error) {
	if c.read && c.doc == doc {
		return c.values, nil
	}
	c.doc, c.read = doc, true
	c.buf, c.values = c.buf[:0], c.values[:0]
	if c.own != nil {
		term, err := c.own(doc)
		c.buf = append(c.buf, term...)
		c.values = append(c.values, c.buf)
		return c.values, err
	}
	c.asked = false
	var err error
	if c.direct != nil {
		c.values, err = c.direct.Terms(doc)
		if bytes := c.direct.Bytes(); bytes > c.counted && err == nil {
			err, c.counted = c.memory.Add(bytes-c.counted), bytes
		}
	} else {
		err = c.reader.VisitDocValues(index.NewIndexInternalID(c.id[:], doc), c.visit)
	}
	if err != nil || c.record == nil || !slices.ContainsFunc(c.values, isLong) {
		return c.values, err
	}
	return c.ask(doc)
}

func isLong(term []byte) bool { return string(term) == schema.LongValue }

// ask takes the values from the record of a document.
func (c *column) ask(doc uint64) ([][]byte, error) {
	c.buf, c.values, c.asked = c.buf[:0], c.values[:0], true
	there, err := c.record.read(doc)
	if err != nil || !there {
		return nil, err
	}
	for _, v := range c.record.record.of(c.field) {
		c.visit("", []byte(v.term))
	}
	return c.values, nil
}

// numbers are the values of f as whole numbers, for who is about to read those of so many documents. It is nil where column has to do.
func (o *opener) numbers(f schema.Field, reads uint64) (*inverted.Numbers, error) {
	if _, own := ownFields[f.Path]; own || o.direct == nil {
		return nil, nil
	}
	var parse inverted.Parse
	switch f.Kind {
	case schema.Long, schema.Date:
		parse = schema.LongOf
	case schema.Timestamp:
		parse = schema.TimestampOf
	default:
		return nil, nil
	}
	if known := o.numeric[f.Path]; known != nil {
		return known, nil
	}
	bytes := 8 * int64(o.docs) // the cache may drop them while this search still has them
	if err := o.limits.Memory.Add(bytes); err != nil {
		return nil, err
	}
	numbers, err := o.chunk.Numbers.Numbers(o.direct, f.Path, reads, parse)
	if numbers == nil {
		o.limits.Memory.Sub(bytes)
		return nil, err
	}
	if o.numeric == nil {
		o.numeric = map[string]*inverted.Numbers{}
	}
	o.numeric[f.Path] = numbers
	return numbers, nil
}

// least and greatest are the ends of values in the order of terms, nil if there are none.
func least(values [][]byte) (found []byte) {
	for _, v := range values {
		if found == nil || bytes.Compare(v, found) < 0 {
			found = v
		}
	}
	return found
}

func greatest(values [][]byte) (found []byte) {
	for _, v := range values {
		if found == nil || bytes.Compare(v, found) > 0 {
			found = v
		}
	}
	return found
}
