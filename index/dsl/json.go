package dsl

import (
	"bytes"
	"unicode/utf8"

	"github.com/chronik-stream/chronik/internal/base/jsonlex"
)

const (
	maxJSONDepth  = 200     // far above what the other limits allow, and safe for the stack
	maxJSONValues = 200_000 // in one body; three bytes of "[],[],…" take a hundred in memory
)

// node is a JSON value with its position.
type node struct {
	at, end int  // byte offsets in the body
	kind    byte // { [ " 0 (a number) t (true or false) n (null)
	text    string
	members []member // of {, in their order, each name once
	items   []node   // of [
}

type member struct {
	name string
	at   int
	node node
}

// jsonReader builds nodes. After an error the lexer is at its end, so every loop ends.
type jsonReader struct {
	lex    jsonlex.Lexer
	body   []byte
	values int
	err    *Error // the first that is not one of syntax
}

// readJSON reads a body that is one JSON value.
func readJSON(body []byte) (node, *Error) {
	if !utf8.Valid(body) {
		return node{}, Errorf(ParsingException, "the request body is not valid UTF-8")
	}
	r := &jsonReader{lex: jsonlex.New(body), body: body}
	n := r.value(0)
	switch problem, at := r.lex.Finish(); {
	case r.err != nil:
		return node{}, r.err
	case problem != "" && at == len(body):
		return node{}, r.errorAt(at, "the request body ends too early")
	case problem != "":
		return node{}, r.errorAt(at, "the request body is not JSON: %s", problem)
	}
	return n, nil
}

func (r *jsonReader) errorAt(at int, format string, args ...any) *Error {
	err := Errorf(ParsingException, format, args...)
	err.Line, err.Col = position(r.body, at)
	return err
}

func (r *jsonReader) fail(at int, format string, args ...any) {
	if !r.lex.Failed() {
		r.err = r.errorAt(at, format, args...)
		r.lex.Fail(format)
	}
}

func (r *jsonReader) value(depth int) node {
	n := node{kind: r.lex.Peek(), at: r.lex.Pos()}
	r.values++
	switch {
	case r.values > maxJSONValues:
		r.fail(n.at, "the request body has more than %d values", maxJSONValues)
	case n.kind != '{' && n.kind != '[':
		n.kind = scalarKind(n.kind)
		n.text = string(jsonlex.Scalar(r.lex.Value(depth)))
	case depth == maxJSONDepth:
		r.fail(n.at, "the request body is nested deeper than %d", maxJSONDepth)
	case n.kind == '{':
		n.members = r.members(depth + 1)
	default:
		for more := r.lex.Open('[', ']'); more; more = r.lex.Next(']') {
			n.items = append(n.items, r.value(depth+1))
		}
	}
	n.end = r.lex.Pos()
	return n
}

// scalarKind returns the kind of a node from its first byte.
func scalarKind(first byte) byte {
	switch first {
	case '"', 'n':
		return first
	case 't', 'f':
		return 't'
	}
	return '0'
}

func (r *jsonReader) members(depth int) (members []member) {
	seen := map[string]bool{}
	for more := r.lex.Open('{', '}'); more; more = r.lex.Next('}') {
		r.lex.Peek()
		at := r.lex.Pos()
		name := string(jsonlex.Unescaped(r.lex.Key()))
		if seen[name] {
			r.fail(at, "duplicate field [%s]", name)
		}
		seen[name] = true
		members = append(members, member{name: name, at: at, node: r.value(depth)})
	}
	return members
}

// position is the line and the column, in bytes, of an offset.
func position(body []byte, at int) (line, col int) {
	before := body[:min(at, len(body))]
	return bytes.Count(before, []byte("\n")) + 1, len(before) - bytes.LastIndexByte(before, '\n')
}
