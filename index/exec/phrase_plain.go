package exec

import (
	"bytes"

	"github.com/chronik-stream/chronik/index/mapping"
)

// plainPhrase looks for a phrase in ASCII texts without making tokens. One goroutine uses it.
type plainPhrase struct {
	wanted []byte // the terms as mapping.AppendWords has them; nil if the phrase needs tokens
	words  []byte
}

// newPlainPhrase takes a phrase on the words of a Dynamic field.
func newPlainPhrase(n phraseNode) *plainPhrase {
	wanted := []byte{' '}
	for i, t := range n.terms {
		if t.at != n.terms[0].at+i {
			return &plainPhrase{}
		}
		wanted = append(append(wanted, t.term...), ' ')
	}
	words, ok := mapping.AppendWords(nil, wanted)
	if n.slop > 0 || n.last != nil || len(n.terms) == 0 || !ok || !bytes.Equal(words, wanted) {
		return &plainPhrase{}
	}
	return &plainPhrase{wanted: wanted}
}

// OccursIn is phraseNode.OccursIn, if known is true.
func (p *plainPhrase) occursIn(text []byte) (has, known bool) {
	if p.wanted == nil {
		return false, false
	}
	if p.verbatimIn(text) {
		return true, true
	}
	return p.isAmongWords(text)
}

// verbatimIn reports whether the first verbatim occurrence of the phrase in a text consists of whole words. It does not split the
// rest of the text, which may be a stack trace.
func (p *plainPhrase) verbatimIn(text []byte) bool {
	phrase := p.wanted[1 : len(p.wanted)-1]
	at := bytes.Index(text, phrase)
	if at < 0 {
		return false
	}
	near := upToSpaces(text, at, at+len(phrase))
	if len(near) == len(phrase) {
		return true
	}
	has, _ := p.isAmongWords(near)
	return has
}

func (p *plainPhrase) isAmongWords(text []byte) (has, known bool) {
	p.words, known = mapping.AppendWords(p.words[:0], text)
	return known && bytes.Contains(p.words, p.wanted), known
}

// upToSpaces widens a part of a text to the white space around it, which ends a word in any text.
func upToSpaces(text []byte, start, end int) []byte {
	for start > 0 && text[start-1] != ' ' && text[start-1] != '\n' {
		start--
	}
	for end < len(text) && text[end] != ' ' && text[end] != '\n' {
		end++
	}
	return text[start:end]
}
