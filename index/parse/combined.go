package parse

import (
	"bytes"

	"github.com/chronik-stream/chronik/index/internal/timetext"
)

// readCombined reads a line of the access log of nginx or Apache. The last two values may be missing, as in the common log
// format, and more may follow them:
//
//	10.0.0.1 - ann [31/Jan/2026:12:00:00 +0100] "GET /cart?id=7 HTTP/1.1" 200 512 "https://example.org/" "curl/8.5.0"
//
// Values keep their escapes, so that what is copied from the line also matches the field.
func readCombined(p *Parser, text []byte) bool {
	client, text := cutWord(text)
	// No server asks for the identity of RFC 1413. If it is not a dash, the line has some prefix.
	identity, text := cutWord(text)
	if host, port, _ := bytes.Cut(client, []byte(":")); isDigits(port) && string(identity) != "-" { // Apache's vhost_combined
		p.addString("vhost", host)
		client = identity
		identity, text = cutWord(text)
	}
	// A client chooses the user's name, which may have spaces and brackets, but no quotation mark without a backslash.
	head, _, found := bytes.Cut(text, []byte(`] "`))
	bracket := bytes.LastIndexByte(head, '[')
	if !found || len(client) == 0 || string(identity) != "-" || bracket < 1 || head[bracket-1] != ' ' || !isTime(head[bracket+1:]) {
		return false
	}
	if bytes.HasPrefix(head, []byte("- ")) && bracket > len("- ") { // RFC 5424 without a host has more dashes
		return false
	}
	request, text, closed := cutQuoted(text[len(head)+len("] "):])
	status, text := cutWord(bytes.TrimPrefix(text, []byte(" ")))
	size, text := cutWord(text)
	if !closed || len(status) != len("200") || !isDigits(status) || !isDigits(size) && string(size) != "-" {
		return false
	}
	p.addGiven("client", client)
	p.addGiven("user", head[:bracket-1])
	p.addString("time", head[bracket+1:])
	p.addRequest(request)
	p.addNumber(bytesOf("status"), status)
	if isDigits(size) {
		p.addNumber(bytesOf("bytes"), size)
	}
	if referrer, after, ok := cutQuoted(text); ok {
		if agent, after, ok := cutQuoted(bytes.TrimPrefix(after, []byte(" "))); ok {
			p.addGiven("referrer", referrer)
			p.addGiven("agent", agent)
			text = bytes.TrimLeft(after, " ")
		}
	}
	if string(text) != `"-"` { // nginx's packages add X-Forwarded-For
		p.addGiven("rest", text)
	}
	return true
}

// addRequest adds the parts of a request line. Scanners send anything, which is then the field request.
func (p *Parser) addRequest(request []byte) {
	method, target := cutWord(request)
	if at := bytes.LastIndexByte(target, ' '); at >= 0 && bytes.HasPrefix(target[at+1:], []byte("HTTP/")) {
		target = target[:at]
	}
	if len(method) == 0 || len(target) == 0 || bytes.IndexByte(method, '\\') >= 0 {
		p.addGiven("request", request)
		return
	}
	path, query, _ := bytes.Cut(target, []byte("?"))
	p.addString("method", method)
	p.addString("path", path)
	p.addGiven("query", query)
}

// addGiven adds a string unless it is empty or a dash, which is how logs write that there is none.
func (p *Parser) addGiven(name string, value []byte) {
	if len(value) > 0 && string(value) != "-" {
		p.addString(name, value)
	}
}

// isTime reports whether a text is a date with a time of day.
func isTime(text []byte) bool {
	t, ok := timetext.Parse(stringOf(text))
	return ok && t.Finest >= timetext.Minute
}
