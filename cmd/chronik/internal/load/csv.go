package load

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/internal/base/jsonlex"
)

// csvSample is how much of a file is looked at, at most, to find its delimiter and its decimal marks.
const csvSample = 1 << 20

// csvRecords turns the rows of a CSV file into JSON objects, with the names in its header row as keys.
type csvRecords struct {
	in        *bufio.Reader
	rows      *csv.Reader // reads from in
	noQuotes  bool        // rows only knows the delimiter
	skipped   int         // lines that rows has not read
	numbers   numberReader
	schema    func(column string) bool // Reader.TakesNumbers. If it is set, all cells stay strings, and the schema decides their types
	anyHeader bool                     // the first row has the names, whatever it looks like
	source    *returnSpotter
	warn      func(string)
	keyColumn string
	header    []string // as written
	columns   []string
	members   []string // for each column, its name as JSON, between a brace or a comma and a colon
	isColumn  map[string]bool
	shapes    [256]uint64 // of the columns' names: for each first byte, a bit for each length
	unsure    bool        // another delimiter would fit too
	total     bool        // the last row begins with that word
	hasData   bool        // a row has become a record
	value     []byte      // a buffer
}

// newCSVRecords guesses the delimiter if that is empty.
func newCSVRecords(r io.Reader, o *Reader) *csvRecords {
	c := &csvRecords{source: &returnSpotter{Reader: r}, warn: o.Warn, keyColumn: o.KeyColumn, noQuotes: o.NoQuotes, anyHeader: o.HeaderRow}
	c.in = bufio.NewReaderSize(c.source, csvSample)
	if o.Regular {
		_, _ = c.in.Peek(csvSample) // an error comes again with the rows
	}
	delimiter := o.Delimiter
	sample := sampleOf(c.in)
	if hint := excelDelimiter.FindSubmatch(sample); hint != nil {
		delimiter, sample, c.skipped = cmp.Or(delimiter, string(hint[1])), sample[len(hint[0]):], 1
		_, _ = c.in.Discard(len(hint[0]))
	}
	c.rows = csv.NewReader(c.in)
	c.rows.Comma, _ = utf8.DecodeRuneInString(delimiter)
	if delimiter == "" {
		c.rows.Comma, c.unsure = guessDelimiter(sample)
	}
	// Spaces belong to their cell, unless the header row is written like "id, name".
	header, _, _ := bytes.Cut(bytes.TrimSpace(sample), []byte("\n"))
	header = quotedCell.ReplaceAll(header, nil)
	c.rows.FieldsPerRecord = -1
	c.rows.ReuseRecord = true
	c.rows.TrimLeadingSpace = !unicode.IsSpace(c.rows.Comma) && bytes.Contains(header, []byte(string(c.rows.Comma)+" "))
	c.numbers = numberReader{given: decimalMarks[o.Decimal], plain: o.Decimal == "none", delimiter: c.rows.Comma, warn: o.Warn}
	c.schema = o.TakesNumbers
	return c
}

var quotedCell = regexp.MustCompile(`"[^"]*"`)

// returnSpotter notices carriage returns, which csv.Reader silently removes from the line breaks inside cells.
type returnSpotter struct {
	io.Reader
	seen  bool
	ended bool
}

func (r *returnSpotter) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.seen = r.seen || bytes.IndexByte(p[:n], '\r') >= 0
	r.ended = err == io.EOF
	return n, err
}

// sampleOf returns what has arrived once there are two lines, so that rows from a pipe or a terminal are not held back.
func sampleOf(in *bufio.Reader) []byte {
	for {
		_, err := in.Peek(in.Buffered() + 1) // an error comes again with the rows
		sample, _ := in.Peek(in.Buffered())
		if err != nil || bytes.Count(bytes.TrimLeft(sample, "\r\n"), []byte("\n")) >= 2 {
			return sample
		}
	}
}

// excelDelimiter is the first line by which a file can name its delimiter to Excel.
var excelDelimiter = regexp.MustCompile(`^"?sep=(.)"?\r?\n`)

// guessDelimiter returns the delimiter that gives the header row the most columns, if possible as many as the next row.
// A comma comes last, because it is the most likely to be part of a name or a number. unsure means that several fit both rows.
func guessDelimiter(sample []byte) (_ rune, unsure bool) {
	best, most := ',', 0
	for _, delimiter := range "\t;|," {
		rows := csv.NewReader(bytes.NewReader(sample))
		rows.Comma, rows.LazyQuotes = delimiter, true
		header, _ := rows.Read()
		score := len(header)
		if _, err := rows.Read(); err == nil {
			score += csvSample
		}
		if len(header) > 1 && header[0] == "" { // pandas starts with the delimiter
			score++
		}
		unsure = unsure || (len(header) > 1 && min(score, most) > csvSample)
		if len(header) > 1 && score > most {
			best, most = delimiter, score
		}
	}
	return best, unsure
}

// read returns the cells of the next row, and the line on which it begins.
func (c *csvRecords) read() (row []string, line int, err error) {
	if c.noQuotes {
		text, err := c.in.ReadString('\n')
		c.skipped++
		if err != nil && (err != io.EOF || text == "") {
			return nil, 0, err
		}
		return strings.Split(strings.TrimSuffix(strings.TrimSuffix(text, "\n"), "\r"), string(c.rows.Comma)), c.skipped, nil
	}
	row, err = c.rows.Read()
	if malformed, ok := errors.AsType[*csv.ParseError](err); ok {
		return nil, malformed.StartLine + c.skipped, fmt.Errorf("%w. If the file does not quote its cells, add --no-quotes", malformed.Err)
	} else if err != nil {
		return nil, 0, err
	}
	line, _ = c.rows.FieldPos(0)
	return row, line + c.skipped, nil
}

// next returns the next row that is not empty, and the line on which it begins.
func (c *csvRecords) next() (*kgo.Record, int, error) {
	for {
		row, line, err := c.read()
		if err == io.EOF && c.total {
			c.warn("The last row looks like a total of the others, and was stored as a record.")
		}
		if err != nil {
			return nil, line, err
		}
		row[0] = strings.TrimPrefix(row[0], byteOrderMark)
		all := c.value[:0]
		for _, cell := range row {
			all = append(all, cell...)
		}
		switch {
		case !utf8.Valid(all) || bytes.IndexByte(all, 0) >= 0:
			return nil, line, errors.New(`not UTF-8: save the file as "CSV UTF-8"`)
		case len(bytes.TrimSpace(all)) == 0:
			if c.columns != nil && (len(row) > 1 || !c.noQuotes) {
				c.warn("Rows in which all cells are empty were skipped.")
			}
		case c.columns == nil:
			if err := c.readHeader(row); err != nil {
				return nil, line, err
			}
			if line, err := c.readAhead(line); err != nil {
				return nil, line, err
			}
		case len(c.columns) > 1 && slices.EqualFunc(trimCells(row), c.header, func(a, b string) bool { return strings.TrimSpace(a) == b }):
			// The header row is repeated, as in concatenated files.
		case !c.hasData && c.header[0] == "" && row[0] == "" && !c.anyHeader:
			return nil, line, errors.New("this is a second header row, as pandas writes for columns with several levels. " +
				"Give each column one name, or add --header-row if this row is data")
		default:
			c.warnIfOdd(row)
			c.total = c.hasData && len(row) > 1 && (strings.EqualFold(row[0], "total") || strings.EqualFold(row[0], "grand total"))
			c.hasData = true
			record, err := c.record(row)
			return record, line, err
		}
	}
}

// warnIfOdd reports the signs that a row will not be stored as its author meant it.
func (c *csvRecords) warnIfOdd(row []string) {
	names := 0
	for _, cell := range row {
		if c.isName(strings.TrimSpace(cell)) {
			names++
		}
		if c.source.seen && strings.Contains(cell, "\n") {
			c.warn(`Each line break inside a cell was stored as \n, without a carriage return.`)
		}
		if c.rows.Comma == '\t' && strings.Contains(cell, "\n") && strings.Contains(cell, "\t") {
			c.warn("Quotation marks joined several lines into one cell. If the file does not quote its cells, add --no-quotes.")
		}
	}
	if names >= min(2, len(c.columns)) {
		c.warn("A row that looks like another header row was stored as a record. The first header row named the cells of all rows.")
	}
	if c.unsure {
		c.warn(fmt.Sprintf("The cells were split at %q, but another delimiter fits too. To choose one, add --delimiter.", c.rows.Comma))
	}
	if !c.hasData && row[0] == "" && !c.anyHeader && !strings.ContainsAny(strings.Join(row, ""), "0123456789") {
		c.warn("The first record may be a second header row, as pandas writes for columns with several levels.")
	}
	if len(row) < len(c.columns) {
		c.warn("Rows with fewer cells than the header row got null for the rest. Check whether the input is truncated.")
	}
}

// isName reports whether a cell is the name of a column. Most cells need no lookup.
func (c *csvRecords) isName(cell string) bool {
	return cell != "" && c.shapes[cell[0]]&(1<<(len(cell)%64)) != 0 && c.isColumn[cell]
}

// trimCells drops the empty cells at the end of a row, which spreadsheets write for formatted columns.
func trimCells(row []string) []string {
	for len(row) > 0 && strings.TrimSpace(row[len(row)-1]) == "" {
		row = row[:len(row)-1]
	}
	return row
}

func (c *csvRecords) readHeader(row []string) error {
	if strings.ContainsRune(strings.TrimSpace(strings.Join(row, "")), '\r') {
		return errors.New("lines end with carriage returns only: save the file with line feeds")
	}
	if err := c.checkNames(row); err != nil {
		return err
	}
	for _, name := range trimCells(row) {
		c.header = append(c.header, strings.TrimSpace(name))
	}
	if len(row) > 1 && row[0] == "" { // pandas and R write their row labels without a name
		row[0] = "index"
		if slices.Contains(c.header, "index") {
			row[0] = "level_0" // as pandas would name it
		}
	}
	c.isColumn = map[string]bool{}
	for i, name := range trimCells(row) {
		name = strings.TrimSpace(name)
		switch {
		case name == "":
			return fmt.Errorf("column %d has no name in the header row", i+1)
		case c.isColumn[name]:
			return fmt.Errorf("the header row has two columns named %q", name)
		}
		c.columns, c.isColumn[name] = append(c.columns, name), true
		c.shapes[name[0]] |= 1 << (len(name) % 64)
		c.members = append(c.members, "{,"[min(i, 1):][:1]+string(jsonlex.AppendQuoted(nil, []byte(name)))+":")
	}
	if c.keyColumn != "" && !c.isColumn[c.keyColumn] {
		return fmt.Errorf("--key-column: the header row has no column %q, only %q", c.keyColumn, c.columns)
	}
	return nil
}

// titleLines is how many lines of a title or a description a report may have above its header row.
const titleLines = 20

// readAhead lets the rows that have arrived decide the decimal marks. It fails, before anything is stored, if they leave a number
// ambiguous, or if the header row in the given line may be a title.
func (c *csvRecords) readAhead(header int) (line int, _ error) {
	columns := make([]numberColumn, len(c.columns))
	for i, name := range c.columns {
		columns[i] = numberColumn{name: name, text: c.schema != nil && !c.schema(name)}
	}
	sample, _ := c.in.Peek(c.in.Buffered())
	if !c.source.ended { // the last row may go on
		sample = sample[:bytes.LastIndexByte(sample, '\n')+1]
	}
	ahead := csvRecords{in: bufio.NewReader(bytes.NewReader(sample)), noQuotes: c.noQuotes}
	ahead.rows = csv.NewReader(ahead.in)
	ahead.rows.Comma, ahead.rows.TrimLeadingSpace = c.rows.Comma, c.rows.TrimLeadingSpace
	ahead.rows.FieldsPerRecord = -1
	for row, line, err := ahead.read(); err == nil; row, line, err = ahead.read() {
		if n := len(trimCells(row)); n > len(columns) && line <= titleLines {
			return header + line, tooManyCells(n, c.columns, c.rows.Comma)
		}
		for i, cell := range row[:min(len(row), len(columns))] {
			columns[i].learn(strings.TrimSpace(cell))
		}
	}
	c.numbers.columns = columns
	return 0, c.numbers.check()
}

// dataCell matches the cells that are rarely the name of a column: numbers, dates, IP addresses, UUIDs and mail addresses.
var dataCell = regexp.MustCompile(`^(-?\d+([.,]\d+)*|\d{4}-\d\d-\d\d([T ]\d\d:.*)?|\d\d?/\d\d?/\d{2,4}( .*)?|[0-9a-fA-F]{8}(-[0-9a-fA-F]+){4}|\S+@\S+\.\w+)$`)

// periodName matches the names that a table with one column for each year, day or number has.
var periodName = regexp.MustCompile(`^(\d{1,4}|\d{4}-\d\d-\d\d)$`)

// checkNames keeps the first row of a file without a header from naming the cells of all others.
func (c *csvRecords) checkNames(row []string) error {
	row = trimCells(row)
	first := slices.IndexFunc(row, func(cell string) bool { return dataCell.MatchString(strings.TrimSpace(cell)) })
	if first < 0 || c.anyHeader {
		return nil
	}
	periods := row[first:]
	ascending := slices.IsSortedFunc(periods, func(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) })
	if first > 0 && len(periods) > 1 && ascending && !slices.ContainsFunc(periods, func(cell string) bool { return !periodName.MatchString(cell) }) {
		c.warn("The first row has numbers or dates, and was taken as the header row. If it is data, it is missing from the topic.")
		return nil
	}
	return fmt.Errorf("the first row looks like data, not like column names: it has %.50q. Put a header row before it, or add --header-row", row[first])
}

func tooManyCells(n int, columns []string, delimiter rune) error {
	return fmt.Errorf("%d cells, but the header row names only %q. The header must be the first row, and a cell that contains %q must be quoted",
		n, columns, delimiter)
}

func (c *csvRecords) record(row []string) (*kgo.Record, error) {
	if n := len(trimCells(row)); n > len(c.columns) {
		return nil, tooManyCells(n, c.columns, c.rows.Comma)
	}
	r, value := &kgo.Record{Partition: -1}, c.value[:0]
	for i, name := range c.columns {
		value = append(value, c.members[i]...)
		if i >= len(row) || row[i] == "" {
			value = append(value, "null"...)
			continue
		}
		if number := c.numbers.read(i, strings.TrimSpace(row[i])); number != "" && c.schema == nil {
			value = append(value, number...)
		} else {
			value = jsonlex.AppendQuoted(value, []byte(cmp.Or(number, row[i])))
		}
		if name == c.keyColumn {
			r.Key = []byte(row[i])
		}
	}
	c.value = append(value, '}')
	r.Value = bytes.Clone(c.value)
	return r, nil
}
