package stats

import (
	"math"
	"math/bits"
	"slices"
)

// radixNumbers is how many numbers sortNumbers sorts on its stack. A digest of the default compression has 501 at most.
const radixNumbers = 512

// sortNumbers sorts numbers, none of which is NaN. Sorting is most of the cost of a percentile, and a comparison sort
// mispredicts every other branch. So this is a radix sort by the 24 highest bits in which the numbers differ, after
// which few are left to compare.
func sortNumbers(numbers []float64) {
	if len(numbers) < 64 || len(numbers) > radixNumbers {
		slices.Sort(numbers)
		return
	}
	var room [2][radixNumbers]uint64
	from, to := room[0][:len(numbers)], room[1][:len(numbers)]
	least, greatest := uint64(math.MaxUint64), uint64(0)
	for i, v := range numbers {
		from[i] = SortableBits(v)
		least, greatest = min(least, from[i]), max(greatest, from[i])
	}
	const passes = 3
	unsorted := uint(max(0, bits.Len64(greatest-least)-8*passes)) // the low bits
	for shift := unsorted; shift < unsorted+8*passes; shift += 8 {
		var next [256]uint16
		for _, key := range from {
			next[byte((key-least)>>(shift&63))]++
		}
		at := uint16(0)
		for digit, count := range next {
			next[digit], at = at, at+count
		}
		for _, key := range from {
			digit := byte((key - least) >> (shift & 63))
			to[next[digit]] = key
			next[digit]++
		}
		from, to = to, from
	}
	if !slices.IsSorted(from) {
		slices.Sort(from) // fast for nearly sorted input
	}
	for i, key := range from {
		numbers[i] = FromSortableBits(key)
	}
}

// SortableBits returns bits that sort in the same order as v.
func SortableBits(v float64) uint64 {
	u := math.Float64bits(v + 0)
	if u>>63 != 0 {
		return ^u
	}
	return u | 1<<63
}

// FromSortableBits is the inverse of SortableBits.
func FromSortableBits(u uint64) float64 {
	if u>>63 != 0 {
		return math.Float64frombits(u &^ (1 << 63))
	}
	return math.Float64frombits(^u)
}
