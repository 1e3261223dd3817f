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
func (c *table) sortTerms(order, spare []sortedTerm, depth int) {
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

func resized[T any](s []T, n int) []T { return slices.Grow(s[:0], n)[:n] }

// zeros is like resized, and clears the result.
func zeros(s []uint32, n int) []uint32 {
	s = resized(s, n)
	clear(s)
	return s
}
