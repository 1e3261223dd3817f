// Package load reads records from the files that users have: lines, CSV, JSON, and the exports of Chronik, kcat and rpk.
package load

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// MaxLine bounds a record of the input.
const MaxLine = 16 << 20

// Next returns the next record of the input and its line number, or io.EOF. With another error the line is 0 if
// no particular one is at fault.
type Next func() (_ *kgo.Record, line int, _ error)

func failing(err error) Next {
	return func() (*kgo.Record, int, error) { return nil, 0, err }
}

// Reader turns one input into records. Most fields are the flags of `chronik produce`, whose names its messages use.
type Reader struct {
	Input         string // text, bytes, whole, json or csv
	File          string // the name, whose extension can decide what an array means
	KeySeparator  string
	KeyColumn     string
	Delimiter     string
	Decimal       string // point, comma or none; otherwise the cells decide
	Regular       bool   // the input is a file, so reading ahead holds no record back
	NoQuotes      bool
	HeaderRow     bool
	Tombstones    bool
	Typed         bool // on a terminal, so each line is sent at once
	DetectJSON    bool // JSON values that span lines, and the elements of an array, become records
	Compacted     bool // the topic is
	HasKeySchema  bool
	MatchesSchema func(value []byte) bool  // nil unless the values are encoded with a schema
	TakesNumbers  func(column string) bool // of that schema

	warnings sync.Map                  // a set of a few fixed texts
	shape    atomic.Pointer[jsonShape] // nil if the input is divided by lines
}

func (c *Reader) hasSchema() bool { return c.MatchesSchema != nil }

// Shape describes the JSON that divides the input into records. It is empty if lines or rows do.
func (c *Reader) Shape() string {
	if shape := c.shape.Load(); shape != nil {
		return string(*shape)
	}
	return ""
}

// Warnings returns each warning once, sorted.
func (c *Reader) Warnings() (all []string) {
	for text := range c.warnings.Range {
		all = append(all, text.(string))
	}
	slices.Sort(all)
	return all
}

// Records reads an input. Blank lines are records only in plain text.
func (c *Reader) Records(from io.Reader) Next {
	ext := Extension(c.File)
	namedJSON := c.DetectJSON && (ext == ".jsonl" || ext == ".ndjson" || ext == ".json")
	if c.Input != "bytes" && c.Input != "whole" && !c.Typed {
		text, err := decoded(from)
		if err == nil && (c.Input == "csv" || c.Input == "json" || namedJSON) {
			text, err = withLineFeeds(text)
		}
		if err != nil {
			return failing(err)
		}
		from = text
	}
	parse, skipBlank := c.splitLine, c.KeySeparator != "" || c.hasSchema() && !c.Tombstones
	switch c.Input {
	case "csv":
		return newCSVRecords(from, c).next
	case "json":
		parse, skipBlank = c.parseExported(), true
	}
	if !c.DetectJSON {
		return lineRecords(from, c.Input, skipBlank, parse)
	}
	shape, from, err := shapeOf(from, c.splits)
	switch {
	case err != nil:
		return failing(err)
	case shape != byLines && shape != inLines:
		c.shape.Store(&shape)
		return jsonRecords(from, shape, parse)
	case (namedJSON || shape == inLines) && !skipBlank && !c.Tombstones:
		return lineRecords(from, c.Input, true, c.jsonLines(namedJSON))
	}
	return lineRecords(from, c.Input, skipBlank, parse)
}

var errBlank = errors.New("the line is blank") // lineRecords skips it

var errNotJSON = errors.New("the file's name says JSON, but it begins with other text, such as a comment. Remove that, or add --input text")

// jsonLines returns a parser for JSON Lines. named means that the file's name says so. Oddity checks the lines that begin like an object.
func (c *Reader) jsonLines(named bool) func(line []byte) (*kgo.Record, error) {
	first := true
	return func(line []byte) (*kgo.Record, error) {
		text := bytes.TrimSpace(line)
		switch {
		case len(text) == 0:
			return nil, errBlank
		case !named || text[0] == '{' || text[0] == '[' || isJSON(text):
		case first:
			return nil, errNotJSON
		default:
			c.Warn("Some lines are not JSON, and were stored as text.")
		}
		first = false
		return &kgo.Record{Value: line}, nil
	}
}

func (c *Reader) parseExported() func(line []byte) (*kgo.Record, error) {
	exported := &exportReader{warn: c.Warn}
	if c.Compacted {
		exported.keys = map[string]bool{}
	}
	return func(line []byte) (*kgo.Record, error) {
		r, err := exported.parse(line)
		if err == nil && !c.hasSchema() {
			c.warnIfDecoded(r, "value", r.Value, schemaid.ValueHeader, "--schema")
		}
		if err == nil && !c.HasKeySchema {
			c.warnIfDecoded(r, "key", r.Key, schemaid.KeyHeader, "--key-schema")
		}
		return r, err
	}
}

func (c *Reader) warnIfDecoded(r *kgo.Record, part string, data []byte, header, flag string) {
	if slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == header }) && json.Valid(data) {
		c.Warn(fmt.Sprintf("A %s is JSON text, and its header %s names a schema. "+
			"Unless that is a JSON Schema, consumers will misread it: add %s to encode the %[1]ss again.", part, header, flag))
	}
}

// Warn keeps a warning about the input for Warnings.
func (c *Reader) Warn(text string) { c.warnings.LoadOrStore(text, nil) }

// splits decides whether an input of one line, which is an array, is a list of records rather than the value of one.
func (c *Reader) splits(array []byte) bool {
	ext := Extension(c.File)
	switch {
	case c.Input == "json":
		return true
	case ext == ".jsonl" || ext == ".ndjson" || c.hasSchema() && c.MatchesSchema(array):
		return false
	}
	return ext == ".json" || arrayOfObject.Match(array)
}

func (c *Reader) splitLine(line []byte) (*kgo.Record, error) {
	if c.KeySeparator == "" {
		if c.hasSchema() && !c.Tombstones && len(bytes.TrimSpace(line)) == 0 {
			c.Warn("Blank lines were skipped. If they stand for tombstones, add -Z, or copy with `consume --json` to keep the keys too.")
			return nil, errBlank
		}
		return &kgo.Record{Value: line}, nil
	}
	key, value, ok := bytes.Cut(line, []byte(c.KeySeparator))
	if !ok {
		hint := ""
		if strings.Contains(c.KeySeparator, `\t`) {
			hint = `; a shell writes a tab as $'\t'`
		}
		return nil, fmt.Errorf("%.100q has no key separator %q%s", line, c.KeySeparator, hint)
	}
	return &kgo.Record{Key: key, Value: value}, nil
}
