package mapping

import (
	"slices"
	"strconv"
)

// Bleve stores a document's values as a set, but [4, 4, 5] and [4, 5] have different sums and averages. A document with
// equal numbers therefore has a secondary field, RepeatName, with the count of each: the value's term followed by 8 hex
// digits.
//
//	key     8000000000000004 8000000000000005
//	key#n   800000000000000400000002
//
// Text and keyword fields have none, because only their documents are counted, as in Elasticsearch.
const repeatDigits = 8

func (f Field) repeats() string {
	switch f.Kind {
	case Long, Double, Date, Boolean, Dynamic:
		return f.RepeatName()
	}
	return ""
}

// repeated returns the terms of RepeatName for a document's terms. There are few if most terms are distinct.
func (f Field) repeated(terms []string) (all []string) {
	if len(terms) < 2 {
		return nil
	}
	sorted := slices.Sorted(slices.Values(terms))
	for len(sorted) > 0 {
		n := 1
		for n < len(sorted) && sorted[n] == sorted[0] {
			n++
		}
		if n > 1 && (f.Kind != Dynamic || sorted[0] != LongValue && sorted[0][0] != stringTag) {
			all = append(all, sorted[0]+hexTerm(uint64(n), repeatDigits))
		}
		sorted = sorted[n:]
	}
	return all
}

// ParseRepeat parses a term of RepeatName into a value's term and its count.
func ParseRepeat(term []byte) (value []byte, times int64, ok bool) {
	if len(term) < repeatDigits {
		return nil, 0, false
	}
	value, digits := term[:len(term)-repeatDigits], term[len(term)-repeatDigits:]
	times, err := strconv.ParseInt(string(digits), 16, 64)
	return value, times, err == nil && times > 1
}
