package exec

import (
	"cmp"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// texts is mapping.Texts within the memory of a search.
type texts struct {
	*mapping.Texts
	memory  *budget.Meter
	counted int64 // of Texts.Bytes
}

func (o *opener) newTexts(f mapping.Field) *texts {
	return &texts{Texts: mapping.NewTexts(o.snapshot, f, o.limits.Memory.Most()/16), memory: o.limits.Memory}
}

func (t *texts) of(doc uint64) (text []byte, ok bool, err error) {
	text, ok, err = t.Of(doc)
	if bytes := t.Bytes(); bytes > t.counted && err == nil {
		err, t.counted = t.memory.Add(bytes-t.counted), bytes
	}
	return text, ok && err == nil, err
}

// textMatcher applies a test to the strings that the index has of a field. It takes documents in any order.
type textMatcher struct {
	*textTest
	texts  *texts
	values *column // nil unless the field is Dynamic or a keyword

	first, more, value verdicts // of the templates, and of values
	ordinals           []uint32
	example            []byte
}

func (o *opener) newTextMatcher(f mapping.Field, test *textTest) *textMatcher {
	m := &textMatcher{textTest: test, texts: o.newTexts(f)}
	m.first = verdicts{column: m.texts.First, memory: o.limits.Memory, judge: m.ofFirstPart}
	m.more = verdicts{column: m.texts.More, memory: o.limits.Memory, judge: m.ofPart}
	if f.Kind == mapping.Dynamic || f.Kind == mapping.Keyword {
		m.values = o.indexColumn(f)
		m.value = verdicts{column: m.values.indexed, memory: o.limits.Memory, judge: m.ofValue}
	}
	return m
}

// decide returns passes if a string of a document does. It returns undecided if that depends on a string that only the record has.
func (m *textMatcher) decide(doc uint64) (v verdict, err error) {
	v = undecided
	if ordinal, _ := m.texts.First.Ordinal(doc); ordinal > 0 {
		v, err = m.first.of(ordinal)
	}
	if v == undecided && err == nil && m.values != nil {
		v, err = m.ofAny(&m.value, doc, fails)
	}
	if v == undecided && err == nil && m.ofExample != nil {
		v, err = m.ofAny(&m.more, doc, undecided)
	}
	if v != undecided || err != nil {
		return v, err
	}
	text, ok, err := m.texts.of(doc)
	if !ok {
		return undecided, err
	}
	return m.verdictOn(text), nil
}

// ofAny returns passes if one of a document's terms does. Otherwise it returns undecided if one is, and else otherwise.
func (m *textMatcher) ofAny(terms *verdicts, doc uint64, otherwise verdict) (_ verdict, err error) {
	m.ordinals, err = terms.column.AppendOrdinals(m.ordinals[:0], doc)
	for _, ordinal := range m.ordinals {
		v, judgeErr := terms.of(uint64(ordinal))
		if v == passes || judgeErr != nil {
			return v, judgeErr
		}
		if v == undecided {
			otherwise = v
		}
	}
	return otherwise, err
}

func (m *textMatcher) ofFirstPart(term []byte) verdict {
	switch template := mapping.Template(term); {
	case template.IsWhole():
		return m.verdictOn(term[1:])
	case template.IsContinued():
		return m.ofPart(term)
	}
	return m.ofTemplate(term)
}

// ofPart never returns fails, because a match may span several parts.
func (m *textMatcher) ofPart(term []byte) verdict {
	if m.ofTemplate(term) == passes {
		return passes
	}
	return undecided
}

func (m *textMatcher) ofTemplate(template mapping.Template) verdict {
	if m.ofExample == nil {
		return undecided
	}
	m.example = template.AppendExample(m.example[:0])
	return m.ofExample(m.example)
}

func (m *textMatcher) ofValue(term []byte) verdict {
	f := m.values.field
	if f.InRecord(term) || f.Kind == mapping.Dynamic && mapping.IsDate(term) && !m.noDates {
		return undecided
	}
	text, is := mapping.StringOf(term)
	if f.Kind == mapping.Keyword {
		text, is = term, len(term) < mapping.MaxKeyword/2 // a long term is not the whole value
	}
	if !is {
		return fails
	}
	return m.verdictOn(text)
}

// verdicts judges the terms of a column, each once.
type verdicts struct {
	column *segment.Column
	memory *budget.Meter
	judge  func(term []byte) verdict
	known  []uint8 // two bits for each ordinal; nil until one is needed
}

// of returns the verdict on an ordinal above 0.
func (all *verdicts) of(ordinal uint64) (v verdict, err error) {
	if all.known == nil {
		all.known = make([]uint8, all.column.Ordinals()/4+1)
		err = all.memory.Add(int64(len(all.known)))
	}
	slot, shift := &all.known[ordinal/4], ordinal%4*2
	if verdict(*slot>>shift&3) == untested {
		err = cmp.Or(err, all.column.Walk(ordinal, false, func(_ uint64, term []byte) { *slot |= uint8(all.judge(term)) << shift }))
	}
	return verdict(*slot >> shift & 3), err
}
