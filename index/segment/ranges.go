package segment

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"slices"
	"strings"
)

// Mark sets a bit in marks for each document that has a term of a field in [lo, end), and returns their approximate
// number. An empty end is unbounded. If accept is not nil, it filters the terms, and its error ends the walk. The cost
// is linear in the terms and their documents, so their number is not limited.
func (s *Snapshot) Mark(field string, lo, end []byte, accept func(term []byte) (bool, error), marks []uint64) (uint64, error) {
	return s.MarkContaining(field, lo, end, nil, accept, marks)
}

// MarkContaining is like Mark, if accept takes only terms that contain text. It then need not read most blocks of the
// dictionary.
func (s *Snapshot) MarkContaining(
	field string, lo, end, text []byte, accept func(term []byte) (bool, error), marks []uint64,
) (count uint64, err error) {
	return s.MarkWithout(field, lo, end, text, "", accept, marks)
}

// MarkWithout is like MarkContaining, if accept also takes no term with one of the ASCII separators. It then skips long
// runs of terms that are the same up to a separator, such as the messages of one log statement.
func (s *Snapshot) MarkWithout(
	field string, lo, end, text []byte, separators string, accept func(term []byte) (bool, error), marks []uint64,
) (count uint64, err error) {
	r, err := s.Range(field, lo, end)
	if err != nil {
		return 0, err
	}
	verbatim := storedVerbatim(text)
	for _, p := range r.all {
		var run []byte // the last term of the previous block, up to its first separator
		terms, ok, err := p.field.From(lo)
		for ; ok && terms.Place < p.high; ok, err = terms.Next() {
			wanted := true
			if accept != nil {
				wanted, err = accept(terms.Term)
			}
			if wanted && err == nil {
				count += terms.Docs
				err = p.mark(terms.Documents(), marks)
			}
			if err != nil {
				return 0, err
			}
			if terms.left == 0 && separators != "" {
				run, err = terms.skipRun(run, separators)
			}
			if err != nil {
				return 0, err
			}
			for terms.left == 0 && terms.Place+1 < p.high && !p.field.blockHas((terms.Place+1)/BlockTerms, verbatim) {
				terms.Place += BlockTerms
			}
		}
		if err != nil {
			return 0, err
		}
	}
	return count, nil
}

// skipRun is called on the last term of a block. If that begins with run, it skips the further blocks whose terms all do.
// It returns the term up to its first separator, for the next call.
func (t *Terms) skipRun(run []byte, separators string) ([]byte, error) {
	if len(run) == 0 || !bytes.HasPrefix(t.Term, run) {
		return append(run[:0], t.Term[:bytes.IndexAny(t.Term, separators)+1]...), nil
	}
	run[len(run)-1]++
	after, err := t.field.below(run)
	t.Place = max(t.Place+1, after/BlockTerms*BlockTerms) - 1
	return run[:0], err
}

// storedVerbatim returns the distinct bytes of text that a dictionary never packs. Terms take bytes only from the
// previous term of their block, so a block has all of these if one of its terms contains text.
func storedVerbatim(text []byte) (verbatim []byte) {
	for _, c := range text {
		if strings.IndexByte("0123456789abcdef", c) < 0 && !slices.Contains(verbatim, c) {
			verbatim = append(verbatim, c)
		}
	}
	return verbatim
}

// blockHas reports whether a block of the dictionary has all of some bytes. It is true for a corrupt block, so that the
// caller reads it and fails.
func (f *Field) blockHas(block uint64, all []byte) bool {
	if len(all) == 0 {
		return true
	}
	if f.sparse != nil {
		f.needBlock(block)
	}
	from, end := f.blockSpan(block)
	return from >= end || end > len(f.dictionary) ||
		!slices.ContainsFunc(all, func(c byte) bool { return bytes.IndexByte(f.dictionary[from:end], c) < 0 })
}

func (p *part) mark(l List, marks []uint64) error {
	var docs [BlockDocs]uint32
	for l.Docs > 0 {
		n, err := l.Next(&docs)
		if err != nil {
			return err
		}
		for _, doc := range docs[:n] {
			if p.deleted == nil || !p.deleted.Contains(doc) {
				doc += p.first
				marks[doc/64] |= 1 << (doc % 64)
			}
		}
	}
	return nil
}

// Range finds the documents with a value in an interval by reading the field's column. Ordinals sort like terms, so it
// compares those, and skips each block whose ordinals all lie outside. Times rise with the log, so that is most blocks.
type Range struct {
	Terms uint64 // in the interval, summed over the segments
	Docs  uint64 // an estimate

	lo         []byte
	all, parts []rangePart // parts is the suffix of all that Next has not passed yet
	places     []uint32
}

type rangePart struct {
	*part
	field     *Field
	low, high uint64 // ordinals from 1, both included
}

// Range returns the documents with a term of a field from lo to below end. An empty end is unbounded. The field must
// have values by document.
func (s *Snapshot) Range(field string, lo, end []byte) (*Range, error) {
	r := &Range{lo: lo}
	for i := range s.parts {
		f := s.parts[i].Field(field)
		if f == nil {
			continue
		}
		low, err := f.below(lo)
		high := f.Terms
		if err == nil && len(end) > 0 && low < f.Terms {
			high, err = f.below(end)
		}
		if err != nil {
			return nil, err
		}
		if low < high {
			r.parts = append(r.parts, rangePart{&s.parts[i], f, low + 1, high})
			r.Terms += high - low
			r.Docs += 1 + f.docs*(high-low)/f.Terms
		}
	}
	r.all = r.parts
	return r, nil
}

// Count counts the documents in the range from the dictionary, and stops once there are more than most. It returns 0 if
// the dictionary is not enough, because a document is deleted or has several values.
func (r *Range) Count(most int64) (docs int64, err error) {
	if slices.ContainsFunc(r.all, func(p rangePart) bool { return p.deleted != nil || p.field.Flags&HasMany != 0 }) {
		return 0, nil
	}
	for _, p := range r.all {
		terms, ok, err := p.field.From(r.lo)
		for terms.quiet = true; ok && terms.Place < p.high; ok, err = terms.Next() {
			docs += int64(terms.Docs)
			if docs > most {
				return docs, nil
			}
		}
		if err != nil {
			return 0, err
		}
	}
	return docs, nil
}

// below returns how many terms sort before one.
func (f *Field) below(term []byte) (uint64, error) {
	terms, ok, err := f.From(term)
	if !ok {
		return f.Terms, err
	}
	return terms.Place, nil
}

// Next returns the first document from doc on. Calls must come with ascending documents.
func (r *Range) Next(doc uint64) (found uint64, ok bool) {
	for ; len(r.parts) > 0; r.parts = r.parts[1:] {
		p := &r.parts[0]
		first := uint64(p.first)
		p.field.needValues()
		for at := max(doc, first) - first; at < p.field.docs; at++ {
			if p.field.Flags&HasMany == 0 {
				at = p.field.values.next(at, p.field.docs, p.low, p.high)
				if at == p.field.docs {
					break
				}
			} else if !r.hasAny(p, uint32(at)) {
				continue
			}
			if p.deleted == nil || !p.deleted.Contains(uint32(at)) {
				return first + at, true
			}
		}
	}
	return 0, false
}

// Fill puts the first documents from doc on into to, and returns how many. It is 0 after the last one. As with Next,
// calls must come with ascending documents.
func (r *Range) Fill(doc uint64, to *[ManyDocs]uint32) (n int) {
	for n <= ManyDocs-packedBlock {
		found, ok := r.Next(doc)
		if !ok {
			break
		}
		p := &r.parts[0]
		if p.field.Flags&HasMany != 0 || p.deleted != nil {
			to[n], n, doc = uint32(found), n+1, found+1
			continue
		}
		at := found - uint64(p.first)
		end := min(p.field.docs, (at/packedBlock+1)*packedBlock)
		n += p.field.values.within(at, end, p.low, p.high, p.first, to[n:])
		doc = uint64(p.first) + end
	}
	return n
}

// ManyDocs is how many documents are read at once where a search wants all of them.
const ManyDocs = 2 * packedBlock

// within writes the indexes in [at, end) whose numbers are in [low, high] to to, each with first added. The indexes must
// lie in one block.
func (p *Packed) within(at, end, low, high uint64, first uint32, to []uint32) (n int) {
	head := p.heads[at/packedBlock*packedHead:][:packedHead]
	least, where := binary.LittleEndian.Uint64(head), binary.LittleEndian.Uint64(head[8:])
	width, data := where&0xff, p.bits[where>>8:]
	to = to[:end-at]
	if least >= low && least <= high && 1<<width-1 <= high-least {
		for i := range to {
			to[i] = first + uint32(at) + uint32(i)
		}
		return len(to)
	}
	for mask, bit := uint64(1)<<width-1, at%packedBlock*width; at < end; at, bit = at+1, bit+width {
		to[n] = first + uint32(at) // branchless, because the branch would be unpredictable
		_, above := bits.Sub64(high-low, least+binary.LittleEndian.Uint64(data[bit/8:])>>(bit%8)&mask-low, 0)
		n += 1 - int(above)
	}
	return n
}

func (r *Range) hasAny(p *rangePart, doc uint32) bool {
	r.places = p.field.Values(doc, r.places[:0])
	for _, place := range r.places {
		if uint64(place) >= p.low && uint64(place) <= p.high {
			return true
		}
	}
	return false
}

// next returns the first index at or after at whose number is in [low, high], or count if there is none.
func (p *Packed) next(at, count, low, high uint64) uint64 {
	for at < count {
		block := at / packedBlock
		head := p.heads[block*packedHead:][:packedHead]
		least, where := binary.LittleEndian.Uint64(head), binary.LittleEndian.Uint64(head[8:])
		width, end := where&0xff, min(count, (block+1)*packedBlock)
		if least <= high && least+(1<<width-1) >= low {
			for data := p.bits[where>>8:]; at < end; at++ {
				if least+bitsAt(data, at%packedBlock, width)-low <= high-low {
					return at
				}
			}
		}
		at = end
	}
	return count
}
