// Package jsonlex reads and writes JSON text without reflection or allocation. Ingest and the indexer both use it, so a
// document that ingest accepts is also JSON to the indexer. It agrees with encoding/json on what is valid and on what
// a string means, except for MaxDepth.
package jsonlex

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
)

// MaxDepth bounds the nesting of a document, as Elasticsearch's parser does.
const MaxDepth = 1000

// Lexer validates JSON in one pass, without allocating. After its first error it is at the end of its input, so a
// caller need check only once. It does not check that strings are UTF-8.
//
//	for more := l.Open('{', '}'); more; more = l.Next('}') {
//		key, value := l.Key(), l.Value(0)
//	}
type Lexer struct {
	in      []byte
	pos     int
	escaped bool
	problem string // of the first error
	at      int    // its position
}

// New returns a Lexer at the start of text.
func New(text []byte) Lexer { return Lexer{in: text} }

// Failed reports whether there was an error.
func (l *Lexer) Failed() bool { return l.problem != "" }

// Pos returns the number of bytes read so far.
func (l *Lexer) Pos() int { return l.pos }

// Escaped reports whether the string that Text or Key last returned has an escape.
func (l *Lexer) Escaped() bool { return l.escaped }

// Fail records an error at the current position, unless there already is one.
func (l *Lexer) Fail(problem string) {
	if l.problem == "" {
		l.problem, l.at = problem, l.pos
	}
	l.pos = len(l.in)
}

// Finish checks that nothing follows, and returns the first error and its offset. problem is empty if there is none.
func (l *Lexer) Finish() (problem string, at int) {
	l.Peek()
	if l.pos < len(l.in) {
		l.Fail("unexpected text after the end")
	}
	return l.problem, l.at
}

// End is Finish with an error.
func (l *Lexer) End() error {
	if problem, at := l.Finish(); problem != "" {
		return fmt.Errorf("%s at byte %d", problem, at+1)
	}
	return nil
}

// Peek skips white space, and returns the next byte; 0 at the end.
func (l *Lexer) Peek() byte {
	for ; l.pos < len(l.in); l.pos++ {
		if c := l.in[l.pos]; c > ' ' || c != ' ' && c != '\t' && c != '\r' && c != '\n' {
			return c
		}
	}
	return 0
}

// Open enters an object or an array, and reports whether it has a member.
func (l *Lexer) Open(first, last byte) bool {
	if l.Peek() != first {
		l.Fail("expected " + string(rune(first)))
		return false
	}
	l.pos++
	if l.Peek() == last {
		l.pos++
		return false
	}
	return true
}

// Next reports whether another member follows.
func (l *Lexer) Next(last byte) bool {
	c := l.Peek()
	if c != ',' && c != last {
		l.Fail("expected a comma or " + string(rune(last)))
		return false
	}
	l.pos++
	return c == ','
}

// Key reads the name of a member and its colon. Escapes stay as they are.
func (l *Lexer) Key() []byte {
	name := l.Text()
	if l.Peek() != ':' {
		l.Fail("expected a colon")
		return nil
	}
	l.pos++
	return name
}

// Text reads a string, and returns what is between its quotes.
func (l *Lexer) Text() []byte {
	if l.Peek() != '"' {
		l.Fail("expected a string")
		return nil
	}
	in, start := l.in, l.pos+1
	l.escaped = false
	for i := start; ; {
		i += plainPrefix(in[i:])
		switch {
		case i == len(in):
			l.Fail("unterminated string")
			return nil
		case in[i] == '"':
			l.pos = i + 1
			return in[start:i]
		case in[i] == '\\' && escapeLength(in[i:]) > 0:
			i += escapeLength(in[i:])
			l.escaped = true
		default:
			l.pos = i
			l.Fail("control character or invalid escape in a string")
			return nil
		}
	}
}

// plainPrefix counts the bytes before the first quote, backslash or control character, eight at a time.
func plainPrefix(text []byte) int {
	const ones, highs = 0x0101010101010101, 0x8080808080808080
	const quotes, backslashes = ones * 0x22, ones * 0x5c
	i := 0
	for ; i+8 <= len(text); i += 8 {
		// A subtraction borrows from a high bit only at or after a byte that is below the subtrahend.
		v := binary.LittleEndian.Uint64(text[i:])
		if found := (((v ^ quotes) - ones) | ((v ^ backslashes) - ones) | (v - ones*' ')) &^ v & highs; found != 0 {
			return i + bits.TrailingZeros64(found)/8
		}
	}
	for i < len(text) && text[i] >= ' ' && text[i] != '"' && text[i] != '\\' {
		i++
	}
	return i
}

const escapeLetters, escapedBytes = `"\/bfnrt`, "\"\\/\b\f\n\r\t"

// escapeLength returns the length of the escape that text begins with; 0 if it is invalid.
func escapeLength(text []byte) int {
	if len(text) >= 2 && bytes.IndexByte([]byte(escapeLetters), text[1]) >= 0 {
		return 2
	}
	if _, ok := codeUnit(text); ok {
		return 6
	}
	return 0
}

// codeUnit reads a \uXXXX.
func codeUnit(text []byte) (rune, bool) {
	if len(text) < 6 || text[0] != '\\' || text[1] != 'u' {
		return 0, false
	}
	unit, err := strconv.ParseUint(string(text[2:6]), 16, 16)
	return rune(unit), err == nil
}

// Value reads any value, which lies inside depth others, and returns its text.
func (l *Lexer) Value(depth int) []byte {
	c := l.Peek()
	start := l.pos
	switch {
	case c == '"':
		l.Text()
	case (c == '{' || c == '[') && depth >= MaxDepth:
		l.Fail("nested too deeply")
	case c == '{':
		for more := l.Open('{', '}'); more; more = l.Next('}') {
			l.Key()
			l.Value(depth + 1)
		}
	case c == '[':
		for more := l.Open('[', ']'); more; more = l.Next(']') {
			l.Value(depth + 1)
		}
	case c == '-' || '0' <= c && c <= '9':
		l.number()
	case !l.take("true") && !l.take("false") && !l.take("null"):
		l.Fail("expected a value")
	}
	if l.problem != "" {
		return nil
	}
	return l.in[start:l.pos]
}

func (l *Lexer) take(word string) bool {
	if len(l.in)-l.pos < len(word) || string(l.in[l.pos:l.pos+len(word)]) != word {
		return false
	}
	l.pos += len(word)
	return true
}

func (l *Lexer) number() {
	l.take("-")
	if !l.take("0") {
		l.digits()
	}
	if l.take(".") {
		l.digits()
	}
	if l.take("e") || l.take("E") {
		_ = l.take("+") || l.take("-")
		l.digits()
	}
}

func (l *Lexer) digits() {
	start := l.pos
	for l.pos < len(l.in) && l.in[l.pos]-'0' <= 9 {
		l.pos++
	}
	if l.pos == start {
		l.Fail("expected a digit")
	}
}

// CheckObject checks that text is one JSON object in UTF-8.
func CheckObject(text []byte) error {
	l := New(text)
	if l.Peek() != '{' {
		l.Fail("expected an object")
	}
	l.Value(0)
	if l.problem == "" && !utf8.Valid(text) {
		return errors.New("invalid UTF-8")
	}
	return l.End()
}

// Unescaped returns the decoded content of a string. Without escapes, that is text itself.
func Unescaped(text []byte) []byte {
	if bytes.IndexByte(text, '\\') < 0 {
		return text
	}
	return AppendUnescaped(make([]byte, 0, len(text)), text)
}

// AppendUnescaped takes what Lexer.Text has returned. The result is never longer, so dst may be text[:0].
func AppendUnescaped(dst, text []byte) []byte {
	for {
		at := bytes.IndexByte(text, '\\')
		if at < 0 {
			return append(dst, text...)
		}
		dst, text = append(dst, text[:at]...), text[at:]
		r, ok := codeUnit(text)
		if !ok {
			dst, text = append(dst, escapedBytes[bytes.IndexByte([]byte(escapeLetters), text[1])]), text[2:]
			continue
		}
		text = text[6:]
		if low, ok := codeUnit(text); ok && utf16.DecodeRune(r, low) != utf8.RuneError {
			r, text = utf16.DecodeRune(r, low), text[6:]
		}
		dst = utf8.AppendRune(dst, r) // U+FFFD for half a surrogate pair
	}
}

// LoneSurrogate returns the first escape in a JSON text that is half of a surrogate pair without the other, or nil.
func LoneSurrogate(text []byte) []byte {
	if !bytes.Contains(text, []byte(`\u`)) {
		return nil
	}
	for at := bytes.IndexByte(text, '\\'); at >= 0; at = bytes.IndexByte(text, '\\') {
		text = text[at:]
		length := 2
		if r, ok := codeUnit(text); ok && utf16.IsSurrogate(r) {
			if low, _ := codeUnit(text[6:]); utf16.DecodeRune(r, low) == utf8.RuneError {
				return text[:6]
			}
			length = 12
		}
		text = text[min(length, len(text)):]
	}
	return nil
}

// Scalar returns the content of a string, and the text of any other value.
func Scalar(value []byte) []byte {
	if len(value) >= 2 && value[0] == '"' {
		return Unescaped(value[1 : len(value)-1])
	}
	return value
}

// QuotedSize is at least the length that AppendQuoted adds.
func QuotedSize(text []byte) int {
	if !utf8.Valid(text) {
		return 2 + 6*len(text)
	}
	size := 2 + len(text)
	for at := plainPrefix(text); at < len(text); at += 1 + plainPrefix(text[at+1:]) {
		size += 5
	}
	return size
}

// AppendQuoted appends a JSON string. Bytes that are not UTF-8 become U+FFFD.
func AppendQuoted(dst, text []byte) []byte {
	if !utf8.Valid(text) {
		text = bytes.ToValidUTF8(text, []byte("\uFFFD"))
	}
	dst = append(dst, '"')
	for {
		at := plainPrefix(text)
		dst = append(dst, text[:at]...)
		if at == len(text) {
			return append(dst, '"')
		}
		const digits = "0123456789abcdef"
		if short := bytes.IndexByte([]byte(escapedBytes), text[at]); short >= 0 {
			dst = append(dst, '\\', escapeLetters[short])
		} else {
			dst = append(dst, '\\', 'u', '0', '0', digits[text[at]>>4], digits[text[at]&15])
		}
		text = text[at+1:]
	}
}
