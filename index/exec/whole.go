package exec

import "slices"

// If all documents of a chunk match, a terms aggregation need not visit them, because the dictionary has each term's
// document count.

// wholeCollector is a collector that may have a faster way to add all documents of the chunk to s.
type wholeCollector interface {
	collector
	collectWhole(s *state) (done bool, err error)
}

// whole reports whether c has all documents of the chunk.
func (r *run) whole(c cursor) bool {
	switch c := c.(type) {
	case *wholeCursor:
		return true
	case scored:
		return r.whole(c.cursor)
	case boosted:
		return r.whole(c.cursor)
	case *allOf:
		return !slices.ContainsFunc(c.order, func(c cursor) bool { return !r.whole(c) })
	}
	return false
}

// collectWhole runs the aggregations that have a faster way, and sets their collectors to nil. It reports whether none
// is left.
func collectWhole(collectors []collector, states []*state) (all bool, err error) {
	all = true
	for i, c := range collectors {
		done := c == nil
		if whole, able := c.(wholeCollector); able {
			done, err = whole.collectWhole(states[i])
		}
		if err != nil {
			return false, err
		}
		if done {
			collectors[i] = nil
		}
		all = all && done
	}
	return all, nil
}
