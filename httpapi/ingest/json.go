package ingest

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

// maxDepth bounds the nesting of a document, as Elasticsearch's parser does.
const maxDepth = 1000

// scanner validates JSON in one pass, without allocating. After its first error it is at the end of its input, so a
// caller need check only once. It does not check that strings are UTF-8.
//
//	for more := s.open('{', '}'); more; more = s.next('}') {
//		key, value := s.key(), s.value(0)
//	}
type scanner struct {
	in      []byte
	pos     int
	problem string // of the first error
	at      int    // its position
}

func (s *scanner) fail(problem string) {
	if s.problem == "" {
		s.problem, s.at = problem, s.pos
	}
	s.pos = len(s.in)
}

// end checks that nothing follows, and describes the first error.
func (s *scanner) end() error {
	if s.peek(); s.pos < len(s.in) {
		s.fail("unexpected text after the end")
	}
	if s.problem == "" {
		return nil
	}
	return fmt.Errorf("%s at byte %d", s.problem, s.at+1)
}

// peek skips white space, and returns the next byte; 0 at the end.
func (s *scanner) peek() byte {
	for ; s.pos < len(s.in); s.pos++ {
		if c := s.in[s.pos]; c > ' ' || c != ' ' && c != '\t' && c != '\r' && c != '\n' {
			return c
		}
	}
	return 0
}

// open enters an object or an array, and reports whether it has a member.
func (s *scanner) open(first, last byte) bool {
	if s.peek() != first {
		s.fail("expected " + string(rune(first)))
		return false
	}
	if s.pos++; s.peek() == last {
		s.pos++
		return false
	}
	return true
}

// next reports whether another member follows.
func (s *scanner) next(last byte) bool {
	c := s.peek()
	if c != ',' && c != last {
		s.fail("expected a comma or " + string(rune(last)))
		return false
	}
	s.pos++
	return c == ','
}

// key reads the name of a member and its colon. Escapes stay as they are.
func (s *scanner) key() []byte {
	name := s.text()
	if s.peek() != ':' {
		s.fail("expected a colon")
		return nil
	}
	s.pos++
	return name
}

// text reads a string, and returns what is between its quotes.
func (s *scanner) text() []byte {
	if s.peek() != '"' {
		s.fail("expected a string")
		return nil
	}
	in, start := s.in, s.pos+1
	for i := start; ; {
		switch i += plainPrefix(in[i:]); {
		case i == len(in):
			s.fail("unterminated string")
			return nil
		case in[i] == '"':
			s.pos = i + 1
			return in[start:i]
		case in[i] == '\\' && escapeLength(in[i:]) > 0:
			i += escapeLength(in[i:])
		default:
			s.pos = i
			s.fail("control character or invalid escape in a string")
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

// value reads any value, which lies inside depth others, and returns its text.
func (s *scanner) value(depth int) []byte {
	c := s.peek()
	start := s.pos
	switch {
	case c == '"':
		s.text()
	case (c == '{' || c == '[') && depth >= maxDepth:
		s.fail("nested too deeply")
	case c == '{':
		for more := s.open('{', '}'); more; more = s.next('}') {
			s.key()
			s.value(depth + 1)
		}
	case c == '[':
		for more := s.open('[', ']'); more; more = s.next(']') {
			s.value(depth + 1)
		}
	case c == '-' || '0' <= c && c <= '9':
		s.number()
	case !s.take("true") && !s.take("false") && !s.take("null"):
		s.fail("expected a value")
	}
	if s.problem != "" {
		return nil
	}
	return s.in[start:s.pos]
}

func (s *scanner) take(word string) bool {
	if len(s.in)-s.pos < len(word) || string(s.in[s.pos:s.pos+len(word)]) != word {
		return false
	}
	s.pos += len(word)
	return true
}

func (s *scanner) number() {
	if s.take("-"); !s.take("0") {
		s.digits()
	}
	if s.take(".") {
		s.digits()
	}
	if s.take("e") || s.take("E") {
		_ = s.take("+") || s.take("-")
		s.digits()
	}
}

func (s *scanner) digits() {
	start := s.pos
	for s.pos < len(s.in) && s.in[s.pos]-'0' <= 9 {
		s.pos++
	}
	if s.pos == start {
		s.fail("expected a digit")
	}
}

// checkObject checks that text is one JSON object in UTF-8.
func checkObject(text []byte) error {
	s := scanner{in: text}
	if s.peek() != '{' {
		s.fail("expected an object")
	}
	s.value(0)
	if s.problem == "" && !utf8.Valid(text) {
		return errNotUTF8
	}
	return s.end()
}

var errNotUTF8 = errors.New("invalid UTF-8")

// unescaped returns what the text of a string means. Without escapes that is text itself.
func unescaped(text []byte) []byte {
	if bytes.IndexByte(text, '\\') < 0 {
		return text
	}
	return appendUnescaped(make([]byte, 0, len(text)), text)
}

// appendUnescaped takes what scanner.text has returned. The result is never longer.
func appendUnescaped(dst, text []byte) []byte {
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

// scalar returns the content of a string, and the text of any other value.
func scalar(value []byte) []byte {
	if len(value) >= 2 && value[0] == '"' {
		return unescaped(value[1 : len(value)-1])
	}
	return value
}

// quotedSize is at least the length that appendQuoted adds.
func quotedSize(text []byte) int {
	if !utf8.Valid(text) {
		return 2 + 6*len(text)
	}
	size := 2 + len(text)
	for at := plainPrefix(text); at < len(text); at += 1 + plainPrefix(text[at+1:]) {
		size += 5
	}
	return size
}

// appendQuoted appends a JSON string. Bytes that are not UTF-8 become U+FFFD.
func appendQuoted(dst, text []byte) []byte {
	if !utf8.Valid(text) {
		text = bytes.ToValidUTF8(text, []byte("\uFFFD"))
	}
	dst = append(dst, '"')
	for {
		at := plainPrefix(text)
		if dst = append(dst, text[:at]...); at == len(text) {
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
