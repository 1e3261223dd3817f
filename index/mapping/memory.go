package mapping

import (
	"unicode/utf8"

	"github.com/chronik-stream/chronik/internal/base/budget"
)

// The memory that a record needs from when it is read until its segment is written. These are upper estimates that
// include the growth of slices; TestEstimateCoversAllocations compares them with actual allocations.
const (
	recordByteCost = 8   // the scanner's copies; a byte that is not UTF-8 becomes three
	valueCost      = 400 // the value, its term, and its entries in the segment builder
	valueByteCost  = 5
	tokenCost      = 280
	textByteCost   = 14 // the tokenizer allocates tokens by the length of the text
)

// maxIdleBytes is the size above which a Builder does not keep a buffer for the next record. There is one Builder for
// each partition that is being indexed.
const maxIdleBytes = 64 << 10

// shed drops the buffers that a large record has grown.
func (b *Builder) shed() {
	b.memory = nil
	if b.parser != nil {
		b.parser.Shed()
	}
	if cap(b.buf)+cap(b.name)+cap(b.made)+cap(b.scanner.scratch)+cap(b.scanner.path)+40*cap(b.values)+96*cap(b.readings)+64*cap(b.parts)+
		cap(b.words.buf)+24*cap(b.words.words)+16*cap(b.words.variables) > maxIdleBytes {
		b.words, b.readings, b.parts, b.made = wordList{}, nil, nil, nil
		b.buf, b.name, b.scanner.scratch, b.scanner.path, b.values = nil, nil, nil, nil, nil
	}
}

// Within makes x charge memory for the last record that it read, including the analysis. If the Meter has an error after
// Read, values are missing.
func (x *Extractor) Within(memory *budget.Meter) *Extractor {
	x.builder.memory = memory
	return x
}

func (r *Record) cost() int64 {
	n := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += len(h.Name) + len(h.Value)
	}
	return recordByteCost * int64(n)
}

// cost returns what one value of the plan takes. If whole is true, the caller may split it into words. Otherwise AddTo counts
// the words of a plain text, if it has to split that.
func (p *plan) cost(value []byte, whole bool) int64 {
	n := int64(valueCost + valueByteCost*len(value))
	if p.analyzer != nil && !p.direct || whole && (p.direct || p.Words()) {
		n += TextCost(p.Analyzer, value)
	}
	return n
}

// wordsCost is like TextCost, but takes no time for the short texts that most values are.
func wordsCost(text []byte) int64 {
	if len(text) <= maxKept {
		return int64((textByteCost + tokenCost/2) * len(text))
	}
	return TextCost(DefaultAnalyzer, text)
}

// TextCost returns an upper estimate of the memory that the analysis of a text takes.
func TextCost[T string | []byte](analyzer string, text T) int64 {
	if analyzer == "simple" { // it also splits at digits, and starts every stream with room for 1,024 tokens
		return int64((textByteCost+tokenCost/2)*len(text) + 10<<10)
	}
	return int64(textByteCost*len(text) + tokenCost*halfTokens(text)/2)
}

// halfTokens estimates twice the number of tokens. A character of three or four bytes is a token in scripts without
// spaces, and costs more than an ASCII word. One of two bytes is usually a letter in a longer word.
func halfTokens[T string | []byte](text T) (halves int) {
	inWord := uint8(0)
	for i := range len(text) { // branchless, because the branches would be unpredictable
		c := halvesOf[text[i]]
		halves += int(c.always + c.first&^inWord)
		inWord = c.first | inWord&c.keeps
	}
	return halves
}

// halvesOf has what a byte adds to halfTokens: always, and if it is the first of a word. keeps is 2 if it neither
// starts nor ends a word.
var halvesOf = func() (table [256]struct{ always, first, keeps, _ uint8 }) {
	for c := range table {
		switch t := &table[c]; {
		case c >= 0xe0:
			t.always, t.keeps = 3, 2
		case c >= 0xc0:
			t.always, t.keeps = 1, 2
		case c >= utf8.RuneSelf:
			t.keeps = 2
		case c == '.' || c == '\'' || c == ':' || c == ',' || c == ';' || mayBeginCode[c]: // a further token may follow
			t.always = 1
		case class[c] != separator:
			t.first = 2
		}
	}
	return table
}()

// Retained returns about how many bytes b keeps between records.
func (b *Builder) Retained() (bytes int64) {
	return 1000*int64(len(b.plans)) + 16*int64(b.long) + 2*int64(len(b.seen.prints))
}
