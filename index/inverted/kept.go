package inverted

import (
	lru "container/list"
	"sync"
)

// Budget bounds the memory of the number columns that are cached for searches. It evicts the least recently used ones.
type Budget struct {
	size int64

	mu   sync.Mutex // guards the fields below, and those of all keptFields
	held int64
	used *lru.List // of *keptField, most recently used first
}

// NewBudget returns a Budget of the given size.
func NewBudget(bytes int64) *Budget { return &Budget{size: bytes, used: lru.New()} }

// Held is how many bytes are in use.
func (b *Budget) Held() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.held
}

// keptField caches the numbers of one field of an on-disk segment. They are freed with the segment, but running searches
// keep their references.
type keptField struct {
	budget *Budget
	column *column      // nil until it is cached
	never  bool         // the field does not have single numeric values
	gone   bool         // the segment is closed
	read   uint64       // values that searches have looked up individually
	place  *lru.Element // in Budget.used; nil without numbers
}

// free releases the memory held for a field of a segment that is being closed.
func (f *keptField) free() {
	if f.budget == nil {
		return // it was never used
	}
	f.budget.mu.Lock()
	defer f.budget.mu.Unlock()
	f.gone = true
	f.drop()
}

// drop evicts the numbers and resets their lookup count.
func (f *keptField) drop() {
	if f.place != nil {
		f.budget.held -= f.column.bytes()
		f.budget.used.Remove(f.place)
	}
	f.column, f.place, f.read = nil, nil, 0
}

const (
	// inARow is how many values can be read sequentially in the time of one lookup.
	inARow = 16
	// fewDocs is the number of documents up to which all values are always read at once.
	fewDocs = 4000
)

// worth reports whether reading all values of a field costs no more than the given number of lookups.
func worth(reads, docs uint64) bool { return inARow*reads >= docs || docs <= fewDocs }

// Numbers returns the numbers of a field, for a search that is about to read the given number of them. It returns nil if
// reading all of them does not pay off, or if documents have several values, and then the caller uses Column. A
// segment's numbers are loaded once the lookups so far have cost as much as loading them, so searches never pay more
// than twice the uncached cost.
func (b *Budget) Numbers(s *Snapshot, field string, reads uint64, parse Parse) (*Numbers, error) {
	return b.numbers(s, field, reads, parse.read)
}

// NumbersOfTerms is like Numbers, for terms of any form.
func (b *Budget) NumbersOfTerms(s *Snapshot, field string, reads uint64, parse ParseTerm) (*Numbers, error) {
	return b.numbers(s, field, reads, parse.read)
}

func (b *Budget) numbers(s *Snapshot, field string, reads uint64, parse reader) (*Numbers, error) {
	n := &Numbers{}
	for i := range s.parts {
		part := &s.parts[i]
		if f := part.Field(field); f != nil && f.Flags&HasValues != 0 {
			c, err := b.column(f, reads*uint64(part.docs)/s.docs, part.kept, parse)
			if err != nil || c == nil {
				return nil, err
			}
			n.parts = append(n.parts, numbersPart{c, uint64(part.first), uint64(part.docs)})
		}
	}
	return n, nil
}

// column returns the numbers of a field in one segment. They are cached if the segment is on disk.
func (b *Budget) column(f *Field, reads uint64, kept bool, parse reader) (*column, error) {
	if kept {
		if c, due := b.ask(f.kept, reads, f.docs); !due {
			return c, nil
		}
	} else if !worth(reads, f.docs) {
		return nil, nil
	}
	c, err := f.column(parse)
	if err == nil && kept {
		b.add(f.kept, c)
	}
	return c, err
}

// ask returns a field's cached column. due means that there is none, and that the whole field should be read now.
func (b *Budget) ask(f *keptField, reads, docs uint64) (c *column, due bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	f.budget = b
	if f.column != nil {
		b.used.MoveToFront(f.place)
		return f.column, false
	}
	if f.never {
		return nil, false
	}
	f.read += min(reads, docs)
	return nil, worth(f.read, docs)
}

// add caches c, which is nil if the field has no such numbers. Another search may have added it first.
func (b *Budget) add(f *keptField, c *column) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if f.gone || f.column != nil {
		return
	}
	f.read, f.never = 0, c == nil
	if c == nil || c.bytes() > b.size {
		return
	}
	for b.held+c.bytes() > b.size {
		b.used.Back().Value.(*keptField).drop()
	}
	f.column, f.place = c, b.used.PushFront(f)
	b.held += c.bytes()
}
