package mapping

import (
	"bytes"

	"github.com/chronik-stream/chronik/internal/base/mutant"
)

// Logs have two kinds of codes that end in a letter or a digit, and would join the next word.
//
// A terminal's color code is not text, so it separates words like a space. An escape that was left in the text, such as \n or
// %20, may also be text: C:\new is not a line break. So a value has both words, nerror and error in \nERROR; see innerWords.

// escapeSpellings are the ways in which loggers write the character ESC.
var escapeSpellings = [][]byte{
	[]byte("\x1b"), []byte(`\u001b`), []byte(`\u001B`), []byte(`\x1b`), []byte(`\x1B`), []byte(`\033`), []byte(`\e`), []byte("#033"), []byte("^["),
}

// ColorCodeLength returns the length of the terminal control sequence that text begins with, such as ESC[1;31m, or 0.
func ColorCodeLength(text []byte) int {
	if len(text) == 0 || !mayBeginCode[text[0]] {
		return 0
	}
	for _, escape := range escapeSpellings {
		rest, found := bytes.CutPrefix(text, escape)
		if !found || len(rest) == 0 || rest[0] != '[' || mutant.On(mutant.ColorCodeIsText) {
			continue
		}
		const longest = 48
		rest = rest[1:min(len(rest), longest)]
		final := len(rest) - len(bytes.TrimLeft(rest, "0123456789;?"))
		if final < len(rest) && 'a' <= rest[final]|0x20 && rest[final]|0x20 <= 'z' {
			return len(escape) + len("[") + final + 1
		}
	}
	return 0
}

// escapeLength returns how many bytes of a word may belong to an escape that begins with the byte before it, or 0.
func escapeLength(before byte, word []byte) (n int) {
	const octal, hex = "01234567", "0123456789abcdefABCDEF"
	switch {
	case before == '\\' && (word[0] == 'n' || word[0] == 'r' || word[0] == 't'):
		n = 1
	case before == '\\' && word[0] == 'x' && beginsWith(word[1:], 2, hex):
		n = 3
	case before == '\\' && word[0] == 'u' && beginsWith(word[1:], 4, hex):
		n = 5
	case before == '%' && beginsWith(word, 1, octal) && beginsWith(word, 2, hex):
		n = 2
	case before == '#' && word[0] == '0' && beginsWith(word, 3, octal): // rsyslog's #012
		n = 3
	}
	if n >= len(word) || class[word[n]] == separator {
		return 0
	}
	return n
}

// beginsWith reports whether the first n bytes of text are in a set.
func beginsWith(text []byte, n int, set string) bool {
	return len(text) >= n && len(bytes.TrimLeft(text[:n], set)) == 0
}

// mayBeginCode has the bytes with which a color code or an escape begins.
var mayBeginCode = [256]bool{0x1b: true, '\\': true, '#': true, '^': true, '%': true}

// innerWords returns the parts of the word text[start:end] that a reader sees as words too. A value has them at the position of that
// word. A part that does not exist is empty.
//
//	\nERROR           error
//	31T12             31 and 12, of 2026-01-31T12:30
//	:45.123Z          45
//	10.0.0.1.443      10.0.0.1, as tcpdump writes an address with a port
func innerWords(text []byte, start, end int) (parts [2]wordRange) {
	word, before := text[start:end], byte(' ')
	if start > 0 {
		before = text[start-1]
	}
	if mayBeginCode[before] {
		if n := escapeLength(before, word); n > 0 {
			return [2]wordRange{{start + n, end}}
		}
	}
	if len(word) < 3 || !isDigit(word[0]) {
		return parts
	}
	switch {
	case len(word) == len("31T12") && word[2]|0x20 == 't' && isDigit(word[1]) && isDigit(word[3]) && isDigit(word[4]):
		parts = [2]wordRange{{start, start + 2}, {end - 2, end}}
	case before == ':' && start > 3 && text[start-4] == ':' && isDigit(word[1]) && (word[2] == '.' || word[2]|0x20 == 'z'):
		parts[0] = wordRange{start, start + 2}
	case len(word) >= len("1.1.1.1.1") && bytes.Count(word, []byte(".")) == 4:
		parts[0] = wordRange{start, start + bytes.LastIndexByte(word, '.')}
	}
	return parts
}
