package mapping

// AppendWords appends the tokens that DefaultAnalyzer makes of a text, with a space before the first and after each. ok
// is false if the text needs more than the rules for ASCII.
func AppendWords(dst, text []byte) (_ []byte, ok bool) {
	dst = append(dst, ' ')
	for w := (words{input: text}); w.next(); dst = append(dst, ' ') {
		if !w.ascii || w.end-w.start > maxToken || innerWords(text, w.start, w.end)[0].end > 0 {
			return dst, false
		}
		dst = AppendLower(dst, text[w.start:w.end])
	}
	return dst, true
}

// AppendLower appends a text with its ASCII letters in lower case.
func AppendLower(dst, text []byte) []byte {
	for _, c := range text {
		dst = append(dst, asciiWords[c].lower)
	}
	return dst
}
