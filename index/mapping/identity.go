package mapping

// Unquoted returns the term of the number or boolean that a string of f spells in the usual way: "7" and "true" do, and
// "007" does not. The result is a term of a Dynamic field. ok is false for any other term.
func (f Field) Unquoted(term []byte) (scalar []byte, ok bool) {
	text, isString := term, f.Kind == Keyword
	if f.Kind == Dynamic {
		text, isString = StringOf(term)
	}
	if !isString || len(text) > maxShort {
		return nil, false
	}
	if string(text) == "true" || string(text) == "false" {
		return append([]byte{booleanTag}, text...), true
	}
	n, ok := parseNumber(textOf(text))
	if !ok || isHugeInteger(n, textOf(text)) || n.String() != string(text) {
		return nil, false
	}
	return n.appendTerm(nil), true
}

// AppendIdentity is like AppendTyped, but 7 and "7" give the same bytes.
func (f Field) AppendIdentity(dst, term []byte) []byte {
	if f.Nanos {
		return append(append(dst, byte(Date)), term...)
	}
	if scalar, ok := f.Unquoted(term); ok {
		return Field{Kind: Dynamic}.AppendTyped(dst, scalar)
	}
	return f.AppendTyped(dst, term)
}

// Repeats reports whether a value counts as often as a record has it. As in Elasticsearch, a string counts once.
func (f Field) Repeats(term []byte) bool {
	_, isNumber := f.Number(term)
	return isNumber && !(f.asKeyword() && hasTag(term, quotedTag))
}

// IsDate reports whether a term of a Dynamic field is a date.
func IsDate(term []byte) bool { return hasTag(term, dateTag) }

// Twins returns pairs of intervals of a Dynamic field. A value can be in both of a pair, as 7 and as "7".
func Twins() [][2]Interval {
	one := func(term string) Interval { return Interval{term, term + "\x00"} }
	numbers, quoted, _ := NumberRanges(nil, nil)
	return [][2]Interval{
		{numbers, quoted},
		{one(string(booleanTag) + "true"), one(string(stringTag) + "true")},
		{one(string(booleanTag) + "false"), one(string(stringTag) + "false")},
	}
}
