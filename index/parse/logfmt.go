package parse

import (
	"bytes"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/chronik-stream/chronik/internal/base/jsonlex"
)

// readLogfmt reads the pairs of a text, and skips whatever else it has. A text without a pair does not fit.
//
//	12:00:00 INFO level=info msg="payment \"7\" done" url=/cart?id=7 ms=12
//
// go-logfmt is not used: it rejects the = in that URL, which Heroku and others do not quote, and allocates for each line.
func readLogfmt(p *Parser, text []byte) (fits bool) {
	for !p.tooManyFields() {
		text = bytes.TrimLeft(text, " \t\r\n")
		if len(text) == 0 {
			return fits
		}
		key := text[:keyLength(text)]
		value, isPair := bytes.CutPrefix(text[len(key):], []byte("="))
		if len(key) == 0 || !isPair {
			_, text, _ = cutQuoted(text)
			text = text[wordLength(text):]
			continue
		}
		fits = true
		if !bytes.HasPrefix(value, []byte(`"`)) {
			text = value[wordLength(value):]
			p.addNumber(key, value[:len(value)-len(text)])
			p.addMillis(key, value[:len(value)-len(text)])
			continue
		}
		content, rest, closed := cutQuoted(value)
		if !closed { // the line was cut off
			content, rest = value[1:], nil
		}
		p.addQuoted(key, content, value[:len(value)-len(rest)])
		p.addMillis(key, content) // logrus quotes µs
		text = rest
	}
	return false
}

// addMillis adds a duration such as 1.5s or 2m3s as the number KEY.ms, because its text does not sort.
func (p *Parser) addMillis(key, value []byte) {
	if len(value) < len("1s") || !isDigit(value[0]) || value[len(value)-1] != 's' {
		return
	}
	if d, err := time.ParseDuration(stringOf(value)); err == nil {
		name := p.keep(append(append(p.made, key...), ".ms"...))
		p.add(name, p.keep(strconv.AppendFloat(p.made, float64(d)/float64(time.Millisecond), 'f', -1, 64)), encoded)
	}
}

// addQuoted adds a string. Most loggers escape it as JSON or Go does. Otherwise only its quotation marks are taken to be escaped.
func (p *Parser) addQuoted(key, content, quoted []byte) {
	if bytes.IndexByte(content, '\\') >= 0 {
		l := jsonlex.New(quoted)
		l.Text()
		if !l.Failed() {
			p.add(key, quoted, encoded)
			return
		}
		if text, err := strconv.Unquote(stringOf(quoted)); err == nil {
			p.add(key, bytesOf(text), plain)
			return
		}
	}
	p.add(key, p.unescape(content, `"\`), plain)
}

// keyLength returns the length of the name that a text starts with.
func keyLength(text []byte) int {
	for i, c := range text {
		isLetter := 'a' <= c|0x20 && c|0x20 <= 'z' || c == '_' || c == '@' || c >= utf8.RuneSelf
		if !isLetter && (i == 0 || !isDigit(c) && c != '.' && c != '-' && c != '/' && c != '#') {
			return i
		}
	}
	return len(text)
}

func wordLength(text []byte) int {
	for i, c := range text {
		if c == ' ' || c == '\t' || c == '\r' || c == '\n' {
			return i
		}
	}
	return len(text)
}
