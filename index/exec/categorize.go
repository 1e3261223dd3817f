package exec

import (
	"cmp"
	"context"

	"github.com/chronik-stream/chronik/index/category"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// categorize_text is a terms aggregation whose keys are the masks of messages (see package category). Similar masks are merged
// only in the final result, so the patterns do not depend on where chunks and partitions end. A query on FIELD._pattern
// finds the records of a pattern from the same masks.
//
// A template has the mask of all its documents, unless further parts follow. The others need their text, their value, or their record.

// patternSuffix makes the name by which a query asks for the pattern of a field.
const patternSuffix = "._pattern"

// A chunk or a node returns every mask, unless it has more than this. Then it merges them early, and drops the last ones if that
// is not enough.
const maxMasks, maxMaskBytes = 10_000, 2 << 20

const (
	maskByteCost = 48        // the memory of a merge: the tokens of a mask, and their variants
	mergedAtOnce = 256 << 10 // bytes of masks in an early merge
)

// messageField is a field whose first value is a record's message.
type messageField struct {
	field mapping.Field
	known bool // records can have field
	lines bool // a record that is not JSON is a message too
	has   node // the documents with field, if that has no column
}

var lineText = mapping.Field{Path: mapping.ValueField, Kind: mapping.Text, Analyzer: mapping.DefaultAnalyzer}

func (c *compiler) messageField(path string) (m messageField, err error) {
	if err := c.checkType(path, false); err != nil {
		return m, err
	}
	if path == mapping.ValueField || path == shownValue+".keyword" {
		path = shownValue
	}
	m.field, m.known = c.mapping.Field(path)
	m.lines = path == shownValue
	switch _, own := ownFields[path]; {
	case !m.known:
	case own || m.field.Kind != mapping.Text && m.field.Kind != mapping.Keyword && m.field.Kind != mapping.Dynamic:
		return m, unanswerable("field [%s] of kind [%s] has no patterns: name a field with text", path, m.field.Kind)
	case m.field.Kind == mapping.Text:
		m.has = existsNode{[]mapping.Field{m.field}}
	}
	return m, nil
}

// fields lists what message reads of a record.
func (m messageField) fields() (fields []mapping.Field) {
	if m.known {
		fields = append(fields, m.field)
	}
	if m.lines {
		fields = append(fields, mapping.Line, lineText)
	}
	return fields
}

// message returns the message of the record that x has read.
func (m messageField) message(x *recordReader) (text string, ok bool) {
	f, known := m.field, m.known
	if m.lines && len(x.of(mapping.Line)) > 0 {
		f, known = lineText, true
	}
	if known {
		x.extractor.Each(f, func(value, _ string) {
			if !ok {
				text, ok = value, true
			}
		})
	}
	return text, ok
}

// masks reads the masks of a chunk's documents.
type masks struct {
	messageField
	o            *opener
	texts        []*texts // a document has a template in at most one of them
	values       *column  // of field, if that has a complete column
	isLine       *column
	docs         *setCursor // of has; nil until it is needed
	records      *decider
	example, buf []byte
}

func (o *opener) newMasks(f messageField) *masks {
	m := &masks{messageField: f, o: o, records: o.newDecider(existsNode{f.fields()})}
	if f.lines {
		m.isLine = o.indexColumn(mapping.Line)
		m.texts = append(m.texts, o.newTexts(lineText))
	}
	if f.known && o.made.Coverage(f.field) == mapping.Indexed {
		m.texts = append(m.texts, o.newTexts(f.field))
		if f.has == nil {
			m.values = o.indexColumn(f.field)
		}
	} else if f.known {
		m.has = fieldNode{field: f.field, node: existsNode{[]mapping.Field{f.field}}}
	}
	return m
}

// classes returns how many classes of documents there are: one for each template.
func (m *masks) classes() (n uint64) {
	for _, t := range m.texts {
		n += t.First.Ordinals()
	}
	return n
}

// classify implements classifier.
func (m *masks) classify(docs, classes []uint32) (bool, error) {
	m.texts[0].First.OrdinalsOf(docs, classes)
	split := m.texts[0].More.Many()
	for i, class := range classes {
		if class == 0 || split {
			classes[i] = m.classOf(uint64(docs[i]))
		}
	}
	return false, nil
}

func (m *masks) classOf(doc uint64) uint32 {
	before := uint64(0)
	for _, t := range m.texts {
		if ordinal, _ := t.First.Ordinal(doc); ordinal > 0 && !isSplit(t, doc) {
			return uint32(before + ordinal)
		}
		before += t.First.Ordinals()
	}
	return noClass
}

func isSplit(t *texts, doc uint64) bool {
	ordinal, single := t.More.Ordinal(doc)
	return ordinal > 0 || !single
}

// keys implements keyer.
func (m *masks) keys(doc uint64, to *keyList) error {
	mask, ok, err := m.of(doc)
	if ok {
		to.add(mapping.Field{Kind: mapping.Keyword}, mask)
	}
	return err
}

// of returns the mask of a document, which is valid until the next call. ok is false if it has no message.
func (m *masks) of(doc uint64) (mask []byte, ok bool, err error) {
	for _, t := range m.texts {
		ordinal, _ := t.First.Ordinal(doc)
		if ordinal == 0 {
			continue
		}
		text := m.example[:0]
		if isSplit(t, doc) {
			text, _, err = t.of(doc)
		} else {
			err = t.First.Walk(ordinal, false, func(_ uint64, term []byte) { text = mapping.Template(term).AppendExample(text) })
			m.example = text
		}
		m.buf = category.Mask(m.buf[:0], text)
		return m.buf, err == nil, err
	}
	text, ok, err := m.text(doc)
	m.buf = category.Mask(m.buf[:0], []byte(text))
	return m.buf, ok && err == nil, err
}

// text returns the message of a document without a template.
func (m *masks) text(doc uint64) (text string, ok bool, err error) {
	inRecord := false
	if m.lines {
		ordinal, _ := m.isLine.indexed.Ordinal(doc)
		inRecord = ordinal > 0
	}
	switch {
	case inRecord:
	case m.values != nil:
		terms, err := m.values.terms(doc)
		if err != nil || len(terms) == 0 {
			return "", false, err
		}
		if text, whole := wholeText(m.field, terms[0]); whole && len(terms) == 1 {
			return text, true, nil
		}
		inRecord = true
	case m.has != nil:
		inRecord, err = m.hasField(doc)
	}
	if err != nil || !inRecord || m.o.chunk.Record == nil {
		return "", false, err
	}
	there, err := m.records.read(doc)
	if err != nil || !there {
		return "", false, err
	}
	text, ok = m.message(&m.records.record)
	return text, ok, nil
}

// wholeText returns the text of a term, if the term has all of it.
func wholeText(f mapping.Field, term []byte) (text string, whole bool) {
	if len(term) > mapping.MaxKeyword/2 || f.InRecord(term) {
		return "", false
	}
	if f.Kind == mapping.Keyword {
		return string(term), true
	}
	return mapping.Spelling(term)
}

// hasField reads all documents of has at once, because a sub-aggregation does not ask for them in order.
func (m *masks) hasField(doc uint64) (bool, error) {
	if m.docs == nil {
		docs, err := m.o.newSet()
		all, openErr := m.o.open(m.has, false, maybe)
		for at := uint64(0); cmp.Or(err, openErr) == nil; at++ {
			at, err = all.seek(at)
			if at == end || err != nil {
				break
			}
			docs.add([]uint32{uint32(at)})
		}
		if err := cmp.Or(err, openErr); err != nil {
			return false, err
		}
		m.docs = docs
	}
	return m.docs.marks[doc/64]&(1<<(doc%64)) != 0, nil
}

func (r *run) categoryCollector(b *bucketCollector) (collector, error) {
	const classBytes = 48 // of a knownClass
	m := r.newMasks(b.plan.messages)
	b.keys = m
	if len(m.texts) == 0 {
		return b, nil
	}
	b.classifier = m
	return b, r.limits.Memory.Add(classBytes * int64(m.classes()))
}

// hasPatternNode matches the documents whose message has a pattern.
type hasPatternNode struct {
	messageField
	pattern category.Pattern
}

// hasPattern compiles a query on FIELD._pattern.
func (c *compiler) hasPattern(path string, q dsl.Leaf) (node, error) {
	var text string
	switch q := q.(type) {
	case dsl.Term:
		text = q.Value.Text
	case dsl.MatchPhrase:
		text = q.Text
	case dsl.Match:
		text = q.Text
	default:
		return nil, dsl.Errorf(dsl.IllegalArgument, "field [%s] takes a whole pattern, in quotes or in a term query", q.FieldName())
	}
	if err := c.limits.Memory.Add(nodeCost + 2*patternByteCost*int64(len(text))); err != nil {
		return nil, err
	}
	f, err := c.messageField(path)
	return hasPatternNode{f, category.Parse(text)}, err
}

func (n hasPatternNode) covers(mask []byte) bool {
	return n.pattern.Covers(category.Parse(string(mask)))
}

func (n hasPatternNode) matchedBy(x *recordReader) bool {
	text, ok := n.message(x)
	return ok && n.covers(category.Mask(nil, []byte(text)))
}

func (o *opener) hasPattern(n hasPatternNode) (cursor, error) {
	m := o.newMasks(n.messageField)
	all, err := o.every()
	if err := cmp.Or(err, o.limits.Memory.Add(int64(m.classes()))); err != nil {
		return nil, err
	}
	known := make([]verdict, m.classes())
	return scored{newChecked(all, func(doc uint64) (bool, error) {
		class := m.classOf(doc)
		if class != noClass && known[class] != untested {
			return known[class] == passes, nil
		}
		mask, ok, err := m.of(doc)
		v := fails
		if ok && n.covers(mask) {
			v = passes
		}
		if class != noClass {
			known[class] = v
		}
		return v == passes, cmp.Or(err, o.ctx.Err())
	}), 1}, nil
}

// mergeMasks replaces the buckets of some masks by those of their patterns. It returns category.Group.Except by key. After an error s is
// unchanged.
func (s *state) mergeMasks(ctx context.Context, named dsl.NamedAgg, keys []string, memory *budget.Meter) (except map[string][]string, _ error) {
	const kind = string(rune(mapping.Keyword))
	var texts []string
	cost := int64(0)
	for _, key := range keys {
		texts, cost = append(texts, key[len(kind):]), cost+maskByteCost*int64(len(key))
	}
	defer memory.Sub(cost)
	if err := memory.Add(cost); err != nil {
		return nil, err
	}
	groups, err := category.Merge(ctx, texts)
	if err != nil {
		return nil, err
	}
	masks := make(map[string]*bucket, len(keys))
	for _, key := range keys {
		masks[key] = s.buckets[key]
		delete(s.buckets, key)
	}
	except = map[string][]string{}
	for _, g := range groups {
		for _, member := range g.Members {
			s.add(nil, named, kind+g.Text, masks[kind+member])
		}
		except[kind+g.Text] = g.Except
	}
	return except, nil
}

// limitMasks keeps s within maxMasks and maxMaskBytes. It merges neighbors in the order of the keys, which share their first words, so
// that the time is linear and the memory bounded.
func (s *state) limitMasks(ctx context.Context, named dsl.NamedAgg, memory *budget.Meter) error {
	fits := func() bool {
		bytes := 0
		for key := range s.buckets {
			bytes += len(key)
		}
		return len(s.buckets) <= maxMasks && bytes <= maxMaskBytes
	}
	if fits() {
		return nil
	}
	for keys := sortedKeys(s.buckets); len(keys) > 0; {
		n := 0
		for bytes := 0; n < len(keys) && bytes < mergedAtOnce; n++ {
			bytes += len(keys[n])
		}
		if _, err := s.mergeMasks(ctx, named, keys[:n], memory); err != nil {
			return err
		}
		keys = keys[n:]
	}
	for keep := maxMasks; !fits(); keep /= 2 {
		s.truncate(named, named.Agg.(dsl.TermsAgg), keep)
	}
	return nil
}

func (f *finisher) categories(r *AggResult, p part, a dsl.TermsAgg) {
	var except map[string][]string
	err := p.limitMasks(f.ctx, p.named, f.limits.Memory)
	if err == nil {
		except, err = p.mergeMasks(f.ctx, p.named, sortedKeys(p.buckets), f.limits.Memory)
	}
	if err != nil {
		f.left = -1 // Aggregations finds the error in the context or the Meter
		return
	}
	f.firstTerms(r, p, a)
	if p.missed > 0 { // a pattern may lack any number of masks that were dropped
		r.DocCountErrorUpperBound = -1
	}
	for i := range r.Buckets {
		b := &r.Buckets[i]
		text, _ := b.Key.(string)
		b.Category = &Category{Regexp: category.Parse(text).Regexp(), Except: except[string(rune(mapping.Keyword))+text]}
	}
}

// Category describes the key of a bucket of categorize_text.
type Category struct {
	Regexp string
	Except []string // the patterns that have taken some of the messages that this one covers
}
