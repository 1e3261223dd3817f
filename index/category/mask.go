// Package category finds the kinds of messages in a log, for the aggregation categorize_text. It works in two steps:
//
//  1. Mask replaces the variable parts of one message, such as numbers, paths and host names, by *. It looks at nothing
//     else, and gives the same result for the index's template of the message. So a search masks each template once.
//  2. Group merges the masks of a whole result that differ only in a word that varies, such as a user's name. That word
//     becomes **.
//
// For example:
//
//	Invalid user admin from 10.0.0.1 port 4711
//	Invalid user admin from * port *
//	Invalid user ** from * port *
//
// Patterns are compared by their words and wildcards. Their punctuation is only there for readers.
package category

import (
	"bytes"
	"iter"
	"unicode"
	"unicode/utf8"

	"github.com/chronik-stream/chronik/index/mapping"
)

const (
	variable = "*"  // one or more variable parts, with the punctuation between them
	anyWord  = "**" // a word, or a variable

	// A mask ends after maxTokens words and variables, as in Elasticsearch, or after maxBytes.
	maxTokens, maxBytes = 100, 1 << 10
	// longestWord is the length above which a word is taken for data.
	longestWord = 256
)

// These words belong to the variable beside them: Mon Jan 5, or 12 KB.
var (
	calendar = setOf("Mon Tue Wed Thu Fri Sat Sun Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec")
	units    = setOf("B kB KB MB GB TB KiB MiB GiB TiB byte bytes ns us µs ms s sec secs second seconds")
)

func setOf(words string) map[string]bool {
	set := map[string]bool{}
	for word := range bytes.FieldsSeq([]byte(words)) {
		set[string(word)] = true
	}
	return set
}

// Mask appends the mask of the first line of a text that is not blank. So a stack trace has the pattern of its message.
func Mask(dst, text []byte) []byte {
	text = bytes.TrimLeft(text, " \t\r\n")
	text, _, _ = bytes.Cut(text, []byte("\n"))
	start, tokens := len(dst), 0
	afterVariable := -1 // the end of the last token in dst, if that is a variable
	date := -1          // the start of the words of a calendar that end dst
	for piece, spaced := range pieces(text) {
		if tokens >= maxTokens || len(dst)-start >= maxBytes {
			break
		}
		if spaced && len(dst) > start {
			dst = append(dst, ' ')
		}
		isVariable := piece.isVariable() || afterVariable >= 0 && units[string(bytes.TrimSuffix(piece.text, []byte(".")))]
		switch {
		case isVariable:
			if date >= 0 {
				dst = dst[:date]
			}
			if afterVariable >= 0 && len(bytes.Trim(dst[afterVariable:], " ,:.-*")) == 0 {
				dst = dst[:afterVariable]
			} else {
				dst = append(dst, variable...)
				tokens++
			}
			afterVariable, date = len(dst), -1
			continue
		case !piece.isWord():
		case !calendar[string(piece.text)]:
			afterVariable, date = -1, -1
			tokens++
		case date < 0:
			date = len(dst)
		}
		dst = append(dst, piece.text...)
	}
	return append(dst[:start], bytes.ToValidUTF8(dst[start:], []byte("\uFFFD"))...)
}

// piece is a run of characters between spaces and delimiters, or a delimiter.
type piece struct {
	text  []byte
	isKey bool // a = follows
}

var isDelimiter = func() (table [256]bool) {
	for _, c := range []byte("=,;:()[]{}<>\"'`|*") {
		table[c] = true
	}
	return table
}()

// pieces splits a text, and tells for each piece whether a space comes before it. A color code separates pieces.
func pieces(text []byte) iter.Seq2[piece, bool] {
	return func(yield func(piece, bool) bool) {
		for spaced := false; len(text) > 0; {
			n := mapping.ColorCodeLength(text)
			if n > 0 || text[0] <= ' ' {
				text = text[max(n, 1):]
				spaced = true
				continue
			}
			n = pieceLength(text)
			if !yield(piece{text[:n], n < len(text) && text[n] == '='}, spaced) {
				return
			}
			text = text[n:]
			spaced = false
		}
	}
}

// pieceLength returns the length of the first piece. A path goes on through delimiters, because of its query string. Chinese
// and Japanese have no spaces, so a piece also ends where they begin or end.
func pieceLength(text []byte) int {
	if isDelimiter[text[0]] {
		return 1
	}
	slashes, isPath := 0, text[0] == '/'
	first, _ := utf8.DecodeRune(text)
	for at := 0; at < len(text); {
		c := text[at]
		r, size := utf8.DecodeRune(text[at:])
		ends := c <= ' ' || c == '"' || c == '\'' || isDelimiter[c] && !isPath || mapping.ColorCodeLength(text[at:]) > 0
		if ends || isUnspaced(r) != isUnspaced(first) {
			return at
		}
		if c == '/' {
			slashes++
			isPath = isPath || slashes > 1
		}
		at += size
	}
	return len(text)
}

func isUnspaced(r rune) bool {
	const firstIdeographic = 0x2e80
	return r >= firstIdeographic && r != utf8.RuneError
}

func (p piece) isWord() bool { return bytes.ContainsFunc(p.text, unicode.IsLetter) }

// isVariable reports whether a piece has a digit, or is a path, a host's name or a mail address. A class's name has capitals
// and is a word, because two exceptions are two kinds of messages.
func (p piece) isVariable() bool {
	text := p.text
	switch {
	case text[0] == '*' || text[0] == '/' || len(text) > longestWord || mapping.HasDigit(text):
		return true
	case bytes.IndexByte(text, '\\') >= 0 || bytes.Count(text, []byte("/")) > 1:
		return true
	case p.isKey || bytes.ContainsFunc(text, unicode.IsUpper):
		return false
	}
	for i := 1; i+1 < len(text); i++ {
		if text[i] == '.' && isLower(text[i-1]) && isLower(text[i+1]) {
			return true
		}
	}
	return false
}

func isLower(c byte) bool { return 'a' <= c && c <= 'z' }
