package segment

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// The law of this file: whatever is asked of a Packed, the slice that it was made from gives the same result. The tests
// enumerate the widths and the alignments, and generate the numbers.

// numbersOfWidth returns a block of each of some widths, the last of them incomplete. The numbers come in runs. None is above most.
func numbersOfWidth(rng *rand.Rand, most uint64, widths ...int) (numbers []uint64) {
	for i, width := range widths {
		span := uint64(1)<<width - 1
		least := rng.Uint64N(min(most-span, 40) + 1)
		if rng.IntN(4) == 0 {
			least = most - span
		}
		block := make([]uint64, packedBlock)
		if i == len(widths)-1 {
			block = block[:2+rng.IntN(packedBlock-2)]
		}
		longest := 1 << rng.IntN(8)
		for rest := block; len(rest) > 0; {
			run, number := min(len(rest), 1+rng.IntN(longest)), least+rng.Uint64()&span
			for i := range run {
				rest[i] = number
			}
			rest = rest[run:]
		}
		at := rng.IntN(len(block) - 1)
		block[at], block[at+1] = least, least+span
		numbers = append(numbers, block...)
	}
	return numbers
}

// pack fills the padding with ones, so that a result which depends on it is wrong.
func pack(t *testing.T, numbers []uint64) *Packed {
	t.Helper()
	data := AppendPacked(nil, numbers)
	for i := range behind {
		data[len(data)-1-i] = 0xff
	}
	p, err := ReadPacked(data, uint64(len(numbers)))
	testutil.Must(t, err)
	return &p
}

func newRand(t *testing.T) *rand.Rand { return rand.New(rand.NewPCG(uint64(testutil.Seed(t)), 0)) }

func TestPackedHasItsNumbers(t *testing.T) {
	rng := newRand(t)
	for width := range 65 {
		numbers := numbersOfWidth(rng, math.MaxUint64, width, rng.IntN(65), 0, width)
		p := pack(t, numbers)
		for i, want := range numbers {
			if got := p.At(uint64(i)); got != want {
				t.Fatalf("width %d: number %d is %d, want %d", width, i, got, want)
			}
		}
		data := AppendPacked(nil, numbers)
		for size := range len(data) {
			if _, err := ReadPacked(data[:size], uint64(len(numbers))); err == nil {
				t.Fatalf("width %d: %d of %d bytes are taken for the whole", width, size, len(data))
			}
		}
	}
}

// Only ordinals and lengths are read in bulk, and they have 32 bits.
func TestPackedReadsInBulk(t *testing.T) {
	rng := newRand(t)
	for width := range 33 {
		numbers := numbersOfWidth(rng, math.MaxUint32, width, rng.IntN(33), 0, width)
		p := pack(t, numbers)
		same := func(got uint32, want uint64) bool { return uint64(got) == want }
		for from, end := range spansAtEachAlignment(rng, len(numbers)) {
			got := make([]uint32, end-from)
			p.Read(from, got)
			if !slices.EqualFunc(got, numbers[from:end], same) {
				t.Fatalf("width %d: Read of [%d, %d) differs", width, from, end)
			}
			if least, greatest := p.bounds(from, end-1); least > slices.Min(numbers[from:end]) || greatest < slices.Max(numbers[from:end]) {
				t.Fatalf("width %d: %d and %d are no bounds for [%d, %d)", width, least, greatest, from, end)
			}
			var places []uint32
			var want []uint64
			first, longestStep := rng.Uint32N(5000), uint64(1)<<rng.IntN(11)
			for at := from; at < end; at += 1 + rng.Uint64N(longestStep) {
				places, want = append(places, first+uint32(at)), append(want, numbers[at])
			}
			p.gather(places, first, got)
			if !slices.EqualFunc(got[:len(places)], want, same) {
				t.Fatalf("width %d: gather of %v from %d differs", width, places, first)
			}
		}
	}
}

func TestPackedFindsARange(t *testing.T) {
	rng := newRand(t)
	for width := range 33 {
		numbers := numbersOfWidth(rng, math.MaxUint32, width, rng.IntN(33), 0, width)
		p := pack(t, numbers)
		near := func() uint64 { return max(1, numbers[rng.IntN(len(numbers))]+rng.Uint64N(3)) - 1 }
		for from, end := range spansAtEachAlignment(rng, len(numbers)) {
			a := near()
			for _, b := range []uint64{a, near()} {
				low, high := min(a, b), max(a, b)
				c := &choice{low: low, high: high, size: high - low + 1}
				checkFind(t, p, c, numbers, from, end, func(n uint64) bool { return low <= n && n <= high })
			}
		}
	}
}

// A set takes two bytes for each term, which limits the widths here. From 15 bits on, all take the same path.
func TestPackedFindsASet(t *testing.T) {
	rng := newRand(t)
	for width := range 25 {
		terms := uint64(1)<<width + rng.Uint64N(50)
		numbers := numbersOfWidth(rng, terms, width, rng.IntN(width+1), 0, width)
		p := pack(t, numbers)
		for _, share := range []float64{0.02, 0.5, 1} {
			c, chosen := new(choice), map[uint64]bool{}
			for _, n := range append([]uint64{0, terms}, numbers...) {
				if _, seen := chosen[n]; !seen {
					chosen[n] = rng.Float64() < share
				}
				if chosen[n] {
					c.add(n, terms)
				}
			}
			if c.size == 0 {
				continue // a scan does not look for nothing
			}
			for from, end := range spansAtEachAlignment(rng, len(numbers)) {
				checkFind(t, p, c, numbers, from, end, func(n uint64) bool { return chosen[n] })
			}
		}
	}
}

// spansAtEachAlignment yields nonempty spans of count positions, which begin and end at each position of a run.
func spansAtEachAlignment(rng *rand.Rand, count int) func(yield func(from, end uint64) bool) {
	return func(yield func(from, end uint64) bool) {
		for alignment := range runLength {
			from := runLength*rng.IntN(count/runLength) + alignment
			for _, end := range []int{from + 1 + rng.IntN(2*runLength), count - alignment} {
				if !yield(uint64(from), uint64(max(from+1, min(end, count)))) {
					return
				}
			}
		}
	}
}

func checkFind(t *testing.T, p *Packed, c *choice, numbers []uint64, from, end uint64, chosen func(uint64) bool) {
	t.Helper()
	var got, want []uint32
	for at := from; at < end; at++ {
		if chosen(numbers[at]) {
			want = append(want, uint32(at))
		}
	}
	var block [BlockDocs]uint32
	for at, n := from, 1; n > 0; {
		n, at = p.find(c, at, end, &block)
		got = append(got, block[:n]...)
	}
	if !slices.Equal(got, want) {
		_, width, _ := p.block(0)
		t.Fatalf("width %d: %d positions of [%d, %d) have one of %d numbers from %d to %d, want %d",
			width, len(got), from, end, c.size, c.low, c.high, len(want))
	}
}
