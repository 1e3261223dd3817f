package exec

import (
	"bytes"

	"github.com/chronik-stream/chronik/index/inverted"
	"github.com/chronik-stream/chronik/index/schema"
)

// plainPhrase looks for a phrase in ASCII texts without making tokens. One goroutine uses it.
type plainPhrase struct {
	wanted []byte // the terms as schema.AppendWords has them; nil if the phrase needs tokens
	words  []byte
}

// newPlainPhrase takes a phrase on the words of a Dynamic field.
func newPlainPhrase(n phraseNode) *plainPhrase {
	wanted := []byte{' '}
	for i, t := range n.terms {
		if t.at != n.terms[0].at+i {
			return &plainPhrase{}
		}
		wanted = append(append(wanted, t.term...), ' ')
	}
	words, ok := schema.AppendWords(nil, wanted)
	if n.slop > 0 || n.last != nil || len(n.terms) == 0 || !ok || !bytes.Equal(words, wanted) {
		return &plainPhrase{}
	}
	return &plainPhrase{wanted: wanted}
}

// occursIn is phraseNode.occursIn, if known is true.
func (p *plainPhrase) occursIn(text []byte) (has, known bool) {
	if p.wanted == nil {
		return false, false
	}
	if p.verbatimIn(text) {
		return true, true
	}
	p.words, known = schema.AppendWords(p.words[:0], text)
	return known && bytes.Contains(p.words, p.wanted), known
}

// verbatimIn reports whether a text has the phrase as it is written. Blanks end words in any text.
func (p *plainPhrase) verbatimIn(text []byte) bool {
	return bytes.HasPrefix(text, p.wanted[1:]) || bytes.HasSuffix(text, p.wanted[:len(p.wanted)-1]) ||
		bytes.Contains(text, p.wanted)
}

// verdict is what is known of the value with an ordinal.
type verdict uint8

const (
	notJudged verdict = iota
	hasPhrase
	lacksPhrase
	notPlain
)

// phraseJudge decides a plainPhrase once for each value of a column.
type phraseJudge struct {
	*plainPhrase
	values   *column
	verdicts []verdict // by ordinal; nil until it is worth its memory
	judged   int       // values, before that
	reads    []uint8   // by group of adjacent ordinals
}

// denseReads of adjacent values suggest that their neighbors will be needed, too: similar messages sort together.
const denseReads = 4

// byOrdinal returns a faster check, which leaves to check the documents that have no single ASCII string.
func (p *plainPhrase) byOrdinal(values *column, check func(doc uint64) (bool, error)) func(doc uint64) (bool, error) {
	if p.wanted == nil || values.direct == nil {
		return check
	}
	j := &phraseJudge{plainPhrase: p, values: values}
	return func(doc uint64) (bool, error) {
		ordinal, _ := values.direct.Ordinal(doc)
		if ordinal == 0 {
			return check(doc)
		}
		v, err := j.judge(ordinal)
		if err != nil || v == hasPhrase || v == lacksPhrase {
			return v == hasPhrase, err
		}
		return check(doc)
	}
}

func (j *phraseJudge) judge(ordinal uint64) (verdict, error) {
	if j.verdicts == nil {
		n, memory := j.values.direct.Ordinals(), j.values.memory
		if j.judged++; j.judged < int(n/ordinalsPerCheck) || memory.Used()+int64(n) > memory.Most()/16 {
			return j.judgeOne(ordinal)
		}
		if err := memory.Add(int64(n + n/inverted.BlockTerms)); err != nil {
			return notJudged, err
		}
		j.verdicts, j.reads = make([]verdict, n), make([]uint8, n/inverted.BlockTerms+1)
	}
	if j.verdicts[ordinal] != notJudged {
		return j.verdicts[ordinal], nil
	}
	reads := &j.reads[ordinal/inverted.BlockTerms]
	*reads++
	err := j.values.direct.Walk(ordinal, *reads%denseReads == 0, func(other uint64, term []byte) {
		if other == ordinal {
			j.verdicts[other] = j.verdictOf(term)
		} else if text, is := schema.StringOf(term); is && j.verbatimIn(text) {
			j.verdicts[other] = hasPhrase
		}
	})
	return j.verdicts[ordinal], err
}

// ordinalsPerCheck is for how many ordinals a table is made in the time that one value takes.
const ordinalsPerCheck = 4096

func (j *phraseJudge) judgeOne(ordinal uint64) (v verdict, err error) {
	err = j.values.direct.Walk(ordinal, false, func(_ uint64, term []byte) { v = j.verdictOf(term) })
	return v, err
}

func (j *phraseJudge) verdictOf(term []byte) verdict {
	text, is := schema.StringOf(term)
	if !is {
		return notPlain
	}
	switch has, known := j.occursIn(text); {
	case has:
		return hasPhrase
	case known:
		return lacksPhrase
	}
	return notPlain
}
