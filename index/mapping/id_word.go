package mapping

// A string of a learned path is indexed three times: whole, as words of its path, and as words of ValueField. That is
// cheap for common words, but an id is a new dictionary entry each time, and a trace id alone would be a third of the
// index of a log line. So an id is indexed once, and a search for it looks in the fields that Mapping.IDSources lists:
//
//	{"trace":"4bf92f3577b34da6"}      =trace has s4bf92f3577b34da6; #trace and _value have nothing
//	{"msg":"from 10.20.30.40"}        #msg has from and 10.20.30.40; _value has from
//
// Words that are not in a field do not count toward its length.

const minID = 8

// IsID reports whether text is one word that looks like an id: it has at least minID bytes, and a digit among them. The
// tokenizer does not change such a text.
func IsID(text []byte) bool {
	if len(text) < minID || len(text) > maxToken {
		return false
	}
	digits := false
	for i, c := range text {
		point := c == '.' && i > 0 && i+1 < len(text) && isDigit(text[i-1]) && isDigit(text[i+1])
		if class[c] != letter && !point {
			return false
		}
		digits = digits || isDigit(c)
	}
	return digits && innerWords(text, 0, len(text))[0].end == 0
}

// IDSource is an index field that holds ids on behalf of another. Its term for an id is Prefix followed by the id.
type IDSource struct{ Name, Prefix string }

// IDSources returns the other fields in which a chunk made by m has the ids among the words of f. m has that chunk's
// learned fields.
func (m *Mapping) IDSources(f Field) (sources []IDSource) {
	if !m.SharesIDs(f) {
		return nil
	}
	if values, is := f.ValuesField(); is {
		return []IDSource{{values.IndexName(), string(stringTag)}}
	}
	for _, l := range m.learned {
		if !l.isKey() {
			sources = append(sources, IDSource{wordsPrefix + l.Path, ""}, IDSource{valuesPrefix + l.Path, string(stringTag)})
		}
	}
	return sources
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
