package exec

import "bytes"

// joinedTerms adds up the counts that a term has in several segments. Each dictionary is sorted, so merging them costs far less than a
// map would. The result is like the dictionary of one segment.
type joinedTerms struct {
	run     *run
	text    []byte
	lists   [][]countedTerm // each sorted; the last one is being added to, and the others get ever shorter
	counted int64           // bytes
}

type countedTerm struct {
	from, end int // in text
	docs      uint64
}

// countedTermCost allows for the growth of a list, and for the result of a merge.
const countedTermCost = 3 * 24

func (j *joinedTerms) term(t countedTerm) []byte { return j.text[t.from:t.end] }

// add takes the terms of one dictionary after the other.
func (j *joinedTerms) add(term []byte, docs uint64) error {
	last := len(j.lists) - 1
	if last < 0 || bytes.Compare(term, j.term(j.lists[last][len(j.lists[last])-1])) <= 0 {
		for n := len(j.lists); n > 1 && 2*len(j.lists[n-1]) >= len(j.lists[n-2]); n-- {
			j.mergeLast()
		}
		last = len(j.lists)
		j.lists = append(j.lists, nil)
	}
	j.lists[last] = append(j.lists[last], countedTerm{len(j.text), len(j.text) + len(term), docs})
	j.text = append(j.text, term...)
	cost := int64(countedTermCost + 2*len(term))
	j.counted += cost
	if len(j.lists[last])%checkEvery == 0 && j.run.ctx.Err() != nil {
		return j.run.ctx.Err()
	}
	return j.run.limits.Memory.Add(cost)
}

// mergeLast merges the last two lists.
func (j *joinedTerms) mergeLast() {
	last := len(j.lists) - 1
	a, b := j.lists[last-1], j.lists[last]
	both := make([]countedTerm, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		order := bytes.Compare(j.term(a[0]), j.term(b[0]))
		if order == 0 {
			a[0].docs += b[0].docs
			b = b[1:]
		} else if order > 0 {
			a, b = b, a
		}
		both, a = append(both, a[0]), a[1:]
	}
	j.lists[last] = nil
	j.lists = append(j.lists[:last-1], append(append(both, a...), b...))
}

// each is a termCounts that visits each term once, in ascending order.
func (j *joinedTerms) each(_ bool, visit func(term []byte, docs uint64) error) error {
	for len(j.lists) > 1 {
		j.mergeLast()
	}
	for _, list := range j.lists {
		for _, t := range list {
			if err := visit(j.term(t), t.docs); err != nil {
				return err
			}
		}
	}
	return nil
}

func (j *joinedTerms) release() { j.run.limits.Memory.Sub(j.counted) }
