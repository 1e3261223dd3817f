package schema

import (
	"bytes"
	"strconv"
)

// addJSON adds the leaves of v. If v is no JSON it says so, and nothing was added or learned.
func (b *Builder) addJSON(v []byte) bool {
	before := b.mark()
	b.scanner.visitor = b
	b.scanner.all = b.value != none || b.mapping.config.Dynamic
	b.scanner.keepPath = b.mapping.config.Dynamic
	if b.scanner.scan(v, &b.root) {
		return true
	}
	b.rollback(before)
	return false
}

// leaf is called for each leaf by the scanner.
func (b *Builder) leaf(n *node, path []byte, kind leafKind, text []byte) {
	plan := none
	switch {
	case b.memory.Err() != nil:
		return
	case n != nil && n.isPath:
		plan = n.plan
	case b.mapping.config.Dynamic && len(path) > 0:
		plan = b.learnLeaf(path, kind, text)
	}
	start := len(b.buf)
	if b.value != none && kind != booleanLeaf {
		b.buf = append(b.buf, text...)
		b.addRange(b.value, start)
		if kind == numberLeaf && b.mapping.config.Dynamic {
			b.addNumberWord(text)
		}
	}
	if plan != none {
		b.addLeaf(plan, kind, text)
	}
}

// addNumberWord adds to the words of the value how a number is written that is written in another way, like 1.50 or 2e3: who looks for
// 1.5 in a field finds the record by that word (NumberWord).
func (b *Builder) addNumberWord(text []byte) {
	if len(text) <= 15 && !bytes.ContainsAny(text, "eE") && (bytes.IndexByte(text, '.') < 0 || text[len(text)-1] != '0') {
		return
	}
	if v, ok := parseDouble(string(text)); ok && NumberWord(v) != string(text) {
		b.addText(b.value, []byte(NumberWord(v)))
	}
}

// NumberWord is how a number is written among the words of ValueField.
func NumberWord(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

// learnLeaf finds or adds the field of a leaf that is not mapped. Its first value decides what it is.
func (b *Builder) learnLeaf(path []byte, kind leafKind, text []byte) int {
	if len(path) > maxPath { // before the next line, or many leaves under a long key take for ever
		b.skipped[BadName]++
		return none
	}
	if at, known := b.byPath[string(path)]; known && !bytes.HasPrefix(path, []byte(HeaderPrefix)) {
		return at
	}
	if string(path) == ValueField || checkPath(string(path)) != nil {
		b.skipped[BadName]++
		return none
	}
	return b.learn(path, learnedField(kind, text))
}

// learnedField is what a field becomes whose first value this is, but for its path. A string with a whole date is one, as in
// Elasticsearch. A number is a double, as it is to most who write JSON: more values fit than whole numbers.
func learnedField(kind leafKind, text []byte) Field {
	switch kind {
	case numberLeaf:
		return Field{Kind: Double, Analyzer: DefaultAnalyzer}
	case booleanLeaf:
		return Field{Kind: Boolean}
	}
	if len(text) >= len("2026-01-31") && text[4] == '-' {
		if _, ok := parseDate(string(text)); ok {
			return Field{Kind: Date, Analyzer: DefaultAnalyzer}
		}
	}
	return Field{Kind: Keyword, Analyzer: DefaultAnalyzer}
}

// addLeaf adds text to plan, or counts why not. Strings may hold numbers, dates and booleans, and keywords
// and text may be written as any of these.
func (b *Builder) addLeaf(plan int, kind leafKind, text []byte) {
	switch b.plans[plan].Kind {
	case Keyword:
		b.addKey(plan, text)
		return
	case Text:
		b.addText(plan, text)
		return
	case Long:
		if v, ok := parseWhole(string(text)); ok && kind != booleanLeaf {
			b.addDigits(plan, uint64(v)^signBit, wideDigits)
			return
		}
	case Double:
		if v, ok := parseDouble(string(text)); ok && kind != booleanLeaf {
			b.addDigits(plan, doubleBits(v), wideDigits)
			return
		}
	case Date:
		if ms, ok := parseDateLeaf(kind, text); ok {
			b.addDate(plan, ms)
			return
		}
	case Boolean:
		if kind != numberLeaf && (string(text) == "true" || string(text) == "false") {
			b.addText(plan, text)
			return
		}
	case IP:
		if a, ok := parseIP(string(text)); ok && kind == stringLeaf {
			b.addText(plan, []byte(IPTerm(a)))
			return
		}
	}
	b.ignore(plan, WrongType)
}

// parseDateLeaf takes a number for ms since 1970, also one of four digits and one with a fraction, which
// does not count.
func parseDateLeaf(kind leafKind, text []byte) (ms int64, ok bool) {
	if kind != numberLeaf {
		return parseDate(string(text))
	}
	d, ok := parseDecimal(string(text))
	ms, before, after := d.floor()
	return ms, ok && !before && !after
}

func (b *Builder) addText(plan int, text []byte) {
	start := len(b.buf)
	b.buf = append(b.buf, text...)
	b.addRange(plan, start)
}

// mark is a state of the builder to which rollback returns.
type mark struct {
	values, touched, learned int
	skipped                  Skipped
}

func (b *Builder) mark() mark {
	return mark{len(b.values), len(b.touched), b.learned, b.skipped}
}

func (b *Builder) rollback(to mark) {
	b.forgetIgnored()
	for _, v := range b.values[to.values:] {
		b.count[v.plan]--
	}
	b.values, b.touched, b.skipped = b.values[:to.values], b.touched[:to.touched], to.skipped
	for ; b.learned > to.learned; b.learned-- {
		last := len(b.plans) - 1
		delete(b.byPath, b.plans[last].Path)
		b.plans, b.count = b.plans[:last], b.count[:last]
	}
}

// beginsObject says whether v may be a JSON object.
func beginsObject(v []byte) bool {
	v = bytes.TrimLeft(v, " \t\r\n")
	return len(v) > 0 && v[0] == '{'
}
