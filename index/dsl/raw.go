package dsl

import (
	"bytes"
	"net/url"
	"strings"
	"time"
)

// Form is the type of request in a Raw.
type Form uint8

const (
	SearchForm Form = iota
	CountForm
	MultiForm // one search of an _msearch: its two lines
)

// Raw is an unparsed request. Together with the Limits and now it determines the Search, so peers need no other encoding
// of the tree.
type Raw struct {
	Form   Form
	Values url.Values
	Body   []byte
}

// Parse parses the request.
func (r Raw) Parse(limits Limits, now time.Time) (*Search, error) {
	switch r.Form {
	case CountForm:
		return ParseCountRequest(r.Values, r.Body, limits, now)
	case MultiForm:
		searches, err := ParseMultiSearch(r.Values, r.Body, limits, now)
		if err != nil {
			return nil, err
		}
		if len(searches) != 1 {
			return nil, Errorf(IllegalArgument, "[%d] searches where one is expected", len(searches))
		}
		return searches[0], nil
	}
	return ParseRequest(r.Values, r.Body, limits, now)
}

// The memory of parsing: a node for each JSON value, copies of all text, and the clauses of a query string.
const (
	valueCost      = 400
	byteCost       = 6
	stringByteCost = 64
	stringBytes    = 256 << 10 // the default of Limits.MaxStringBytes
)

// Cost returns an upper estimate of the memory that parsing r takes.
func (r Raw) Cost() int64 {
	size, values := len(r.Body), 0
	for _, sign := range []string{",", "[", "{"} {
		values += bytes.Count(r.Body, []byte(sign))
	}
	if r.Form != MultiForm {
		values = min(values, maxJSONValues)
	}
	for name, list := range r.Values {
		for _, text := range list {
			size, values = size+len(name)+len(text), values+1+strings.Count(text, ",")
		}
	}
	return valueCost*int64(values) + byteCost*int64(size) + stringByteCost*int64(min(size, stringBytes))
}
