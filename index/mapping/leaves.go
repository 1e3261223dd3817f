package mapping

import (
	"bytes"
	"strconv"
)

// addJSON adds the leaves of v. If v is not JSON, it returns false, and nothing is added or learned.
func (b *Builder) addJSON(v []byte) bool {
	before := b.mark()
	b.scanner.visitor = b
	b.scanner.keepPath = b.dynamic || len(b.objects) > 0 || len(b.mapping.config.Disabled) > 0
	b.scanner.all = b.value != none || b.scanner.keepPath
	if !b.scanner.scan(v, &b.root) {
		b.rollback(before)
		return false
	}
	if b.dynamic {
		b.summarize(b.values[before.values:])
	}
	return true
}

// summarize notes the kinds of values in their learned fields.
func (b *Builder) summarize(values []value) {
	for _, v := range values {
		p := &b.plans[v.plan]
		if p.Kind != Dynamic || v.kind == p.summary.Kind {
			continue
		}
		if joined := join(p.summary, learnedField(p.Path, v.kind)); joined != p.summary {
			p.summary, b.sorted = joined, nil
		}
	}
}

// leaf is called for each leaf by the scanner.
func (b *Builder) leaf(n *node, path []byte, kind leafKind, text []byte) {
	if b.memory.Err() != nil || b.mapping.config.isDisabled(textOf(path)) {
		return
	}
	inValue := false
	switch {
	case n != nil && len(n.plans) > 0:
		for _, plan := range n.plans {
			b.addLeaf(plan, kind, text)
		}
	case b.dynamic && !isReserved(textOf(path)):
		inValue = b.addDynamic(path, kind, text)
	}
	if b.value != none && !inValue {
		b.addText(b.value, text)
		if kind == numberLeaf {
			b.addNumberWord(text)
		}
	}
	for _, plan := range b.objects {
		if b.count[plan] == 0 && isBelow(textOf(path), b.plans[plan].Path) {
			b.addText(plan, nil)
		}
	}
}

// addNumberWord adds the usual spelling of a number like 1.50 or 2e3 to the words of the value, so that 1.5 finds it.
func (b *Builder) addNumberWord(text []byte) {
	if len(text) <= 15 && !bytes.ContainsAny(text, "eE") && (bytes.IndexByte(text, '.') < 0 || text[len(text)-1] != '0') {
		return
	}
	if n, ok := parseNumber(textOf(text)); ok && !isHugeInteger(n, textOf(text)) {
		if usual := n.String(); usual != string(text) {
			b.addText(b.value, []byte(usual))
		}
	}
}

// NumberWord is how a number is written among the words of ValueField.
func NumberWord(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

// addDynamic adds a leaf that is not mapped, if its path is learned or can be. It reports whether it has added the
// leaf's words to ValueField, too.
func (b *Builder) addDynamic(path []byte, leaf leafKind, text []byte) (inValue bool) {
	plan, known := none, false
	if len(path) <= maxPath { // otherwise many leaves under a long key would be very slow
		plan, known = b.byPath[string(path)]
	}
	if !known && !b.mayLearn(path) {
		return false
	}
	if !known {
		if f, is := b.mapping.config.declared(string(path)); is {
			plan, known = b.addLearned(f.asLearned()), true
		}
	}
	if known && b.plans[plan].View == declaredView {
		b.addLeaf(plan, leaf, text)
		return false
	}
	start := len(b.buf)
	var kind Kind
	b.buf, kind = appendLeafTerm(b.buf, leaf, text[:min(len(text), MaxKeyword)])
	if len(text) > MaxKeyword {
		kind = Keyword
	}
	if !known {
		plan = b.addLearned(learnedField(string(path), kind))
	}
	if kind == Keyword && !b.keeps(&b.plans[plan], text) {
		b.buf = append(b.buf[:start], LongValue...)
	}
	if b.addRange(plan, start) {
		b.values[len(b.values)-1].kind = kind
	}
	if !hasWords(kind) {
		return false
	}
	if kind == Keyword && IsID(text) {
		text = nil // the whole value serves as the word
	}
	b.addText(plan+1, text)
	if b.value == none || !b.plans[b.value].direct || b.memory.Err() != nil {
		return false
	}
	b.values[len(b.values)-1].inValue = true
	if b.count[b.value] == 0 {
		b.addText(b.value, nil) // the document has the field
	}
	return true
}

// hasWords reports whether a leaf for which appendLeafTerm returned kind has words.
func hasWords(kind Kind) bool { return kind == Keyword || kind == Date || kind == 0 }

// addLeaf adds text to plan, or counts the reason for skipping it. Strings may hold numbers, dates and booleans, and
// keywords and text may be written as any of these.
func (b *Builder) addLeaf(plan int, kind leafKind, text []byte) {
	if plan == b.event {
		if ms, ok := eventTime.parseTimeLeaf(kind, textOf(text)); !ok {
			b.ignore(plan, WrongType)
		} else if b.count[plan] == 0 {
			b.addEventTime(ms)
		}
		return
	}
	switch b.plans[plan].Kind {
	case Dynamic: // for an Extractor, which builds the term on demand
		before := len(b.values)
		b.addText(plan, text)
		if len(b.values) > before {
			b.values[before].leaf = kind
		}
		return
	case Keyword:
		b.addKey(plan, text)
		return
	case Text:
		b.addText(plan, text)
		return
	case Long:
		if v, ok := parseTruncated(string(text)); ok && kind != booleanLeaf {
			b.addDigits(plan, uint64(v)^signBit, wideDigits)
			return
		}
	case Double:
		if v, ok := parseDouble(string(text)); ok && kind != booleanLeaf {
			b.addDigits(plan, doubleBits(v), wideDigits)
			return
		}
	case Date:
		if ms, ok := b.plans[plan].parseTimeLeaf(kind, textOf(text)); ok {
			b.addDate(plan, ms)
			return
		}
	case Boolean:
		if kind == stringLeaf && len(text) == 0 { // as Elasticsearch reads it
			text = []byte("false")
		}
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
	return mark{len(b.values), len(b.touched), len(b.learned), b.skipped}
}

func (b *Builder) rollback(to mark) {
	b.forgetIgnored()
	for _, v := range b.values[to.values:] {
		b.count[v.plan]--
	}
	b.values, b.touched, b.skipped = b.values[:to.values], b.touched[:to.touched], to.skipped
	if len(b.learned) > to.learned {
		first := b.learned[to.learned] // the plans from here on are new
		for _, at := range b.learned[to.learned:] {
			delete(b.byPath, b.plans[at].Path)
		}
		b.plans, b.count, b.learned, b.sorted = b.plans[:first], b.count[:first], b.learned[:to.learned], nil
	}
}

// beginsObject reports whether v may be a JSON object.
func beginsObject(v []byte) bool {
	v = bytes.TrimLeft(v, " \t\r\n")
	return len(v) > 0 && v[0] == '{'
}
