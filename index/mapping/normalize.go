package mapping

import (
	"bytes"
	"unicode"
	"unicode/utf8"

	"github.com/blevesearch/bleve/v2/analysis"
	"golang.org/x/text/unicode/norm"
)

// Unicode's word rules keep more together than a reader would search for: a run of katakana, a number with the Korean particle
// after it, and can’t. They also leave alone what only looks the same, such as a decomposed accent or a full-width letter. So
// each of their words is normalized (NFKC) and split further. A value also keeps the whole word, as it keeps a compound.

// syllabic has the scripts whose characters are each a word, although Unicode's rules join them.
var syllabic = []*unicode.RangeTable{unicode.Katakana, unicode.Hangul}

const prolongedSound = 'ー'

// wideDigitsAsLetters returns a text with the same offsets, in which the library's word rules keep a full-width number together.
func wideDigitsAsLetters(text []byte) []byte {
	isWideDigit := func(r rune) bool { return '０' <= r && r <= '９' }
	if !bytes.ContainsFunc(text, isWideDigit) {
		return text
	}
	return bytes.Map(func(r rune) rune {
		if isWideDigit(r) {
			return 'ａ'
		}
		return r
	}, text)
}

// addParts adds the words of t, which is a word by Unicode's rules and begins at t.Start in the input.
func (w *words) addParts(t *analysis.Token) {
	first := len(w.tokens)
	var part []byte
	start, closed := t.Start, false // closed: only a mark can continue part
	flush := func(end int) {
		if len(part) > 0 {
			w.addCut(foldCase(part, false), start, min(end, t.End), t.Type)
		}
		part, start = nil, end
	}
	if w.characters == nil {
		w.characters = new(norm.Iter)
	}
	characters := w.characters
	for characters.Init(norm.NFKC, t.Term); !characters.Done(); {
		at := t.Start + characters.Pos()
		character := characters.Next()
		r, _ := utf8.DecodeRune(character)
		switch {
		case unicode.Is(unicode.Cf, r): // invisible, like a soft hyphen
			continue
		case unicode.IsMark(r):
		case r == prolongedSound || unicode.In(r, syllabic...):
			flush(at)
			closed = true
		case unicode.IsLetter(r) || unicode.IsDigit(r) || r == '_' || r == '.' && len(part) > 0 && isDigit(part[len(part)-1]):
			if closed {
				flush(at)
			}
			closed = false
		default:
			flush(at)
			start = t.Start + characters.Pos()
			continue
		}
		part = append(part, character...)
	}
	flush(t.End)
	whole := foldCase(append([]byte(nil), t.Term...), false)
	switch parts := w.tokens[first:]; {
	case len(parts) == 0:
		w.addCut(whole, t.Start, t.End, t.Type)
	case len(whole) <= maxToken && string(whole) != string(parts[0].Term):
		w.wholes = append(w.wholes, &analysis.Token{Term: whole, Start: t.Start, End: t.End, Position: parts[0].Position, Type: t.Type})
	}
}
