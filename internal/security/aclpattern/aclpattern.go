// Package aclpattern reads and writes the resource name of an ACL, for the CLI, the console, the audit log and the
// operator:
//
//	orders      one name
//	orders*     all names that begin with orders
//	*           all names
//	"orders*"   the name orders*, which a Kafka client can store; * after the quotes makes it a prefix
//
// Parse(p.String()) is p for every pattern. The operator's module links to this file, so it imports only the standard
// library.
package aclpattern

import (
	"fmt"
	"strconv"
	"strings"
)

// Pattern is a resource name with Kafka's pattern type LITERAL or PREFIXED.
type Pattern struct {
	Name     string
	Prefixed bool
}

var all = Pattern{Name: "*"}

// Parse accepts any text, so that every stored ACL can be named.
func Parse(text string) Pattern {
	if text == all.Name {
		return all
	}
	name, prefixed := strings.CutSuffix(text, "*")
	unquoted, err := strconv.Unquote(name)
	if err == nil && name[0] == '"' && !plain(unquoted) {
		name = unquoted
	}
	return Pattern{name, prefixed}
}

// ParseNew is Parse for an ACL that is to be created. It rejects a pattern that would not match what the user means,
// because a DENY with it would deny nothing.
func ParseNew(text string, topic bool) (Pattern, error) {
	p := Parse(text)
	switch {
	case p == all:
	case p.Name == "" || strings.Contains(p.Name, "*") && text != p.String():
		return p, fmt.Errorf("%q would never match: an ACL names one resource, a prefix followed by *, or * for all", text)
	case topic && !p.CanMatchTopic() && text != p.AsTopic():
		return p, fmt.Errorf("%q would never match: topic names contain only letters, digits, '.', '_' and '-'. "+
			"If it is a subject of the schema registry, write it with the quotes, as %s", text, p.AsTopic())
	case strings.ContainsAny(p.Name, ",;") && !strings.Contains(p.Name, "=") && text != p.AsTopic():
		return p, fmt.Errorf("%q is not a list: create an ACL for each name. If it is one name, write it with the quotes, as %s", text, p.AsTopic())
	}
	return p, nil
}

// CanMatchTopic reports whether the pattern looks like a topic, or like a subject of the schema registry, which is
// authorized as a topic and can be a path or a URL. Other patterns were probably meant as lists or as expressions.
func (p Pattern) CanMatchTopic() bool {
	return p == all || plain(p.Name)
}

func plain(name string) bool { return !needsQuotes(name) && !strings.ContainsAny(name, "?,;|^[]{}()'") }

// AsTopic returns the text that ParseNew accepts for a topic.
func (p Pattern) AsTopic() string {
	if p.CanMatchTopic() || needsQuotes(p.Name) {
		return p.String()
	} else if p.Prefixed {
		return strconv.Quote(p.Name) + "*"
	}
	return strconv.Quote(p.Name)
}

func (p Pattern) String() string {
	text := p.Name
	if p != all && needsQuotes(text) {
		text = strconv.Quote(text)
	}
	if p.Prefixed {
		text += "*"
	}
	return text
}

// needsQuotes reports whether a name has a star, or a character that is invisible or could be taken for an escape.
func needsQuotes(name string) bool {
	return strings.ContainsAny(name, "*\\ \ufffd") || strings.HasPrefix(name, `"`) ||
		strings.ContainsFunc(name, func(r rune) bool { return !strconv.IsPrint(r) })
}
