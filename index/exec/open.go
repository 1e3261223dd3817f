package exec

import (
	"cmp"
	"context"
	"slices"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
)

// opener opens the cursors of one search in one chunk.
type opener struct {
	ctx      context.Context
	chunk    *Chunk
	snapshot *segment.Snapshot // of chunk
	limits   Limits
	tuning   *tuning
	stats    *Statistics
	docs     uint64 // in the chunk
	leaves   int    // opened so far

	sets      []string // the terms of FieldsField, once they are needed
	liveMarks []uint64 // see live
	columns   map[mapping.Field]*column
	mapping   *mapping.Mapping // of the program
	made      *mapping.Mapping // of the chunk's documents
	decide    *decider         // checks every phrase that the index cannot decide; if nil, see certainty

	// optional means that a match of the query need not match all its clauses.
	optional bool

	// inOrder means that something that is open cannot go back to an earlier document, or only at the cost of reading
	// records again. Blocks then have one document, so that no aggregation runs ahead of another.
	inOrder bool
}

// certainty selects what to open for a phrase that the index cannot decide: all documents that may match, or only those
// that certainly do, of which there are none.
type certainty bool

const (
	maybe     certainty = false
	certainly certainty = true
)

// open opens a cursor over the documents of n. Unless scores is set, the cursor's scores are meaningless.
func (o *opener) open(n node, scores bool, how certainty) (cursor, error) {
	if err := cmp.Or(o.ctx.Err(), o.limits.Memory.Add(cursorCost)); err != nil {
		return nil, err
	}
	switch n := n.(type) {
	case allNode:
		return o.every()
	case noneNode:
		return emptyCursor{}, nil
	case termNode:
		return o.term(n, scores)
	case anyTermNode:
		return o.anyTermIn(n.field, n.terms)
	case patternNode:
		return o.pattern(n, scores)
	case rangeNode:
		return o.rangeOf(n)
	case existsNode:
		return o.exists(n)
	case idsNode:
		return o.ids(n)
	case ownNode:
		return o.own(n)
	case phraseNode:
		return o.phrase(n, scores, how)
	case fieldNode:
		return o.onField(n, scores, how)
	case valueNode:
		return o.values(n)
	case hasPatternNode:
		return o.hasPattern(n)
	case textNode:
		return o.text(n)
	case boolNode:
		return o.boolean(n, scores, how)
	case disMaxNode:
		cursors, err := o.all(n.nodes, scores, how)
		return o.newBestOf(cursors, n.tie), err
	case constantNode:
		inner, err := o.open(n.node, false, how)
		return scored{inner, 1}, err
	case boostNode:
		inner, err := o.open(n.node, scores, how)
		return boosted{inner, n.boost}, err
	}
	return nil, dsl.Errorf(dsl.ParsingException, "query %T is not known", n)
}

func (o *opener) all(nodes []node, scores bool, how certainty) ([]cursor, error) {
	cursors := make([]cursor, len(nodes))
	for i, n := range nodes {
		c, err := o.open(n, scores, how)
		if err != nil {
			return nil, err
		}
		cursors[i] = c
	}
	return cursors, nil
}

func (o *opener) every() (cursor, error) {
	if o.snapshot.Whole() {
		return &wholeCursor{count: o.docs}, nil
	}
	return o.live()
}

// live opens the documents that are not deleted. All its cursors share their marks.
func (o *opener) live() (cursor, error) {
	if o.liveMarks == nil {
		c, err := o.newSet()
		if err != nil {
			return nil, err
		}
		o.snapshot.MarkLive(c.marks)
		o.liveMarks = c.marks
	}
	return &setCursor{marks: o.liveMarks, count: o.docs}, nil
}

// leaf counts a term that is read.
func (o *opener) leaf() error {
	o.leaves++
	if o.leaves > o.limits.MaxLeaves {
		return dsl.Errorf(dsl.TooManyClauses, "the search reads more than %d terms of one index chunk [search.max.leaf.terms]", o.limits.MaxLeaves)
	}
	return o.ctx.Err()
}

func (o *opener) term(n termNode, scores bool) (cursor, error) {
	if err := o.leaf(); err != nil {
		return nil, err
	}
	var weigh *bm25
	if scores && weighed(n.field) {
		weigh = o.stats.weigh(n.field, n.term)
	}
	if o.isSharedID(n.field, n.term) {
		return o.sharedID(n, weigh)
	}
	return o.storedTerm(fieldTerm{n.field.IndexName(), n.term}, weigh)
}

// storedTerm opens one list of the index.
func (o *opener) storedTerm(t fieldTerm, weigh *bm25) (*termCursor, error) {
	postings, err := o.snapshot.Postings(t.field, []byte(t.term))
	if err != nil {
		return nil, err
	}
	return o.newTermCursor(postings, weigh)
}

// estimate returns about how many documents have a term. It is 0 only if none has.
func (o *opener) estimate(t fieldTerm) (uint64, error) {
	postings, err := o.snapshot.Postings(t.field, []byte(t.term))
	if err != nil {
		return 0, err
	}
	return postings.Count, nil
}

func (o *opener) exists(n existsNode) (cursor, error) {
	var cursors []cursor
	var names []string
	for _, f := range n.fields {
		if f.Kind != mapping.Timestamp && f.Kind != mapping.Dynamic && !f.IsEventTime() {
			names = append(names, f.Path)
			continue
		}
		some, err := o.rangeOf(rangeNode{field: f})
		if err != nil {
			return nil, err
		}
		cursors = append(cursors, some)
	}
	named, err := o.having(names...)
	if err != nil {
		return nil, err
	}
	return scored{o.newSomeOf(append(cursors, named), 1), 1}, nil
}

// having opens the documents that have one of the fields.
func (o *opener) having(paths ...string) (cursor, error) {
	if len(paths) == 0 {
		return emptyCursor{}, nil
	}
	sets, err := o.fieldSets(paths...)
	if err != nil {
		return nil, err
	}
	return o.anyTermIn(mapping.Field{Path: mapping.FieldsField}, sets)
}

// fieldSets returns the terms of FieldsField that include one of the fields. A document has one such term for a given
// field.
func (o *opener) fieldSets(paths ...string) (sets []string, err error) {
	if o.sets == nil {
		err := o.snapshot.EachTerm(mapping.FieldsField, nil, nil, func(term []byte, _ uint64) error {
			o.sets = append(o.sets, string(term))
			return nil
		})
		if err != nil {
			return nil, err
		}
		slices.Sort(o.sets)
		o.sets = slices.Compact(o.sets)
	}
	for _, set := range o.sets {
		if slices.ContainsFunc(paths, func(path string) bool { return mapping.HasField(set, path) }) {
			sets = append(sets, set)
		}
	}
	return sets, nil
}

func (o *opener) boolean(n boolNode, scores bool, how certainty) (cursor, error) {
	filters, err := o.all(n.filter, false, how)
	if err != nil || slices.ContainsFunc(filters, isEmpty) {
		return emptyCursor{}, err
	}
	must, err := o.all(n.must, scores, how)
	if err != nil || slices.ContainsFunc(must, isEmpty) {
		return emptyCursor{}, err
	}
	should, err := o.should(n, scores, how)
	if err != nil {
		return nil, err
	}
	var c cursor
	switch {
	case n.atLeast > 0:
		c = newAllOf(append(must, should), filters)
	case len(must)+len(filters) > 0:
		c = newAllOf(must, filters)
	default:
		c, err = o.every()
		if err != nil {
			return nil, err
		}
		c = scored{c, oneIf(len(n.should)+len(n.mustNot) == 0)}
	}
	if n.atLeast == 0 && len(n.should) > 0 && scores {
		c = &perhaps{must: c, should: should}
	}
	return o.not(c, n.mustNot, how)
}

// should opens the optional clauses of n. If none has to match, they affect only the score.
func (o *opener) should(n boolNode, scores bool, how certainty) (cursor, error) {
	if n.atLeast == 0 && !scores {
		return emptyCursor{}, nil
	}
	cursors, err := o.all(n.should, scores, how)
	return o.newSomeOf(cursors, max(1, n.atLeast)), err
}

// not returns c without the documents of nodes. If c holds all possible matches, only certain matches of nodes are
// removed, and vice versa.
func (o *opener) not(c cursor, nodes []node, how certainty) (cursor, error) {
	if len(nodes) == 0 {
		return c, nil
	}
	cursors, err := o.all(nodes, false, !how)
	if err := cmp.Or(err, o.limits.Memory.Add(blockCost)); err != nil {
		return nil, err
	}
	return &without{cursor: c, not: o.newSomeOf(cursors, 1)}, nil
}

// offset returns a document's offset.
func (o *opener) offset(doc uint64) int64 { return o.snapshot.ID(doc) }
