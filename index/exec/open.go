package exec

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	index "github.com/blevesearch/bleve_index_api"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/inverted"
	"github.com/chronik-stream/chronik/index/schema"
)

// opener opens the cursors of one search in one chunk. It closes them all together.
type opener struct {
	ctx    context.Context
	chunk  *Chunk
	direct *inverted.Snapshot // direct access to Reader's segments; nil if only Bleve can read them
	limits Limits
	stats  *Statistics
	docs   uint64 // in the chunk
	leaves int    // opened so far

	sets      []string // the terms of FieldsField, once they are needed
	liveMarks []uint64 // see live
	columns   map[schema.Field]*column
	closers   []func() error
	mapping   *schema.Mapping // of the program
	made      *schema.Mapping // of the chunk's documents
	decide    *decider        // checks every phrase that the index cannot decide; if nil, see certainty

	// optional means that a match of the query need not match all its clauses.
	optional bool

	// inOrder means that something that is open cannot go back to an earlier document, or only at the cost of reading
	// records again. Blocks then have one document, so that no aggregation runs ahead of another.
	inOrder bool

	numbered bool
	number   struct { // the offset read last
		doc    uint64
		offset int64
		id     [8]byte
	}
}

func (o *opener) close() {
	for _, c := range o.closers {
		_ = c() // closing a snapshot reader cannot lose data
	}
}

// certainty selects what to open for a phrase that the index cannot decide: all documents that may match, or only those
// that certainly do, of which there are none.
type certainty bool

const (
	maybe  certainty = false
	surely certainty = true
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
	case textNode:
		return o.text(n)
	case boolNode:
		return o.boolean(n, scores, how)
	case disMaxNode:
		cursors, err := o.all(n.nodes, scores, how)
		return newBestOf(cursors, n.tie), err
	case constantNode:
		inner, err := o.open(n.node, false, how)
		return scored{inner, 1}, err
	case boostNode:
		inner, err := o.open(n.node, scores, how)
		return boosted{inner, n.boost}, err
	}
	return nil, refusef(dsl.ParsingException, "query %T is not known", n)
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
	if o.direct != nil && o.direct.Whole() {
		return &wholeCursor{count: o.docs}, nil
	}
	if o.direct != nil {
		return o.live()
	}
	reader, err := o.chunk.Reader.DocIDReaderAll()
	if err != nil {
		return nil, err
	}
	o.closers = append(o.closers, reader.Close)
	return &everyCursor{reader: reader, count: o.docs}, nil
}

// live opens the documents that are not deleted. All its cursors share their marks.
func (o *opener) live() (cursor, error) {
	if o.liveMarks == nil {
		c, err := o.newSet()
		if err != nil {
			return nil, err
		}
		o.direct.MarkLive(c.marks)
		o.liveMarks = c.marks
	}
	return &setCursor{marks: o.liveMarks, count: o.docs}, nil
}

// leaf counts a term that is read.
func (o *opener) leaf() error {
	o.leaves++
	if o.leaves > o.limits.MaxLeaves {
		return refusef(dsl.TooManyClauses, "the search reads more than %d terms of one index chunk [search.max.leaf.terms]", o.limits.MaxLeaves)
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
func (o *opener) storedTerm(t fieldTerm, weigh *bm25) (cursor, error) {
	if o.direct == nil {
		return o.postings(t.field, t.term, weigh, false)
	}
	return o.directTerm(t, weigh)
}

func (o *opener) directTerm(t fieldTerm, weigh *bm25) (*termCursor, error) {
	if err := o.limits.Memory.Add(leafCost); err != nil {
		return nil, err
	}
	postings, err := o.direct.Postings(t.field, []byte(t.term))
	return &termCursor{postings: postings, weigh: weigh}, err
}

// countTerm returns how many documents one list of the index has.
func (o *opener) countTerm(t fieldTerm) (uint64, error) {
	if o.direct != nil {
		return o.direct.Count(t.field, []byte(t.term))
	}
	postings, err := o.chunk.Reader.TermFieldReader(o.ctx, []byte(t.term), t.field, false, false, false)
	if err != nil {
		return 0, err
	}
	defer postings.Close()
	return postings.Count(), o.ctx.Err()
}

// postings opens one term. It reads frequencies only if the scorer needs them.
func (o *opener) postings(field, term string, weigh *bm25, positions bool) (*postingsCursor, error) {
	if err := o.limits.Memory.Add(leafCost); err != nil {
		return nil, err
	}
	frequencies := weigh != nil && weigh.average > 0
	reader, err := o.chunk.Reader.TermFieldReader(o.ctx, []byte(term), field, frequencies, frequencies, positions)
	if err != nil {
		return nil, err
	}
	o.closers = append(o.closers, reader.Close)
	return &postingsCursor{reader: reader, count: reader.Count(), weigh: weigh}, nil
}

func (o *opener) exists(n existsNode) (cursor, error) {
	var cursors []cursor
	var names []string
	for _, f := range n.fields {
		if f.Kind != schema.Timestamp && f.Kind != schema.Dynamic && !f.IsEventTime() {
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
	return scored{newSomeOf(append(cursors, named), 1), 1}, err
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
	return o.anyTerm(schema.FieldsField, sets)
}

// fieldSets returns the terms of FieldsField that include one of the fields. A document has one such term for a given
// field.
func (o *opener) fieldSets(paths ...string) (sets []string, err error) {
	if o.sets == nil {
		dict, err := o.chunk.Reader.FieldDict(schema.FieldsField)
		if err != nil {
			return nil, err
		}
		defer dict.Close()
		for {
			entry, err := dict.Next()
			if err != nil {
				return nil, err
			}
			if entry == nil {
				break
			}
			o.sets = append(o.sets, entry.Term)
		}
	}
	for _, set := range o.sets {
		if slices.ContainsFunc(paths, func(path string) bool { return schema.HasField(set, path) }) {
			sets = append(sets, set)
		}
	}
	return sets, nil
}

func (o *opener) ids(n idsNode) (cursor, error) {
	var terms []string
	for _, offset := range n.offsets[o.chunk.Partition] {
		if offset >= o.chunk.Base && offset < o.chunk.End {
			terms = append(terms, schema.OffsetTerm(offset))
		}
	}
	return o.anyTerm(schema.IDField, terms)
}

func (o *opener) boolean(n boolNode, scores bool, how certainty) (cursor, error) {
	must, err := o.all(n.must, scores, how)
	if err != nil {
		return nil, err
	}
	filters, err := o.all(n.filter, false, how)
	if err != nil {
		return nil, err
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
	return newSomeOf(cursors, max(1, n.atLeast)), err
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
	return &without{cursor: c, not: newSomeOf(cursors, 1)}, nil
}

// offset returns a document's offset. It caches the last one, which the bounds, the sort key and the hit may each need.
func (o *opener) offset(doc uint64) (int64, error) {
	if o.direct != nil {
		return o.direct.ID(doc), nil
	}
	if o.numbered && o.number.doc == doc {
		return o.number.offset, nil
	}
	id, err := o.chunk.Reader.ExternalID(index.NewIndexInternalID(o.number.id[:], doc))
	if err != nil {
		return 0, err
	}
	offset, ok := schema.ParseOffset([]byte(id))
	if !ok {
		return 0, fmt.Errorf("document %d of the index has the id %q, which is no offset", doc, id)
	}
	o.numbered, o.number.doc, o.number.offset = true, doc, offset
	return offset, nil
}
