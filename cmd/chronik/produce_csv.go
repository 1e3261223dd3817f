package main

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// csvSample is how much of a file is looked at to find its delimiter.
const csvSample = 64 << 10

// csvRecords turns the rows of a CSV file into JSON objects, with the names in its header row as keys.
type csvRecords struct {
	rows      *csv.Reader
	skipped   int // lines before the first one that rows reads
	keyColumn string
	columns   []string
}

func newCSVRecords(r io.Reader, keyColumn string) *csvRecords {
	in := bufio.NewReaderSize(r, csvSample)
	sample, _ := in.Peek(csvSample) // an error comes again with the rows
	c := &csvRecords{keyColumn: keyColumn}
	delimiter := guessDelimiter(sample)
	if hint := excelDelimiter.FindSubmatch(sample); hint != nil {
		_, _ = in.Discard(len(hint[0]))
		delimiter, c.skipped = rune(hint[1][0]), 1
	}
	c.rows = csv.NewReader(in)
	c.rows.Comma, c.rows.FieldsPerRecord, c.rows.TrimLeadingSpace = delimiter, -1, delimiter != '\t'
	return c
}

// excelDelimiter is the first line by which a file can name its delimiter to Excel.
var excelDelimiter = regexp.MustCompile(`^"?sep=(.)"?\r?\n`)

// guessDelimiter returns the delimiter that occurs most often outside of quotes in the first line that has one.
func guessDelimiter(sample []byte) rune {
	counts, best, quoted := map[byte]int{}, byte(','), false
	for _, b := range sample {
		switch {
		case b == '"':
			quoted = !quoted
		case quoted:
		case b == '\n' && len(counts) > 0:
			return rune(best)
		case strings.IndexByte(",;\t|", b) >= 0:
			if counts[b]++; counts[b] > counts[best] {
				best = b
			}
		}
	}
	return rune(best)
}

// next returns the next row that is not empty, and the line on which it begins.
func (c *csvRecords) next() (*kgo.Record, int, error) {
	for {
		row, err := c.rows.Read()
		if malformed, ok := errors.AsType[*csv.ParseError](err); ok {
			return nil, malformed.StartLine + c.skipped, malformed.Err
		} else if err != nil {
			return nil, 0, err
		}
		line, _ := c.rows.FieldPos(0)
		line += c.skipped
		all := strings.Join(row, "")
		switch {
		case !utf8.ValidString(all) || strings.ContainsRune(all, 0):
			return nil, line, errors.New(`not UTF-8: save the file as "CSV UTF-8"`)
		case strings.TrimSpace(all) == "":
		case c.columns == nil:
			if err := c.readHeader(row); err != nil {
				return nil, line, err
			}
		case slices.EqualFunc(trimCells(row), c.columns, func(a, b string) bool { return strings.TrimSpace(a) == b }):
			// The header again, as in files that were joined.
		default:
			record, err := c.record(row)
			return record, line, err
		}
	}
}

// trimCells drops the empty cells at the end of a row, which spreadsheets write for formatted columns.
func trimCells(row []string) []string {
	for len(row) > 0 && strings.TrimSpace(row[len(row)-1]) == "" {
		row = row[:len(row)-1]
	}
	return row
}

func (c *csvRecords) readHeader(row []string) error {
	for i, name := range trimCells(row) {
		switch name = strings.TrimSpace(name); {
		case name == "":
			return fmt.Errorf("column %d has no name in the header row", i+1)
		case strings.ContainsRune(name, '\r'):
			return errors.New("lines end with carriage returns only: save the file with line feeds")
		case slices.Contains(c.columns, name):
			return fmt.Errorf("the header row has two columns named %q", name)
		}
		c.columns = append(c.columns, name)
	}
	if c.keyColumn != "" && !slices.Contains(c.columns, c.keyColumn) {
		return fmt.Errorf("--key-column: the header row has no column %q, only %q", c.keyColumn, c.columns)
	}
	return nil
}

// plainNumber matches the cells that become JSON numbers. 007, +1, 1,5 and 12e3, which may be a hash, stay text.
var plainNumber = regexp.MustCompile(`^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]\d\d?)?$`)

func (c *csvRecords) record(row []string) (*kgo.Record, error) {
	if n := len(trimCells(row)); n > len(c.columns) {
		return nil, fmt.Errorf("%d cells, but the header row names %s %q. The header must be the first row, and a cell that contains %q must be quoted",
			n, counted(len(c.columns), "column"), c.columns, c.rows.Comma)
	}
	r, value := &kgo.Record{Partition: -1}, bytes.NewBufferString("{")
	text := json.NewEncoder(value)
	text.SetEscapeHTML(false)
	write := func(s string) {
		_ = text.Encode(s) // a string into a buffer
		value.Truncate(value.Len() - 1)
	}
	for i, name := range c.columns {
		if i > 0 {
			value.WriteByte(',')
		}
		write(name)
		value.WriteByte(':')
		switch {
		case i >= len(row) || row[i] == "":
			value.WriteString("null")
			continue
		case plainNumber.MatchString(strings.TrimSpace(row[i])):
			value.WriteString(strings.TrimSpace(row[i]))
		default:
			write(row[i])
		}
		if name == c.keyColumn {
			r.Key = []byte(row[i])
		}
	}
	r.Value = append(value.Bytes(), '}')
	return r, nil
}
