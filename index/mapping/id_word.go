package mapping

import (
	"bytes"
	"strings"
)

// A value of a learned path is indexed whole and by its words. That is cheap for common words, but an id is a new dictionary
// entry each time, and a trace id alone would be a third of the index of a log line. So a string that is one id, and a large whole
// number, are only indexed whole. A search for the word also looks in the fields that Mapping.IDSources lists:
//
//	{"trace":"4bf92f3577b34da6"}      =trace has s4bf92f3577b34da6, and #trace has nothing
//	{"uid":"CHhAvVGS1DHFjwGM9"}       =uid has sCHhAvVGS1DHFjwGM9, and CapitalIDsField has =uid
//	{"offset":1048576}                =offset has the number, and ValueField has nothing
//
// The ids of learned paths do not count toward the length of ValueField.

// CapitalIDsField has the index names of the fields in which a document has an id with capitals. A search tries all spellings of a word
// only in those.
const CapitalIDsField = ":capital_ids"

const minID = 8

// IsID reports whether text is one word that looks like an id: it has at least minID bytes, and a digit among them. The
// tokenizer does not change such a text.
func IsID(text []byte) bool {
	is, capitals := isIDInAnyCase(text)
	return is && !capitals
}

func isIDInAnyCase(text []byte) (is, capitals bool) {
	if len(text) < minID || len(text) > maxToken {
		return false, false
	}
	digits := false
	for i, c := range text {
		point := c == '.' && i > 0 && i+1 < len(text) && isDigit(text[i-1]) && isDigit(text[i+1])
		if class[c] != letter && class[c] != upper && !point {
			return false, false
		}
		digits, capitals = digits || isDigit(c), capitals || class[c] == upper
	}
	is = digits && innerWords(text, 0, len(text))[0].end == 0
	return is, is && capitals
}

// The least and the most digits of a number that is an id. Smaller numbers recur, and larger ones need not be exact.
const minNumberID, maxNumberID = 5, 18

// IsNumberID reports whether text is such a number, as it is usually written.
func IsNumberID(text []byte) bool {
	return minNumberID <= len(text) && len(text) <= maxNumberID && text[0] != '0' && len(bytes.TrimLeft(text, "0123456789")) == 0
}

// NumberIDs returns the terms of the numbers that are ids and begin with some digits, as ascending intervals. Those of each length
// are adjacent.
func NumberIDs(start string) (terms []Interval) {
	between := func(least, greatest string) Interval {
		numbers, _, _ := NumberRanges(&Bound{Text: least}, &Bound{Text: greatest}) // both are numbers
		return numbers
	}
	if start == "" {
		return []Interval{between("1"+strings.Repeat("0", minNumberID-1), strings.Repeat("9", maxNumberID))}
	}
	for more := max(minNumberID-len(start), 0); len(start)+more <= maxNumberID; more++ {
		terms = append(terms, between(start+strings.Repeat("0", more), start+strings.Repeat("9", more)))
	}
	return terms
}

// IDPrefix comes before an id in the terms of IDSources.
const IDPrefix = string(stringTag)

// IDSources returns the index names of the other fields in which a chunk made by m has ids among the words of f. m has that
// chunk's learned fields.
func (m *Mapping) IDSources(f Field) (names []string) {
	if !m.SharesIDs(f) {
		return nil
	}
	if values, is := f.ValuesField(); is {
		return []string{values.IndexName()}
	}
	for _, l := range m.learned {
		if !l.isKey() && !strings.HasPrefix(l.Path, KeyField+".") {
			names = append(names, valuesPrefix+l.Path)
		}
	}
	return names
}

// SharesIDs reports whether f can have IDSources, whatever fields a chunk has learned.
func (m *Mapping) SharesIDs(f Field) bool {
	if !m.config.Dynamic {
		return false
	}
	return f.View == wordView || f.Path == ValueField && f.Kind == Text && m.byPath[ValueField].plain()
}

// plain reports whether f is a Text of DefaultAnalyzer without positions.
func (f Field) plain() bool { return f.Kind == Text && f.Analyzer == DefaultAnalyzer && !f.Positions }
