package inverted

import (
	"math"
	"slices"
)

// Numbers holds a field's values by document, with at most one for each. It is for one goroutine.
type Numbers struct {
	parts []numbersPart
	at    int // the one read last
}

type numbersPart struct {
	*column
	first, docs uint64
}

// part returns the part that has a document, or nil.
func (n *Numbers) part(doc uint64) *numbersPart {
	if n.at < len(n.parts) && doc-n.parts[n.at].first < n.parts[n.at].docs {
		return &n.parts[n.at]
	}
	for i := range n.parts {
		if doc-n.parts[i].first < n.parts[i].docs {
			n.at = i
			return &n.parts[i]
		}
	}
	return nil
}

// At returns a document's number. ok is false if it has none.
func (n *Numbers) At(doc uint64) (v int64, ok bool) {
	p := n.part(doc)
	if p == nil {
		return 0, false
	}
	return p.at(doc - p.first)
}

// Between counts the consecutive documents, starting at first, whose numbers are in [low, high). The run may continue in
// the next segment.
func (n *Numbers) Between(first uint64, low, high int64) (count uint64) {
	p := n.part(first)
	if p == nil {
		return 0
	}
	return p.between(first-p.first, low, high)
}

// Leading counts the leading documents whose numbers are in [low, high). It may stop early at the end of a segment.
func (n *Numbers) Leading(docs []uint32, low, high int64) (count int) {
	p := n.part(uint64(docs[0]))
	for p != nil && count < len(docs) {
		doc := uint64(docs[count]) - p.first
		if doc >= p.docs {
			break
		}
		if s := p.spans[doc/spanDocs]; !s.gaps && s.least >= low && s.greatest < high {
			inSpan, _ := slices.BinarySearch(docs[count:], uint32(p.first+min(p.docs, (doc/spanDocs+1)*spanDocs)))
			count += inSpan
		} else if v, ok := p.at(doc); ok && v >= low && v < high {
			count++
		} else {
			break
		}
	}
	return count
}

// Next returns the first document at or after doc whose number is in [low, high].
func (n *Numbers) Next(doc uint64, low, high int64) (found uint64, ok bool) {
	for i := range n.parts {
		p := &n.parts[i]
		if doc >= p.first+p.docs {
			continue
		}
		if at, ok := p.next(max(doc, p.first)-p.first, low, high); ok {
			return p.first + at, true
		}
	}
	return 0, false
}

// AtMost returns an upper bound for the number of documents with a value from low to high.
func (n *Numbers) AtMost(low, high int64) (docs uint64) {
	for i := range n.parts {
		for _, s := range n.parts[i].spans {
			if s.least <= high && s.greatest >= low {
				docs += spanDocs
			}
		}
	}
	return docs
}

// column is the numbers of one segment.
type column struct {
	least  int64
	narrow []uint32 // each value's distance from the minimum; none: there is no value
	wide   []int64  // the full values, if they do not fit narrow; noNumber: there is no value
	spans  []span   // of every spanDocs documents
}

// span is the range of the numbers of some documents. Times rise with the log, so a search matches few spans.
type span struct {
	least, greatest int64
	gaps            bool // a document has no number
}

const spanDocs = 512

const (
	none     = math.MaxUint32
	noNumber = math.MinInt64

	narrowBytes, wideBytes = 4, 8 // of each document
	spanBytes              = 24
)

func (c *column) at(doc uint64) (v int64, ok bool) {
	if c.narrow != nil {
		above := c.narrow[doc]
		return c.least + int64(above), above != none
	}
	v = c.wide[doc]
	return v, v != noNumber
}

func (c *column) between(first uint64, low, high int64) (count uint64) {
	if c.narrow == nil {
		for _, v := range c.wide[first:] {
			if v < low || v >= high || v == noNumber {
				break
			}
			count++
		}
		return count
	}
	if high <= c.least {
		return 0
	}
	from, to := uint32(0), uint32(min(uint64(high-c.least), none))
	if low > c.least {
		from = uint32(min(uint64(low-c.least), none))
	}
	for _, above := range c.narrow[first:] {
		if above < from || above >= to {
			break
		}
		count++
	}
	return count
}

// next returns the first document at or after doc whose number is in [low, high].
func (c *column) next(doc uint64, low, high int64) (found uint64, ok bool) {
	docs := uint64(len(c.narrow) + len(c.wide))
	for doc < docs {
		until := min(docs, (doc/spanDocs+1)*spanDocs)
		if s := c.spans[doc/spanDocs]; s.least > high || s.greatest < low {
			doc = until
			continue
		}
		for ; doc < until; doc++ {
			if v, ok := c.at(doc); ok && v >= low && v <= high {
				return doc, true
			}
		}
	}
	return 0, false
}

// measure finds the spans.
func (c *column) measure() {
	docs := uint64(len(c.narrow) + len(c.wide))
	for first := uint64(0); first < docs; first += spanDocs {
		s := span{least: math.MaxInt64, greatest: math.MinInt64}
		for doc := first; doc < min(docs, first+spanDocs); doc++ {
			if v, ok := c.at(doc); ok {
				s.least, s.greatest = min(s.least, v), max(s.greatest, v)
			} else {
				s.gaps = true
			}
		}
		c.spans = append(c.spans, s)
	}
}

func (c *column) bytes() int64 {
	return int64(narrowBytes*len(c.narrow) + wideBytes*len(c.wide) + spanBytes*len(c.spans))
}

// Parse converts a hex term to a number, given its digit count, up to 16, and their value.
type Parse func(digits int, bits uint64) (v int64, ok bool)

// ParseTerm reads a number from a term.
type ParseTerm func(term []byte) (v int64, ok bool)

// reader reads the number of the current term.
type reader func(t *Terms) (v int64, ok bool)

func (parse ParseTerm) read(t *Terms) (int64, bool) { return parse(t.Term) }

func (parse Parse) read(t *Terms) (int64, bool) {
	t.quiet = true
	if t.field.Flags&HexTerms == 0 || len(t.written) > 8 {
		return 0, false
	}
	bits := uint64(0)
	for _, b := range t.written {
		bits = bits<<8 | uint64(b)
	}
	return parse(2*len(t.written), bits)
}

// column reads all values. It returns nil if a document has several, or one that read rejects.
func (f *Field) column(read reader) (*column, error) {
	if f.Flags&HasMany != 0 {
		return nil, nil
	}
	f.needValues()
	f.need(f.at.dictionary, f.at.lengths)
	values := make([]int64, f.Terms+1) // by term number, so that each is parsed once
	values[0] = noNumber
	least, greatest := int64(math.MaxInt64), int64(math.MinInt64)
	terms := f.All()
	ok, err := terms.Next()
	for ; ok; ok, err = terms.Next() {
		v, fits := read(terms)
		if !fits || v == noNumber {
			return nil, nil
		}
		values[terms.Place+1], least, greatest = v, min(least, v), max(greatest, v)
	}
	if err != nil {
		return nil, err
	}
	c := &column{least: least}
	wide := uint64(greatest)-uint64(least) >= none
	if wide {
		c.wide = make([]int64, f.docs)
	} else {
		c.narrow = make([]uint32, f.docs)
	}
	for doc := range f.docs {
		place := f.values.At(doc)
		switch {
		case place > f.Terms:
			return nil, ErrFormat
		case wide:
			c.wide[doc] = values[place]
		case place == 0:
			c.narrow[doc] = none
		default:
			c.narrow[doc] = uint32(values[place] - least)
		}
	}
	c.measure()
	return c, nil
}
