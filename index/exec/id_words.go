package exec

import (
	"cmp"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
)

// A chunk indexes a string that is one id only as a whole, so a search for words also looks for ids in the
// fields that mapping.Mapping.IDSources lists. An id scores like a keyword, whichever of them has it.

// isSharedID reports whether a term of f may be indexed under other fields.
func (o *opener) isSharedID(f mapping.Field, term string) bool {
	return f.Kind == mapping.Text && mapping.IsID([]byte(term)) && o.made.SharesIDs(f)
}

// homesOf returns the fields of the index and their terms that together have the documents of a term of f.
func (o *opener) homesOf(f mapping.Field, term string) []fieldTerm {
	homes := []fieldTerm{{f.IndexName(), term}}
	if o.isSharedID(f, term) {
		for _, name := range o.made.IDSources(f) {
			homes = append(homes, fieldTerm{name, mapping.IDPrefix + term})
		}
	}
	return homes
}

// sharedID opens the documents with an id. weigh may be nil.
func (o *opener) sharedID(n termNode, weigh *bm25) (cursor, error) {
	var cursors []cursor
	for _, home := range o.homesOf(n.field, n.term) {
		postings, err := o.snapshot.Postings(home.field, []byte(home.term))
		if err != nil {
			return nil, err
		}
		if postings.Count == 0 {
			continue
		}
		c, err := o.newTermCursor(postings, nil)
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
		return scored{o.newSomeOf(cursors, 1), 1}, nil
	}
	return scored{o.newSomeOf(cursors, 1), weigh.score(1, 0)}, nil
}

// anyTermIn opens the documents that have any of the terms of a field, which score 1.
func (o *opener) anyTermIn(f mapping.Field, terms []string) (cursor, error) {
	if len(terms) == 0 {
		return emptyCursor{}, nil
	}
	if len(terms) == 1 {
		return o.term(termNode{f, terms[0]}, false)
	}
	_, words := f.ValuesField()
	sparse := words || f.Kind == mapping.Dynamic // each value of the query is there in several forms, so only those count that exist
	return o.marked(func(m *segment.Marker) error {
		for _, term := range terms {
			read := !sparse && !o.isSharedID(f, term)
			for _, home := range o.homesOf(f, term) {
				found, err := m.Add(home.field, []byte(home.term))
				if err := cmp.Or(err, o.ctx.Err()); err != nil {
					return err
				}
				read = read || found
			}
			if !read {
				continue
			}
			if err := o.leaf(); err != nil {
				return err
			}
		}
		return nil
	})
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
	for _, name := range o.made.IDSources(f) {
		within := mapping.Interval{Lo: mapping.IDPrefix + i.Lo, End: mapping.IDPrefix + i.End}
		if i.End == "" {
			within.End += "\xff"
		}
		all = append(all, termSpan{name, within, func(term []byte) bool {
			word := term[len(mapping.IDPrefix):] // every term in the interval has the prefix
			return (accept == nil || accept(word)) && mapping.IsID(word)
		}, mapping.IDPrefix, notInIDs})
	}
	return all
}
