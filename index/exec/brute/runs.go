package brute

import (
	"math"
	"math/rand/v2"
)

// Length returns a number from 1 to most. Each order of magnitude is equally likely.
func Length(rng *rand.Rand, most int) int {
	return min(most, int(math.Exp(rng.Float64()*math.Log(float64(most)+1))))
}

// Runs returns n numbers below choices, in the order in which values occur in a log. Bursts of one value alternate with periods
// in which a few values mix, or all. Each has up to longest numbers.
func Runs(rng *rand.Rand, n, choices, longest int) (numbers []int) {
	for len(numbers) < n {
		first, different := rng.IntN(choices), pick(rng, 1, 1, Length(rng, choices), choices)
		for range pick(rng, Length(rng, longest), 1+rng.IntN(longest)) {
			numbers = append(numbers, (first+rng.IntN(different))%choices)
		}
	}
	return numbers[:n]
}

// Split cuts items into batches of random sizes. The largest possible one has most items.
func Split[T any](rng *rand.Rand, items []T, most int) (batches [][]T) {
	for len(items) > 0 {
		n := min(len(items), pick(rng, Length(rng, most), 1+rng.IntN(most)))
		batches, items = append(batches, items[:n]), items[n:]
	}
	return batches
}

func pick[T any](rng *rand.Rand, from ...T) T { return from[rng.IntN(len(from))] }
