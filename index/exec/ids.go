package exec

import (
	"slices"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
)

// The id of a record is the _id that it was written with, which is its key, or else PARTITION-OFFSET.

// idsNode matches the records with one of some ids.
type idsNode struct {
	keys    []string          // the terms of all ids, sorted
	offsets map[int32][]int64 // of the ids that are positions, by partition
	allKeys bool              // search.latest: any record's key names it too
}

var (
	keyField        = mapping.Field{Path: mapping.KeyField, Kind: mapping.Keyword}
	identifiedField = mapping.Field{Path: mapping.IdentifiedField, Kind: mapping.Keyword}
)

// ids also matches the values whose own field _id has one of the ids, as those of MongoDB do.
func (c *compiler) ids(q dsl.IDs) (node, error) {
	_ = c.limits.Memory.Add(2 * hashCost * int64(len(q.Values))) // compile checks the Meter
	m := c.mapping.mapping
	n := idsNode{offsets: map[int32][]int64{}, allKeys: m.Config().Latest}
	own := dsl.Terms{Field: mapping.OwnPrefix + mapping.IDField}
	for _, id := range q.Values {
		n.keys = append(n.keys, mapping.KeyTerm([]byte(id)))
		own.Values = append(own.Values, dsl.Value{Kind: dsl.String, Text: id})
		if at, ok := dsl.ParseID(id); ok {
			n.offsets[at.Partition] = append(n.offsets[at.Partition], at.Offset)
		}
	}
	slices.Sort(n.keys)
	for _, offsets := range n.offsets {
		slices.Sort(offsets)
	}
	if _, has := m.Field(own.Field); !has {
		return n, nil
	}
	inValue, err := c.node(own)
	return constantNode{anyOf(n, inValue)}, err
}

func (o *opener) ids(n idsNode) (cursor, error) {
	var terms []string
	for _, offset := range n.offsets[o.chunk.Partition] {
		if offset >= o.chunk.Base && offset < o.chunk.End {
			terms = append(terms, mapping.OffsetTerm(offset))
		}
	}
	byPosition, err := o.anyTermIn(mapping.Field{Path: mapping.IDField}, terms)
	if err != nil {
		return nil, err
	}
	identified := o.snapshot.Column(mapping.IdentifiedField)
	having := func(c cursor, want bool) cursor {
		return newChecked(c, func(doc uint64) (bool, error) {
			ordinal, _ := identified.Ordinal(doc)
			return ordinal > 0 == want, nil
		})
	}
	if !n.allKeys && identified.Ordinals() == 1 {
		return scored{byPosition, 1}, nil
	}
	byKey, err := o.anyTermIn(keyField, n.keys)
	if err != nil {
		return nil, err
	}
	if !n.allKeys {
		byKey = having(byKey, true)
	}
	return scored{o.newSomeOf([]cursor{having(byPosition, false), byKey}, 1), 1}, nil
}

func (n idsNode) matchedBy(x *recordReader) bool {
	_, byPosition := slices.BinarySearch(n.offsets[x.partition], x.offset)
	if x.key == nil {
		return byPosition
	}
	_, byKey := slices.BinarySearch(n.keys, mapping.KeyTerm(x.key))
	return byPosition && !x.identified || byKey && (x.identified || n.allKeys)
}

// ownTerms returns a function for the term that a built-in field has in each document.
func (o *opener) ownTerms(path string) func(doc uint64) (string, error) {
	ofPlace := func(doc uint64) (string, error) { return ownTerm(path, o.place(o.offset(doc))), nil }
	if path != mapping.IDField {
		return ofPlace
	}
	identified, keys := o.snapshot.Column(identifiedField.Path), o.indexColumn(keyField)
	return func(doc uint64) (string, error) {
		if ordinal, _ := identified.Ordinal(doc); ordinal == 0 {
			return ofPlace(doc)
		}
		terms, err := keys.terms(doc)
		if len(terms) == 0 {
			return "", err
		}
		return string(terms[0]), err
	}
}
