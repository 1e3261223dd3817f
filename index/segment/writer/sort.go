package writer

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"
)

// sortedTerm is a term with eight of its bytes, which decide most comparisons.
type sortedTerm struct {
	head uint64
	id   uint32
}

// head returns the first eight bytes of a text as a number. If the heads of two texts differ, they sort like the texts.
func head(text []byte) uint64 {
	if cap(text) >= 8 {
		return binary.BigEndian.Uint64(text[:8]) &^ (math.MaxUint64 >> (8 * uint(len(text))))
	}
	v := uint64(0)
	for i, c := range text {
		v |= uint64(c) << (56 - 8*i)
	}
	return v
}

const (
	// radixTerms is the number of terms from which a radix sort is faster than comparing them.
	radixTerms = 96
	// radixDepth bounds the recursion. It also ends it for terms that differ only in trailing zero bytes.
	radixDepth = 64
)

// sortTerms sorts terms that agree in their first depth bytes. spare is as long as order.
func (c *Column) sortTerms(order, spare []sortedTerm, depth int) {
	for i := range order {
		text := c.textOf(&c.terms[order[i].id])
		order[i].head = head(text[min(depth, len(text)):])
	}
	if len(order) < radixTerms || depth >= radixDepth {
		slices.SortFunc(order, func(a, b sortedTerm) int {
			if a.head != b.head {
				return cmp.Compare(a.head, b.head)
			}
			return bytes.Compare(c.textOf(&c.terms[a.id]), c.textOf(&c.terms[b.id]))
		})
		return
	}
	sortByHead(order, spare)
	for start := 0; start < len(order); {
		end := start + 1
		for end < len(order) && order[end].head == order[start].head {
			end++
		}
		if end-start > 1 {
			c.sortTerms(order[start:end], spare[start:end], depth+8)
		}
		start = end
	}
}

// sortByHead is a radix sort, least significant byte first. It skips the bytes that all heads share.
func sortByHead(order, spare []sortedTerm) {
	differ := uint64(0)
	for i := range order {
		differ |= order[i].head ^ order[0].head
	}
	from, to := order, spare
	for shift := 0; shift < 64; shift += 8 {
		if byte(differ>>shift) == 0 {
			continue
		}
		var next [256]uint32
		for i := range from {
			next[byte(from[i].head>>shift)]++
		}
		at := uint32(0)
		for digit, count := range next {
			next[digit], at = at, at+count
		}
		for _, t := range from {
			digit := byte(t.head >> shift)
			to[next[digit]] = t
			next[digit]++
		}
		from, to = to, from
	}
	copy(order, from)
}

// postings is the entries of a column in the order in which they are written: by the text of the term, then by document.
type postings struct {
	order, spare        []sortedTerm
	docs, freqs, places []uint32 // places is empty if the column has none
}

func resized[T any](s []T, n int) []T { return slices.Grow(s[:0], n)[:n] }

// invert fills p. It leaves c.entries alone.
func (c *Column) invert(p *postings) {
	p.order, p.spare = resized(p.order, len(c.terms)), resized(p.spare, len(c.terms))
	for id := range p.order {
		p.order[id].id = uint32(id)
	}
	c.sortTerms(p.order, p.spare, 0)
	at := uint32(0)
	for _, s := range p.order { // last is no longer needed, and is reused as the next entry's position
		c.terms[s.id].last = at
		at += c.terms[s.id].docs
	}
	p.docs, p.freqs, p.places = resized(p.docs, len(c.entries)), resized(p.freqs, len(c.entries)), p.places[:0]
	if c.options.IncludeTermVectors() {
		c.padFirstPlaces()
		p.places = resized(p.places, len(c.entries))
	}
	for i, d := range c.docs {
		for at, end := d.first, c.endOf(i); at < end; at++ {
			e := c.entries[at]
			t := &c.terms[e.term]
			p.docs[t.last], p.freqs[t.last] = d.doc, e.freq
			if len(p.places) > 0 {
				p.places[t.last] = c.firstPlaces[at]
			}
			t.last++
		}
	}
}
