package latest

import (
	"bytes"
	"slices"
	"sort"
)

// versions is a sorted list of keys, each with the offset of its newest version.
type versions struct {
	text    []byte   // the keys
	ends    []uint32 // of each in text
	offsets []int64

	replaced []int64 // the offsets that versions name by their position
}

const versionBytes = 4 + 8

func (v *versions) bytes() int64 {
	return int64(cap(v.text) + versionBytes*cap(v.ends) + 8*cap(v.replaced))
}

func (v *versions) key(i int) []byte {
	if i == 0 {
		return v.text[:v.ends[0]]
	}
	return v.text[v.ends[i-1]:v.ends[i]]
}

// seek returns the index of the first key that is not below key, which the one at i is. It takes ever longer steps, so its cost is
// logarithmic in the distance.
func (v *versions) seek(i int, key []byte) int {
	step := 1
	for ; i+step < len(v.ends) && bytes.Compare(v.key(i+step), key) < 0; step *= 2 {
		i += step
	}
	between := min(step, len(v.ends)-i) - 1
	return i + 1 + sort.Search(between, func(n int) bool { return bytes.Compare(v.key(i+1+n), key) >= 0 })
}

// add appends a key that sorts after the others.
func (v *versions) add(key []byte, offset int64) {
	v.text = append(v.text, key...)
	v.ends = append(v.ends, uint32(len(v.text)))
	v.offsets = append(v.offsets, offset)
}

// merge returns the versions of a and b.
func merge(a, b versions) versions {
	if len(a.ends) == 0 {
		return b
	}
	if len(b.ends) == 0 {
		return a
	}
	most := len(a.ends) + len(b.ends)
	both := versions{
		text: make([]byte, 0, len(a.text)+len(b.text)), ends: make([]uint32, 0, most), offsets: make([]int64, 0, most),
		replaced: slices.Concat(a.replaced, b.replaced),
	}
	i, j := 0, 0
	for i < len(a.ends) && j < len(b.ends) {
		switch order := bytes.Compare(a.key(i), b.key(j)); {
		case order < 0:
			both.add(a.key(i), a.offsets[i])
			i++
		case order > 0:
			both.add(b.key(j), b.offsets[j])
			j++
		default:
			both.add(a.key(i), max(a.offsets[i], b.offsets[j]))
			i++
			j++
		}
	}
	for ; i < len(a.ends); i++ {
		both.add(a.key(i), a.offsets[i])
	}
	for ; j < len(b.ends); j++ {
		both.add(b.key(j), b.offsets[j])
	}
	return both
}
