package exec

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
)

// A chunk indexes a value that is one id only as a whole, so a search for words also looks for ids in the
// fields that mapping.Mapping.IDSources lists. An id scores like a keyword, whichever of them has it.

// isSharedID reports whether a term of f may be indexed under other fields.
func (o *opener) isSharedID(f mapping.Field, term string) bool {
	return f.Kind == mapping.Text && (mapping.IsID([]byte(term)) || isNumberIn(f, term)) && o.made.SharesIDs(f)
}

// isNumberIn reports whether a word of f may be a JSON number. The words of a path are only those of its strings.
func isNumberIn(f mapping.Field, word string) bool {
	return f.Path == mapping.ValueField && mapping.IsNumberID([]byte(word))
}

// homesOf returns the fields of the index and their terms that together have the documents of a term of f.
func (o *opener) homesOf(f mapping.Field, term string) (homes []fieldTerm, _ error) {
	homes = []fieldTerm{{f.IndexName(), term}}
	if !o.isSharedID(f, term) {
		return homes, nil
	}
	for _, name := range o.made.IDSources(f) {
		if isNumberIn(f, term) {
			number, _ := mapping.ScalarTerm(term)
			homes = append(homes, fieldTerm{name, number})
		}
		if !mapping.IsID([]byte(term)) {
			continue
		}
		spellings, _, err := o.spellingsOf(name, term)
		if err != nil {
			return nil, err
		}
		for _, spelling := range spellings {
			homes = append(homes, fieldTerm{name, spelling})
		}
	}
	return homes, nil
}

// spellingsOf returns the ways in which the ids of a field may begin with a text in lower case, as the starts of terms. capitals
// reports whether the field has any id with capitals.
func (o *opener) spellingsOf(field, text string) (starts []string, capitals bool, _ error) {
	fields, err := o.snapshot.CountTerms(mapping.CapitalIDsField, []byte(field), []byte(field+"\x00"))
	if err != nil || fields == 0 {
		return []string{mapping.IDPrefix + text}, false, err
	}
	starts = []string{mapping.IDPrefix}
	for i := 0; i < len(text) && len(starts) > 0; i++ {
		var longer []string
		for _, start := range starts {
			for _, c := range casesOf(text[i]) {
				terms, err := o.snapshot.CountTerms(field, []byte(start+c), []byte(start+c+"\xff"))
				if err := cmp.Or(err, o.ctx.Err()); err != nil {
					return nil, true, err
				}
				if terms > 0 {
					longer = append(longer, start+c)
				}
			}
		}
		starts = longer
	}
	return starts, true, nil
}

func casesOf(c byte) []string {
	if 'a' <= c && c <= 'z' {
		return []string{string(c), string(c - 'a' + 'A')}
	}
	return []string{string([]byte{c})}
}

// sharedID opens the documents with an id. weigh may be nil.
func (o *opener) sharedID(n termNode, weigh *bm25) (cursor, error) {
	homes, err := o.homesOf(n.field, n.term)
	if err != nil {
		return nil, err
	}
	var cursors []cursor
	for _, home := range homes {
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

// docsWith counts the documents that have a term. One may have an id in several fields.
func (o *opener) docsWith(n termNode) (docs uint64, _ error) {
	if !o.isSharedID(n.field, n.term) {
		return o.snapshot.Count(n.field.IndexName(), []byte(n.term))
	}
	all, err := o.sharedID(n, nil)
	if err != nil {
		return 0, err
	}
	if term, is := documentsOf(all).(*termCursor); is && term.postings.Exact {
		return term.postings.Count, nil
	}
	buffer := o.newBlock()
	for from := uint64(0); from != end && err == nil; {
		var block []uint32
		block, from, err = all.fill(from, buffer)
		docs += uint64(len(block))
	}
	return docs, err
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
			homes, err := o.homesOf(f, term)
			for i := 0; i < len(homes) && err == nil; i++ {
				var found bool
				found, err = m.Add(homes[i].field, []byte(homes[i].term))
				read = read || found
			}
			if err == nil && read {
				err = o.leaf()
			}
			if err := cmp.Or(err, o.ctx.Err()); err != nil {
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

	text       segment.Contained // is in every term that passes
	separators string            // no term that passes has one of these bytes
}

// notInIDs are common in the strings among which ids are looked for.
const notInIDs = " /-:"

// idSpans returns the spans of other fields that hold the words of f which own describes.
func (o *opener) idSpans(f mapping.Field, own termSpan) (spans []termSpan, _ error) {
	wanted := func(word []byte) bool { return own.Contains(word) && (own.accept == nil || own.accept(word)) }
	start := own.Lo // of all those words
	for !strings.HasPrefix(own.End, start) {
		start = start[:len(start)-1]
	}
	var numbers []mapping.Interval
	if f.Path == mapping.ValueField && countOthers([]byte(start)) == 0 && countOthers(own.text.Bytes) <= own.text.Lacking {
		numbers = mapping.NumberIDs(start)
	}
	var spelled []byte
	wantedNumber := func(term []byte) bool {
		n, whole := mapping.WholeOf(term)
		spelled = strconv.AppendInt(spelled[:0], n, 10)
		return whole && mapping.IsNumberID(spelled) && wanted(spelled)
	}
	for _, name := range o.made.IDSources(f) {
		starts, capitals, err := o.spellingsOf(name, start)
		if err != nil {
			return nil, err
		}
		s := termSpan{field: name, text: own.text, separators: notInIDs, accept: func(term []byte) bool {
			word := term[len(mapping.IDPrefix):] // every term in the interval has the prefix
			if capitals {
				spelled = mapping.AppendLower(spelled[:0], word)
				word = spelled
			}
			return wanted(word) && mapping.IsID(word)
		}}
		for _, spelling := range starts {
			s.Interval = mapping.Interval{Lo: mapping.IDPrefix + own.Lo, End: mapping.IDPrefix + cmp.Or(own.End, "\xff")}
			if capitals {
				s.Interval, s.text = mapping.Interval{Lo: spelling, End: spelling + "\xff"}, segment.Contained{}
			}
			spans = append(spans, s)
		}
		for _, ofLength := range numbers {
			larger, err := o.snapshot.CountTerms(name, []byte(ofLength.Lo), mapping.TypeEnd([]byte(ofLength.Lo)))
			if err != nil {
				return nil, err
			}
			if larger == 0 {
				break
			}
			spans = append(spans, termSpan{field: name, Interval: ofLength, accept: wantedNumber})
		}
	}
	return spans, nil
}

// countOthers returns how many bytes of a text are not digits.
func countOthers(text []byte) (n int) {
	for _, c := range text {
		if c < '0' || c > '9' {
			n++
		}
	}
	return n
}
