package mapping

import (
	"unicode/utf8"

	"github.com/blevesearch/bleve/v2/analysis"
	"golang.org/x/text/unicode/norm"
)

// maxToken is the length in bytes at which a run of letters and digits is split into several tokens, as in
// Elasticsearch's standard tokenizer. A base64 blob is not a word.
const maxToken = 255

// tokenizer makes case-folded (foldCase) tokens from runs of letters, digits and '_'. It first splits the text at every
// other ASCII character, except a period between two digits, so addresses, decimals and versions are single words, as
// in Elasticsearch. ASCII pieces are tokens. Other pieces go through Unicode word segmentation (everyScript) one at a
// time, so that an accented letter affects only its own word and not its neighbors. See also escapes.go and normalize.go.
//
//	GET /café/v1.2?x_id=7 from 10.0.0.1:80   ->   get café v1.2 x_id 7 from 10.0.0.1 80
type tokenizer struct{}

// Tokenize does not modify input, but terms may point into it.
func (tokenizer) Tokenize(input []byte) analysis.TokenStream {
	w := words{input: input}
	w.split()
	return w.tokens
}

func (w *words) split() {
	for w.next() {
		if !w.ascii {
			w.unicode()
			continue
		}
		for start := w.start; start < w.end; start += maxToken {
			end := min(start+maxToken, w.end)
			w.add(w.lower(start, end), start, end, analysis.AlphaNumeric)
		}
	}
}

// class maps each byte to its class in the tokenizer.
var class = func() (c [256]byte) {
	for b := range c {
		switch {
		case b >= utf8.RuneSelf:
			c[b] = notASCII
		case 'A' <= b && b <= 'Z':
			c[b] = upper
		case 'a' <= b && b <= 'z', '0' <= b && b <= '9', b == '_':
			c[b] = letter
		}
	}
	return c
}()

const (
	separator = iota
	letter
	upper
	notASCII
)

// words is the state of one Tokenize.
type words struct {
	input   []byte
	lowered []byte // input in lower case, built at the first capital letter
	tokens  analysis.TokenStream
	wholes  analysis.TokenStream // see addParts
	slab    []analysis.Token

	characters *norm.Iter // large, so it is made only for text that is not ASCII

	start, end int  // the piece that next found
	ascii      bool // the piece is all ASCII
	capitals   bool // the piece has capital letters, if it is ASCII
}

// next finds the next piece between separators.
func (w *words) next() bool {
	i := w.end
	for i < len(w.input) && class[w.input[i]] == separator {
		if mayBeginCode[w.input[i]] {
			i += max(ColorCodeLength(w.input[i:])-1, 0)
		}
		i++
	}
	w.start = i
	var seen [4]bool
	for i < len(w.input) && (class[w.input[i]] != separator || w.isPoint(i)) {
		seen[class[w.input[i]]] = true
		i++
	}
	w.end, w.ascii, w.capitals = i, !seen[notASCII], seen[upper]
	return w.start < w.end
}

// isPoint reports whether the separator at i is a period between two digits.
func (w *words) isPoint(i int) bool {
	return w.input[i] == '.' && i > w.start && i+1 < len(w.input) && isDigit(w.input[i-1]) && isDigit(w.input[i+1])
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func (w *words) lower(start, end int) []byte {
	if !w.capitals {
		return w.input[start:end:end]
	}
	if w.lowered == nil {
		w.lowered = make([]byte, len(w.input))
	}
	term := w.lowered[start:end:end]
	for i, c := range w.input[start:end] {
		if class[c] == upper {
			c += 'a' - 'A'
		}
		term[i] = c
	}
	return term
}

// unicode makes tokens of a piece that is not all ASCII. Bytes that are not UTF-8 separate too.
func (w *words) unicode() {
	for start := w.start; start < w.end; {
		end := start
		for end < w.end {
			r, size := utf8.DecodeRune(w.input[end:w.end])
			if r == utf8.RuneError && size == 1 {
				break
			}
			end += size
		}
		done := start
		for _, t := range (everyScript{}).Tokenize(wideDigitsAsLetters(w.input[start:end])) {
			t.Start, t.End = start+t.Start, start+t.End
			t.Term = w.input[t.Start:t.End]
			if t.Start >= done { // the parts of a long word have the same range
				w.addParts(t)
			}
			done = t.End
		}
		start = end + 1
	}
}

// addCut adds a word, split into parts if it is too long. Each part represents the whole word.
func (w *words) addCut(term []byte, start, end int, kind analysis.TokenType) {
	for len(term) > maxToken {
		cut := maxToken
		for !utf8.RuneStart(term[cut]) {
			cut--
		}
		w.add(term[:cut], start, end, kind)
		term = term[cut:]
	}
	w.add(term, start, end, kind)
}

func (w *words) add(term []byte, start, end int, kind analysis.TokenType) {
	if len(w.slab) == 0 {
		w.grow()
	}
	t := &w.slab[0]
	w.slab = w.slab[1:]
	*t = analysis.Token{Term: term, Start: start, End: end, Position: len(w.tokens) + 1, Type: kind}
	w.tokens = append(w.tokens, t)
}

// grow makes room for as many tokens as the rest of the text would have with words of six characters.
func (w *words) grow() {
	n := 1 + (len(w.input)-w.start)/7
	w.slab = make([]analysis.Token, n)
	if w.tokens == nil {
		w.tokens = make(analysis.TokenStream, 0, n)
	}
}
