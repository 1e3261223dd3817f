package mapping

import (
	"unicode"
	"unicode/utf8"

	"github.com/blevesearch/bleve/v2/analysis"
	segmenter "github.com/blevesearch/bleve/v2/analysis/tokenizer/unicode"
)

// everyScript tokenizes by Unicode's word rules. It also handles text that these rules leave to dictionaries or do not
// count as words:
//
//	สวัสดี      a token for each character with its marks: a search matches them as a phrase
//	🚀 👩‍💻      an emoji is a word
//	𞤀𞤣𞤤𞤢𞤥     letters that are newer than the library's tables form words too
//
// Tokens longer than maxToken are split, as in tokenizer.
type everyScript struct{}

var byUnicode = segmenter.NewUnicodeTokenizer()

func (everyScript) Tokenize(input []byte) analysis.TokenStream {
	found := byUnicode.Tokenize(input)
	var all analysis.TokenStream // nil while found has all tokens
	at := 0
	for i, t := range found {
		more := missed(input, at, t.Start)
		if all == nil && (len(more) > 0 || len(t.Term) > maxToken) {
			all = append(make(analysis.TokenStream, 0, len(found)+len(more)+1), found[:i]...)
		}
		at = t.End
		if all != nil {
			all = append(append(all, more...), cut(t)...)
		}
	}
	if more := missed(input, at, len(input)); all != nil || len(more) > 0 {
		if all == nil {
			all = found
		}
		all = append(all, more...)
		for i, t := range all {
			t.Position = i + 1
		}
		return all
	}
	return found
}

// cut splits t into parts of at most maxToken bytes. Each part represents the whole token.
func cut(t *analysis.Token) (parts analysis.TokenStream) {
	for term := t.Term; len(term) > 0; {
		end := min(len(term), maxToken)
		for end < len(term) && !utf8.RuneStart(term[end]) {
			end--
		}
		part := *t
		part.Term, term = term[:end:end], term[end:]
		parts = append(parts, &part)
	}
	return parts
}

// unbroken lists the scripts that are written without spaces, and need a dictionary for word boundaries.
var unbroken = []*unicode.RangeTable{
	unicode.Thai, unicode.Lao, unicode.Khmer, unicode.Myanmar, unicode.Tai_Le, unicode.New_Tai_Lue, unicode.Tai_Tham, unicode.Tai_Viet, unicode.Ahom,
}

// emoji lists the pictographic blocks, including arrows and clocks that phones show as emoji.
var emoji = &unicode.RangeTable{
	R16: []unicode.Range16{{0x203c, 0x2049, 0x0d}, {0x231a, 0x231b, 1}, {0x23e9, 0x23fa, 1}, {0x2600, 0x27bf, 1}, {0x2b05, 0x2b07, 1}, {0x2b1b, 0x2b1c, 1}, {0x2b50, 0x2b55, 5}},
	R32: []unicode.Range32{{0x1f000, 0x1f3fa, 1}, {0x1f400, 0x1faff, 1}},
}

const zeroWidthJoiner = '\u200d'

// missed makes tokens of what Unicode's rules left out in input[from:to].
func missed(input []byte, from, to int) (tokens analysis.TokenStream) {
	for at := from; at < to; {
		if input[at] < utf8.RuneSelf {
			at++
			continue
		}
		first, size := utf8.DecodeRune(input[at:to])
		if !unicode.In(first, emoji) && !unicode.IsLetter(first) && !unicode.IsDigit(first) {
			at += size
			continue
		}
		end := at + size + extent(first, input[at+size:to])
		tokens = append(tokens, &analysis.Token{Term: input[at:end:end], Start: at, End: end, Type: analysis.AlphaNumeric})
		at = end
	}
	return tokens
}

// extent is how many bytes of rest belong to the token that begins with first.
func extent(first rune, rest []byte) (n int) {
	word := unicode.IsLetter(first) && !unicode.In(first, unbroken...)
	flag := isFlagHalf(first)
	for joined := false; n < len(rest); {
		r, size := utf8.DecodeRune(rest[n:])
		switch {
		case joined, unicode.IsMark(r), r == zeroWidthJoiner, 0x1f3fb <= r && r <= 0x1f3ff: // the last range is skin tones
		case word && unicode.IsLetter(r):
		case flag && isFlagHalf(r):
			flag = false
		default:
			return n
		}
		joined = r == zeroWidthJoiner
		n += size
	}
	return n
}

// isFlagHalf reports whether r is a regional indicator, two of which form a flag.
func isFlagHalf(r rune) bool { return 0x1f1e6 <= r && r <= 0x1f1ff }
