package mapping

import (
	"bytes"
	"strings"
	"unicode/utf8"

	"github.com/chronik-stream/chronik/index/parse"
	"github.com/chronik-stream/chronik/internal/base/jsonlex"
)

// leafKind is the JSON type of a scalar. A null is not a leaf, and is treated like a missing key. The values
// are stored, as the tags of templates.
type leafKind uint8

const (
	stringLeaf  leafKind = 's'
	numberLeaf  leafKind = 'n'
	booleanLeaf leafKind = 'b'
)

// visitor receives the leaves of a JSON value in order. text is an unescaped string, or a number, true or false as
// written. It is valid UTF-8, and usable only during the call.
type visitor interface {
	leaf(n *node, path []byte, kind leafKind, text []byte)
}

// node is a node in the tree of mapped paths. nil leads to no mapped path. Array elements share the array's node.
type node struct {
	children map[string]*node
	firsts   uint64 // a bit for the first byte of each child's key, modulo 64, which saves most lookups
	plans    []int  // of the mapped paths that end here
}

func (n *node) add(path string, plan int) {
	key, rest, more := strings.Cut(path, ".")
	child := n.children[key]
	if child == nil {
		child = &node{}
		if n.children == nil {
			n.children = map[string]*node{}
		}
		n.children[key] = child
		n.firsts |= firstBit(key)
	}
	if more {
		child.add(rest, plan)
		return
	}
	child.plans = append(child.plans, plan)
}

func firstBit(key string) uint64 {
	if key == "" || key[0] == '.' {
		return 1
	}
	return 1 << (key[0] % 64)
}

// child returns the node for key. A dot within key separates path elements, so {"user.id":1} is the same as
// {"user":{"id":1}}.
func (n *node) child(key []byte) *node {
	for n != nil && n.firsts&firstBit(textOf(key)) != 0 {
		dot := bytes.IndexByte(key, '.')
		if dot < 0 {
			return n.children[string(key)]
		}
		n = n.children[string(key[:dot])]
		key = key[dot+1:]
	}
	return nil
}

// scanner reads one JSON value, and passes the leaves of mapped paths to its visitor. If all is set, it passes the other
// leaves too.
type scanner struct {
	lex     jsonlex.Lexer
	isUTF8  bool // the whole input is valid UTF-8, so its strings need no check
	visitor visitor
	all     bool

	keepPath bool // path is kept, at the price of a copy of each key
	path     []byte
	keys     int    // the number of keys in path
	scratch  []byte // strings with escapes
}

// scan reports whether all of in is one JSON value. If it is not, the visitor may still have seen some leaves.
func (s *scanner) scan(in []byte, root *node) bool {
	s.lex, s.isUTF8, s.path, s.keys = jsonlex.New(in), utf8.Valid(in), s.path[:0], 0
	s.value(root, 0)
	s.lex.Peek()
	ok := !s.lex.Failed() && s.lex.Pos() == len(in)
	s.lex = jsonlex.Lexer{} // do not keep in alive
	return ok
}

// scanField is like scan for an object that has only f.
func (s *scanner) scanField(f parse.Field, root *node) {
	key := validUTF8(f.Name)
	if len(key) > 0 && key[0] == '_' && !(f.IsJSON && f.Value[0] == '{') && isReserved(textOf(key)) {
		key = append([]byte(OwnPrefix), key...)
	}
	s.path, s.keys = s.path[:0], 0
	s.pushKey(key)
	switch n := root.child(key); {
	case f.IsJSON:
		s.lex, s.isUTF8 = jsonlex.New(f.Value), false
		s.value(n, 1)
		s.lex = jsonlex.Lexer{}
	case s.all || n != nil && len(n.plans) > 0:
		s.visitor.leaf(n, s.path, stringLeaf, validUTF8(f.Value))
	}
}

// validUTF8 is like appendValid, but does not copy a valid text.
func validUTF8(text []byte) []byte {
	if utf8.Valid(text) {
		return text
	}
	return appendValid(nil, text)
}

// value reads a value that lies inside depth others.
func (s *scanner) value(n *node, depth int) {
	l := &s.lex
	c := l.Peek()
	switch {
	case n == nil && !s.all, depth >= jsonlex.MaxDepth && (c == '{' || c == '['):
		l.Value(depth)
	case c == '{':
		for more := l.Open('{', '}'); more; more = l.Next('}') {
			key, outer := s.decode(l.Key()), len(s.path)
			if depth == 0 && len(key) > 0 && key[0] == '_' && l.Peek() != '{' && isReserved(textOf(key)) {
				key = append([]byte(OwnPrefix), key...)
			}
			s.pushKey(key)
			s.value(n.child(key), depth+1)
			s.popKey(outer)
		}
	case c == '[':
		for more := l.Open('[', ']'); more; more = l.Next(']') {
			s.value(n, depth+1)
		}
	case c == 'n', !s.all && len(n.plans) == 0:
		l.Value(depth)
	case c == '"':
		s.show(n, stringLeaf, s.decode(l.Text()))
	case c == 't' || c == 'f':
		s.show(n, booleanLeaf, l.Value(depth))
	default:
		s.show(n, numberLeaf, l.Value(depth))
	}
}

func (s *scanner) show(n *node, kind leafKind, text []byte) {
	if !s.lex.Failed() {
		s.visitor.leaf(n, s.path, kind, text)
	}
}

// decode returns the content of the string that was just read, as valid UTF-8. Most strings are not copied.
func (s *scanner) decode(text []byte) []byte {
	if !s.isUTF8 && !utf8.Valid(text) {
		s.scratch = appendValid(s.scratch[:0], text)
		text = s.scratch
	}
	if s.lex.Escaped() {
		s.scratch = jsonlex.AppendUnescaped(s.scratch[:0], text)
		text = s.scratch
	}
	return text
}

func (s *scanner) pushKey(key []byte) {
	if s.keepPath {
		if s.keys > 0 {
			s.path = append(s.path, '.')
		}
		s.path = append(s.path, key...)
	}
	s.keys++
}

// popKey undoes pushKey. outer is the length that the path had before.
func (s *scanner) popKey(outer int) {
	s.path = s.path[:outer]
	s.keys--
}
