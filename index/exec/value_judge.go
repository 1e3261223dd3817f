package exec

import (
	"bytes"
	"slices"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
)

// verdict records what is known about the value with a given ordinal.
type verdict uint8

const (
	notJudged verdict = iota
	passes
	fails
	inRecord // only the record can decide
)

// verdicts stores two bits for each ordinal.
type verdicts []uint8

func (all verdicts) of(ordinal uint64) verdict {
	return verdict(all[ordinal/4] >> (ordinal % 4 * 2) & 3)
}

// set changes only a verdict that is notJudged.
func (all verdicts) set(ordinal uint64, v verdict) {
	if all.of(ordinal) == notJudged {
		all[ordinal/4] |= uint8(v) << (ordinal % 4 * 2)
	}
}

// valueJudge tests the strings of a Dynamic field or a keyword, each once.
type valueJudge struct {
	*textTest
	values    *column
	templates *templateJudge // for the strings that the column lacks

	verdicts verdicts // nil until it is worth its memory
	reads    []uint8  // by group of adjacent ordinals
	shared   []byte   // a buffer of judgeBlock

	asked, walks int // how often a verdict was needed, and how often the dictionary was read for one
}

func (o *opener) newValueJudge(f mapping.Field, test *textTest) *valueJudge {
	return &valueJudge{textTest: test, values: o.indexColumn(f), templates: o.newTemplateJudge(f, test)}
}

// decide returns passes if a string of a document does, and else fails or inRecord.
func (j *valueJudge) decide(doc uint64) (verdict, error) {
	if ordinal, _ := j.values.indexed.Ordinal(doc); ordinal > 0 {
		v, err := j.judge(ordinal)
		if err == nil && v == inRecord {
			return j.templates.decide(doc)
		}
		return v, err
	}
	terms, err := j.values.terms(doc)
	all := fails
	for _, term := range terms {
		switch v := j.verdictOf(term); v {
		case passes:
			return v, err
		case inRecord:
			all = v
		}
	}
	return all, err
}

// prefetch lets the cache misses for the values of up to a block of documents overlap.
func (j *valueJudge) prefetch(docs []uint32) {
	var ordinals [segment.BlockDocs]uint32
	j.values.indexed.OrdinalsOf(docs, ordinals[:])
	j.values.indexed.Prefetch(slices.DeleteFunc(ordinals[:len(docs)], func(ordinal uint32) bool {
		return ordinal == 0 || ordinal == segment.NoOrdinal || j.known(uint64(ordinal)) != notJudged
	}))
}

// known returns the verdict on an ordinal, if there is one already.
func (j *valueJudge) known(ordinal uint64) verdict {
	if j.verdicts == nil {
		return notJudged
	}
	return j.verdicts.of(ordinal)
}

const (
	// ordinalsPerWalk is how many table entries can be allocated in the time that checking one value takes.
	ordinalsPerWalk = 16 << 10
	// denseReads of adjacent values suggest that their neighbors will be needed, too: similar messages sort together.
	denseReads = 4
)

// judge returns the verdict on an ordinal above 0.
func (j *valueJudge) judge(ordinal uint64) (verdict, error) {
	j.asked++
	if v := j.known(ordinal); v != notJudged {
		return v, nil
	}
	j.walks++
	if j.verdicts == nil {
		n, memory := int64(j.values.indexed.Ordinals()), j.values.memory
		bytes := n/4 + n/segment.BlockTerms + 2
		if int64(j.walks) < n/ordinalsPerWalk || memory.Used()+bytes > memory.Most()/16 {
			return j.judgeOne(ordinal)
		}
		if err := memory.Add(bytes); err != nil {
			return notJudged, err
		}
		j.verdicts, j.reads = make(verdicts, n/4+1), make([]uint8, n/segment.BlockTerms+1)
	}
	reads := &j.reads[ordinal/segment.BlockTerms]
	*reads++
	if j.wanted != nil && (*reads%denseReads == 0 || *reads == 1 && j.asked > 2*j.walks) {
		err := j.judgeBlock(ordinal)
		return j.verdicts.of(ordinal), err
	}
	v, err := j.judgeOne(ordinal)
	j.verdicts.set(ordinal, v)
	return v, err
}

func (j *valueJudge) judgeOne(ordinal uint64) (v verdict, err error) {
	err = j.values.indexed.Walk(ordinal, false, func(_ uint64, term []byte) { v = j.verdictOf(term) })
	return v, err
}

// judgeBlock checks an ordinal, along with those in its dictionary block that obviously contain the phrase. If the
// phrase is in a prefix that values share, as in the messages of one log statement, every value with that prefix
// contains it.
func (j *valueJudge) judgeBlock(ordinal uint64) error {
	first := true
	err := j.values.indexed.Walk(ordinal, true, func(other uint64, term []byte) {
		if first {
			j.shared, first = append(j.shared[:0], term[:j.endIn(term)]...), false
		}
		switch {
		case len(j.shared) > 0 && bytes.HasPrefix(term, j.shared):
			j.verdicts.set(other, passes)
			return
		case other == ordinal:
			j.verdicts.set(other, j.verdictOf(term))
		default:
			if text, is := mapping.StringOf(term); is && j.verbatimIn(text) {
				j.verdicts.set(other, passes)
			}
		}
		j.shared = j.shared[:0]
	})
	if err != nil || len(j.shared) == 0 {
		return err
	}
	above := append(bytes.Clone(j.shared[:len(j.shared)-1]), ' '+1)
	from, end, err := j.values.indexed.Between(ordinal, j.shared, above)
	for other := from; other < end && err == nil; other++ {
		j.verdicts.set(other, passes)
	}
	return err
}

func (j *valueJudge) verdictOf(term []byte) verdict {
	if j.values.field.InRecord(term) || j.values.field.Kind == mapping.Dynamic && mapping.IsDate(term) && !j.noDates {
		return inRecord
	}
	text, is := mapping.StringOf(term)
	if j.values.field.Kind == mapping.Keyword {
		text, is = term, len(term) < mapping.MaxKeyword/2 // a long term is not the whole value
	}
	if !is {
		return fails
	}
	return j.verdictOn(text)
}
