package exec

import (
	"cmp"

	"github.com/chronik-stream/chronik/index/mapping"
)

// A chunk indexes a word that looks like an id in one field only, so a search for words also looks for ids in the
// fields that mapping.Mapping.IDSources lists. An id scores like a keyword, whichever of them has it.

// isSharedID reports whether a term of f may be indexed under other fields.
func (o *opener) isSharedID(f mapping.Field, term string) bool {
	return f.Kind == mapping.Text && mapping.IsID([]byte(term)) && o.made.SharesIDs(f)
}

// homesOf returns the fields of the index and their terms that together have the documents of a term of f.
func (o *opener) homesOf(f mapping.Field, term string) []fieldTerm {
	homes := []fieldTerm{{f.IndexName(), term}}
	if o.isSharedID(f, term) {
		for _, source := range o.made.IDSources(f) {
			homes = append(homes, fieldTerm{source.Name, source.Prefix + term})
		}
	}
	return homes
}

// sharedID opens the documents with an id. weigh may be nil.
func (o *opener) sharedID(n termNode, weigh *bm25) (cursor, error) {
	var cursors []cursor
	for _, home := range o.homesOf(n.field, n.term) {
		docs, err := o.countTerm(home)
		if err != nil {
			return nil, err
		}
		if docs == 0 {
			continue
		}
		c, err := o.storedTerm(home, nil)
		if err != nil {
			return nil, err
		}
		cursors = append(cursors, c)
	}
	if len(cursors) > 1 {
		if err := o.limits.Memory.Add(unionCost); err != nil {
			return nil, err
		}
	}
	if weigh == nil {
		return scored{newSomeOf(cursors, 1), 1}, nil
	}
	return scored{newSomeOf(cursors, 1), weigh.score(1, 0)}, nil
}

// anyTermIn is like anyTerm, for a field of the mapping.
func (o *opener) anyTermIn(f mapping.Field, terms []string) (cursor, error) {
	var own []string
	var cursors []cursor
	for _, term := range terms {
		if !o.isSharedID(f, term) {
			own = append(own, term)
			continue
		}
		c, err := o.sharedID(termNode{f, term}, nil)
		if err == nil && !isEmpty(c) {
			cursors, err = append(cursors, c), o.leaf()
		}
		err = cmp.Or(err, o.ctx.Err())
		if err != nil {
			return nil, err
		}
	}
	var c cursor
	var err error
	if _, words := f.ValuesField(); words || f.Kind == mapping.Dynamic {
		c, err = o.anyOf(f.IndexName(), own, true) // each value of the query is there in several forms
	} else {
		c, err = o.anyTerm(f.IndexName(), own)
	}
	if err != nil || len(cursors) == 0 {
		return c, err
	}
	return scored{newSomeOf(append(cursors, c), 1), 1}, nil
}

// termSpan is the terms of an index field that lie in an interval and pass accept, which may be nil.
type termSpan struct {
	field string
	mapping.Interval
	accept func(term []byte) bool
	prefix string // is not part of the word

	separators string // no term that passes has one of these bytes
}

// notInIDs are common in the strings among which ids are looked for.
const notInIDs = " /-:"

// termSpans returns the spans that hold the terms of f which lie in an interval and pass accept. The first span is f's
// own.
func (o *opener) termSpans(f mapping.Field, i mapping.Interval, accept func(term []byte) bool) []termSpan {
	all := []termSpan{{field: f.IndexName(), Interval: i, accept: accept}}
	for _, source := range o.made.IDSources(f) {
		skip, within := len(source.Prefix), mapping.Interval{Lo: source.Prefix + i.Lo, End: source.Prefix + i.End}
		if i.End == "" {
			within.End += "\xff"
		}
		all = append(all, termSpan{source.Name, within, func(term []byte) bool {
			word := term[skip:] // every term in the interval has the prefix
			return (accept == nil || accept(word)) && mapping.IsID(word)
		}, source.Prefix, notInIDs})
	}
	return all
}
