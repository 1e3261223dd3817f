package mapping

import (
	"bytes"
	"strconv"
)

// addJSON adds the leaves of v. If v is not JSON, it returns false, and nothing is added or learned.
func (b *Builder) addJSON(v []byte) bool {
	before := b.mark()
	b.prepareScanner()
	if !b.scanner.scan(v, &b.root) {
		b.rollback(before)
		return false
	}
	return true
}

func (b *Builder) prepareScanner() {
	b.scanner.visitor = b
	b.scanner.keepPath = b.dynamic || len(b.objects) > 0 || len(b.mapping.config.Disabled) > 0 || b.hidesTime && b.value != none
	b.scanner.all = b.value != none || b.scanner.keepPath
}

// leaf is called for each leaf by the scanner.
func (b *Builder) leaf(n *node, path []byte, kind leafKind, text []byte) {
	if b.memory.Err() != nil || b.mapping.config.isDisabled(textOf(path)) {
		return
	}
	owner := none
	switch {
	case n != nil && len(n.plans) > 0:
		for _, plan := range n.plans {
			b.addLeaf(plan, kind, text)
		}
		owner = n.plans[0]
	case b.dynamic:
		owner = b.learnedPlan(path, kind, text)
		if owner != none {
			b.addLeaf(owner, kind, text)
		}
	}
	if b.value != none {
		b.addToValue(owner, kind, b.withoutTimeOfDay(path, text))
	}
	for _, plan := range b.objects {
		if b.count[plan] == 0 && isBelow(textOf(path), b.plans[plan].Path) {
			b.addText(plan, nil)
		}
	}
}

// withoutTimeOfDay returns the text of a leaf for ValueField. Of @timestamp, that has only the day, because words such as 24.400z would
// be a large part of the index. A search for the whole time looks in @timestamp itself.
func (b *Builder) withoutTimeOfDay(path, text []byte) []byte {
	if !b.hidesTime || b.sawTime || string(path) != eventTimePath {
		return text
	}
	b.sawTime = true
	if day, ok := DayOf(textOf(text)); ok {
		return text[:len(day)]
	}
	return text
}

// HidesTime reports whether ValueField has only the day of a record's @timestamp, whose whole time is in the field of that name.
func (m *Mapping) HidesTime() bool {
	return m.byPath[eventTimePath].IsEventTime() && !m.config.parses()
}

// addToValue adds a leaf to ValueField. owner is the plan that has it too, or none.
func (b *Builder) addToValue(owner int, kind leafKind, text []byte) {
	if owner == none || !b.shares(&b.plans[owner]) {
		if b.addLeafText(b.value, kind, text) && b.sharing && owner != none && !b.plans[owner].ofKey {
			b.values[len(b.values)-1].echoes = owner
		}
	} else if b.count[b.value] == 0 {
		b.addText(b.value, nil) // the document has the field
	}
	if kind != numberLeaf {
		return
	}
	if usual := usualSpelling(text); usual != "" {
		b.addText(b.value, []byte(usual))
	}
}

// shares reports whether ValueField gets the words of a plan's values through that plan.
func (b *Builder) shares(p *plan) bool {
	return b.sharing && (p.direct || p.Kind == Dynamic) && !p.ofKey
}

// usualSpelling returns another spelling of a number like 1.50 or 2e3, so that 1.5 finds it, or "".
func usualSpelling(text []byte) string {
	if len(text) <= 15 && !bytes.ContainsAny(text, "eE") && (bytes.IndexByte(text, '.') < 0 || text[len(text)-1] != '0') {
		return ""
	}
	if n, ok := parseNumber(textOf(text)); ok && !isHugeInteger(n, textOf(text)) && n.String() != string(text) {
		return n.String()
	}
	return ""
}

// NumberWord is how a number is written among the words of ValueField.
func NumberWord(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

// learnedPlan returns the plan of a path that is not mapped, and learns the path if it can. Otherwise it returns none. Most
// records have the keys of the previous one in the same order, which saves the lookup.
func (b *Builder) learnedPlan(path []byte, leaf leafKind, text []byte) (at int) {
	previous := b.latest
	if previous != none {
		if at := b.plans[previous].next; at != none && b.plans[at].Path == string(path) {
			b.latest = at
			return at
		}
	}
	if isReserved(textOf(path)) {
		return none
	}
	known := false
	if len(path) <= maxPath { // otherwise many leaves under a long key would be very slow
		at, known = b.byPath[string(path)]
	}
	if !known && !b.mayLearn(path) {
		return none
	}
	if !known {
		at = b.learn(string(path), leaf, text)
	}
	if previous != none {
		b.plans[previous].next = at
	}
	b.latest = at
	return at
}

func (b *Builder) learn(path string, leaf leafKind, text []byte) (at int) {
	if f, is := b.mapping.config.declared(path); is {
		return b.addLearned(f.asLearned())
	}
	_, kind := appendDynamicTerm(nil, leaf, text)
	return b.addLearned(learnedField(path, kind))
}

// hasWords reports whether a leaf for which appendLeafTerm returned kind has words.
func hasWords(kind Kind) bool { return kind == Keyword || kind == Date || kind == 0 }

// addLeaf adds text to plan, or counts the reason for skipping it. Strings may hold numbers, dates and booleans, and
// keywords and text may be written as any of these.
func (b *Builder) addLeaf(plan int, kind leafKind, text []byte) {
	if plan == b.event {
		if t, ok := eventTime.parseTimeLeaf(kind, textOf(text)); !ok {
			b.ignore(plan, WrongType)
		} else if b.count[plan] == 0 {
			b.addEventTime(t)
		}
		return
	}
	switch b.plans[plan].Kind {
	case Dynamic, Text: // AddTo or an Extractor makes the terms
		b.addLeafText(plan, kind, text)
		return
	case Keyword:
		b.addKey(plan, text)
		return
	case Long:
		if b.plans[plan].Unsigned {
			d, isNumber := parseDecimal(textOf(text))
			if v, fits := d.unsigned(); isNumber && fits {
				b.addText(plan, []byte(unsignedTerm(v)))
				return
			}
		} else if v, ok := parseTruncated(string(text)); ok && kind != booleanLeaf {
			b.addDigits(plan, uint64(v)^signBit, wideDigits)
			return
		}
	case Double:
		if v, ok := parseDouble(string(text)); ok && kind != booleanLeaf {
			b.addDigits(plan, doubleBits(b.plans[plan].rounded(v)), wideDigits)
			return
		}
	case Date:
		if t, ok := b.plans[plan].parseTimeLeaf(kind, textOf(text)); ok {
			b.addDate(plan, t)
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

func (b *Builder) addText(plan int, text []byte) { b.addLeafText(plan, stringLeaf, text) }

func (b *Builder) addLeafText(plan int, kind leafKind, text []byte) (added bool) {
	start := len(b.buf) + 1
	b.buf = append(append(b.buf, byte(kind)), text...)
	if !b.addRange(plan, start) {
		return false
	}
	b.values[len(b.values)-1].leaf = kind
	return true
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
		b.latest = none
		for i := range b.plans {
			b.plans[i].next = none
		}
		b.plans, b.count, b.learned, b.sorted = b.plans[:first], b.count[:first], b.learned[:to.learned], nil
	}
}

// beginsObject reports whether v may be a JSON object.
func beginsObject(v []byte) bool {
	v = bytes.TrimLeft(v, " \t\r\n")
	return len(v) > 0 && v[0] == '{'
}
