package exec

import (
	"slices"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/schema"
)

// Names of what every record has beside its fields. The index has no terms of them: they are known from where a record is.
const (
	offsetField    = "_offset"
	partitionField = "_partition"
	indexField     = "_index"
	placeField     = "_shard_doc" // dsl.Place: no two records have the same
)

// ownFields are what these are for queries, sorts and aggregations.
var ownFields = map[string]schema.Field{
	offsetField:    {Path: offsetField, Kind: schema.Long},
	partitionField: {Path: partitionField, Kind: schema.Long},
	indexField:     {Path: indexField, Kind: schema.Keyword},
	schema.IDField: {Path: schema.IDField, Kind: schema.Keyword},
	placeField:     {Path: placeField, Kind: schema.Keyword},
}

// notSearched lists names that have another meaning in a search or its response.
var notSearched = []string{scoreKey, docKey, "_source", "_headers", "_type"}

// ownTerm is the term of an own field for the record at a place.
func ownTerm(path string, at dsl.Place) string {
	switch path {
	case offsetField:
		return schema.LongTerm(at.Offset)
	case partitionField:
		return schema.LongTerm(int64(at.Partition))
	case indexField:
		return at.Topic
	case schema.IDField:
		return at.ID.String()
	}
	return at.String()
}

// ownNode is the documents whose term of an own field node matches, which is a leaf.
type ownNode struct {
	field schema.Field
	node  node
}

// own compiles a leaf on a built-in field. All records of a plan belong to one topic.
func (c *compiler) own(f schema.Field, leaf node) node {
	n := ownNode{f, leaf}
	switch leaf.(type) {
	case noneNode, allNode, droppedNode:
		return leaf
	}
	switch {
	case f.Path != indexField:
		return n
	case n.matches(dsl.Place{Topic: c.topic}):
		return constantNode{allNode{}}
	}
	return noneNode{}
}

func (n ownNode) matches(at dsl.Place) bool {
	term := ownTerm(n.field.Path, at)
	switch leaf := n.node.(type) {
	case termNode:
		return term == leaf.term
	case anyTermNode:
		return slices.Contains(leaf.terms, term)
	case patternNode:
		return leaf.pattern.score(term) > 0
	case rangeNode:
		return leaf.interval.Contains([]byte(term))
	}
	return false
}

func (o *opener) own(n ownNode) (cursor, error) {
	if n.field.Path == partitionField && !n.matches(o.place(0)) {
		return emptyCursor{}, nil
	}
	every, err := o.every()
	if err != nil || n.field.Path == partitionField {
		return every, err
	}
	return &checked{cursor: every, accept: func(doc uint64) (bool, error) {
		offset, err := o.offset(doc)
		return n.matches(o.place(offset)), err
	}}, nil
}

// place is where the record at an offset of the chunk is.
func (o *opener) place(offset int64) dsl.Place {
	return dsl.Place{Topic: o.chunk.Topic, ID: dsl.ID{Partition: o.chunk.Partition, Offset: offset}}
}
