package exec

import (
	"bytes"
	"cmp"
	"sort"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/segment"
)

// A client lists all values of a field by paging through a composite aggregation. If each page built the key of every
// document, the listing would cost pages times documents. So a page takes the next few terms from the dictionary of its
// first source, and reads only their documents. If those do not fill it, it goes on with more terms.
//
//	size=1000, after u4711:   [u4711, u5712)   then, if the query has excluded some, [u5712, u9999) ...

// keyRange is the keys [from, end). A nil end is unbounded.
type keyRange struct{ from, end []byte }

func (r keyRange) has(key []byte) bool {
	return bytes.Compare(key, r.from) >= 0 && (r.end == nil || bytes.Compare(key, r.end) < 0)
}

// readsPage reports whether collectPage can do the work of c, and is likely to read fewer documents.
func (r *run) readsPage(c *compositeCollector) bool {
	if !c.values[0].hasOrdinals() || !r.allowsLaterPass() || !r.tuning.compositePages {
		return false
	}
	keys := 1.0 // at most
	for _, values := range c.values {
		if values.hasOrdinals() {
			keys *= max(1, float64(values.indexed.Ordinals())/float64(r.snapshot.Segments()))
		}
	}
	return min(keys, float64(r.query.cost())) > 2*float64(c.size)
}

// collectPage collects a composite aggregation in passes of its own.
func (r *run) collectPage(p *aggPlan, s *state) error {
	size, terms := p.agg.(dsl.CompositeAgg).Size, 2
	if len(p.sources) == 1 {
		terms += size
	}
	for from := p.after; len(s.buckets) < size; terms *= r.tuning.termGrowth {
		if err := r.openQuery(false); err != nil {
			return err
		}
		opened, err := r.collector(p)
		if err != nil {
			return err
		}
		c := opened.(*compositeCollector)
		docs, err := r.nextTerms(c.keyer, from, terms)
		if err != nil {
			return err
		}
		if err := r.collectFrom(newAllOf([]cursor{r.query}, []cursor{docs}), c, s); err != nil || c.keyer.within.end == nil {
			return err
		}
		from = c.keyer.within.end
	}
	return nil
}

// nextTerms limits k to the keys from a given one on that begin with about n terms of the first source. It opens at least the
// documents with such a key.
func (r *run) nextTerms(k *compositeKeys, from []byte, n int) (cursor, error) {
	source, values := &k.plan.sources[0], k.values[0]
	parts, err := values.column.parts()
	if err != nil {
		return nil, err
	}
	k.within = keyRange{from: from}
	for i := range parts {
		part := &parts[i]
		_, isDate := source.agg.(dsl.DateHistogramAgg)
		if !part.ordered || isDate && part.numbers { // times rise with numbers only within one unit
			continue
		}
		next, err := k.narrow(&part.ordinalSpan, from, n)
		if err != nil {
			return nil, err
		}
		if next != nil && (k.within.end == nil || bytes.Compare(next, k.within.end) < 0) {
			k.within.end = next
		}
	}
	if k.within.end != nil && bytes.Compare(k.within.end, from) < 0 { // all those terms begin the key that from begins with
		k.within.end = from
		return emptyCursor{}, nil
	}
	var absent [][]byte // the first parts of the keys of the documents that have no key of a term
	if source.missing {
		absent = append(absent, source.key.appendMissing(nil))
	}
	for _, term := range values.missing {
		part, _ := k.appendPart(nil, 0, term)
		absent = append(absent, part)
	}
	for _, part := range absent {
		if k.within.has(part) || bytes.HasPrefix(from, part) {
			return r.every()
		}
	}
	return r.marked(func(m *segment.Marker) error {
		for _, part := range parts {
			if part.from < part.end {
				m.AddOrdinals(values.column.indexed, uint64(part.from), uint64(part.end))
			}
		}
		return nil
	})
}

// narrow shrinks a span of ordered terms of the first source to the first n that can begin a key from a given one on. It
// returns the key part of the term after them, or nil.
func (k *compositeKeys) narrow(span *ordinalSpan, from []byte, n int) (next []byte, err error) {
	all, desc := int(span.end-span.from), k.plan.sources[0].key.desc
	partAt := func(i int) []byte { // in the order of the source
		if desc {
			i = all - 1 - i
		}
		term, failed := k.values[0].column.termAt(span.from + uint32(i))
		err = cmp.Or(err, failed)
		if part, ok := k.appendPart(nil, 0, term); ok && failed == nil {
			return part
		}
		return nil // nor has any other term of the span a key
	}
	skipped := sort.Search(all, func(i int) bool {
		part := partAt(i)
		return part != nil && bytes.Compare(part, from[:min(len(from), len(part))]) >= 0
	})
	n = min(n, all-skipped)
	if skipped+n < all {
		next = partAt(skipped + n)
	}
	if desc {
		skipped = all - skipped - n
	}
	*span = ordinalSpan{span.from + uint32(skipped), span.from + uint32(skipped+n)}
	return next, err
}
