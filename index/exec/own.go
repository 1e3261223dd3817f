package exec

import (
	"cmp"
	"slices"
	"sort"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
)

// Names of the built-in fields of every record. They are not indexed, because they follow from a record's position, or
// for an _id from its key.
const (
	offsetField    = "_offset"
	partitionField = "_partition"
	indexField     = "_index"
	placeField     = "_shard_doc" // a dsl.Place, which is unique
)

// ownFields describes the built-in fields for queries, sorts and aggregations.
var ownFields = map[string]mapping.Field{
	offsetField:     {Path: offsetField, Kind: mapping.Long},
	partitionField:  {Path: partitionField, Kind: mapping.Long},
	indexField:      {Path: indexField, Kind: mapping.Keyword},
	mapping.IDField: {Path: mapping.IDField, Kind: mapping.Keyword},
	placeField:      {Path: placeField, Kind: mapping.Keyword},
}

// notSearched lists names that have another meaning in a search or its response.
var notSearched = []string{scoreKey, docKey, "_source", "_headers", "_type"}

// ownTerm returns the term of a built-in field for the record at a position.
func ownTerm(path string, at dsl.Place) string {
	switch path {
	case offsetField:
		return mapping.LongTerm(at.Offset)
	case partitionField:
		return mapping.LongTerm(int64(at.Partition))
	case indexField:
		return at.Topic
	case mapping.IDField:
		return at.ID.String()
	}
	return at.String()
}

// sameInChunk reports whether all records of a chunk have the same value of f.
func sameInChunk(f mapping.Field) bool { return f.Path == indexField || f.Path == partitionField }

// ownNode matches the documents whose built-in field matches the leaf node.
type ownNode struct {
	field mapping.Field
	node  node
}

// own compiles a leaf on a built-in field. All records of a plan belong to one topic.
func (c *compiler) own(f mapping.Field, leaf node) node {
	n := ownNode{f, leaf}
	switch leaf.(type) {
	case noneNode, allNode, droppedNode:
		return leaf
	}
	if f.Path != indexField {
		return n
	}
	c.mapping.aliases = true
	_, isRange := leaf.(rangeNode) // it compares the value that a sort would
	if n.takes(c.topic) || !isRange && slices.ContainsFunc(c.search.Aliases[c.topic], n.takes) {
		return constantNode{allNode{}}
	}
	return noneNode{}
}

// NeedsAliases reports whether the search has a query on _index, so that the plan depends on dsl.Search.Aliases.
func (p *Plan) NeedsAliases() bool { return p.program.asked.aliases }

func (n ownNode) matches(at dsl.Place) bool { return n.takes(ownTerm(n.field.Path, at)) }

func (n ownNode) takes(term string) bool {
	switch leaf := n.node.(type) {
	case termNode:
		return term == leaf.term
	case anyTermNode:
		return slices.Contains(leaf.terms, term)
	case patternNode:
		return leaf.pattern.Score(term) > 0
	case rangeNode:
		return leaf.interval.Contains([]byte(term))
	}
	return false
}

func (o *opener) own(n ownNode) (cursor, error) {
	if n.field.Path == partitionField && !n.matches(o.place(0)) {
		return emptyCursor{}, nil
	}
	if r, is := n.node.(rangeNode); is && n.field.Path == offsetField {
		from := func(term string) int64 { // the first offset that does not sort before term
			return int64(sort.Search(int(o.chunk.End), func(offset int) bool { return mapping.LongTerm(int64(offset)) >= term }))
		}
		return o.offsetsIn(from(r.interval.Lo), from(cmp.Or(r.interval.End, "\xff")))
	}
	every, err := o.every()
	if err != nil || n.field.Path == partitionField {
		return every, err
	}
	termOf := o.ownTerms(n.field.Path)
	return &checked{cursor: every, accept: func(doc uint64) (bool, error) {
		term, err := termOf(doc)
		return n.takes(term), err
	}}, nil
}

// place returns the position of the record at an offset of the chunk.
func (o *opener) place(offset int64) dsl.Place {
	return dsl.Place{Topic: o.chunk.Topic, ID: dsl.ID{Partition: o.chunk.Partition, Offset: offset}}
}
