package load

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// A spreadsheet writes numbers as its user's language does. A cell that only one decimal mark can read, such as 12,5 or
// 1,250.75, becomes that number. One that both can read, such as 1,250, follows the other cells of its column, or else
// the other columns.

// mark is a set of decimal marks.
type mark uint8

const (
	point mark = 1 << iota
	comma
	bothMarks = point | comma
)

// decimalMarks has the values of --decimal.
var decimalMarks = map[string]mark{"point": point, "comma": comma}

var (
	// 007, +1 and 12e3, which may be a hash, stay text.
	withPoint = regexp.MustCompile(`^-?(0|[1-9]\d*|[1-9]\d{0,2}((,\d{3})+|([ '’\x{a0}\x{202f}]\d{3})+)|[1-9]\d?(,\d\d)+,\d{3})(\.\d+)?([eE][+-][12]?\d\d?)?$`)
	withComma = regexp.MustCompile(`^-?(0|[1-9]\d*|[1-9]\d{0,2}((\.\d{3})+|([ '’\x{a0}\x{202f}]\d{3})+))(,\d+)?([eE][+-][12]?\d\d?)?$`)
	digitList = regexp.MustCompile(`^\d+([,.]\d+){2,}$`)
	withUnit  = regexp.MustCompile(`^(-?\p{Sc}\pZ?-?\d[\d.,'\pZ]*|-?\d[\d.,'\pZ]*[%\p{Sc}]|\(\p{Sc}?\d[\d,]*\.\d+\)|\d[\d.,]*-|[０-９][０-９．，]*)$`)
)

// maxFormatted is the length above which a cell is a number only if it is plain.
const maxFormatted = 40

// plainNumber reports whether a cell is a number as JSON has it, and whether its point could also separate thousands. It
// takes most numbers, at a tenth of the cost of withPoint.
func plainNumber(cell string) (plain, ambiguous bool) {
	whole, fraction, hasPoint := strings.Cut(strings.TrimPrefix(cell, "-"), ".")
	plain = allDigits(whole) && (whole == "0" || whole[0] != '0') && (!hasPoint || allDigits(fraction))
	return plain, plain && len(fraction) == 3 && len(whole) <= 3 && whole != "0"
}

func allDigits(text string) bool {
	for _, b := range []byte(text) {
		if b < '0' || b > '9' {
			return false
		}
	}
	return text != ""
}

// marksOf returns the decimal marks with which a cell is a number.
func marksOf(cell string) (marks mark) {
	switch plain, ambiguous := plainNumber(cell); {
	case plain && (ambiguous || !strings.Contains(cell, ".")):
		return bothMarks
	case plain:
		return point
	case len(cell) > maxFormatted:
		return 0
	case strings.Count(cell, ".") == 3 && isAddress(cell), strings.LastIndexByte(cell, '-') > 0 && !strings.ContainsAny(cell, "eE"): // or a date
		return 0
	}
	if withPoint.MatchString(cell) {
		marks |= point
	}
	if withComma.MatchString(cell) {
		marks |= comma
	}
	return marks
}

// hasWord reports whether a cell has an ASCII letter that no number has, or such a sign as a colon.
func hasWord(cell string) bool {
	for _, b := range []byte(cell) {
		if b > '9' && b < 0x80 && b|0x20 != 'e' {
			return true
		}
	}
	return false
}

func isAddress(cell string) bool {
	_, err := netip.ParseAddr(cell)
	return err == nil
}

// numberColumn is what the cells of a column have shown so far.
type numberColumn struct {
	name      string
	text      bool     // its field in the schema takes no numbers
	marks     mark     // that some cell needs
	lists     bool     // it has cells such as 1,2,3 or 1.2.3, so 1,2 is no number either
	words     bool     // it has other text
	ambiguous string   // its first cell such as 1,250
	guessed   string   // its first cell such as 1.250 that was read with a decimal point for lack of a sign
	warned    []string // the formats of its warnings
}

// learn returns the marks of a cell, which has no spaces around it.
func (c *numberColumn) learn(cell string) mark {
	if cell == "" || allDigits(cell) && cell[0] != '0' {
		return bothMarks
	}
	if c.text || hasWord(cell) {
		c.words = true
		return 0
	}
	marks := marksOf(cell)
	switch {
	case marks == 0:
		c.lists = c.lists || strings.Count(cell, ",")+strings.Count(cell, ".") > 1 && digitList.MatchString(cell)
		c.words = true
	case marks != bothMarks:
		c.marks |= marks
	case c.ambiguous == "" && strings.ContainsAny(cell, ",."):
		c.ambiguous = strings.Clone(cell)
	}
	return marks
}

// numberReader decides which cells of a CSV file are numbers.
type numberReader struct {
	given     mark // by --decimal, or 0
	plain     bool // only numbers as JSON has them count
	delimiter rune
	columns   []numberColumn
	warn      func(string)
}

// markOf returns the decimal mark of a column. It is 0 or both if the cells do not decide.
func (n *numberReader) markOf(c *numberColumn) (m mark) {
	if n.given != 0 || c.marks != 0 {
		return cmp.Or(n.given, c.marks)
	}
	for i := range n.columns {
		if !n.columns[i].lists {
			m |= n.columns[i].marks
		}
	}
	return m
}

const chooseMark = "Add --decimal point or --decimal comma, or --decimal none to keep such cells as text"

// check fails if a column of numbers has one that the cells so far leave ambiguous.
func (n *numberReader) check() error {
	at := slices.IndexFunc(n.columns, func(c numberColumn) bool {
		m := n.markOf(&c)
		return !n.plain && !c.words && c.ambiguous != "" && (m == bothMarks || m == 0 && strings.Contains(c.ambiguous, ","))
	})
	if at < 0 {
		return nil
	}
	c := &n.columns[at]
	return fmt.Errorf("column %.100q has %s, which may have a decimal mark or a thousands separator. %s", c.name, c.ambiguous, chooseMark)
}

// read returns a cell as a JSON number, or "" if it is text.
func (n *numberReader) read(column int, cell string) string {
	c := &n.columns[column]
	if c.text || cell == "" {
		return ""
	}
	if rest, is := strings.CutPrefix(cell, "−"); is && !n.plain { // the minus sign of Unicode
		cell = "-" + rest
	}
	marks := c.learn(cell)
	if marks == 0 {
		if len(c.warned) == 0 && !(allDigits(cell[:1]) && allDigits(cell[len(cell)-1:])) && !hasWord(cell) && withUnit.MatchString(cell) {
			n.warnOf(c, "has cells such as %s, which were stored as text, so a search cannot compare them as numbers. Format the column as plain numbers.", cell)
		}
		return ""
	}
	if !strings.ContainsFunc(cell, func(r rune) bool { return r == '.' || isSeparator(r) }) {
		return cell
	}
	m := n.choose(c, cell, marks)
	if n.given == 0 && (m == point || m == comma && n.delimiter == ',') && strings.Contains(cell, ",") && !strings.Contains(cell, ".") {
		n.warnOf(c, "has cells such as %s, which were stored as numbers. If they are lists, add --decimal none.", cell)
	}
	switch m {
	case 0:
		return ""
	case comma:
		if c.guessed != "" {
			n.warnOf(c, "has decimal commas, but earlier cells such as %s were read with a decimal point. Load the file again with --decimal comma.", c.guessed)
		}
		return strings.Replace(withoutAny(cell, func(r rune) bool { return r == '.' || r != ',' && isSeparator(r) }), ",", ".", 1)
	}
	return withoutAny(cell, isSeparator)
}

// choose returns the decimal mark of a cell that one or both can read, or 0 to keep it as text.
func (n *numberReader) choose(c *numberColumn, cell string, marks mark) mark {
	plain := marks&point != 0 && !strings.ContainsFunc(cell, isSeparator)
	switch {
	case n.given != 0 && marks&n.given == 0:
		n.warnOf(c, "has cells such as %s, which do not fit --decimal and were stored as text.", cell)
		return 0
	case n.given != 0:
		return n.given
	case (n.plain || c.lists) && plain:
		return point
	case n.plain || c.lists:
		return 0
	case marks != bothMarks:
		return marks
	}
	if !strings.ContainsAny(cell, ",.") && (c.marks != 0 || !strings.Contains(cell, " ")) { // 555 123 456 may be a phone number
		return point
	}
	if m := n.markOf(c); (m == point || m == comma) && strings.ContainsAny(cell, ",.") {
		return m
	}
	if !plain {
		n.warnOf(c, "has cells such as %s, which were stored as text. If they are numbers, add --decimal point or --decimal comma.", cell)
		return 0
	}
	c.guessed = cmp.Or(c.guessed, strings.Clone(cell))
	if n.delimiter == ';' {
		n.warnOf(c, "has cells such as %s, which were read with a decimal point. If that separates thousands, add --decimal comma.", cell)
	}
	return point
}

// warnOf gives each warning once for a column.
func (n *numberReader) warnOf(c *numberColumn, format, cell string) {
	if !slices.Contains(c.warned, format) {
		c.warned = append(c.warned, format)
		n.warn(fmt.Sprintf("Column %.100q ", c.name) + fmt.Sprintf(format, cell))
	}
}

// isSeparator reports whether r can separate thousands in a number with a decimal point.
func isSeparator(r rune) bool { return r == ',' || r == ' ' || r == '\'' || r > 0x7f }

func withoutAny(text string, unwanted func(rune) bool) string {
	return strings.Map(func(r rune) rune {
		if unwanted(r) {
			return -1
		}
		return r
	}, text)
}
