package inverted

import (
	"math"
	"strconv"
)

// Searches compare ordinals, and do not use this file. It remains for programs that were written against release 0.4.

// Budget reads the numbers of a field. It no longer caches them.
type Budget struct{}

// NewBudget returns a Budget. The size is ignored.
func NewBudget(bytes int64) *Budget { return &Budget{} }

// Held returns 0.
func (b *Budget) Held() int64 { return 0 }

// Parse converts a hex term to a number, given its digit count, up to 16, and their value.
type Parse func(digits int, bits uint64) (v int64, ok bool)

// ParseTerm reads a number from a term.
type ParseTerm func(term []byte) (v int64, ok bool)

// Numbers returns the numbers of a field. It returns nil if a document has several values, or one that parse rejects.
// reads is ignored.
func (b *Budget) Numbers(s *Snapshot, field string, reads uint64, parse Parse) (*Numbers, error) {
	return b.NumbersOfTerms(s, field, reads, func(term []byte) (int64, bool) {
		bits, err := strconv.ParseUint(string(term), 16, 64)
		v, ok := parse(len(term), bits)
		return v, ok && err == nil
	})
}

// NumbersOfTerms is like Numbers, for terms of any form.
func (b *Budget) NumbersOfTerms(s *Snapshot, field string, reads uint64, parse ParseTerm) (*Numbers, error) {
	n, column := &Numbers{make([]int64, s.docs)}, s.Column(field)
	for doc := range s.docs {
		terms, err := column.Terms(doc)
		if err != nil || len(terms) > 1 {
			return nil, err
		}
		n.values[doc] = noNumber
		for _, term := range terms {
			v, ok := parse(term)
			if !ok || v == noNumber {
				return nil, nil
			}
			n.values[doc] = v
		}
	}
	return n, nil
}

// Numbers holds a field's values by document, with at most one for each.
type Numbers struct{ values []int64 }

const noNumber = math.MinInt64

// At returns a document's number. ok is false if it has none.
func (n *Numbers) At(doc uint64) (v int64, ok bool) {
	if doc >= uint64(len(n.values)) {
		return 0, false
	}
	return n.values[doc], n.values[doc] != noNumber
}

func (n *Numbers) within(doc uint64, low, high int64) bool {
	v, ok := n.At(doc)
	return ok && v >= low && v < high
}

// Between counts the consecutive documents, starting at first, whose numbers are in [low, high).
func (n *Numbers) Between(first uint64, low, high int64) (count uint64) {
	for n.within(first+count, low, high) {
		count++
	}
	return count
}

// Leading counts the leading documents whose numbers are in [low, high).
func (n *Numbers) Leading(docs []uint32, low, high int64) (count int) {
	for count < len(docs) && n.within(uint64(docs[count]), low, high) {
		count++
	}
	return count
}

// Next returns the first document at or after doc whose number is in [low, high].
func (n *Numbers) Next(doc uint64, low, high int64) (found uint64, ok bool) {
	for ; doc < uint64(len(n.values)); doc++ {
		if v, ok := n.At(doc); ok && v >= low && v <= high {
			return doc, true
		}
	}
	return 0, false
}

// AtMost returns the number of documents with a value from low to high.
func (n *Numbers) AtMost(low, high int64) (docs uint64) {
	for doc, ok := n.Next(0, low, high); ok; doc, ok = n.Next(doc+1, low, high) {
		docs++
	}
	return docs
}
